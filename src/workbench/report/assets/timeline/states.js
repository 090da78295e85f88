// The states that nodes have reported with `state!`, and their panel.

// The key of a note about a state. No node can write it.
const NOTE_KEY = "";
// Maximum keys that can colour the lanes, and maximum characters of a value in the panel. A click shows the whole line.
const COLOUR_KEYS_MAX = 200, VALUE_MAX = 120;

// For each node and key, the events that changed the value, and the values. After a kill the value is null.
/** @type {Map<string, Map<string, Changes>>} */
const states = new Map(data.nodes.map((name) => [name, new Map()]));
/** @type {Set<string>} */
const stateKeys = new Set();

const readStates = () => {
  /** @type {Map<string, Set<Changes>>} */
  const sinceStart = new Map(data.nodes.map((name) => [name, new Set()]));
  /** @param {Changes} changes @param {number} event @param {string | null} value */
  const add = (changes, event, value) => { changes.events.push(event); changes.values.push(value); };

  for (const [event, number, key, value] of parseLines("timeline-states")) {
    const byKey = states.get("n" + number), current = sinceStart.get("n" + number);
    if (key === null) {
      current.forEach((changes) => add(changes, event, null));
      current.clear();
      continue;
    }
    if (!byKey.has(key)) byKey.set(key, { events: [], values: [] });
    add(byKey.get(key), event, value);
    current.add(byKey.get(key));
    stateKeys.add(key);
  }
};

// Returns the index of the last change up to an event, or -1.
/** @param {Changes} changes @param {number} event */
const changeAt = (changes, event) => lowerBound(changes.events, event + 1) - 1;

// Returns the elements for one key after `event`. A value that has changed since `start` is marked, with its old value.
/** @param {string} key @param {Changes} changes @param {number} start @param {number} event */
const stateField = (key, changes, start, event) => {
  const index = changeAt(changes, event), value = changes.values[index] ?? null;
  if (value === null) return [];
  if (key === NOTE_KEY) return [" ", element("span", { class: "note" }, "(" + value + ")")];

  const old = changes.values[changeAt(changes, start - 1)] ?? null, setBy = changes.events[index];
  const text = cut(value, VALUE_MAX), before = old === null ? "" : cut(old, VALUE_MAX) + " → ";
  const attributes = { href: "#event=" + setBy, title: "since " + seconds(events.times[setBy], 6) };
  const parts = old === value ? wrappable(text) : [element("mark", {}, ...wrappable(before + text))];
  return [" ", element("a", attributes, element("span", { class: "note" }, key + "="), ...parts)];
};

const showStates = () => {
  if (!stateKeys.size) return;
  const { event, operation } = selected;
  if (event === null) {
    $("timeline-state").replaceChildren(element("p", { class: "note" }, "Select an event to see the state of the nodes."));
    return;
  }

  const start = operation ? Math.min(event, endsOf(operation)[0] ?? event) : event;
  const rows = [...states].map(([name, byKey]) => {
    const fields = [...byKey].flatMap(([key, changes]) => stateField(key, changes, start, event));
    const none = element("span", { class: "note" }, " (no state)");
    return element("div", { "data-node": name }, element("strong", {}, name), ...(fields.length ? fields : [none]));
  });
  const title = "State at " + seconds(events.times[event], 6) + ". Marked: changed " + (start < event ? "during the operation" : "by this event");
  $("timeline-state").replaceChildren(element("p", { class: "note" }, ...withWholeTimes(title)), ...rows);
};

// Offers the keys for the colours of the lanes.
const offerStateKeys = () => {
  const keys = [...stateKeys].filter((key) => key !== NOTE_KEY).slice(0, COLOUR_KEYS_MAX);
  $("timeline-colour").append(...keys.map((key) => element("option", { value: key }, "colour by " + key)));
  $("timeline-colour").hidden = $("timeline-state").hidden = !stateKeys.size;
};

readStates();
