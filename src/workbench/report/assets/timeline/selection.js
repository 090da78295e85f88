// What can be selected: op=17 is an operation, msg=42 a message, and event=99 an event with its operation or message.

// `address` is empty if nothing is selected. `places` are the selected messages and `related` the selected events.
// `event` is the one event that the list shows.
/** @type {Selected} */
const NOTHING = { address: "", operation: null, message: null, event: null, places: [], related: new Set() };

// The operations and messages that explain the first error.
const evidence = {
  operations: [data.opening?.operation, ...(data.opening?.operations ?? [])].map((index) => operations[index]).filter(Boolean),
  places: (data.opening?.messages ?? []).map(placeOfMessage).filter((place) => place >= 0),
};

// Returns the address of the operation or message of a moment, or else of its node's last event at that time.
/** @param {Moment} moment */
const addressOfMoment = ({ operation, message, node, at }) => {
  if (operations[operation]) return "op=" + operation;
  if (message !== null && placeOfMessage(message) >= 0) return "msg=" + message;
  /** @param {number} event */
  const isCandidate = (event) => concerns(event, node) && !isOfOperation(event);
  /** @param {number} event */
  const isOutput = (event) => events.kinds[event] === NOTE || events.kinds[event] === SEND;
  const own = eventsBetween(at, at, isCandidate), event = own.findLast(isOutput) ?? own.at(-1);
  // The time of a first difference can be that of an event of the other test.
  const nearest = event ?? lowerBound(events.times, at);
  return nearest < events.count ? "event=" + nearest : "";
};

const momentAddress = data.opening ? addressOfMoment(data.opening.moment) : "";

/** @param {Operation} operation */
const selectionOfOperation = (operation) => {
  const places = causedBy(operation), ends = endsOf(operation);
  const related = new Set([...ends, ...stderrDuring(operation), ...eventsOfMessages(places)]);
  return { ...NOTHING, address: "op=" + operation.index, operation, event: ends.at(-1) ?? null, places, related };
};

/** @param {number} place */
const selectionOfMessage = (place) => {
  const related = eventsOfMessages([place]), one = message(place);
  return { ...NOTHING, address: "msg=" + one.id, message: one, event: related[0] ?? null, places: [place], related: new Set(related) };
};

/** @param {number} event */
const selectionOfEvent = (event) => {
  const item = events.items[event], own = { address: "event=" + event, event };
  if (isOfOperation(event)) return { ...selectionOfOperation(operations[item]), ...own };
  if (isOfMessage(event)) return { ...selectionOfMessage(item), ...own };
  return { ...NOTHING, ...own, related: new Set([event]) };
};

// The messages of an operation can take a search of the whole journal.
const selectionAt = cached(8, (/** @type {string} */ address) => {
  const parts = new URLSearchParams(address);
  const [event, operation, id] = ["event", "op", "msg"].map((name) => wholeNumber(parts.get(name)));
  if (event < events.count) return selectionOfEvent(event);
  if (operations[operation]) return selectionOfOperation(operations[operation]);
  const place = placeOfMessage(id);
  return place >= 0 ? selectionOfMessage(place) : NOTHING;
});
