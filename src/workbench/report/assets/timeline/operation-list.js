// The list of operations, in pages.

const PAGE = 50;

// The values of the columns "client", "node" and "type".
const columnWords = new Set([...byClient.keys(), ...data.nodes, "ok", "fail", "info", "wrong"].map(folded));

/** @param {Operation} operation */
const typeText = ({ index, type }) => type + (wrong.has(index) ? ", wrong" : "");

// Returns the terms of a filter: each value of a column, and the texts between them. "n3 cas [1" has two terms.
/** @param {string} filter */
const termsOf = (filter) => {
  const terms = [""];
  for (const part of folded(filter).split(/(\s+)/)) {
    if (columnWords.has(part)) terms.push(part, "");
    else terms[terms.length - 1] += part;
  }
  return terms.map((term) => term.trim()).filter(Boolean);
};

// Returns a test of whether a row has each term. A client or node matches only its whole name, so 3 does not find n3.
/** @param {string} filter @returns {(operation: Operation) => boolean} */
const operationFilter = (filter) => {
  const terms = termsOf(filter).map((term) => ({ term, pattern: searchPattern(term) }));
  return (operation) => {
    const names = [operation.client, data.nodes[operation.node] ?? ""].map(folded);
    const text = folded([operation.index, seconds(operation.invoked), typeText(operation), operationText(operation)].join("\n"));
    return terms.every(({ term, pattern }) => names.includes(term) || pattern.test(text));
  };
};

const listedOperations = () => {
  const chosen = view.show === "offending" ? data.offending.map((index) => operations[index])
    : view.show === "not ok" ? operations.filter((operation) => operation.type !== "ok")
    : operations;
  return view.with.trim() ? chosen.filter(operationFilter(view.with)) : chosen;
};

/** @param {Operation} operation */
const operationRow = (operation) => {
  const { index, type } = operation, isWrong = wrong.has(index);
  return element("tr", { id: "op-" + index, class: (operation === selected.operation ? "selected " : "") + (isWrong ? "offending" : "") },
    element("td", {}, link("op=" + index, String(index))),
    element("td", {}, seconds(operation.invoked)),
    element("td", {}, operation.client),
    element("td", {}, data.nodes[operation.node] ?? ""),
    element("td", { class: "body" }, ...wrappable(cut(requestText(operation), 120))),
    element("td", { class: isWrong ? "fail" : type }, typeText(operation)),
    element("td", { class: "body" }, ...wrappable(cut(resultText(operation), 200))));
};

// The page that is shown, from 1, and the number of pages.
let paging = { page: 1, pages: 1 };

const showOperationList = () => {
  const all = listedOperations(), pages = Math.max(1, Math.ceil(all.length / PAGE));
  const page = clamp(view.page || Math.floor(all.indexOf(selected.operation) / PAGE) + 1, 1, pages);
  paging = { page, pages };
  $("timeline-list").replaceChildren(...all.slice((page - 1) * PAGE, page * PAGE).map(operationRow));
  $("timeline-page").textContent = "page " + page + " of " + thousands(pages) + ", " + counted(all.length, "operation");
};

/** @param {number} by */
const turnPage = (by) => changeView({ page: clamp(paging.page + by, 1, paging.pages) });
