// The keys.

/** @param {Operation | null | undefined} operation */
const overlapsView = (operation) => operation && operation.invoked <= view.to && operation.completed >= view.from;

// Returns the operation after or before the selection. If the selection is not in view, the view's first or last one.
/** @param {1 | -1} by */
const neighbourOperation = (by) => {
  const { operation, message, event } = selected;
  /** @param {number} at */
  const firstFrom = (at) => lowerBound(operations, at, (operation) => operation.invoked);

  if (overlapsView(operation)) {
    const next = operations[operation.index + by];
    // The successor of a long operation can have ended before the view.
    return by > 0 && next?.completed < view.from ? operations[firstFrom(view.from)] : next;
  }
  const at = events.times[event] ?? message?.at;
  if (isInView(at)) return operations[firstFrom(at + 1) + Math.min(by, 0)];
  return operations[by > 0 ? firstFrom(view.from) : firstFrom(view.to + 1) - 1];
};

/** @param {1 | -1} by */
const stepOperation = (by) => {
  const next = neighbourOperation(by);
  if (next) select("op=" + next.index, overlapsView(next) ? { from: view.from, to: view.to } : spanWith(next.invoked));
};

/** @param {number} by */
const stepEvent = (by) => {
  if (!listedEvents.length) return;
  const start = isInView(events.times[selected.event]) ? selected.event : null, top = topRow();
  const row = start === null ? top : lowerBound(listedEvents, start);
  // If the selection is not listed, `row` is already the next one.
  const next = clamp(row + by - (by > 0 && listedEvents[row] !== start ? 1 : 0), 0, listedEvents.length - 1);
  scrollToRow(clamp(top, next - visibleRows() + 1, next));
  selectRow(listedEvents[next], false);
};

/** @typedef {Record<string, () => void>} Actions */

// Runs the action of a key. Returns whether there is one.
/** @param {KeyboardEvent} event @param {Actions} actions */
const runKey = (event, actions) => {
  if (!Object.hasOwn(actions, event.key) || event.ctrlKey || event.metaKey || event.altKey) return false;
  event.preventDefault();
  actions[event.key]();
  return true;
};

/** @type {Actions} */
const PAGE_KEYS = {
  ArrowLeft: () => pan(-0.2), ArrowRight: () => pan(0.2),
  "+": () => zoom(0.6), "=": () => zoom(0.6), "-": () => zoom(1 / 0.6), "0": showAll,
  n: () => stepOperation(1), p: () => stepOperation(-1), Escape: () => select(""),
};
/** @type {Actions} */
const LIST_KEYS = {
  ArrowUp: () => stepEvent(-1), ArrowDown: () => stepEvent(1),
  PageUp: () => stepEvent(-visibleRows()), PageDown: () => stepEvent(visibleRows()),
  Home: () => stepEvent(-Infinity), End: () => stepEvent(Infinity),
};

// A text field and a menu need all keys. A table or picture that is too wide needs the arrows to scroll, and a selected
// text needs them with Shift.
/** @param {KeyboardEvent} event */
const isKeyOfTarget = ({ target, key, shiftKey }) => {
  if (!(target instanceof Element)) return false;
  const wide = target.closest(".wide, .picture");
  return target.matches("input, select, option") || (key.startsWith("Arrow") && (shiftKey || wide?.scrollWidth > wide?.clientWidth));
};

document.addEventListener("keydown", (event) => {
  if (isKeyOfTarget(event) || !runKey(event, PAGE_KEYS) || event.key === "Escape") return;
  const isHidden = canvas.getBoundingClientRect().top > innerHeight || $("timeline").getBoundingClientRect().bottom < 0;
  if (isHidden) $("timeline-chart").scrollIntoView({ block: "nearest" });
}, { capture: true });
eventList.addEventListener("keydown", (event) => runKey(event, LIST_KEYS));
$("events-find").addEventListener("keydown", (event) => runKey(event, { Enter: () => stepEvent(1) }));
