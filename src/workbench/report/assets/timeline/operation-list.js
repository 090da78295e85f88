// The list of operations, in pages.

const PAGE = 50;

const listedOperations = () => {
  const pattern = searchPattern(view.with);
  const chosen = view.show === "offending" ? data.offending.map((index) => operations[index])
    : view.show === "not ok" ? operations.filter((operation) => operation.type !== "ok")
    : operations;
  return pattern ? chosen.filter((operation) => pattern.test(operationText(operation))) : chosen;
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
    element("td", { class: isWrong ? "fail" : type }, type + (isWrong ? ", wrong" : "")),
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
