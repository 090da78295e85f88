//! Groups the texts of errors that differ only in their values.

/// Maximum bytes of a pattern.
const PATTERN_MAX: usize = 200;

/// Words that are values.
const LITERALS: [&str; 9] = ["null", "nil", "None", "undefined", "true", "false", "True", "False", "NaN"];

/// Returns the words of a text, without its values: words with digits, literals, and all that is in brackets or quotes.
pub(crate) fn pattern(text: &str) -> String {
    let mut words = String::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next().filter(|_| words.len() < PATTERN_MAX) {
        let length = match first {
            '[' | '{' | '(' => bracket_length(rest),
            '"' | '\'' | '`' => rest[1..].find(first).map_or(1, |end| end + 2),
            _ if first.is_alphanumeric() => {
                // An apostrophe in a word is no quote.
                let length =
                    rest.find(|c: char| !c.is_alphanumeric() && !"_'".contains(c)).unwrap_or(rest.len());
                let word = &rest[..length];
                if !word.contains(char::is_numeric) && !LITERALS.contains(&word) {
                    words.extend([word, " "]);
                }
                length
            }
            _ => first.len_utf8(),
        };
        rest = &rest[length..];
    }
    words
}

/// Returns the length of the brackets with which a text begins. Those of a text that was cut end with it.
fn bracket_length(text: &str) -> usize {
    let mut depth = 0;
    let end = text.bytes().position(|byte| {
        depth += i64::from(b"[{(".contains(&byte)) - i64::from(b"]})".contains(&byte));
        depth == 0
    });
    end.map_or(text.len(), |end| end + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_removed() {
        for value in
            ["-1.5", "n12", "null", "[]", r#"{"a": [1, [2]], "b": x}"#, r#""two words""#, "'é'", "(a, b)"]
        {
            assert_eq!(
                pattern(&format!("it doesn't have {value}, but 3")),
                "it doesn't have but ",
                "{value}"
            );
        }
        assert_eq!(pattern("expected [a, b…"), "expected ");
        assert_ne!(pattern("no leader"), pattern("no quorum"));
    }

    #[test]
    fn a_pattern_has_a_limit() {
        assert_eq!(pattern(&"a ".repeat(PATTERN_MAX)).len(), PATTERN_MAX);
    }
}
