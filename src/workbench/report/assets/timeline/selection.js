// The selection and the visible span, and their address.
//
// #op=17 selects an operation, and &sheet=2 shows the second hundred of its messages. #msg=42 selects a message.
// #event=99 selects an event with its operation or message. #page=3 shows a page of the operations.
// &from=1.2&to=3.4 is the visible span in seconds.

const first = data.from, last = Math.max(data.to * 1.01, data.from + 1000);
let from = first, to = last, page = 0, sheet = 0;

// `address` is null if nothing is selected. `places` are the selected messages and `related` the selected events.
// `event` is the one event that the list shows.
/** @type {Selected} */
const NOTHING = { address: null, operation: null, message: null, event: null, places: [], related: new Set() };
let selected = NOTHING;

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
  return nearest < events.count ? "event=" + nearest : null;
};

const momentAddress = data.opening ? addressOfMoment(data.opening.moment) : null;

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

/** @param {URLSearchParams} parts */
const selectionOf = (parts) => {
  /** @param {string} name */
  const number = (name) => (/^\d+$/.test(parts.get(name)) ? +parts.get(name) : NaN);
  if (number("event") < events.count) return selectionOfEvent(number("event"));
  if (operations[number("op")]) return selectionOfOperation(operations[number("op")]);
  const place = placeOfMessage(number("msg"));
  return place >= 0 ? selectionOfMessage(place) : NOTHING;
};

// Adds the events of the messages that the operations of the first error caused.
/** @param {Selected} selection */
const withWrongCalls = (selection) => {
  const places = wrongCalls.flatMap((calls) => calls.messages).map(placeOfMessage).filter((place) => place >= 0);
  return { ...selection, related: new Set([...selection.related, ...eventsOfMessages(places.sort((a, b) => a - b))]) };
};

/** @param {number} start @param {number} end */
const view = (start, end) => {
  const span = clamp(end - start, 20, last - first);
  from = clamp(start, first, last - span);
  to = from + span;
};

// Shows the selection and its first messages, with a margin.
const viewSelection = () => {
  const { operation, event, places } = selected;
  const times = places.slice(0, 100).map(message).flatMap((one) => [one.at, ...one.received]);
  if (operation) times.push(operation.invoked, operation.completed);
  if (event !== null) times.push(events.times[event]);
  if (!times.length) return;

  const start = Math.min(...times), end = Math.max(...times);
  const margin = Math.max((end - start) * 0.3, 50000);
  view(start - margin, end + margin);
};

// Moves the span, if it does not contain a time.
/** @param {number} at */
const reveal = (at) => {
  if (at < from || at > to) view(at - (to - from) / 2, at + (to - from) / 2);
};

// Returns the address of a selection with the visible span.
/** @param {(string | 0 | null)[]} parts */
const withSpan = (...parts) =>
  "#" + [...parts, "from=" + (from / 1e6).toFixed(6), "to=" + (to / 1e6).toFixed(6)].filter(Boolean).join("&");

const writeAddress = () => {
  const address = withSpan(selected.address ?? (page && "page=" + (page + 1)), sheet && "sheet=" + (sheet + 1));
  history.replaceState(null, "", address);
};

/** @param {string} address */
const readAddress = (address) => {
  const parts = new URLSearchParams(address.slice(1));
  selected = selectionOf(parts);
  if (selected.address && selected.address === momentAddress) selected = withWrongCalls(selected);
  sheet = +parts.get("sheet") - 1 > 0 ? Math.floor(+parts.get("sheet")) - 1 : 0;
  if (+parts.get("page") >= 1) page = Math.floor(+parts.get("page")) - 1;

  const [start, end] = ["from", "to"].map((name) => parseFloat(parts.get(name)) * 1e6);
  if (Number.isFinite(start + end)) view(start, end);
  else viewSelection();
};
