// A report is in the folder of its workload, but an address such as store/latest/index.html is one level higher.
"use strict";
{
  const link = /** @type {HTMLAnchorElement} */ (document.getElementById("list-link"));
  if (location.pathname.split("/").at(-3) !== encodeURI(link.dataset.workload ?? "")) {
    for (const each of [link, document.getElementById("grades-link")]) {
      each?.setAttribute("href", each.getAttribute("href")?.slice("../".length) ?? "");
    }
  }
}
