// Helpers for texts, sorted lists and elements.

const $ = (id) => document.getElementById(id);

const cut = (text, length) => (text.length > length ? text.slice(0, length - 1) + "…" : text);
const thousands = (count) => count.toLocaleString("en");
const counted = (count, noun) => thousands(count) + " " + noun + (count === 1 ? "" : "s");
const clamp = (value, low, high) => Math.max(low, Math.min(value, high));

// Returns the first place in a sorted list whose item is not below a value.
const lowerBound = (list, value, of = (item) => item) => {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (of(list[middle]) < value) low = middle + 1;
    else high = middle;
  }
  return low;
};

// Creates an element. A child that is a string becomes text, never markup.
const element = (name, attributes = {}, ...children) => {
  const made = document.createElement(name);
  Object.entries(attributes).forEach(([key, value]) => {
    if (key === "onclick") made.addEventListener("click", value);
    else made.setAttribute(key, value);
  });
  made.append(...children);
  return made;
};
const link = (address, label) => element("a", { href: "#" + address }, label);

const isPressed = (button) => button.getAttribute("aria-pressed") === "true";
const toggle = (button) => button.setAttribute("aria-pressed", !isPressed(button));
