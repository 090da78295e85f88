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
