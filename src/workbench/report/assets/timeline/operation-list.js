// The list of operations, in pages.

const PAGE = 50;

const listedOperations = () => {
  const filter = field("timeline-filter").value, word = field("timeline-find").value.trim();
  const chosen = filter === "offending" ? data.offending.map((index) => operations[index])
    : filter === "not ok" ? operations.filter((operation) => operation.type !== "ok")
    : operations;
  return word ? chosen.filter((operation) => operationText(operation).includes(word)) : chosen;
};

/** @param {Operation} operation */
const operationRow = (operation) => {
  const { index, type } = operation, isWrong = wrong.has(index);
  return element("tr", { id: "op-" + index, class: (operation === selected.operation ? "selected " : "") + (isWrong ? "offending" : "") },
    element("td", {}, link("op=" + index, String(index))),
    element("td", {}, seconds(operation.invoked)),
    element("td", {}, operation.client),
    element("td", {}, data.nodes[operation.node] ?? ""),
    element("td", { class: "body" }, cut(requestText(operation), 120)),
    element("td", { class: isWrong ? "fail" : type }, type + (isWrong ? ", wrong" : "")),
    element("td", { class: "body" }, cut(resultText(operation), 200)));
};

const showOperationList = () => {
  const all = listedOperations(), pages = Math.max(1, Math.ceil(all.length / PAGE));
  page = clamp(page, 0, pages - 1);
  $("timeline-list").replaceChildren(...all.slice(page * PAGE, (page + 1) * PAGE).map(operationRow));
  $("timeline-page").textContent = "page " + (page + 1) + " of " + thousands(pages) + ", " + counted(all.length, "operation");
};

const turnToSelectedOperation = () => {
  const row = selected.operation ? listedOperations().indexOf(selected.operation) : -1;
  if (row >= 0) page = Math.floor(row / PAGE);
  showOperationList();
};
