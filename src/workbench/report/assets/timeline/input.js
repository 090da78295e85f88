// Mouse and keyboard.

// Maximum distance of a click from its target, in pixels.
const REACH = 7;

const refresh = () => {
  draw();
  showDetail();
  showStates();
  showEventList();
  turnToSelectedOperation();
};

/** @param {string} address */
const go = (address) => { location.hash = address; };

/** @param {number} start @param {number} end */
const showSpan = (start, end) => {
  view(start, end);
  draw();
  writeAddress();
};
/** @param {number} times @param {number} [centre] */
const zoom = (times, centre) => {
  const at = events.times[selected.event];
  centre ??= at >= from && at <= to ? at : (from + to) / 2;
  showSpan(centre - (centre - from) * times, centre + (to - centre) * times);
};
/** @param {number} share */
const pan = (share) => showSpan(from + (to - from) * share, to + (to - from) * share);

// Returns the item with the smallest distance, if it is within reach.
/** @type {<T>(items: T[], distanceOf: (item: T) => number) => T | null} */
const nearest = (items, distanceOf) => {
  let best = null, least = REACH;
  for (const item of items) {
    const distance = distanceOf(item);
    if (distance < least) [best, least] = [item, distance];
  }
  return best;
};

/** @param {number} px @param {number} py @param {Point[]} segment */
const distanceToSegment = (px, py, [[ax, ay], [bx, by]]) => {
  const along = clamp(((px - ax) * (bx - ax) + (py - ay) * (by - ay)) / ((bx - ax) ** 2 + (by - ay) ** 2 || 1), 0, 1);
  return Math.hypot(px - ax - along * (bx - ax), py - ay - along * (by - ay));
};

/** @param {number} px @param {Lane} lane */
const operationNear = (px, { operations: list }) => {
  const start = lowerBound(list, timeAt(px - REACH - 3), (operation) => operation.completed);
  const end = lowerBound(list, timeAt(px + REACH), (operation) => operation.invoked);
  return nearest(list.slice(start, end), (operation) => {
    const { left, right } = barOf(operation);
    // Of several bars at one pixel, a wrong one is on top.
    return Math.max(left - px, px - right, wrong.has(operation.index) ? -1 : 0);
  });
};

/** @param {number} px @param {Lane} lane */
const textNear = (px, lane) => {
  const list = textsByNode.get(lane.name) ?? [], place = lowerBound(list, timeAt(px), (event) => events.times[event]);
  return nearest(list.slice(Math.max(0, place - 1), place + 1), (event) => Math.abs(x(events.times[event]) - px));
};

/** @param {number} px @param {number} py */
const messageNear = (px, py) => {
  const start = lowerBound(sent, from - (to - from) / 10), end = lowerBound(sent, to);
  const drawn = end - start <= DRAWN_MAX ? Array.from({ length: end - start }, (_, index) => start + index) : [];
  const messages = [...evidence.places, ...selected.places.slice(0, DRAWN_MAX), ...drawn].map(message);
  return nearest(messages, (one) => Math.min(...segmentsOf(one).map((segment) => distanceToSegment(px, py, segment))));
};

/** @param {MouseEvent} event @returns {Point} */
const pointOf = (event) => {
  const box = canvas.getBoundingClientRect();
  return [event.clientX - box.left, event.clientY - box.top];
};

// Returns the address of the item at a point of the canvas, or null.
/** @param {number} px @param {number} py */
const addressAt = (px, py) => {
  const lane = lanes.find(({ top, height }) => py >= top && py < top + height);
  const operation = lane?.operations && operationNear(px, lane);
  if (operation) return "op=" + operation.index;

  const text = lane && py > lane.top + lane.height - REACH - 2 ? textNear(px, lane) : null;
  if (text !== null) return "event=" + text;
  const one = messageNear(px, py);
  return one && "msg=" + one.id;
};

// A click beside all items selects nothing, and moves the list to that time.
/** @param {Point} point */
const clickCanvas = ([px, py]) => {
  const address = addressAt(px, py);
  if (!address) scrollToEvent(lowerBound(events.times, timeAt(px)));
  go(withSpan(address));
};

/** @type {{ x: number, from: number, to: number, moved: boolean } | null} */
let grabbed = null;
canvas.addEventListener("pointerdown", (event) => {
  grabbed = { x: event.clientX, from, to, moved: false };
  canvas.setPointerCapture(event.pointerId);
});
canvas.addEventListener("pointermove", (event) => {
  if (!grabbed) {
    canvas.style.cursor = addressAt(...pointOf(event)) ? "pointer" : "grab";
    return;
  }
  grabbed.moved ||= Math.abs(event.clientX - grabbed.x) > 3;
  if (!grabbed.moved) return;
  const by = ((grabbed.x - event.clientX) / (width - LABEL)) * (grabbed.to - grabbed.from);
  view(grabbed.from + by, grabbed.to + by);
  draw();
});
canvas.addEventListener("pointerup", (event) => {
  if (grabbed && !grabbed.moved) clickCanvas(pointOf(event));
  else writeAddress();
  grabbed = null;
});
canvas.addEventListener("pointercancel", () => { grabbed = null; });
canvas.addEventListener("wheel", (event) => {
  const isSideways = Math.abs(event.deltaX) > Math.abs(event.deltaY);
  if (!isSideways && !event.ctrlKey && !event.metaKey && !canvas.matches(":focus")) return;
  event.preventDefault();
  if (isSideways) pan(event.deltaX / width);
  else zoom(1.0015 ** event.deltaY, timeAt(pointOf(event)[0]));
}, { passive: false });

/** @param {HTMLElement} target @param {Record<string, () => void>} actions */
const onKeys = (target, actions) => target.addEventListener("keydown", (event) => {
  if (!Object.hasOwn(actions, event.key) || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  actions[event.key]();
});

// From a message or another event, the next operation is the first that starts later.
/** @param {1 | -1} by */
const stepOperation = (by) => {
  const at = events.times[selected.event] ?? selected.message?.at ?? -by * Infinity;
  const later = lowerBound(operations, at + 1, (operation) => operation.invoked);
  const index = selected.operation ? selected.operation.index + by : by > 0 ? later : later - 1;
  if (operations[index]) go("op=" + index);
};
onKeys(canvas, {
  ArrowLeft: () => pan(-0.2), ArrowRight: () => pan(0.2),
  "+": () => zoom(0.6), "=": () => zoom(0.6), "-": () => zoom(1 / 0.6), "0": () => showSpan(first, last),
  n: () => stepOperation(1), p: () => stepOperation(-1), Escape: () => go(withSpan()),
});

// Selects a row. The timeline keeps its scale.
/** @param {number} event */
const selectEvent = (event) => {
  selected = selectionOfEvent(event);
  sheet = 0;
  reveal(events.times[event]);
  writeAddress();
  refresh();
};
/** @param {number} by */
const stepEvent = (by) => {
  if (!listedEvents.length) return;
  const row = selected.event === null ? topRow() : lowerBound(listedEvents, selected.event);
  // If the selection is not listed, `row` is already the next one.
  const next = clamp(row + by - (by > 0 && listedEvents[row] !== selected.event ? 1 : 0), 0, listedEvents.length - 1);
  const top = topRow();
  eventList.scrollTop = clamp(top, next - visibleRows() + 1, next) * scrollPerRow();
  selectEvent(listedEvents[next]);
};
onKeys(eventList, {
  ArrowUp: () => stepEvent(-1), ArrowDown: () => stepEvent(1),
  PageUp: () => stepEvent(-visibleRows()), PageDown: () => stepEvent(visibleRows()),
  Home: () => stepEvent(-Infinity), End: () => stepEvent(Infinity), Escape: () => go(withSpan()),
});
onKeys($("events-find"), { Enter: () => stepEvent(1) });
eventList.addEventListener("scroll", showEventRows);
eventList.addEventListener("click", ({ target }) => {
  /** @type {HTMLElement | null} */
  const row = /** @type {Element} */ (target).closest(".row");
  // Dragging over a row selects its text.
  if (row && getSelection().isCollapsed) selectEvent(+row.dataset.event);
});

/** @param {string} id @param {string} type @param {(event: Event) => void} act */
const on = (id, type, act) => $(id).addEventListener(type, act);
on("timeline-in", "click", () => zoom(0.5));
on("timeline-out", "click", () => zoom(2));
on("timeline-all", "click", () => showSpan(first, last));
on("timeline-lanes", "click", () => { toggle($("timeline-lanes")); draw(); });
on("timeline-colour", "change", () => { chooseColours(); draw(); });
on("events-find", "input", filterEvents);
on("events-node", "change", filterEvents);
on("events-kind", "change", filterEvents);
on("events-related", "click", () => { toggle($("events-related")); showEventList(); });
on("timeline-previous", "click", () => { page--; showOperationList(); });
on("timeline-next", "click", () => { page++; showOperationList(); });
on("timeline-filter", "change", () => { page = 0; showOperationList(); });
on("timeline-find", "input", () => { page = 0; showOperationList(); });

// A link to an operation or a message can be far from the timeline, and a picture's link names the page's file.
document.addEventListener("click", (event) => {
  const target = /** @type {Element} */ (event.target);
  const address = target.closest("a")?.getAttribute("href")?.match(/^(?:index\.html)?#((?:op|msg)=\d+)$/)?.[1];
  if (!address || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  go(address);
  if (!target.closest("#timeline-panes")) $("timeline-panes").scrollIntoView({ block: "nearest" });
});
