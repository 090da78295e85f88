// The search in the lists of events and operations.

// Returns the pattern for a search, or null for an empty one. It matches a `folded` text, and ignores a space after the name of a
// JSON field. A number matches only a whole number: 3 is not in 13, 35 or 3.5.
/** @param {string} search */
const searchPattern = (search) => {
  const text = folded(search).trim();
  if (!text) return null;
  const start = /^\d/.test(text) ? "(?<!\\d\\.?)" : "", end = /\d$/.test(text) ? "(?!\\.?\\d)" : "";
  return new RegExp(start + literalPattern(text).replace(/": ?/g, '": ?') + end);
};

// Returns the index in a text of an index in its `folded` form. An accent stays with its letter.
/** @param {string} text @param {number} foldedIndex */
const unfoldedIndex = (text, foldedIndex) => {
  let index = 0, rest = foldedIndex;
  for (const [part] of text.matchAll(/[\0-\x7f]+|./gsu)) {
    const { length } = folded(part);
    if (length > rest) return part < "\x80" ? index + rest : index;
    index += part.length;
    rest -= length;
  }
  return index;
};

// Returns a text of at most about `length` characters, with the first match marked.
// If the match is far from the start, the start is left out.
/** @param {string} text @param {RegExp | null} pattern @param {number} length */
const markedText = (text, pattern, length) => {
  const match = pattern?.exec(folded(text));
  if (!match) return wrappable(cut(text, length));
  const index = unfoldedIndex(text, match.index), found = text.slice(index, unfoldedIndex(text, match.index + match[0].length));
  const before = index > 40 ? text.slice(0, 12) + "…" + text.slice(index - 16, index) : text.slice(0, index);
  return [...wrappable(before), element("mark", {}, found), ...wrappable(cut(text.slice(index + found.length), length))];
};
