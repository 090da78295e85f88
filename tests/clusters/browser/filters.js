// Checks the filters of the lists, in the page of `paused_register`.

const checkOnlySelection = async () => {
  await pause(50);
  await visit("op=300");
  click($("events-related"));
  const own = rows().map(rowText).join();
  for (const reselect of [() => { press(null, "n"); press(null, "p"); }, () => click(rows()[0]), () => click(rows()[1])]) {
    reselect();
    check(rows().map(rowText).join() === own, rows().map(rowText));
  }
  press(null, "Escape");
  check(!addressed("only") && !$("events-note").textContent.includes(" of "), location.hash);

  // A late response is part of the operation that timed out, and not of the one during which it arrives.
  set("timeline-find", "no response in time");
  const timeouts = [...$("timeline-list").querySelectorAll("a")].map((link) => link.textContent);
  check(timeouts.length > 5, timeouts);
  await visit("op=" + timeouts[0] + "&only=op%3D" + timeouts[0]);
  let lateResponses = 0;
  for (let step = 0; step < 30; step++) {
    const ids = rows().map(rowText).filter((text) => / (from|to) c\d/.test(text))
      .map((text) => (text.match(/"in_reply_to":(\d+)/) ?? text.match(/"msg_id":(\d+)/))[1]);
    check(new Set(ids).size === 1, rows().map(rowText));
    if (timeouts.includes(addressed("op"))) lateResponses += ids.length - 1;
    press(null, "n");
  }
  check(lateResponses > 0, "no late response is listed");
  press(null, "Escape");
};

const checkSearch = () => {
  const count = (search) => {
    set("events-find", search);
    return parseInt($("events-note").textContent.replace(",", ""));
  };
  check(count('"key":1,') > 0 && count('"key":15,') > 0, "a key is missing");
  for (const search of ['"key":1', '"KEY": 1']) check(count(search) === count('"key":1,') + count('"key":1}'), search);
  check(count("op 12") === 2 && count("12 at n") === 2, "another operation matches");
  check(count(".*") === 0 && count("[") > 0, "the search is a pattern");

  const requests = (search) => {
    set("timeline-find", search);
    return [...$("timeline-list").children].map((row) => row.children[4].textContent);
  };
  check(requests("CAS [15").length > 0, "no operation on key 15");
  check(requests("CAS [1").length > 0, "no operation on key 1");
  check(requests("CAS [1").every((text) => text.startsWith("cas [1,")), requests("CAS [1"));
};

const checkColumns = () => {
  const column = (search, index) => {
    set("timeline-find", search);
    return [...new Set([...$("timeline-list").children].map((row) => row.children[index].textContent))].sort().join();
  };
  const client = column("300", 2);
  for (const [search, index, expected] of [
    ["n1", 3, "n1"], [client.toUpperCase(), 2, client], ["fail", 5, "fail"], ["300", 0, "300"], ["n11", 3, ""],
    ["n1 FÁIL cas [", 3, "n1"], ["n1 FÁIL cas [", 5, "fail"], ["n0 n1", 3, ""],
  ]) {
    check(column(search, index) === expected, search + " finds " + column(search, index));
  }
};
