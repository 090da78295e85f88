// The details of the selection.

const SHEET = 100;
// Maximum lines of stderr in the details. They are the last ones.
const STDERR_MAX = 20;

const HELP = "Click an operation or a message, or a row of the events. Drag or arrow keys move, + and − zoom, 0 shows all. "
  + "The wheel zooms with Ctrl, or after a click on the timeline.";

// Returns a JSON object with a line for each of its fields.
/** @param {string} json */
const fieldLines = (json) => {
  let depth = 0;
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g, (token) => {
    if (token === "{" || token === "[") return ++depth === 1 ? "" : token;
    if (token === "}" || token === "]") return --depth === 0 ? "" : token;
    if (token === ",") return depth === 1 ? "\n" : ", ";
    return token === ":" ? ": " : token;
  });
};

// Returns JSON with a space after each comma, so that a line does not break inside a number.
/** @param {string} json */
const spaced = (json) => json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|,(?! )/g, (token) => (token === "," ? ", " : token));

/** @param {Message} one */
const fateOf = (one) => element("strong", { class: one.received.length ? "ok" : "fail" }, ...withWholeTimes(one.fate));

/** @param {string} title @param {number[]} list */
const stderrDetail = (title, list) => {
  if (!list.length) return [];
  const omitted = list.length > STDERR_MAX ? " (the last " + STDERR_MAX + " of " + thousands(list.length) + " lines)" : "";
  const lastLines = list.slice(-STDERR_MAX).map((event) => describe(event).text);
  return [element("p", { class: "note" }, title + omitted), element("pre", {}, ...wrappable(lastLines.join("\n")))];
};

/** @param {number} place */
const messageRow = (place) => {
  const one = message(place);
  return element("tr", { class: one.received.length ? "" : "lost" },
    element("td", {}, link("msg=" + one.id, seconds(one.at, 6))),
    element("td", {}, one.route + " " + cut(one.type, TYPE_MAX)),
    element("td", { class: "body" }, ...wrappable(cut(one.text, 160)), element("div", { class: "note" }, ...withWholeTimes(one.fate))));
};

/** @param {number[]} places */
const messagesDetail = (places) => {
  if (!places.length) return messageLines.length ? [element("p", { class: "note" }, "Its messages are not in the journal")] : [];
  const sheets = Math.ceil(places.length / SHEET);
  const sheet = Math.min(view.sheet, sheets);
  const rows = places.slice((sheet - 1) * SHEET, sheet * SHEET).map(messageRow);
  const parts = [
    element("p", { class: "note" }, counted(places.length, "message") + ": its own, the calls of its node meanwhile, and those with its value"),
    element("div", { class: "wide" }, element("table", {}, element("tbody", {}, ...rows))),
  ];
  if (sheets === 1) return parts;

  /** @param {number} by @param {string} label */
  const turn = (by, label) =>
    element("button", { type: "button", onclick: () => changeView({ sheet: clamp(sheet + by, 1, sheets) }) }, label);
  const note = element("span", { class: "note" }, "sheet " + sheet + " of " + sheets);
  return [...parts, element("p", { class: "tools" }, turn(-1, "previous messages"), turn(1, "next messages"), note)];
};

/** @param {number} place */
const evidenceDetail = (place) => {
  const one = message(place);
  return element("p", {}, "Evidence: ", link("msg=" + one.id, "Message " + one.id + ": " + one.route),
    " " + one.type + ", ", fateOf(one));
};

// What is wrong with the first wrong operation, and the messages that explain it.
const reasonDetail = () => [
  ...(data.opening.reason ? [element("p", { class: "fail" }, ...withWholeTimes(data.opening.reason.split("; ")[0]))] : []),
  ...evidence.places.map(evidenceDetail),
  ...wrongCalls.flatMap(({ title, lines }) =>
    [element("p", { class: "note" }, title), element("pre", { class: "calls" }, ...wrappable(lines.join("\n")))]),
];

// Leads from the moment of the damage to the operation that shows it.
const momentDetail = () => {
  const wrong = operations[data.opening?.operation];
  if (!wrong || selected.address !== momentAddress || selected.operation === wrong) return [];
  const name = link("op=" + wrong.index, "operation " + wrong.index + ": " + cut(requestText(wrong), 120));
  return [element("p", {}, "The verdict is about ", name, "."), ...reasonDetail()];
};

/** @param {Operation} operation */
const operationDetail = (operation) => {
  const { index, client, invoked, completed, type } = operation, node = data.nodes[operation.node];
  const result = resultText(operation), isWrong = wrong.has(index);
  const span = " from " + seconds(invoked, 6) + " to " + seconds(completed, 6) + (operation.final ? ", final phase" : "");
  return [
    element("h3", {}, ...wrappable("Operation " + index + ": " + requestText(operation))),
    element("p", {}, ...withWholeTimes(client + (node ? " → " + node : "") + span + ": "),
      element("strong", { class: isWrong ? "fail" : type }, type + (isWrong ? ", wrong" : "")), result === type ? "" : " → " + spaced(result)),
    ...(index === data.opening?.operation ? reasonDetail() : []),
    ...stderrDetail("stderr of " + node + " during the operation", stderrDuring(operation)),
    ...messagesDetail(selected.places),
  ];
};

/** @param {Message} one */
const messageDetail = (one) => {
  const operation = operationOf(one);
  const name = operation && link("op=" + operation.index, "operation " + operation.index + ": " + cut(requestText(operation), 120));
  return [
    element("h3", {}, "Message " + one.id + ": " + one.route),
    element("p", {}, ...withWholeTimes("sent at " + seconds(one.at, 6) + ", "), fateOf(one)),
    element("pre", {}, fieldLines(one.text)),
    ...(operation ? [element("p", {}, "Part of ", name, ".")] : []),
  ];
};

/** @param {number} event */
const eventDetail = (event) => {
  const { who, verb, text } = describe(event);
  const title = verb + (who ? " of " + who : "") + " at " + seconds(events.times[event], 6);
  return [element("h3", {}, ...withWholeTimes(title)), element("pre", {}, ...wrappable(text))];
};

const showDetail = () => {
  const parts = selected.operation ? operationDetail(selected.operation)
    : selected.message ? messageDetail(selected.message)
    : selected.event !== null ? eventDetail(selected.event)
    : [element("p", { class: "note" }, HELP)];
  $("timeline-detail").replaceChildren(...parts.slice(0, 2), ...momentDetail(), ...parts.slice(2));
};
