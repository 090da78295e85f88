// Shows the rows of a table that match each term of the filter. The address has the filter, as in index.html?find=failed.
document.addEventListener("DOMContentLoaded", () => {
  "use strict";
  /** @typedef {{ elements: Element[], cells: Element[], tags: string[], text: string, fullText: string }} Row */
  /** @typedef {{ text: string, isQuoted: boolean, tag: string | null, pattern: RegExp }} Term */
  /** @typedef {(row: Row) => boolean} Condition */

  // A term is a text in quotes, a number with its noun, or a word.
  const TERM = /"([^"]*)"?|(?:--)?(?:seed|task)[\s=:]*\d\S*|\d[\d.]*\s+(?:nodes?|clients?|m?s|a second)(?!\S)|not\s+verified|\S+/g;
  const VERDICTS = ["valid", "invalid", "unknown", "incomplete"];
  // Whether the cells of some tasks have a result.
  /** @type {Map<string, (cells: Element[]) => boolean>} */
  const RESULTS = new Map([
    ["passed", (cells) => cells.every((cell) => cell.matches(".pass"))],
    ["failed", (cells) => cells.some((cell) => !cell.matches(".pass"))],
    ["error", (cells) => cells.some((cell) => cell.matches(".error"))],
    ["not verified", (cells) => cells.some((cell) => normalized(textOf(cell)).includes("not verified"))],
  ]);

  const field = /** @type {HTMLInputElement} */ (document.getElementById("find"));
  const count = /** @type {HTMLElement} */ (document.getElementById("count"));
  const table = /** @type {HTMLTableElement} */ (document.querySelector(".filter + .wide table"));

  /** @param {string} text */
  const normalized = (text) => folded(text).replace(/(?<=\d),(?=\d{3})/g, "").replace(/\s+/g, " ");

  // The texts of two elements are two words. A quantity is an element only in a narrow window, so it stays in its sentence.
  /** @type {(node: Node) => string} */
  const textOf = (node) => {
    if (!(node instanceof Element) || node.matches(".quantity")) return node.textContent ?? "";
    return " " + [...node.childNodes].map(textOf).join("") + " ";
  };

  /** @type {Row[]} */
  const rows = [...table.querySelectorAll("tbody tr")].map((row) => {
    const details = document.getElementById(row.getAttribute("data-details") ?? "");
    const elements = details ? [row, details] : [row];
    const tags = row.getAttribute("data-tags")?.split(" ") ?? [];
    return { elements, cells: [...row.children], tags, text: normalized(textOf(row)), fullText: normalized(elements.map(textOf).join("")) };
  });
  const hasVerdicts = rows.some((row) => row.tags.some((tag) => VERDICTS.includes(tag)));
  // Only the grades have tasks.
  const tasks = [...table.querySelectorAll("thead th")]
    .map((heading, column) => ({ name: normalized(textOf(heading)).trim(), column }))
    .filter(({ column }) => rows[0]?.cells[column].matches(".pass, .fail, .error"));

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

  /** @type {(match: RegExpMatchArray) => Term} */
  const termOf = ([term, quoted]) => {
    const text = quoted ?? term.replace(/^(?:--)?task[\s=:]*(?=\d)/, "task ");
    return { text, isQuoted: quoted !== undefined, tag: tagOf(term), pattern: patternOf(text) };
  };

  // Only a text in quotes is also searched in the details, where a student's name could match another word.
  /** @type {(term: Term) => Condition} */
  const conditionOf = ({ isQuoted, tag, pattern }) => (row) => tag ? row.tags.includes(tag) : pattern.test(isQuoted ? row.fullText : row.text);

  /** @param {Term} term */
  const resultOf = ({ text, isQuoted, tag }) => (isQuoted ? undefined : RESULTS.get(tag ?? text));

  // Returns the columns of the tasks that a term names. If no row has the term, 3, 3c and broadcast also name 3c-broadcast.
  /** @param {Term} term @param {boolean} hasResult */
  const columnsOf = (term, hasResult) => {
    const text = term.text.replace(/^task (?=\d)/, "");
    let named = tasks.filter(({ name }) => name === term.text);
    if (!hasResult || !named.length) {
      const isNamed = (/** @type {string} */ name) => ("-" + name + "-").includes("-" + text + "-") || /^\d+/.exec(name)?.[0] === text;
      named = term.isQuoted || term.tag || rows.some(conditionOf(term)) ? [] : tasks.filter(({ name }) => isNamed(name));
    }
    return named.map(({ column }) => column);
  };

  // Beside tasks, a result is theirs, and not that of the whole row: "1-echo passed 3c failed", or "failed 1-echo 3c".
  /** @param {Term[]} terms @returns {Condition[]} */
  const conditionsOf = (terms) => {
    const hasResult = terms.some(resultOf);
    const parts = terms.map((term) => ({ term, result: resultOf(term), columns: resultOf(term) ? [] : columnsOf(term, hasResult) }));
    if (!parts.some(({ columns }) => columns.length)) return terms.map(conditionOf);

    const ofTasks = parts.filter(({ result, columns }) => result || columns.length);
    if (!ofTasks[0].result) ofTasks.reverse();
    const conditions = parts.filter((part) => !ofTasks.includes(part)).map(({ term }) => conditionOf(term));
    ofTasks.forEach(({ term, columns }, index) => {
      const holds = ofTasks.slice(0, index).findLast(({ result }) => result)?.result;
      if (columns.length) conditions.push((row) => holds?.(columns.map((column) => row.cells[column])) ?? true);
      // A result without a task is that of the row.
      else if (!ofTasks[index + 1]?.columns.length) conditions.push(conditionOf(term));
    });
    return conditions;
  };

  const show = () => {
    const conditions = conditionsOf([...normalized(field.value).matchAll(TERM)].map(termOf));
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
