// Returns a text in lower case and without accents, as all filters compare it.
/** @param {string} text */
const folded = (text) => {
  if (!/[^\0-\x7f]/.test(text)) return text.toLowerCase();
  // Unicode does not split these letters.
  /** @type {Record<string, string>} */
  const PLAIN = { "đ": "d", "ħ": "h", "ı": "i", "ł": "l", "ø": "o", "ß": "ss", "ς": "σ" };
  return text.toLowerCase().normalize("NFD").replace(/[\u0300-\u036f]/g, "").replace(/[đħıłøßς]/g, (letter) => PLAIN[letter]);
};
