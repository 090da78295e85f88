// The view: all that the reader can choose. The page is drawn from it, and `address.js` stores it.

const first = data.from, last = Math.ceil(Math.max(data.to * 1.01, data.from + 1000));

/** @type {View} */
const DEFAULT_VIEW = {
  selection: "", from: first, to: last, sheet: 1, only: "", find: "", node: "", kind: "",
  show: "all", with: "", page: 0, colour: stateKeys.has("role") ? "role" : "", tall: false, at: "",
};
let view = DEFAULT_VIEW;
// What `view.selection` names.
let selected = NOTHING;

// The ids of the controls that show a text of the view.
const CONTROLS = /** @type {const} */ ([
  ["find", "events-find"], ["node", "events-node"], ["kind", "events-kind"],
  ["show", "timeline-filter"], ["with", "timeline-find"], ["colour", "timeline-colour"],
]);

// Returns the nearest span that is inside the test.
/** @param {number} start @param {number} end @returns {Span} */
const spanOf = (start, end) => {
  const length = clamp(Math.round(end - start), 20, last - first), from = clamp(Math.round(start), first, last - length);
  return { from, to: from + length };
};

/** @param {number} at */
const isInView = (at) => at >= view.from && at <= view.to;

// Returns a span with the scale of the view that contains a time.
/** @param {number} at @returns {Span} */
const spanWith = (at) => {
  const { from, to } = view;
  return isInView(at) ? { from, to } : spanOf(at - (to - from) / 2, at + (to - from) / 2);
};

// Returns the span of a selection and its first messages, with a margin. Without a selection, it is the whole test.
/** @param {Selected} selection */
const spanAround = ({ operation, event, places }) => {
  const times = places.slice(0, 100).map(message).flatMap((one) => [one.at, ...one.received]);
  if (operation) times.push(operation.invoked, operation.completed);
  if (event !== null) times.push(events.times[event]);
  if (!times.length) return spanOf(first, last);

  const start = Math.min(...times), end = Math.max(...times);
  const margin = Math.max((end - start) * 0.3, 50000);
  return spanOf(start - margin, end + margin);
};

// Returns the view of a page without an address: the first error, if there is one.
/** @returns {View} */
const openingView = () => {
  if (!data.opening) return DEFAULT_VIEW;
  const span = spanOf(data.opening.from, Math.min(data.opening.to, last));
  return { ...DEFAULT_VIEW, ...span, selection: momentAddress, show: wrong.size ? "offending" : "all" };
};

const showControls = () => {
  for (const [name, id] of CONTROLS) {
    // An assignment would move the cursor of a text field.
    if (field(id).value !== view[name]) field(id).value = view[name];
  }
  field("events-related").disabled = !view.selection;
  $("events-related").setAttribute("aria-pressed", String(view.only !== ""));
  $("timeline-lanes").setAttribute("aria-pressed", String(view.tall));
};

// Shows a view. Only the parts of the page that depend on a changed value are drawn again.
/** @param {View} next */
const showView = (next, isFirst = false) => {
  const previous = view, previousEvent = selected.event;
  /** @param {(keyof View)[]} names */
  const changed = (...names) => isFirst || names.some((name) => next[name] !== previous[name]);
  view = next;

  if (changed("selection")) selected = selectionAt(view.selection);
  showControls();
  if (changed("colour")) chooseColours();
  if (changed("selection", "from", "to", "colour", "tall")) draw();
  if (changed("selection", "sheet")) showDetail();
  if (changed("selection")) showStates();
  if (changed("selection", "show", "with", "page")) showOperationList();

  // A selected event is listed even if it is of a socket.
  const isFiltered = changed("only", "find", "node", "kind") || (changed("selection") && [previousEvent, selected.event].some(isFoldedAway));
  if (isFiltered) filterEvents();
  if (changed("selection", "from", "to")) anchorEventList(changed("from", "to"));
  if (isFiltered || changed("selection", "from", "to")) scrollToAnchor();
};

// Changes the view and its address. If the change is a step, Back undoes it.
/** @param {Partial<View>} changes */
const changeView = (changes, isStep = false) => {
  showView({ ...view, at: "", ...changes });
  writeAddress(isStep);
};

// Changes the span, but does not scroll the list of events: that would stop the reader's scrolling.
/** @param {Span} span */
const moveTimeline = (span) => {
  view = { ...view, ...span, at: "" };
  draw();
  showEventsInView();
  writeAddress(false);
};
