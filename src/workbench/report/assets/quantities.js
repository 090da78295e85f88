// On a narrow screen, keeps each number on one line with its unit. The text stays the same, for copies and searches.
"use strict";
{
  const QUANTITY = /((?<![\p{L}\p{N}])\d[\d,.]{0,20} (?:[mµn]?s|[kKMG]i?B|bytes|a second|\p{L}+\/s|nodes?|clients?|%|×)(?!\p{L})|\bseed \d{1,20})/u;
  const narrow = matchMedia("(max-width: 60rem)");

  const joinQuantities = () => {
    if (!narrow.matches) return;
    for (const element of document.querySelectorAll("main :is(p, li, dd, h1, h2, h3, strong, td > div, span.note)")) {
      if (element.closest("#timeline")) continue;
      for (const text of [...element.childNodes].filter((node) => node instanceof Text)) {
        const parts = text.data.split(QUANTITY);
        if (parts.length === 1) continue;
        text.replaceWith(...parts.map((part, index) =>
          index % 2 ? Object.assign(document.createElement("span"), { className: "quantity", textContent: part }) : part));
      }
    }
  };
  document.addEventListener("DOMContentLoaded", joinQuantities);
  narrow.addEventListener("change", joinQuantities);
}
