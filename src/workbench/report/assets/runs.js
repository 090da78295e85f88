// Shows the tests in which each word of the filter starts a word, so that "valid" does not find "invalid".
"use strict";
const filter = /** @type {HTMLInputElement} */ (document.getElementById("find"));
filter.addEventListener("input", () => {
  const words = filter.value.toLowerCase().split(/\s+/).filter(Boolean);
  const patterns = words.map((word) => new RegExp("(^|\\W)" + word.replace(/\W/g, "\\$&")));
  for (const row of document.querySelectorAll("tbody tr")) {
    const text = [...row.querySelectorAll("th, td, .note")].map((part) => part.textContent).join(" ").toLowerCase();
    row.toggleAttribute("hidden", !patterns.every((pattern) => pattern.test(text)));
  }
});
