// The operations and messages in the page. Times are in microseconds. A "place" is an index into the messages.

/** @type {PageData} */
const data = JSON.parse($("timeline-data").textContent);
/** @param {string} id */
const content = (id) => $(id).textContent.trim();
/** @param {string} id */
const lines = (id) => (content(id) ? content(id).split("\n") : []);

// One large text is parsed faster than many small ones. An integer above 2^53 keeps its digits if the browser can do that.
/** @param {string} id @returns {any[]} */
const parseLines = (id) => {
  const json = "[" + content(id).replaceAll("\n", ",") + "]";
  /** @type {(key: string, value: unknown, context?: { source: string }) => unknown} */
  const exact = (_, value, { source }) => (Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(source) : value);
  return JSON.parse(json, JSON.rawJSON && /[[,:]-?\d{16}/.test(json) ? exact : undefined);
};

// In a recorded history without times, show the line of each event instead. The events are one millisecond apart.
// Other times are rounded down, as in the sentences of the verdict.
/** @param {number} us @param {number} digits */
const seconds = (us, digits = 3) => {
  if (data.lines) return "line " + (data.lines[Math.round(us / 1000)] || "?");
  return ((us - (us % 10 ** (6 - digits))) / 1e6).toFixed(digits) + " s";
};

/** @type {Operation[]} */
const operations = parseLines("timeline-operations").map((row, index) => {
  const [client, lane, node, invoked, completed, type, f, request, final, result] = row;
  return { index, client, lane, node, invoked, completed, type: ["ok", "fail", "info"][type], f, request, final, result };
});
const wrong = new Set(data.offending);

const byLane = Array.from({ length: data.workers }, () => /** @type {Operation[]} */ ([]));
/** @type {Map<string, Operation[]>} */
const byClient = new Map();
for (const operation of operations) {
  byLane[operation.lane].push(operation);
  if (!byClient.has(operation.client)) byClient.set(operation.client, []);
  byClient.get(operation.client).push(operation);
}

/** @param {unknown} value */
const valueText = (value) => (typeof value === "string" ? value : JSON.stringify(value));
/** @param {Operation} operation */
const requestText = ({ f, request }) => {
  if (request !== null) return f + " " + valueText(request);
  return f === "crash" ? "crash of the client" : f;
};
// A result that repeats its request is shown if it is wrong or has a null, because a null is also what a read can return.
/** @param {Operation} operation */
const resultText = (operation) => {
  if (operation.result !== undefined) return valueText(operation.result);
  const request = valueText(operation.request);
  return wrong.has(operation.index) || request.includes("null") ? request : operation.type;
};
/** @param {Operation} operation */
const operationText = (operation) => requestText(operation) + " → " + resultText(operation);

// Messages are parsed on demand: there may be hundreds of thousands.
const PARSED_MAX = 20000;
const messageLines = lines("timeline-messages");
const sent = Float64Array.from(messageLines, (line) => {
  const start = line.indexOf(",") + 1;
  return +line.slice(start, line.indexOf(",", start));
});

// The last arrival of each message. For a message that did not arrive, the time at which it was sent.
const lastArrival = sent.map((at, place) => {
  const line = messageLines[place], end = line.indexOf("]");
  return line[end - 1] === "[" ? at : +line.slice(Math.max(line.lastIndexOf(",", end), line.lastIndexOf("[", end)) + 1, end);
});

// Returns the places of the messages that were in transit at some time of a span.
/** @param {Span} span */
const placesDuring = ({ from, to }) => {
  const places = [];
  for (let place = 0; sent[place] <= to; place++) {
    if (lastArrival[place] >= from) places.push(place);
  }
  return places;
};

// Returns JSON without its spaces, and without the escapes that protect the page. Numbers keep their digits.
/** @param {string} json */
const plainJson = (json) => {
  /** @type {Record<string, string>} */
  const ESCAPED = { "\\u003c": "<", "\\u003e": ">", "\\u0026": "&" };
  const unescaped = json.includes("\\") ? json.replace(/\\(u003[ce]|u0026|.)/g, (escape) => ESCAPED[escape] || escape) : json;
  return unescaped.includes(" ") ? unescaped.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, "$1") : unescaped;
};

class Message {
  /** @param {number} place */
  constructor(place) {
    const line = messageLines[place], brace = line.indexOf("{");
    this.place = place;
    /** @type {[number, number, number[], string | null, string, string]} */
    const [id, at, received, dropped, src, dest] = JSON.parse(line.slice(0, brace - 1) + "]");
    this.id = id;
    this.at = at;
    this.received = received;
    this.dropped = dropped;
    this.src = src;
    this.dest = dest;
    /** @type {Record<string, unknown> | undefined} */
    this.parsedBody = undefined;
    this.json = line.slice(brace, -1);
  }
  get text() { return plainJson(this.json); }
  get body() { return (this.parsedBody ??= JSON.parse(this.json)); }
  get type() { return valueText(this.body.type ?? ""); }
  get route() { return this.src + " → " + this.dest; }
  get fate() {
    if (!this.received.length) return this.dropped || "in transit when the test ended";
    return "arrived at " + this.received.map((at) => seconds(at, 6)).join(" and ");
  }
}

const message = cached(PARSED_MAX, (/** @type {number} */ place) => new Message(place));

// Returns -1 if the page has no message with this id. Messages are numbered in the order in which they were sent.
/** @param {number} id */
const placeOfMessage = (id) => {
  const place = lowerBound(messageLines, id, (line) => +line.slice(1, line.indexOf(",")));
  return place < messageLines.length && message(place).id === id ? place : -1;
};

/** @param {Fault} fault */
const faultText = (fault) => fault.kind + " " + fault.target;
