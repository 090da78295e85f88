// The mouse, the controls and the links.

// Maximum distance of a click from its target, in pixels.
const REACH = 7;

// Selects an item, or nothing. "Only selection" follows it.
/** @param {string} selection @param {Partial<View>} [others] */
const select = (selection, others = {}, isStep = true) => {
  const page = selectionAt(selection).operation || paging.page === 1 ? 0 : paging.page;
  changeView({ selection, only: view.only && selection, sheet: 1, page, ...others }, isStep);
};
// Selects a row of the events. The timeline keeps its scale, and the list its rows.
/** @param {number} event @param {boolean} isStep */
const selectRow = (event, isStep) => select("event=" + event, { ...spanWith(events.times[event]), only: view.only }, isStep);

/** @param {number} times @param {number} [centre] */
const zoom = (times, centre) => {
  const { from, to } = view, at = events.times[selected.event];
  centre ??= isInView(at) ? at : (from + to) / 2;
  changeView(spanOf(centre - (centre - from) * times, centre + (to - centre) * times));
};
/** @param {Span} span @param {number} share */
const movedSpan = ({ from, to }, share) => spanOf(from + (to - from) * share, to + (to - from) * share);
/** @param {number} share */
const pan = (share) => changeView(movedSpan(view, share));
const showAll = () => changeView(spanOf(first, last));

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
  const inView = placesDuring(view), drawn = inView.length <= DRAWN_MAX ? inView : [];
  const messages = [...evidence.places, ...selected.places.slice(0, DRAWN_MAX), ...drawn].map(message);
  return nearest(messages, (one) => Math.min(...segmentsOf(one).map((segment) => distanceToSegment(px, py, segment))));
};

/** @param {MouseEvent} event @returns {Point} */
const pointOf = (event) => {
  const box = canvas.getBoundingClientRect();
  return [event.clientX - box.left, event.clientY - box.top];
};

// Returns the address of the item at a point of the canvas. It is empty if there is none.
/** @param {number} px @param {number} py */
const addressAt = (px, py) => {
  const lane = lanes.find(({ top, height }) => py >= top && py < top + height);
  const operation = lane?.operations && operationNear(px, lane);
  if (operation) return "op=" + operation.index;

  const text = lane && py > lane.top + lane.height - REACH - 2 ? textNear(px, lane) : null;
  if (text !== null) return "event=" + text;
  const one = messageNear(px, py);
  return one ? "msg=" + one.id : "";
};

// A click beside all items selects nothing, and moves the list to that time.
/** @param {Point} point */
const clickCanvas = ([px, py]) => {
  const address = addressAt(px, py);
  select(address);
  if (address) return;
  anchor = lowerBound(events.times, timeAt(px));
  scrollToAnchor();
};

/** @type {{ x: number, span: Span, moved: boolean } | null} */
let grabbed = null;
canvas.addEventListener("pointerdown", (event) => {
  grabbed = { x: event.clientX, span: view, moved: false };
  canvas.setPointerCapture(event.pointerId);
});
canvas.addEventListener("pointermove", (event) => {
  if (!grabbed) {
    canvas.style.cursor = addressAt(...pointOf(event)) ? "pointer" : "grab";
    return;
  }
  grabbed.moved ||= Math.abs(event.clientX - grabbed.x) > 3;
  if (grabbed.moved) showView({ ...view, ...movedSpan(grabbed.span, (grabbed.x - event.clientX) / (width - LABEL)) });
});
canvas.addEventListener("pointerup", (event) => {
  if (grabbed && !grabbed.moved) clickCanvas(pointOf(event));
  else changeView({});
  grabbed = null;
});
canvas.addEventListener("pointercancel", () => {
  grabbed = null;
  changeView({});
});
canvas.addEventListener("wheel", (event) => {
  const isSideways = Math.abs(event.deltaX) > Math.abs(event.deltaY);
  if (!isSideways && !event.ctrlKey && !event.metaKey && document.activeElement !== canvas) return;
  event.preventDefault();
  if (isSideways) pan(event.deltaX / width);
  else zoom(1.0015 ** event.deltaY, timeAt(pointOf(event)[0]));
}, { passive: false });

eventList.addEventListener("scroll", followScrolling);
eventList.addEventListener("click", ({ target }) => {
  /** @type {HTMLElement | null} */
  const row = /** @type {Element} */ (target).closest(".row");
  // Dragging over a row selects its text.
  if (row && getSelection().isCollapsed) selectRow(+row.dataset.event, true);
});

/** @param {string} id @param {string} type @param {(event: Event) => void} act */
const on = (id, type, act) => $(id).addEventListener(type, act);
on("timeline-in", "click", () => zoom(0.5));
on("timeline-out", "click", () => zoom(2));
on("timeline-all", "click", showAll);
on("timeline-lanes", "click", () => changeView({ tall: !view.tall }));
on("events-related", "click", () => changeView({ only: view.only ? "" : view.selection }));
on("events-nearest", "click", () => {
  selectRow(nearestEvent(), true);
  // The button disappears.
  eventList.focus({ preventScroll: true });
});
on("timeline-previous", "click", () => turnPage(-1));
on("timeline-next", "click", () => turnPage(1));
for (const [name, id] of CONTROLS) {
  const page = name === "show" || name === "with" ? { page: 0 } : {};
  on(id, $(id) instanceof HTMLSelectElement ? "change" : "input", () => changeView({ [name]: field(id).value, ...page }));
}

/** @param {MouseEvent} event */
const isPlainClick = (event) => event.type === "click" && !event.ctrlKey && !event.metaKey && !event.shiftKey;

// A link to an item keeps the filters. It can be far from the timeline, and a picture's link names the page's file.
document.addEventListener("click", (event) => {
  const target = /** @type {Element} */ (event.target);
  const address = target.closest("a")?.getAttribute("href")?.match(/^(?:index\.html)?#((?:op|msg|event)=\d+)$/)?.[1];
  if (!address || !isPlainClick(event)) return;
  event.preventDefault();
  const isFar = !target.closest("#timeline-panes"), selection = selectionAt(address);
  select(selection.address, selection.address ? spanAround(selection) : {});
  if (isFar) $("timeline-panes").scrollIntoView({ block: "nearest" });
});

// A row of the table of faults zooms to its fault, and keeps the filters. The rows are in the order of `data.faults`.
/** @param {HTMLElement} row @param {number} index */
const linkFault = (row, index) => {
  const { from, to } = data.faults[index], end = to ?? last, margin = Math.max((end - from) * 0.1, 50000);
  const span = spanOf(from - margin, end + margin), [heading] = row.children;
  heading.replaceChildren(link(addressOf({ ...DEFAULT_VIEW, ...span }).slice(1), heading.textContent));
  row.addEventListener("click", (event) => {
    // Dragging over a row selects its text.
    const isLink = /** @type {Element} */ (event.target).matches("a");
    if (!isPlainClick(event) || !(isLink || getSelection().isCollapsed)) return;
    event.preventDefault();
    changeView(span, true);
    $("timeline-panes").scrollIntoView({ block: "nearest" });
  });
};

// A link to a section gets the view when the reader copies it, or opens it in a new tab.
for (const link of document.querySelectorAll("nav a[href^='#']")) {
  const address = link.getAttribute("href");
  /** @param {Event} event */
  const complete = (event) =>
    link.setAttribute("href", isPlainClick(/** @type {MouseEvent} */ (event)) ? address : addressOf(viewAt(address, view)));
  for (const type of ["click", "auxclick", "contextmenu"]) link.addEventListener(type, complete);
}
