// Checks the timeline and its lists in a window of 375 pixels.

// Checks that each number is on one line with its unit. Returns how many there are.
const checkNumbers = (root) => {
  const walker = root.ownerDocument.createTreeWalker(root, NodeFilter.SHOW_TEXT), range = root.ownerDocument.createRange();
  let count = 0;
  while (walker.nextNode()) {
    for (const { index, 0: number } of walker.currentNode.textContent.matchAll(/\d[\d.]+( s\b)?/g)) {
      range.setStart(walker.currentNode, index);
      range.setEnd(walker.currentNode, index + number.length);
      check(new Set([...range.getClientRects()].map(({ top }) => top)).size <= 1, number + " breaks in " + walker.currentNode.textContent);
      count++;
    }
  }
  return count;
};

const checkNarrowTimeline = async () => {
  // The lanes and the rows are those of the opening, and then of a wrong read.
  for (const address of [location.hash, $("timeline-list").querySelector("a").getAttribute("href")]) {
    await visit(address);
    const frame = Object.assign(document.createElement("iframe"), { width: 375, height: 800 });
    const copy = /** @type {HTMLElement} */ ($("timeline").cloneNode(true));
    copy.querySelectorAll("script").forEach((script) => script.remove());
    frame.srcdoc = "<!DOCTYPE html>" + document.querySelector("style").outerHTML + "<main>" + copy.outerHTML + "</main>";
    await new Promise((resolve) => { frame.onload = resolve; document.body.append(frame); });

    const phone = frame.contentDocument;
    check(phone.documentElement.scrollWidth <= 375, "the page is wider than the phone");
    for (const id of ["timeline-note", "events-rows", "timeline-detail", "timeline-list"]) {
      check(checkNumbers(phone.getElementById(id)) > 0, "no number in " + id);
    }
    has(phone.querySelector("#events .time").textContent, " s");

    const cell = phone.querySelector("#timeline-list td"), table = cell.closest(".wide");
    table.scrollLeft = table.scrollWidth;
    check(table.scrollLeft > 0 && cell.getBoundingClientRect().left >= table.getBoundingClientRect().left, "the first column is hidden");
    frame.remove();
  }
};
