// Draws what lasts in the lanes of the nodes: faults, and the values of one key of their states.

const STRIP_HEIGHT = 13;
// Dark text is readable on each of these colours.
const VALUE_COLOURS = ["#cbd5e1", "#fde047", "#86efac", "#93c5fd", "#f9a8d4", "#fdba74", "#c4b5fd", "#5eead4"];
const VALUE_INK = "#0f172a";
// These roles have the same colour in each report.
const ROLES = ["follower", "candidate", "leader"];

const faultsInView = () => data.faults.filter((fault) => fault.from <= view.to && (fault.to ?? last) >= view.from);

// Returns the lane, the colour and the label of each node that a partition cuts off from others. Four colours tell the sides apart.
/** @param {Fault} fault */
const sidesOf = (fault) => {
  const sides = [""];
  return data.nodes.flatMap((_, node) => {
    const senders = new Set(fault.cuts.flatMap(([senders, receivers]) => (receivers.includes(node) ? senders : [])));
    const names = data.nodes.filter((_, sender) => senders.has(sender)).join(",");
    if (!sides.includes(names)) sides.push(names);
    const colour = [colours.stderr, colours.fail, colours.ok, colours.info][sides.indexOf(names) % 4];
    return names ? [{ lane: nodeLanes[node], colour, text: "cut from " + names }] : [];
  });
};

// Each node of a fault has a label. Faults of the network that overlap have their labels in different lanes.
/** @param {Fault} fault @param {number} number */
const bandsOf = (fault, number) => {
  /** @param {number} node @param {string} text */
  const band = (node, text) => ({ lane: nodeLanes[node], colour: colours.fail, text });
  if (!fault.nodes.length) return data.nodes.map((_, node) => band(node, node === number % data.nodes.length ? faultText(fault) : ""));
  return fault.nodes.map((node) => band(node, fault.nodes.length > 1 ? fault.kind + " " + data.nodes[node] : faultText(fault)));
};

// The label of a node's fault gets its place first, and can be wider than its band.
const drawFaults = () => {
  faultsInView().sort((a, b) => Math.sign(b.nodes.length) - Math.sign(a.nodes.length)).forEach((fault, number) => {
    const left = Math.max(x(fault.from), LABEL), right = Math.min(x(fault.to ?? last), width);
    for (const { lane, colour, text } of fault.cuts.length ? sidesOf(fault) : bandsOf(fault, number)) {
      fill(colour, fault.kind === "kill" ? 0.35 : 0.14, left, lane.top, Math.max(right - left, 1), lane.height);
      if (!text || (!fault.nodes.length && right - left <= 50) || lane.height < TEXT_HEIGHT) continue;
      const y = middle(lane) + (stateKeys.size ? STRIP_HEIGHT / 3 : 0);
      const length = Math.max(Math.floor((right - left) / 6.5), fault.nodes.length && (fault.kind + " " + lane.name + "…").length);
      labels.push({ text: cut(text, length), left: left + 3, right, y, colour, hasBackground: true });
    }
  });
};

// The key that colours the lanes, and the place of each of its values among the colours.
/** @type {{ key: string, places: Map<string, number> }} */
let colouring = { key: "", places: new Map() };

const chooseColours = () => {
  const key = view.colour;
  const changes = [...states.values()].flatMap((byKey) => {
    const own = key ? byKey.get(key) : undefined;
    return own ? own.values.map((value, index) => ({ value, event: own.events[index] })) : [];
  });
  const values = new Set(changes.sort((a, b) => a.event - b.event).map(({ value }) => value).filter((value) => value !== null));
  const ordered = [...values].every((value) => ROLES.includes(value)) ? ROLES : [...values];
  colouring = { key, places: new Map(ordered.map((value, place) => [value, place])) };

  // With more values than colours, only the labels in the lanes identify a value.
  const listed = values.size <= VALUE_COLOURS.length ? [...values] : [];
  $("timeline-legend").replaceChildren(...listed.map((value) =>
    element("span", { style: "background: " + valueColour(value) + "; color: " + VALUE_INK }, cut(value, 24))));
};

/** @param {string} value */
const valueColour = (value) => VALUE_COLOURS[colouring.places.get(value) % VALUE_COLOURS.length];

/** @param {Map<string, Changes>} byKey @param {string} name */
const drawState = (byKey, name) => {
  const changes = colouring.key ? byKey.get(colouring.key) : undefined, lane = laneOf.get(name);
  if (!changes) return;
  /** @param {number} event */
  const timeOf = (event) => events.times[event] ?? last;
  const size = Math.min(STRIP_HEIGHT, lane.height);

  // At most one value per pixel.
  for (let index = Math.max(0, lowerBound(changes.events, view.from, timeOf) - 1); timeOf(changes.events[index]) < view.to; ) {
    const value = changes.values[index], left = Math.max(x(timeOf(changes.events[index])), LABEL);
    const right = Math.min(x(timeOf(changes.events[index + 1])), width);
    if (value !== null) fill(valueColour(value), 1, left, lane.top, Math.max(right - left - 1, 1), size);
    if (value !== null && right - left > 14 && size === STRIP_HEIGHT) {
      pen.fillStyle = VALUE_INK;
      pen.fillText(shortenedTo(value, right - left - 5), left + 3, lane.top + size / 2 + 1);
    }
    index = Math.max(index + 1, lowerBound(changes.events, timeAt(left + 1), timeOf) - 1);
  }
};
