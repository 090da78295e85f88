// Opens the page.

// Scrolls a picture that does not fit to its most important part. In a sequence diagram that is at least the first arrow.
/** @param {Element} picture */
const scrollToFocus = (picture) => {
  const focus = picture.querySelector(".focus") ?? picture.querySelector("[marker-end].line");
  if (!focus) return;
  const outer = picture.getBoundingClientRect(), inner = focus.getBoundingClientRect();
  const beyond = inner.right + 16 - outer.right;
  if (beyond > 0) picture.scrollLeft += inner.width < outer.width ? beyond + (outer.width - inner.width) / 3 : inner.left - outer.left;
  if (inner.bottom > outer.bottom) picture.scrollTop += inner.top - outer.top - outer.height / 2;
};

$("events-node").append(...nodeLanes.map(({ name }) => element("option", {}, name)));
// The address of a section only scrolls the page.
const namesSection = () => location.hash.startsWith("#section-");
let firstAddress = location.hash;
if ((!location.hash || namesSection()) && data.opening) {
  if (wrong.size) field("timeline-filter").value = "offending";
  view(data.opening.from, Math.min(data.opening.to, last));
  firstAddress = withSpan(momentAddress);
  if (!location.hash) history.replaceState(null, "", firstAddress);
}

offerStateKeys();
chooseColours();
readColours();
readAddress(firstAddress);
filterEvents();
refresh();

window.addEventListener("hashchange", () => {
  if (namesSection()) return;
  readAddress(location.hash);
  refresh();
});
new ResizeObserver(() => { draw(); showEventRows(); }).observe(eventList);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => { readColours(); draw(); });
// Some pictures come after this script.
document.addEventListener("DOMContentLoaded", () => document.querySelectorAll(".picture").forEach(scrollToFocus));
$("timeline").dataset.ready = "true";
