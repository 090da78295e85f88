// Checks the links of a report, the filters of the list of tests and of the grades, and the layout of all pages.

// Calls a function with the window of a copy of this page, for a phone and for a laptop.
const atBothWidths = async (checkWindow) => {
  for (const width of [375, 1280]) {
    const frame = Object.assign(document.createElement("iframe"), { width, height: 800 });
    const copy = /** @type {HTMLElement} */ (document.documentElement.cloneNode(true));
    copy.querySelectorAll("body script").forEach((script) => script.remove());
    frame.srcdoc = "<!DOCTYPE html>" + copy.outerHTML;
    await new Promise((resolve) => { frame.onload = resolve; document.body.append(frame); });

    // A phone's scroll bar takes no room.
    frame.contentDocument.documentElement.style.scrollbarWidth = "none";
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

// A chart is whole, and its labels are legible and apart.
const checkChart = (view, svg) => {
  const frame = svg.getBoundingClientRect();
  check(frame.left >= 0 && frame.right <= view.innerWidth, "a chart is wider than the page");
  const labels = [...svg.querySelectorAll("text")].map((text) => ({ text: text.textContent, box: text.getBoundingClientRect() }));
  for (const { text, box } of labels) {
    check(box.height >= 10, text + " is too small");
    check(box.left >= frame.left && box.right <= frame.right && box.bottom <= frame.bottom + 1, text + " is cut off");
    const overlaps = ({ box: other }) =>
      other !== box && other.left < box.right && box.left < other.right && other.top + 3 < box.bottom && box.top + 3 < other.bottom;
    check(!labels.some(overlaps), text + " overlaps a label");
  }
};

// The first column stays whole and in view at the end of a table, and leaves room for the others.
const checkFirstColumn = (table) => {
  table.scrollLeft = table.scrollWidth;
  const { left, width } = table.getBoundingClientRect();
  for (const cell of table.scrollLeft ? table.querySelectorAll("tr > :first-child") : []) {
    const box = cell.getBoundingClientRect();
    check(Math.abs(box.left - left) < 1 && box.width < 0.6 * width && cell.scrollWidth <= cell.clientWidth, cell.textContent);
  }
};

const checkQuantities = (view) => {
  for (const element of view.document.querySelectorAll("main *:not(script, pre, svg *, #timeline *)")) {
    for (const text of [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE)) {
      for (const match of text.data.matchAll(/\b\d[\d,.]* ([mµ]?s|nodes)\b/g)) {
        const range = view.document.createRange();
        range.setStart(text, match.index);
        range.setEnd(text, match.index + match[0].length);
        check(new Set([...range.getClientRects()].map(({ top }) => top)).size <= 1, match[0] + " has two lines");
      }
    }
  }
};

const checkLayout = () => atBothWidths((view) => {
  view.document.querySelectorAll("details").forEach((details) => { details.open = true; });
  view.document.querySelectorAll("svg:has(.axes)").forEach((svg) => checkChart(view, svg));
  view.document.querySelectorAll(".wide:not(#timeline *)").forEach(checkFirstColumn);
  if (view.innerWidth === 375) checkQuantities(view);
});

const shownRows = () => [...document.querySelectorAll("tbody tr:not([hidden]) th")].map((cell) => cell.textContent);

const filterField = () => /** @type {HTMLInputElement} */ ($("find"));

// Checks the tests of the list, each given by the last digit of its time.
const checkShownTests = (expected) => {
  const found = shownRows().map((time) => /(\d) UTC$/.exec(time)[1]).sort().join("");
  check(found === expected, filterField().value + " finds " + found);
  check($("count").textContent === (filterField().value ? expected.length + " of " : "") + "7 tests", $("count").textContent);
};

const checkFilter = (longName) => {
  for (const [filter, expected] of [
    ["failed", "23457"], ["Failures", "23457"], ["passed", "16"], ["valid", "16"], ["invalid", "27"], ["task failed", "4"],
    ["seed 2", "1"], ["--seed=20", "2"], ["failed seed 2", ""], ["2 nodes", "2"], ["1500 ms", "3"], ['"failed-once"', "1"],
    ["./old", "67"], ["new", "67"], [longName + "-2", "3"], ["ZOË (c++", "4"], ["--task=3c", "4"], ["task 3", "4"],
    ["task 3b", ""], ["OË", "4"], ["150", "3"], ["zoe", "4"], ["NÉW", "67"], ["wrong-echo", "2"],
    ["7 responses <b>differ", "2"], ["", "1234567"],
  ]) {
    set("find", filter);
    checkShownTests(expected);
  }
};

// Runs after each load of the list in a frame. Each load but the last one ends with a navigation.
const checkListLoad = async () => {
  await pause(50);
  const stage = +(sessionStorage.stage ?? 0), typed = 'failed "2 nodes" /node';
  sessionStorage.stage = stage + 1;
  const [filter, tests] = [["", "1234567"], ["seed 2", "1"]][stage] ?? [typed, "2"];
  check(filterField().value === filter, "load " + stage + " has the filter " + filterField().value);
  checkShownTests(tests);

  const leave = [
    () => location.assign("?find=seed+2"),
    () => { set("find", typed); location.reload(); },
    () => click(document.querySelector("tbody tr:not([hidden]) a")),
  ][stage];
  if (leave) leave();
  else parent.postMessage("checked", "*");
};

// The list navigates in a frame, because Chromium prints only the document that it has opened.
const checkFilterAddress = () => {
  if (window !== parent) return checkListLoad();
  document.body.append(Object.assign(document.createElement("iframe"), { src: "copy.html" }));
  return new Promise((resolve) => addEventListener("message", resolve));
};

// A late submission was graded after a class of two.
const checkGradeList = () => {
  const items = [...$("grade-list").children].map((item) => item.textContent).join();
  check(/^[-\d :]+ UTC: 1 submission,[-\d :]+ UTC: 2 submissions$/.test(items), items);
};

// The second of the two submissions has failed.
const checkGrades = async (names) => {
  check(shownRows().join() === names.join() && $("count").textContent === "2 submissions", shownRows());
  // In this copy, the second submission has passed the second task.
  const cell = document.querySelectorAll("tbody tr")[1].children[3];
  cell.className = "pass";
  for (const [filter, expected] of Object.entries({
    "first-long-task failed": [1], "FAILED Fírst": [1], "first-long-task passed": [0], "second-long-task failed": [],
    "second-long-task passed": [0, 1], "second passed third failed": [1], "passed second failed third": [1],
    "first second failed": [], "long failed": [1], "first failed number-1": [], "first-long-task": [0, 1], "fourth failed": [],
    "passed second-long-task failed": [1],
  })) {
    set("find", filter);
    check(shownRows().join() === expected.map((row) => names[row]).join(), filter + " finds " + shownRows());
  }

  set("find", "passed");
  check(shownRows().join() === names[0] && $("row-1").hidden, shownRows());

  set("find", "failed");
  click(document.querySelector("tbody tr:not([hidden]) th a"));
  await navigation();
  check(location.search + location.hash === "?find=failed#row-1" && !$("row-1").hidden, location.href);
  check(shownRows().join() === names[1] && $("count").textContent === "1 of 2 submissions", shownRows());

  set("find", "");
  await new Promise((resolve) => { addEventListener("popstate", resolve); history.back(); });
  check(filterField().value === "failed" && shownRows().length === 1, shownRows());
};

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
