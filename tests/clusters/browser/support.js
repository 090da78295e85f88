// Functions for the scripts that check a page. A failed check is an error on the console.
const $ = (id) => document.getElementById(id);
const check = (holds, found) => { if (!holds) throw new Error("check failed: " + found); };
const has = (text, part) => check(text.includes(part), part + " is not in " + text);

const rows = () => [...document.querySelectorAll("#events .row")];
const rowText = (row) => [...row.children].slice(1).map((part) => part.textContent).filter(Boolean).join(" ");
const selectedRow = () => rowText(document.querySelector("#events [aria-selected=true]"));
const detail = () => $("timeline-detail").textContent;
// The labels of the timeline's marked items that are in view.
const callouts = () => $("timeline-canvas").getAttribute("aria-description");

const set = (id, value) => {
  Object.assign($(id), { value });
  for (const type of ["input", "change"]) $(id).dispatchEvent(new Event(type));
};
const click = (element) => element.click();
const press = (id, key) => (id ? $(id) : document.body).dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
const navigation = () => new Promise((resolve) => addEventListener("hashchange", resolve, { once: true }));
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
// Opens an address in this page.
const visit = async (address) => {
  location.hash = address;
  await pause(50);
};
const addressed = (name) => new URLSearchParams(location.hash.slice(1)).get(name);

// Checks that each text of the checker's pictures is inside its picture and apart from all other texts and arrows.
const checkPictures = () => {
  document.querySelectorAll("details").forEach((details) => { details.open = true; });
  /** @type {NodeListOf<SVGSVGElement>} */
  const pictures = document.querySelectorAll("header .picture svg, #timeline .picture svg");
  check(pictures.length > 0, "no picture");

  for (const svg of pictures) {
    const { width, height } = svg.viewBox.baseVal;
    const texts = [...svg.querySelectorAll("text")].map((text) => ({ text: text.textContent, box: text.getBBox() }));
    const points = [...svg.querySelectorAll("path")].filter((path) => path.hasAttribute("marker-end")).flatMap((arrow) =>
      Array.from({ length: arrow.getTotalLength() / 3 }, (_, step) => arrow.getPointAtLength(3 * step)));
    const overlap = (a, b) =>
      a.x < b.x + (b.width ?? 0) && b.x < a.x + a.width && a.y + 2 < b.y + (b.height ?? 0) && b.y < a.y + a.height - 2;

    for (const { text, box } of texts) {
      check(box.x >= 0 && box.x + box.width <= width && box.y + box.height <= height, text + " is cut off");
      check(!texts.some(({ box: other }) => other !== box && overlap(box, other)), text + " overlaps a text");
      check(!points.some((point) => overlap(box, point)), text + " overlaps an arrow");
    }
  }
};

// Returns the texts of the leading picture that contain a string, and that are neither scrolled out of view nor behind labels.
const shownText = (part) => {
  const picture = document.querySelector("header .picture"), labels = picture.querySelector(".labels");
  const view = picture.getBoundingClientRect();
  return [...picture.querySelectorAll("text")].filter((text) => {
    const { left, right, top, bottom } = text.getBoundingClientRect();
    const start = labels && !labels.contains(text) ? Math.max(view.left, labels.getBoundingClientRect().right) : view.left;
    return text.textContent.includes(part) && left >= start && right <= view.right && top >= view.top && bottom <= view.bottom;
  });
};

// Checks that a window of this size shows the headline, the cause and the top of the picture without scrolling.
const checkFirstScreen = async (width, height) => {
  const frame = Object.assign(document.createElement("iframe"), { width, height });
  const top = ["nav", "header"].map((name) => document.querySelector(name).outerHTML);
  frame.srcdoc = document.querySelector("style").outerHTML + "<main>" + top.join("") + "</main>";
  await new Promise((resolve) => { frame.onload = resolve; document.body.append(frame); });

  const box = (selector) => frame.contentDocument.querySelector(selector).getBoundingClientRect();
  check(box(".lead").bottom < height && box(".why").bottom < height, "the reason is below the first screen");
  check(box(".picture").top + Math.min(box(".picture").height, 200) < height, "the picture is below the first screen");
  check(frame.contentDocument.documentElement.scrollWidth <= width, "the page is wider than its window");
  frame.remove();
};
