// A report is in the folder of its workload. An address such as store/latest/index.html is one level higher, and the
// report of a first run is one level lower.
"use strict";
{
  const link = /** @type {HTMLAnchorElement} */ (document.getElementById("list-link"));
  const folders = location.pathname.split("/").slice(0, -1), isFirstRun = folders.at(-1) === "first-run";
  const isInWorkload = folders.at(isFirstRun ? -3 : -2) === encodeURI(link.dataset.workload ?? "");
  for (const each of [link, document.getElementById("grades-link")]) {
    const address = (isFirstRun ? "../" : "") + each?.getAttribute("href");
    each?.setAttribute("href", isInWorkload ? address : address.slice("../".length));
  }
}
