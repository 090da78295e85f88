// Checks the page of `a_dead_node_has_a_notice_a_label_and_a_link`. n3 and n4 are dead from 10 s to 31 s.

const checkNotice = async () => {
  const notice = () => $("events-notice").innerText;
  await pause(50);
  await visit("from=15&to=20");
  check(/^[\d,]+ events in view$/.test(notice().trim()), notice());

  for (const { from, nearest } of [{ from: 15, nearest: /^[89]\./ }, { from: 25, nearest: /^31\./ }]) {
    await visit("from=" + from + "&to=" + (from + 5) + "&node=n3&kind=stderr");
    has(notice(), "0 matches in view; the list shows 31.");
    click($("events-nearest"));
    await pause(50);
    check(nearest.test(document.querySelector("#events [aria-selected=true]").textContent), detail());
    check(/^[1-9]\d* match/.test(notice()) && !notice().includes("nearest"), notice());
    check(Math.round(+addressed("to") - +addressed("from")) === 5 && addressed("kind") === "stderr", location.hash);
  }

  await visit("from=9.5&to=20&kind=faults");
  has(notice(), "1 match in view; the list shows 9.000 s to 35.000 s");
  set("events-find", "no such text");
  check(notice().trim() === "0 matches in view", notice());
};

const checkLabels = async () => {
  const pen = /** @type {HTMLCanvasElement} */ ($("timeline-canvas")).getContext("2d"), drawn = [];
  pen.fillText = (text) => drawn.push(text);
  const both = ["kill n3", "kill n4", "cut from n0,n1"];
  for (const [span, labels] of Object.entries({
    "from=15&to=20": both, "from=15&to=15.001": both, "from=0&to=10.1": ["kill n3", "kill n4"], "from=0&to=40": [...both, "kill n1"],
  })) {
    drawn.length = 0;
    await visit(span);
    for (const label of labels) check(drawn.includes(label), label + " is missing in " + span);
  }
};

const checkFaultRows = async () => {
  const faults = document.querySelectorAll(".of-Faults tbody tr");
  check(faults[2].querySelector("a").hash === "#from=33.900000&to=35.100000", faults[2].innerHTML);
  for (const target of [faults[2].querySelector("a"), faults[2].lastElementChild]) {
    await visit("from=1&to=2&node=n1");
    target.scrollIntoView();
    click(target);
    await pause(50);
    check(location.hash === "#from=33.900000&to=35.100000&node=n1", location.hash);
    check($("timeline-canvas").getBoundingClientRect().top >= 0, "the timeline is hidden");
  }
  history.back();
  await navigation();
  has(location.hash, "#from=1.000000&");
};
