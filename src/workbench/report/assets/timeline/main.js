// Opens the page.

// Returns how far to scroll a view so that it has a part in its middle, or the start of a larger part. 0 if the part is in view.
/** @type {(start: number, end: number, viewStart: number, viewEnd: number) => number} */
const distanceToShow = (start, end, viewStart, viewEnd) => {
  if (start >= viewStart && end <= viewEnd) return 0;
  return Math.min((start + end - viewStart - viewEnd) / 2, start - viewStart);
};

// Keeps the labels of the rows at the left edge of a picture, unless they would hide most of it. Returns the width that they take.
/** @param {Element} picture */
const pinLabels = (picture) => {
  const labels = /** @type {SVGGElement | null} */ (picture.querySelector(".labels"));
  if (!labels) return 0;
  const { x, width } = labels.getBBox();
  const isPinned = width < picture.clientWidth * 2 / 3;
  labels.setAttribute("transform", `translate(${isPinned ? Math.max(0, picture.scrollLeft - x) : 0})`);
  return isPinned ? width : 0;
};

// Scrolls a picture that does not fit to its most important parts. In a sequence diagram that is at least the first arrow.
/** @param {Element} picture */
const scrollToFocus = (picture) => {
  const marked = [...picture.querySelectorAll(".focus")];
  for (const part of marked.length ? marked : [picture.querySelector("[marker-end].line")]) {
    if (!part) continue;
    const { left, top } = picture.getBoundingClientRect(), inner = part.getBoundingClientRect();
    picture.scrollLeft += distanceToShow(inner.left, inner.right, left + pinLabels(picture), left + picture.clientWidth);
    // Of a high part, such as a column, only the top has to be in view.
    const bottom = Math.min(inner.bottom, inner.top + picture.clientHeight / 2);
    picture.scrollTop += distanceToShow(inner.top, bottom, top, top + picture.clientHeight);
  }
  pinLabels(picture);
};

/** @param {Element} picture */
const openPicture = (picture) => {
  scrollToFocus(picture);
  picture.addEventListener("scroll", () => pinLabels(picture));
  new ResizeObserver(() => scrollToFocus(picture)).observe(picture);
};

$("events-node").append(...nodeLanes.map(({ name }) => element("option", {}, name)));
offerStateKeys();
readColours();
readAddress(true);

window.addEventListener("hashchange", followAddress);
new ResizeObserver(() => { draw(); showEventRows(); }).observe(eventList);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => { readColours(); draw(); });
// Some pictures and sections come after this script.
document.addEventListener("DOMContentLoaded", () => {
  document.querySelectorAll(".picture").forEach(openPicture);
  document.querySelector(".of-Faults tbody")?.querySelectorAll("tr").forEach(linkFault);
  // After a reload or Back, the browser restores the position itself.
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  if (navigation?.type === "navigate") scrollToPart();
});
$("timeline").dataset.ready = "true";
