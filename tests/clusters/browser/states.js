// Checks the states for the node of `many_states_with_markup_are_shown_as_text`.
const checkStates = async () => {
  const key = "<i>k</i>", value = "<\/script><img/src=x/onerror=alert(1)>]]\>";
  const state = () => $("timeline-state").textContent;
  const marks = () => [...document.querySelectorAll("#timeline-state mark")].map((mark) => mark.textContent);

  // The page opens at the wrong operation, and marks what has changed during it.
  has(state(), "n0 " + key + "=" + value + " role=follower → leader step=95000 → 100000");
  check(marks().length === 2, marks());
  has(document.querySelector("header pre").textContent, key + "=" + value + " role=leader step=100000");

  // A value leads to the line that set it, which marks only that change.
  location.hash = document.querySelector("#timeline-state a:last-child").getAttribute("href");
  await navigation();
  has(selectedRow(), "state! step=100000");
  check(marks().join() === "99999 → 100000", marks());
  press("events-list", "Home");
  has(state(), "n0 (no state)");

  // The lanes have the colours of the roles, or of any other key.
  const canvas = /** @type {HTMLCanvasElement} */ ($("timeline-canvas"));
  const hasColour = (colour) => {
    // A second read of one canvas makes the browser print a warning.
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d");
    copy.drawImage(canvas, 0, 0);
    const pixels = copy.getImageData(0, 0, canvas.width, canvas.height).data;
    return new Uint32Array(pixels.buffer).includes(colour);
  };
  const LEADER = 0xffacef86;
  $("timeline-all").click();
  check($("timeline-legend").textContent === "followerleader" && hasColour(LEADER), "no colour of the leader");
  set("timeline-colour", key);
  check(!hasColour(LEADER) && $("timeline-legend").textContent.startsWith(value.slice(0, 12)), "the colours did not change");
  set("timeline-colour", "step");
  check($("timeline-legend").textContent === "", "a legend of 100,000 values");
  check(!document.querySelector("main i, main img"), "a text became markup");
};
