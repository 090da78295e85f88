// The events of the test, in order. An event is its index into the arrays below.

const KINDS = ["invoke", "complete", "send", "receive", "drop", "fault", "fault-end", "stderr", "note"];
const [INVOKE, COMPLETE, SEND, RECEIVE, DROP, FAULT, FAULT_END, STDERR, NOTE] = KINDS.keys();

const texts = parseLines("timeline-texts");
// `items` has the index of each event's operation, message, fault or text.
const events = (() => {
  const numbers = parseLines("timeline-events"), count = numbers.length / 3;
  const times = new Float64Array(count), kinds = new Uint8Array(count), items = new Uint32Array(count);
  for (let event = 0, at = 0; event < count; event++) {
    times[event] = at += numbers[3 * event];
    kinds[event] = numbers[3 * event + 1];
    items[event] = numbers[3 * event + 2];
  }
  return { count, times, kinds, items };
})();

/** @param {number} event */
const isOfOperation = (event) => events.kinds[event] <= COMPLETE;
/** @param {number} event */
const isOfMessage = (event) => events.kinds[event] >= SEND && events.kinds[event] <= DROP;
/** @param {number} event */
const isText = (event) => events.kinds[event] >= STDERR;

// Whether an event sends or receives a segment of TCP or a datagram.
/** @param {number} event */
const isOfSocket = (event) =>
  isOfMessage(event) && /^[^{]*\{"type":"(tcp:(open|data|close|reset)|udp:data)"/.test(messageLines[events.items[event]]);

// Returns the events that match, from the first one at or after a time, up to another time.
/** @param {number} start @param {number} end @param {(event: number) => boolean} matches */
const eventsBetween = (start, end, matches) => {
  const found = [];
  for (let event = lowerBound(events.times, start); event < events.count && events.times[event] <= end; event++) {
    if (matches(event)) found.push(event);
  }
  return found;
};

// Returns where an event happened, a verb, the type of its message, and the rest of its text.
/** @param {number} event @returns {{ who: string, verb: string, type?: string, text: string }} */
const describe = (event) => {
  const kind = events.kinds[event], item = events.items[event];
  if (isText(event)) return { who: texts[item][0] ?? "", verb: KINDS[kind], text: texts[item][1] };

  if (isOfOperation(event)) {
    const operation = operations[item];
    const node = operation.node === null ? "" : " at " + data.nodes[operation.node];
    if (kind === INVOKE) return { who: operation.client, verb: "invoke", text: "op " + item + node + ": " + requestText(operation) };
    const verb = wrong.has(item) ? "wrong" : operation.type;
    return { who: operation.client, verb, text: "op " + item + node + ": " + operationText(operation) };
  }

  if (isOfMessage(event)) {
    const { src, dest, type, text, dropped } = message(item);
    if (kind === SEND) return { who: src, verb: "send", type, text: "to " + dest + " " + text };
    if (kind === RECEIVE) return { who: dest, verb: "receive", type, text: "from " + src + " " + text };
    return { who: dest, verb: "drop", type, text: "from " + src + ", " + (dropped ?? "dropped") + " " + text };
  }
  return { who: "", verb: "fault", text: (kind === FAULT ? "start of " : "end of ") + faultText(data.faults[item]) };
};

// Whether an event happened at a node or service, or concerns it. A fault of the network concerns every node.
/** @param {number} event @param {string} name */
const concerns = (event, name) => {
  const kind = events.kinds[event], item = events.items[event];
  if (isText(event)) return (texts[item][0] ?? name) === name;
  if (isOfOperation(event)) return data.nodes[operations[item].node] === name;
  if (isOfMessage(event)) {
    if (!messageLines[item].includes('"' + name + '"')) return false;
    const { src, dest } = message(item);
    return (kind !== RECEIVE && src === name) || (kind !== SEND && dest === name);
  }
  const { nodes } = data.faults[item];
  return !nodes.length || nodes.some((node) => data.nodes[node] === name);
};

// The lines of stderr and the notes of each node.
const textsByNode = new Map(data.nodes.map((name) => [name, /** @type {number[]} */ ([])]));
for (const event of eventsBetween(0, Infinity, isText)) textsByNode.get(texts[events.items[event]][0])?.push(event);
