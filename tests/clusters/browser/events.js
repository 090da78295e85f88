// Checks the list of events for the node of `the_list_of_events_and_the_timeline_follow_each_other`.
const checkEvents = async () => {
  // The page opens at the wrong operation, with what its node logged.
  const logged = "\tticket <b>20</b> <\/script>]]\> & \\u{7}";
  has(selectedRow(), "wrong op 19 at n0: generate → 9007199254740993");
  has(callouts(), "wrong, n0: generate");
  has(detail(), "stderr of n0 during the operation" + logged);
  has(detail(), "messages of operation 19");
  has([...document.querySelectorAll("pre.calls")].at(-1).textContent, "n0 generate => generate_ok id=9007199254740993");
  check(!document.querySelector("#timeline b"), "a text became markup");

  // The selection does not have the messages of the operation that got this id first.
  $("events-related").click();
  check(rows().map((row) => rowText(row).split(" ")[1]).join() === "invoke,receive,stderr,send,wrong", rows().map(rowText));
  press("events-list", "ArrowUp");
  has(selectedRow(), '"id":9007199254740993');
  check(rows().length === 5, "the filter changed with the row");
  $("events-related").click();

  // A search finds stderr and bodies as they are shown.
  set("events-find", "TICKET <b>3<");
  has($("events-note").textContent, "1 of ");
  has(rows()[0].querySelector("mark").textContent, "ticket <b>3<");
  set("events-find", "ZOË los");
  check(rows()[0].querySelector("mark").textContent === "Zoe\u0308 Łoś", rows()[0].innerHTML);
  set("events-find", '"id":5}');
  has(rows().map(rowText).join(), "n0 send generate_ok to c");
  set("events-find", "");
  set("events-kind", "stderr");
  set("events-node", "n0");
  check(rows().length > 0 && rows().every((row) => rowText(row).startsWith("n0 stderr")), rows().map(rowText));

  // A row moves the timeline.
  press("events-list", "Home");
  click(rows()[1]);
  has(callouts(), "ticket <b>2</b>");
  check(!callouts().includes("wrong"), "the timeline did not move");
  has(location.hash, "#event=");
  set("events-kind", "");

  // The timeline moves the list.
  location.hash = "op=30";
  await navigation();
  has(selectedRow(), "op 30 ");
  press("timeline-canvas", "n");
  await navigation();
  has(selectedRow(), "op 31 ");

  // A click on a mark of stderr selects its line.
  await visit("op=31");
  const canvas = $("timeline-canvas"), box = canvas.getBoundingClientRect();
  canvas.setPointerCapture = () => {};
  for (const type of ["pointerdown", "pointerup"]) {
    canvas.dispatchEvent(new PointerEvent(type, { clientX: box.left + (64 + box.width) / 2, clientY: box.bottom - 7 }));
  }
  await navigation();
  has(selectedRow(), "ticket <b>32</b>");

  location.hash = "event=99999999&op=x&from=a&to=b";
  await navigation();
  has(detail(), "Click an operation");
};
