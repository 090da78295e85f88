// The messages and events that belong to an operation or a message.

// Maximum number of messages that are listed for an operation.
const CAUSED_MAX = 20000;

const wrongCalls = data.opening?.calls ?? [];

/** @param {Message} message */
const clientOf = (message) => [message.src, message.dest].find((name) => /^c\d+$/.test(name));

// Returns the request to which a message for a client responds, or null.
/** @param {Message} response */
const requestOf = ({ place: end, dest, body }) => {
  for (let place = end - 1; place >= 0; place--) {
    const one = messageLines[place].includes('"' + dest + '"') ? message(place) : null;
    if (one?.src === dest && one.body.msg_id === body.in_reply_to) return one;
  }
  return null;
};

// Returns the operation of a client's request or response, or null. A late response arrives during a later operation.
// A response that names no request belongs to the operation during which it was sent.
/** @param {Message} one */
const operationOf = (one) => {
  const client = clientOf(one), list = byClient.get(client) ?? [];
  const request = (one.dest === client && requestOf(one)) || one;
  const operation = list[lowerBound(list, request.at + 0.5, (operation) => operation.invoked) - 1];
  return operation && request.at <= operation.completed ? operation : null;
};

// Returns the values that only this operation writes. If a message contains these values, the operation caused it.
/** @param {Operation} operation */
const valuesOf = (operation) => {
  if (!data.once.includes(operation.f)) return [];
  let value = operation.request;
  while (Array.isArray(value)) value = value[value.length - 1];
  return ["number", "string"].includes(typeof value) ? [value] : [];
};

// Returns the first response to a request that was sent after a time, as a list of at most one place.
/** @param {Message} request @param {number} after */
const lateResponse = ({ src, body }, after) => {
  for (let place = lowerBound(sent, after + 0.5); place < messageLines.length; place++) {
    const one = messageLines[place].includes('"' + src + '"') ? message(place) : null;
    if (one?.dest === src && one.body.in_reply_to === body.msg_id) return [place];
  }
  return [];
};

// Returns the messages of an operation's client, and the calls of its node with their responses.
/** @param {Operation} operation */
const exchangedFor = (operation) => {
  const known = wrongCalls.find((calls) => calls.operation === operation.index);
  if (known) return known.messages.map(placeOfMessage).filter((place) => place >= 0);

  const { client, invoked, completed } = operation, node = data.nodes[operation.node];
  // The calls of the node belong to this operation if the node has no other operation at the same time.
  const hasCalls = !operations.some((other) =>
    other !== operation && other.node === operation.node && other.invoked <= completed && other.completed >= invoked);

  const places = [], calls = new Set();
  for (let place = lowerBound(sent, invoked); sent[place] <= completed; place++) {
    if (!hasCalls && !messageLines[place].includes('"' + client + '"')) continue;
    const { src, dest, body } = message(place);
    const isCall = hasCalls && src === node && body.msg_id !== undefined && body.in_reply_to === undefined;
    if (isCall) calls.add(dest + " " + src + " " + body.msg_id);
    const isOwn = (src === client || dest === client) && operationOf(message(place)) === operation;
    if (isCall || isOwn || calls.has(src + " " + dest + " " + body.in_reply_to)) places.push(place);
  }
  const last = places.map((place) => message(place)).filter(({ src, dest }) => src === client || dest === client).at(-1);
  return last?.src === client ? [...places, ...lateResponse(last, completed)] : places;
};

// Returns the messages between nodes that have a value, from a time on.
/** @param {unknown} value @param {number} start */
const carrying = (value, start) => {
  const plain = literalPattern(JSON.stringify(value));
  const pattern = new RegExp("(^|[^\\d.\\w\"-])" + plain + "(?![\\d.\\w])");
  const ids = /"(msg_id|in_reply_to|id)": ?-?\d+/g;

  const places = [];
  for (let place = lowerBound(sent, start); place < messageLines.length && places.length < CAUSED_MAX; place++) {
    const body = messageLines[place].slice(messageLines[place].indexOf("{"));
    if (pattern.test(body) && pattern.test(body.replace(ids, "")) && !clientOf(message(place))) places.push(place);
  }
  return places;
};

// Returns the messages that an operation caused, as far as the journal shows.
/** @param {Operation} operation */
const causedBy = (operation) => {
  const carriers = valuesOf(operation).flatMap((value) => carrying(value, operation.invoked));
  return [...new Set([...exchangedFor(operation), ...carriers])].sort((a, b) => a - b);
};

// Returns the invocation and the completion of an operation, as far as the list has them.
/** @param {Operation} operation */
const endsOf = ({ index, invoked, completed }) =>
  eventsBetween(invoked, completed, (event) => isOfOperation(event) && events.items[event] === index);

// Returns the lines that an operation's node wrote between the invocation and the completion.
/** @param {Operation} operation */
const stderrDuring = (operation) => {
  const [start, end = events.count] = endsOf(operation);
  if (start === undefined) return [];
  const list = textsByNode.get(data.nodes[operation.node]) ?? [];
  return list.slice(lowerBound(list, start), lowerBound(list, end));
};

/** @param {number[]} places */
const eventsOfMessages = (places) => {
  const wanted = new Set(places);
  /** @param {number} event */
  const isWanted = (event) => isOfMessage(event) && wanted.has(events.items[event]);
  return places.length ? eventsBetween(sent[places[0]], Infinity, isWanted) : [];
};
