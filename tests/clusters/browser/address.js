// Checks that the address is the view, in the page of `paused_register`.

const shownView = () => JSON.stringify([
  ...["events-find", "events-node", "events-kind", "timeline-filter", "timeline-find"].map((id) => $(id)["value"]),
  ...["events-note", "events-rows", "timeline-note", "timeline-detail", "timeline-page", "timeline-list"].map((id) => $(id).textContent),
  $("events-related").getAttribute("aria-pressed"),
]);

// Sets each part of the view. The selection is a row of the operation by which the list is filtered.
const chooseView = async () => {
  await visit("op=300");
  press(null, "-");
  click($("events-related"));
  set("events-kind", "messages");
  set("events-node", rowText(rows()[0]).split(" ")[0]);
  set("events-find", '"type": "');
  click(rows()[0]);
  set("timeline-filter", "not ok");
  set("timeline-find", "] → e");
  click($("timeline-next"));
  await pause(50);
  check(rows().length > 1 && addressed("only") === "op=300" && addressed("page") === "2", location.hash);
};

// Runs after each load of the page in a frame. Each load but the last one ends with a navigation.
const checkLoad = async () => {
  await pause(50);
  const stage = +(sessionStorage.stage ?? 0);
  sessionStorage.stage = stage + 1;
  if (stage === 0) {
    await chooseView();
    sessionStorage.view = shownView();
  }
  check(shownView() === sessionStorage.view, "load " + stage + " shows " + shownView());

  const leave = [
    () => location.reload(),
    () => location.assign("away.html"),
    () => location.assign("copy.html?another" + location.hash),
    () => {
      click(document.querySelector("nav a[href='#section-files']"));
      setTimeout(() => location.assign("copy.html?section" + location.hash), 50);
    },
  ][stage];
  if (leave) await new Promise(() => leave());
  check(stage === 4 && $("section-files").getBoundingClientRect().top < innerHeight, "the section is not shown");
  parent.postMessage("checked", "*");
};

// The page navigates in a frame, because Chromium prints only the document that it has opened.
const checkRestoring = () => {
  if (window !== parent) return checkLoad();
  document.body.prepend(Object.assign(document.createElement("iframe"), { src: "copy.html", width: 1150, height: 800 }));
  return new Promise((resolve) => addEventListener("message", resolve));
};

const checkAddresses = async () => {
  await pause(50);
  await visit("op=7&from=34&to=44");
  has(detail(), "Operation 7:");
  check(location.hash === "#op=7&from=34.000000&to=44.000000", location.hash);
  await visit("op=7&node=n9&kind=constructor&page=-1&sheet=x&only=op%3Dx&colour=role&from=1e999&to=2");
  check(/^#op=7&from=[\d.]+&to=[\d.]+$/.test(location.hash), location.hash);

  // A link keeps the filters, and Back undoes it.
  await chooseView();
  const chosen = shownView();
  click($("timeline-list").querySelector("a"));
  await pause(50);
  check(shownView() !== chosen && addressed("kind") === "messages" && addressed("only") === "op=" + addressed("op"), location.hash);
  history.back();
  await navigation();
  check(shownView() === chosen, shownView());

  const section = document.querySelector("nav a[href='#section-files']");
  section.dispatchEvent(new MouseEvent("contextmenu"));
  check(section.getAttribute("href") === location.hash + "&at=section-files", section.getAttribute("href"));

  // Chromium ignores all changes of the address after the first 200.
  for (let count = 0; count < 250; count++) set("events-find", "c" + count);
  await pause(1000);
  check(addressed("find") === "c249", location.hash);
};
