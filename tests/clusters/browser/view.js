// Checks that the list, the keys and the count of messages follow the span, in the page of `paused_register`.

const checkRowsWithin = (from, to) => {
  const times = rows().map((row) => parseFloat(row.textContent));
  check(times[0] >= from && times[0] <= to, "the list starts at " + times[0] + " s, in " + location.hash);
};
const checkRowsInView = () => checkRowsWithin(+addressed("from"), +addressed("to"));
const invokedAt = () => +detail().match(/ from ([\d.]+) s/)[1];

const checkSameTime = async () => {
  await pause(50);
  for (const selection of ["", "op=3&"]) {
    await visit(selection + "from=34&to=44");
    for (const [id, value] of [["events-node", "n1"], ["events-find", "no such text"], ["events-find", ""], ["events-kind", "operations"]]) {
      set(id, value);
      if (value !== "no such text") checkRowsWithin(34, 44);
    }
    press(null, "ArrowRight");
    checkRowsWithin(36, 46);

    for (const [key, start] of Object.entries({ n: 34, p: 42 })) {
      await visit(selection + "from=34&to=44");
      press(null, key);
      check(invokedAt() >= start && invokedAt() <= start + 2, detail());
      has(location.hash, "&from=34.000000&to=44.000000");
    }
  }

  // The timeline follows the list, and keeps its scale.
  await visit("from=34&to=35");
  $("events-list").scrollTop /= 2;
  $("events-list").dispatchEvent(new Event("scroll"));
  checkRowsInView();
  check(+addressed("to") < 34 && Math.abs(+addressed("to") - +addressed("from") - 1) < 1e-7, location.hash);
};

const checkKeys = async () => {
  for (const key of ["ArrowLeft", "ArrowRight", "+", "-", "0", "n", "p"]) {
    await visit("from=34&to=44");
    for (const id of ["events-find", "timeline-find", "events-node", "events-kind", "timeline-filter"]) {
      check(press(id, key), key + " does not reach " + id);
    }
    check(location.hash === "#from=34.000000&to=44.000000", key + " in a text field or a menu led to " + location.hash);

    const addresses = new Set([location.hash]);
    for (const id of [null, "timeline-canvas", "events-list", "timeline-in"]) {
      await visit("from=34&to=44");
      press(id, key);
      await pause(300);
      addresses.add(location.hash);
    }
    check(addresses.size === 2, key + ": " + [...addresses]);
    const span = { ArrowLeft: [32, 42], ArrowRight: [36, 46], "+": [36, 42], n: [34, 44], p: [34, 44] }[key];
    if (span) check([+addressed("from"), +addressed("to")].join() === span.join(), key + ": " + location.hash);
  }
};

const checkCount = async (journal) => {
  const longest = journal.reduce((a, b) => (b.received_us[0] - b.sent_us > a.received_us[0] - a.sent_us ? b : a));
  const end = Math.max(...journal.map((one) => one.received_us[0] ?? 0));
  for (const [from, to] of [[34e6, 44e6], [longest.sent_us + 1000, longest.sent_us + 1100], [end + 1, end + 400000]]) {
    await visit("from=" + from / 1e6 + "&to=" + to / 1e6);
    const count = journal.filter((one) => one.sent_us <= to && (one.received_us.at(-1) ?? one.sent_us) >= from).length;
    check($("timeline-note").textContent.startsWith(count.toLocaleString("en") + " message"), count + ": " + $("timeline-note").textContent);
  }
};

const checkWheel = async () => {
  const canvas = $("timeline-canvas"), { left, width } = canvas.getBoundingClientRect();
  const zooms = async (ctrlKey) => {
    await visit("from=34&to=44");
    canvas.dispatchEvent(new WheelEvent("wheel", { deltaY: -100, clientX: left + width / 2, ctrlKey }));
    await pause(300);
    return +addressed("to") < 44;
  };
  check(!await zooms(false) && await zooms(true), "the wheel needs Ctrl");
  has(detail(), "The wheel zooms with Ctrl, or after a click on the timeline.");
  canvas.focus();
  check(await zooms(false), "the wheel does not zoom a timeline with the focus");
};
