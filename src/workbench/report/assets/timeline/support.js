// Helpers for texts, sorted lists and elements.

/** @param {string} id */
const $ = (id) => document.getElementById(id);
/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ ($(id));

/** @param {string} text @param {number} length */
const cut = (text, length) => (text.length > length ? text.slice(0, length - 1) + "…" : text);
/** @param {number} count */
const thousands = (count) => count.toLocaleString("en");
/** @param {number} count @param {string} noun */
const counted = (count, noun) => thousands(count) + " " + noun + (count === 1 ? "" : "s");
/** @param {number} value @param {number} low @param {number} high */
const clamp = (value, low, high) => Math.max(low, Math.min(value, high));
// Returns NaN for a text that has more than digits.
/** @param {string | null} text */
const wholeNumber = (text) => (/^\d+$/.test(text) ? +text : NaN);
/** @param {string} text */
const literalPattern = (text) => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");

// Returns the first place in a sorted list whose item is not below a value.
/** @type {<T>(list: ArrayLike<T>, value: number, of?: (item: any) => number) => number} */
const lowerBound = (list, value, of = (item) => item) => {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (of(list[middle]) < value) low = middle + 1;
    else high = middle;
  }
  return low;
};

// Returns a function that keeps up to `count` of its results.
/** @type {<K, V>(count: number, compute: (key: K) => V) => (key: K) => V} */
const cached = (count, compute) => {
  const results = new Map();
  return (key) => {
    if (!results.has(key)) {
      if (results.size >= count) results.clear();
      results.set(key, compute(key));
    }
    return results.get(key);
  };
};

// Creates an element. A child that is a string becomes text, never markup.
/** @type {(name: string, attributes?: Record<string, any>, ...children: (Node | string)[]) => HTMLElement} */
const element = (name, attributes = {}, ...children) => {
  const made = document.createElement(name);
  Object.entries(attributes).forEach(([key, value]) => {
    if (key === "onclick") made.addEventListener("click", value);
    else made.setAttribute(key, value);
  });
  made.append(...children);
  return made;
};
/** @param {string} address @param {string} label */
const link = (address, label) => element("a", { href: "#" + address }, label);

// Returns a text whose line can break after each comma, so that it does not break inside a number.
/** @param {string} text */
const wrappable = (text) => text.split(/(?<=,)(?! )/).flatMap((part, index) => (index ? [element("wbr"), part] : [part]));
// Returns a text whose line cannot break between a time and its unit.
/** @param {string} text */
const withWholeTimes = (text) =>
  text.split(/(\d+\.\d+ s\b|\bline \d+)/).map((part, index) => (index % 2 ? element("span", { class: "quantity" }, part) : part));
