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
// The event to which the list is scrolled, even if a filter hides it.
let anchor = 0;

const searchTexts = new Array(events.count);
/** @param {number} event */
const searchText = (event) => {
  if (searchTexts[event] === undefined) {
    const { who, verb, text } = describe(event);
    searchTexts[event] = folded(who + " " + verb + " " + text);
  }
  return searchTexts[event];
};

const rowHeight = () => parseFloat(getComputedStyle(eventList).getPropertyValue("--row"));
const visibleRows = () => Math.max(1, Math.floor(eventList.clientHeight / rowHeight()));
const topRowMax = () => Math.max(0, listedEvents.length - visibleRows());
const scrollPerRow = () => (eventList.scrollHeight - eventList.clientHeight) / (topRowMax() || 1) || 1;
const topRow = () => clamp(Math.round(eventList.scrollTop / scrollPerRow()), 0, topRowMax());

/** @param {number} event @param {RegExp | null} pattern */
const eventRow = (event, pattern) => {
  const { who, verb, type, text } = describe(event);
  const attributes = {
    id: "event-" + event,
    class: "row is-" + verb + (selected.related.has(event) ? " related" : ""),
    role: "option",
    "aria-selected": event === selected.event,
    "data-event": event,
  };
  return element("div", attributes,
    element("span", { class: "time" }, seconds(events.times[event], 6)),
    element("span", { class: who === data.opening?.node ? "who fail" : "who" }, who),
    element("span", { class: "verb" }, verb),
    element("span", { class: "type" }, cut(type ?? "", TYPE_MAX)),
    element("span", { class: "text" }, ...markedText(text, pattern, ROW_TEXT_MAX)));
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

  const { top } = shown, pattern = searchPattern(view.find);
  $("events-rows").style.height = eventList.clientHeight + "px";
  $("events-rows").replaceChildren(...listedEvents.slice(top, top + visibleRows() + 1).map((event) => eventRow(event, pattern)));
  if ($("event-" + selected.event)) eventList.setAttribute("aria-activedescendant", "event-" + selected.event);
  else eventList.removeAttribute("aria-activedescendant");
  showEventsInView();
};

const sizeEventList = () => {
  $("events-space").style.height = Math.min(listedEvents.length * rowHeight(), SPACE_MAX) + "px";
};

/** @param {number} row */
const scrollToRow = (row) => {
  eventList.scrollTop = row * scrollPerRow();
  showEventRows();
};

// Returns the first row at or after a time.
/** @param {number} at */
const rowAt = (at) => lowerBound(listedEvents, at, (event) => events.times[event]);

// Returns the listed event that is nearest to a view without any. It is undefined if the list is empty.
const nearestEvent = () => {
  const row = rowAt(view.from), [before, after] = [listedEvents[row - 1], listedEvents[row]];
  return after === undefined || view.from - events.times[before] <= events.times[after] - view.to ? before : after;
};

// Says how many rows are in view, and which times the list shows if it has other rows.
const showEventsInView = () => {
  const count = rowAt(view.to + 1) - rowAt(view.from), isFiltered = view.find.trim() || view.node || view.kind || view.only;
  const times = listedEvents.slice(shown.top, shown.top + Math.ceil(eventList.clientHeight / rowHeight())).map((event) => events.times[event]);
  const found = isFiltered ? thousands(count) + (count === 1 ? " match" : " matches") : counted(count, "event");
  const span = times.every(isInView) ? "" : "; the list shows " + [...new Set([seconds(times[0]), seconds(times.at(-1))])].join(" to ");
  $("events-in-view").replaceChildren(...withWholeTimes(found + " in view" + span));

  const isElsewhere = !count && listedEvents.length > 0;
  $("events-notice").classList.toggle("info", isElsewhere);
  $("events-nearest").hidden = !isElsewhere;
  if (isElsewhere) $("events-nearest").textContent = "nearest: " + seconds(events.times[nearestEvent()]);
};

// Anchors the list at the selection if that is in view, or else at the start of a view that has moved.
/** @param {boolean} hasMoved */
const anchorEventList = (hasMoved) => {
  const own = [selected.event, ...selected.related].find((event) => isInView(events.times[event]));
  anchor = own ?? (hasMoved ? lowerBound(events.times, view.from) : anchor);
};

// Scrolls to the anchor. Most rows are above a selection, because causes come first. Other rows are those of the view.
const scrollToAnchor = () => {
  const row = lowerBound(listedEvents, anchor), top = topRow(), count = visibleRows();
  if (listedEvents[row] === selected.event) scrollToRow(row >= top && row < top + count ? top : row - Math.floor(count * 0.75));
  else scrollToRow(clamp(row, rowAt(view.from), rowAt(view.to + 1) - count));
};

// When the reader scrolls all rows of the view out of the list, the timeline follows.
const followScrolling = () => {
  const before = shown.top;
  showEventRows();
  if (shown.top === before || !listedEvents.length) return;

  const visible = listedEvents.slice(shown.top, shown.top + visibleRows());
  anchor = visible[0];
  if (!visible.some((event) => isInView(events.times[event]))) moveTimeline(spanWith(events.times[anchor]));
};

// Servers send far more than their clients, so their sockets are listed only on request.
const foldsSockets = () => !view.kind && !view.find.trim() && !view.only;
/** @param {number | null} event */
const isFoldedAway = (event) => event !== null && foldsSockets() && events.kinds[event] !== DROP && isOfSocket(event);

const filterEvents = () => {
  const { node, kind, only } = view, pattern = searchPattern(view.find), kinds = KIND_FILTERS[kind];
  const related = only ? selectionAt(only).related : null;
  listedEvents = eventsBetween(0, Infinity, (event) =>
    (event === selected.event || !isFoldedAway(event))
    && (kind !== "sockets" || isOfSocket(event))
    && (!related || related.has(event))
    && (!kinds || kinds.includes(events.kinds[event]))
    && (!node || concerns(event, node))
    && (!pattern || pattern.test(searchText(event))));

  const part = listedEvents.length < events.count ? thousands(listedEvents.length) + " of " : "";
  const hint = foldsSockets() && !node && part ? '; for the others, choose the kind "sockets"' : "";
  $("events-note").textContent = part + counted(events.count, "event") + hint;
  sizeEventList();
};
