// The list of events. Only the visible rows are elements.

// Browsers limit the height of an element. In a longer list, a row takes less than its height of the scroll range.
const SPACE_MAX = 8e6;
// Maximum characters of a row. The details have the whole text.
const ROW_TEXT_MAX = 300, TYPE_MAX = 32;

/** @type {Record<string, number[]>} */
const KIND_FILTERS = {
  operations: [INVOKE, COMPLETE],
  messages: [SEND, RECEIVE, DROP],
  sockets: [SEND, RECEIVE, DROP],
  dropped: [DROP],
  stderr: [STDERR, NOTE],
  faults: [FAULT, FAULT_END],
};

const eventList = $("events-list");
eventList.style.setProperty("--who", Math.max(3, ...nodeLanes.map(({ name }) => name.length)) + "ch");
// The events that pass the filters.
/** @type {number[]} */
let listedEvents = [];
// The selection by which the list is filtered, or null. It stays while the reader selects its rows.
/** @type {Set<number> | null} */
let onlyRelated = null;

const searchTexts = new Array(events.count);
/** @param {number} event */
const searchText = (event) => {
  if (searchTexts[event] === undefined) {
    const { who, verb, text } = describe(event);
    searchTexts[event] = (who + " " + verb + " " + text).toLowerCase();
  }
  return searchTexts[event];
};
const searched = () => field("events-find").value.trim().toLowerCase();

const rowHeight = () => parseFloat(getComputedStyle(eventList).getPropertyValue("--row"));
const visibleRows = () => Math.max(1, Math.floor(eventList.clientHeight / rowHeight()));
const topRowMax = () => Math.max(0, listedEvents.length - visibleRows());
const scrollPerRow = () => (eventList.scrollHeight - eventList.clientHeight) / (topRowMax() || 1) || 1;
const topRow = () => clamp(Math.round(eventList.scrollTop / scrollPerRow()), 0, topRowMax());

// Returns the text of a row with the first match marked. If the match is far from the start, the start is left out.
/** @param {string} text @param {string} word */
const markedText = (text, word) => {
  const match = word ? text.toLowerCase().indexOf(word) : -1;
  if (match < 0) return [cut(text, ROW_TEXT_MAX)];
  const before = match > 40 ? text.slice(0, 12) + "…" + text.slice(match - 16, match) : text.slice(0, match);
  const end = match + word.length;
  return [before, element("mark", {}, text.slice(match, end)), cut(text.slice(end), ROW_TEXT_MAX)];
};

/** @param {number} event */
const eventRow = (event) => {
  const { who, verb, type, text } = describe(event);
  const attributes = {
    id: "event-" + event,
    class: "row is-" + verb + (selected.related.has(event) ? " related" : ""),
    role: "option",
    "aria-selected": event === selected.event,
    "data-event": event,
  };
  return element("div", attributes,
    element("span", { class: "time" }, seconds(events.times[event], 6).replace(/ s$/, "")),
    element("span", { class: who === data.opening?.node ? "who fail" : "who" }, who),
    element("span", { class: "verb" }, verb),
    element("span", { class: "type" }, cut(type ?? "", TYPE_MAX)),
    element("span", { class: "text" }, ...markedText(text, searched())));
};

// The first row that is shown, and the size of the list then. After a change of its size, the list shows the same row.
/** @type {{ top: number, size: string | null }} */
let shown = { top: 0, size: null };

const showEventRows = () => {
  const size = [eventList.offsetWidth, eventList.offsetHeight, rowHeight()].join();
  if (shown.size && shown.size !== size) {
    sizeEventList();
    eventList.scrollTop = shown.top * scrollPerRow();
  } else {
    shown.top = topRow();
  }
  shown.size = size;

  const { top } = shown;
  $("events-rows").style.height = eventList.clientHeight + "px";
  $("events-rows").replaceChildren(...listedEvents.slice(top, top + visibleRows() + 1).map(eventRow));
  if ($("event-" + selected.event)) eventList.setAttribute("aria-activedescendant", "event-" + selected.event);
  else eventList.removeAttribute("aria-activedescendant");
};

const sizeEventList = () => {
  $("events-space").style.height = Math.min(listedEvents.length * rowHeight(), SPACE_MAX) + "px";
};

// Scrolls to an event, or to the next one that is listed. Most rows are above it, because causes come first.
/** @param {number} event */
const scrollToEvent = (event) => {
  const row = lowerBound(listedEvents, event), top = topRow();
  if (row < top || row >= top + visibleRows()) eventList.scrollTop = (row - Math.floor(visibleRows() * 0.75)) * scrollPerRow();
  showEventRows();
};

const filterEvents = () => {
  const word = searched(), node = field("events-node").value, kinds = KIND_FILTERS[field("events-kind").value];
  // Servers send far more than their clients, so their sockets are listed only on request.
  const isFolded = !kinds && !word && !onlyRelated, wantsSockets = kinds === KIND_FILTERS.sockets;
  /** @param {number} event */
  const folds = (event) => isFolded && event !== selected.event && events.kinds[event] !== DROP && isOfSocket(event);
  listedEvents = eventsBetween(0, Infinity, (event) =>
    !folds(event)
    && (!wantsSockets || isOfSocket(event))
    && (!onlyRelated || onlyRelated.has(event))
    && (!kinds || kinds.includes(events.kinds[event]))
    && (!node || concerns(event, node))
    && (!word || searchText(event).includes(word)));

  const part = listedEvents.length < events.count ? thousands(listedEvents.length) + " of " : "";
  const hint = isFolded && !node && part ? '; for the others, choose the kind "sockets"' : "";
  $("events-note").textContent = part + counted(events.count, "event") + hint;
  sizeEventList();
  eventList.scrollTop = 0;
  scrollToEvent(selected.event ?? 0);
};

// Follows a new selection, and the button that filters by it.
const showEventList = () => {
  const button = field("events-related"), previous = onlyRelated;
  button.disabled = !selected.address;
  if (!selected.address) button.setAttribute("aria-pressed", "false");

  const isRowOfList = selected.address?.startsWith("event=") && previous?.has(selected.event);
  onlyRelated = !isPressed(button) ? null : isRowOfList ? previous : selected.related;
  if (onlyRelated !== previous) filterEvents();
  else if (selected.event !== null) scrollToEvent(selected.event);
  else showEventRows();
};
