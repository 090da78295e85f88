// Checks the links of a report and the layout of the list of tests.

// Calls a function with the window of a copy of this page, for a phone and for a laptop.
const atBothWidths = async (checkWindow) => {
  for (const width of [390, 1280]) {
    const frame = Object.assign(document.createElement("iframe"), { width, height: 800 });
    const copy = /** @type {HTMLElement} */ (document.documentElement.cloneNode(true));
    copy.querySelectorAll("script").forEach((script) => script.remove());
    frame.srcdoc = "<!DOCTYPE html>" + copy.outerHTML;
    await new Promise((resolve) => { frame.onload = resolve; document.body.append(frame); });

    check(frame.contentDocument.documentElement.scrollWidth <= width, "the page is wider than " + width);
    checkWindow(frame.contentWindow);
    frame.remove();
  }
};

const checkInView = (view, selector) => {
  const elements = [...view.document.querySelectorAll(selector)];
  check(elements.length > 0, "no " + selector);
  for (const element of elements) {
    const { left, right, bottom, width } = element.getBoundingClientRect();
    check(width > 0 && left >= 0 && right <= view.innerWidth && bottom <= view.innerHeight, element.textContent + " is hidden");
  }
};

const checkList = () => atBothWidths((view) => {
  checkInView(view, ".verdict, tbody a, td:last-child");
  const table = view.document.querySelector(".wide");
  check(table.scrollWidth <= table.clientWidth, "the table scrolls sideways");

  const row = view.document.querySelector("tbody tr");
  row.hidden = true;
  check(row.offsetHeight === 0, "the filter cannot hide a row");
});

// A link to a section scrolls to it, and keeps the selection of the timeline.
const checkSections = async () => {
  await atBothWidths((view) => checkInView(view, "nav a"));

  const selection = detail();
  const links = [...document.querySelectorAll("nav a[href^='#']")];
  const names = links.map((link) => link.textContent).join();
  // This test has too few operations for the section "Over time".
  check(names === "Timeline,Operations,Findings,Faults,Messages,Settings,Files", names);
  for (const link of links) {
    click(link);
    await navigation();
    const { top } = document.querySelector(":target h2").getBoundingClientRect();
    check(top > -1 && top < innerHeight && detail() === selection, link.textContent);
  }
};
