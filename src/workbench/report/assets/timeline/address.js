// Stores the view in the page's address, as in #op=17&from=1.2&to=3.4&only=op%3D17&node=n1.
//
// The selection is first. Each other value has its name in the view, and is left out if it is the default.
// Times are in seconds. An address without a value, such as #section-files, names a part of the page.

// Browsers ignore or refuse more than 100 changes of the address in 10 s. After a burst, changes wait and are merged.
const BURST_MAX = 50, BURST_MS = 10000, PAUSE_MS = 250;

/** @param {View} one */
const addressOf = (one) => {
  const { selection, from, to, ...others } = one;
  const parts = new URLSearchParams(selection);
  parts.set("from", (from / 1e6).toFixed(6));
  parts.set("to", (to / 1e6).toFixed(6));
  for (const [name, value] of Object.entries(others)) {
    if (value !== DEFAULT_VIEW[/** @type {keyof View} */ (name)]) parts.set(name, String(value));
  }
  return "#" + parts;
};

// Returns the view at an address. An invalid value gets its default. A link to a part of the page keeps the `current` view.
/** @param {string} address @param {View} current @returns {View} */
const viewAt = (address, current) => {
  const text = address.slice(1);
  if (!text) return openingView();
  if (!text.includes("=")) return { ...current, at: text };

  const parts = new URLSearchParams(text), selection = selectionAt(text);
  const [start, end] = ["from", "to"].map((name) => parseFloat(parts.get(name)) * 1e6);
  const found = {
    ...DEFAULT_VIEW,
    ...(Number.isFinite(start + end) ? spanOf(start, end) : spanAround(selection)),
    selection: selection.address,
    only: selection.address && selectionAt(parts.get("only") ?? "").address,
    sheet: wholeNumber(parts.get("sheet")) || DEFAULT_VIEW.sheet,
    page: wholeNumber(parts.get("page")) || DEFAULT_VIEW.page,
    tall: parts.get("tall") === "true",
    at: parts.get("at") ?? "",
  };
  for (const [name, id] of CONTROLS) {
    const value = parts.get(name), control = $(id);
    const isValid = !(control instanceof HTMLSelectElement) || [...control.options].some((option) => option.value === value);
    if (value !== null && isValid) found[name] = value;
  }
  return found;
};

// The last address that this script wrote or read, and the times of the last writes.
let knownAddress = "";
/** @type {number[]} */
let writes = [];
/** @type {{ timer: number, isStep: boolean } | null} */
let waitingWrite = null;

/** @param {boolean} isStep */
const writeAddressAtOnce = (isStep) => {
  waitingWrite = null;
  const address = addressOf(view);
  if (address !== location.hash) {
    writes.push(performance.now());
    if (isStep) location.hash = address;
    else history.replaceState(null, "", address);
  }
  knownAddress = location.hash;
};

/** @param {boolean} isStep */
const writeAddress = (isStep) => {
  writes = writes.filter((time) => time > performance.now() - BURST_MS);
  if (waitingWrite) waitingWrite.isStep ||= isStep;
  else if (writes.length < BURST_MAX) writeAddressAtOnce(isStep);
  else waitingWrite = { timer: setTimeout(() => writeAddressAtOnce(waitingWrite.isStep), PAUSE_MS), isStep };
};

const scrollToPart = () => { if (view.at) $(view.at)?.scrollIntoView(); };

// Shows the view of the address, and completes the address.
const readAddress = (isFirst = false) => {
  clearTimeout(waitingWrite?.timer);
  waitingWrite = null;
  showView(viewAt(location.hash, isFirst ? openingView() : view), isFirst);
  if (location.hash || data.opening) writeAddressAtOnce(false);
  else knownAddress = "";
};

const followAddress = () => {
  if (location.hash === knownAddress) return;
  // After Back, the browser restores the position.
  const isLinkToPart = !location.hash.includes("=");
  readAddress();
  if (isLinkToPart) scrollToPart();
};
