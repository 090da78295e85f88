// Shows the rows of a table that match each term of the filter. The address has the filter, as in index.html?find=failed.
"use strict";
document.addEventListener("DOMContentLoaded", () => {
  /** @typedef {{ elements: Element[], tags: string[], text: string, fullText: string }} Row */

  // A term is a text in quotes, a number with its noun, or a word.
  const TERM = /"([^"]*)"?|(?:--)?(?:seed|task)[\s=:]*\d\S*|\d[\d.]*\s+(?:nodes?|clients?|m?s|a second)(?!\S)|not\s+verified|\S+/g;
  const VERDICTS = ["valid", "invalid", "unknown", "incomplete"];

  const field = /** @type {HTMLInputElement} */ (document.getElementById("find"));
  const count = /** @type {HTMLElement} */ (document.getElementById("count"));

  /** @param {string} text */
  const normalized = (text) => text.normalize().toLowerCase().replace(/(?<=\d),(?=\d{3})/g, "").replace(/\s+/g, " ");

  // The texts of two elements are two words. A quantity is an element only in a narrow window, so it stays in its sentence.
  /** @type {(node: Node) => string} */
  const textOf = (node) => {
    if (!(node instanceof Element) || node.matches(".quantity")) return node.textContent ?? "";
    return " " + [...node.childNodes].map(textOf).join("") + " ";
  };

  /** @type {Row[]} */
  const rows = [...document.querySelectorAll("tbody tr")].map((row) => {
    const details = document.getElementById(row.getAttribute("data-details") ?? "");
    const elements = details ? [row, details] : [row];
    const tags = row.getAttribute("data-tags")?.split(" ") ?? [];
    return { elements, tags, text: normalized(textOf(row)), fullText: normalized(elements.map(textOf).join("")) };
  });
  const hasVerdicts = rows.some((row) => row.tags.some((tag) => VERDICTS.includes(tag)));

  // Returns the tag that a term stands for, if it is no text to search.
  /** @param {string} term */
  const tagOf = (term) => {
    const seed = /^(?:--)?seed[\s=:]*(\d+),?$/.exec(term);
    if (seed) return "seed=" + seed[1];
    if (/^fail(s|ed|ing|ures?)?$/.test(term)) return "failed";
    if (/^pass(es|ed|ing)?$/.test(term)) return "passed";
    return hasVerdicts && VERDICTS.includes(term) ? term : null;
  };

  // A word matches anywhere, such as the first digits of a date. Several words, as in "task 1", match only whole numbers.
  /** @param {string} text */
  const patternOf = (text) => {
    const escaped = text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    return new RegExp(text.includes(" ") ? escaped.replace(/^\d/, "(?<!\\d)$&").replace(/\d$/, "$&(?!\\d)") : escaped, "u");
  };

  // Only a text in quotes is also searched in the details, where a student's name could match another word.
  /** @type {(match: RegExpMatchArray) => (row: Row) => boolean} */
  const conditionOf = ([term, quoted]) => {
    const tag = tagOf(term), pattern = patternOf(quoted ?? term.replace(/^(?:--)?task[\s=:]*(?=\d)/, "task "));
    return (row) => tag ? row.tags.includes(tag) : pattern.test(quoted ? row.fullText : row.text);
  };

  const show = () => {
    const conditions = [...normalized(field.value).matchAll(TERM)].map(conditionOf);
    let shown = 0;
    for (const row of rows) {
      const isShown = conditions.every((holds) => holds(row));
      row.elements.forEach((element) => element.toggleAttribute("hidden", !isShown));
      if (isShown) shown++;
    }
    count.textContent = (conditions.length ? shown.toLocaleString("en") + " of " : "") + count.dataset.total;
  };

  const readAddress = () => {
    field.value = new URLSearchParams(location.search).get("find") ?? "";
    show();
  };

  field.addEventListener("input", () => {
    show();
    const address = new URL(location.href);
    if (field.value) address.searchParams.set("find", field.value);
    else address.searchParams.delete("find");
    history.replaceState(null, "", address);
  });
  for (const type of ["pageshow", "popstate"]) addEventListener(type, readAddress);
  readAddress();
});
