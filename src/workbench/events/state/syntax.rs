//! Parses a line such as `state! role=leader term=3 log=[1, 2]`.

use serde::de::IgnoredAny;

/// Returns the text after `state!`, or `None` for any other line. The date and time of Go's `log` can come first.
pub(crate) fn fields(line: &str) -> Option<&str> {
    let is_of_date = |c: char| c.is_ascii_digit() || matches!(c, '/' | ':' | '.' | ' ' | '\u{feff}');
    let rest = line.trim_start_matches(is_of_date).strip_prefix("state!")?;
    (rest.is_empty() || rest.starts_with(char::is_whitespace)).then(|| rest.trim())
}

/// The keys and values of a text such as `role=leader term=3`.
///
/// A value ends before the next `key=` that follows a space. A value in quotes or brackets does not end before these close.
pub(super) struct Fields<'a> {
    /// The text that is not read yet. If it is not empty at the end, it has no key.
    pub(super) rest: &'a str,
    /// Whether a quote or bracket did not close. Later ones are not followed, which would take quadratic time.
    has_unclosed: bool,
}

impl<'a> Fields<'a> {
    pub(super) const fn new(text: &'a str) -> Self {
        Self { rest: text, has_unclosed: false }
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = (&'a str, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, rest) = split_key(self.rest)?;
        let mut enclosed = 0;
        if rest.starts_with(['"', '[', '{', '(']) && !self.has_unclosed {
            enclosed = enclosed_length(rest).unwrap_or(0);
            self.has_unclosed = enclosed == 0;
        }

        let mut spaces = rest[enclosed..].match_indices([' ', '\t']).map(|(at, _)| enclosed + at);
        let end = spaces.find(|&at| split_key(&rest[at + 1..]).is_some()).unwrap_or(rest.len());
        self.rest = rest[end..].trim_start();
        Some((key, unquoted(rest[..end].trim())))
    }
}

fn split_key(text: &str) -> Option<(&str, &str)> {
    let length = text.find(|c: char| c == '=' || c.is_whitespace())?;
    let (key, rest) = text.split_at(length);
    Some((key, rest.strip_prefix('=')?)).filter(|_| !key.is_empty())
}

/// Returns the length of the string or the brackets with which a text begins, if they close.
fn enclosed_length(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    let mut is_in_string = false;
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' if is_in_string => _ = bytes.next(),
            b'[' | b'{' | b'(' if !is_in_string => depth += 1,
            b']' | b'}' | b')' if !is_in_string => depth = depth.checked_sub(1)?,
            _ => {}
        }
        if depth == 0 && !is_in_string {
            return Some(at + 1);
        }
    }
    None
}

/// Removes the quotes of a word, so that `"leader"` and `leader` are one value. `"3"` and `"null"` keep theirs.
fn unquoted(value: &str) -> &str {
    let is_word = |word: &&str| {
        !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c)) && !is_json(word)
    };
    value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(is_word).unwrap_or(value)
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Vec<(&str, &str)> {
        Fields::new(text).collect()
    }

    #[test]
    fn only_the_start_of_a_line_counts() {
        for line in
            ["state! a=1", "state!\ta=1 \r", "2026/01/01 00:00:02.000001 state! a=1", "\u{feff}state! a=1"]
        {
            assert_eq!(fields(line), Some("a=1"), "{line:?}");
        }
        for line in ["bad state! a=1", "state!a=1", "state a=1", ""] {
            assert_eq!(fields(line), None, "{line:?}");
        }
    }

    #[test]
    fn values_can_be_json_or_what_a_language_prints() {
        for value in [
            "leader",
            "",
            "-1.5e3",
            r#""a \" b=c""#,
            r#""3""#,
            r#""null""#,
            r#"{"a": [1, "] x=1"], "b": null}"#,
            "['n1', 'n2']",
            "map[n1:3 n2:4]",
            "{a=1, b=2}",
            "two words",
            "YQ==",
            "[unclosed",
            "\"unclosed",
            "é)",
        ] {
            assert_eq!(parse(&format!("a={value}  z=1")), [("a", value), ("z", "1")]);
        }
        assert_eq!(parse(r#"role="leader""#), [("role", "leader")]);
    }

    #[test]
    fn any_text_is_split_into_its_own_parts() {
        let alphabet: Vec<char> = "a=é \t\"\\[]{}\u{a0}".chars().collect();
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..20_000 {
            let text: String = (0..rng.usize(..16)).map(|_| alphabet[rng.usize(..alphabet.len())]).collect();
            for (key, value) in parse(&text) {
                assert!(text.contains(&format!("{key}=")) && text.contains(value), "{text:?}");
            }
        }
    }
}
