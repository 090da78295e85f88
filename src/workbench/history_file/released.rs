//! Methods of [`Names`] that edit finished text. Only programs of released versions call them.

use serde_json::Value as Json;

use crate::workbench::history::Names;
use crate::workbench::text::format::Escaped;

#[doc(hidden)]
impl Names {
    /// Replaces numbers by names in a text. If the file has no times, also replaces times by `line 48 (index 107)`.
    pub fn sentence(&self, text: &str) -> String {
        self.named(text, str::to_owned)
    }

    /// Replaces numbers and times as [`sentence`](Self::sentence) does, but in HTML or SVG, also in scripts.
    pub fn page(&self, html: &str) -> String {
        let in_markup = |name: &str| Escaped(name).to_string();
        let in_script = |name: &str| {
            let json = Json::from(name).to_string();
            json[1..json.len() - 1].replace('&', "\\u0026").replace('<', "\\u003c")
        };

        let mut parts = html.split("<script");
        let mut page = self.named(parts.next().unwrap_or_default(), in_markup);
        for part in parts {
            let (script, rest) = part.split_once("</script>").unwrap_or((part, ""));
            page += "<script";
            page += &self.named(script, in_script);
            page += "</script>";
            page += &self.named(rest, in_markup);
        }

        if self.events.is_empty() {
            return page;
        }
        let lines: Vec<String> = self.events.iter().map(|(line, _)| line.to_string()).collect();
        page.replacen("\"lines\":null", &format!("\"lines\":[{}]", lines.join(",")), 1)
    }

    fn named(&self, text: &str, escape: impl Fn(&str) -> String) -> String {
        replace_numbers(text, |before, digits, after| {
            let number = digits.parse().ok()?;
            let Some(value) = self.replaced(number) else {
                return Some((self.event(number, after)?, ".000 s".len()));
            };

            // If a client has a name, the name replaces `c` and the number.
            let start = before.strip_suffix('c').filter(|start| !start.ends_with(char::is_alphanumeric));
            let length = start.map_or(before.len(), str::len);
            before.truncate(length);
            Some((escape(&value.as_text().map_or_else(|| value.to_string(), str::to_owned)), 0))
        })
    }

    /// Returns the line of the event at this time. `rest` is the text after the seconds, such as `.107 s`.
    fn event(&self, seconds: i64, rest: &str) -> Option<String> {
        let millis: i64 = rest.strip_prefix('.')?.get(..3)?.parse().ok()?;
        let event = usize::try_from(seconds.checked_mul(1_000)? + millis).ok()?;
        let (line, index) = self.events.get(event).filter(|_| rest[4..].starts_with(" s"))?;
        Some(match index {
            Some(index) => format!("line {line} (index {index})"),
            None => format!("line {line}"),
        })
    }

    /// Replaces numbers by names in a JSON value, also in its strings.
    pub fn json(&self, json: &mut Json) {
        match json {
            Json::String(text) => *text = self.sentence(text),
            Json::Array(items) => items.iter_mut().for_each(|item| self.json(item)),
            Json::Object(members) => members.values_mut().for_each(|member| self.json(member)),
            other => self.restore(other),
        }
    }
}

/// Calls `replace` for each number of a text, with the text before the number, its digits, and the text after it.
///
/// `replace` can shorten the text before the number. It returns the replacement, and the number of bytes after the
/// digits that the replacement also replaces. `None` keeps the number.
fn replace_numbers(
    text: &str,
    mut replace: impl FnMut(&mut String, &str, &str) -> Option<(String, usize)>,
) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let length = rest[start..].find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len() - start);
        let (digits, after) = rest[start..].split_at(length);
        out += &rest[..start];

        let (number, more) = replace(&mut out, digits, after).unwrap_or_else(|| (digits.to_owned(), 0));
        out += &number;
        rest = &after[more..];
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_gets_its_names_and_lines_back() {
        let mut names = Names::default();
        names.events = vec![(7, None), (9, Some(20))];
        let key = names.number(&"a key".into(), None);

        let sentence = format!("c{key} read 5 from key {key} from 0.000 s to 0.001 s, 0.002 s ago");
        let expected = "a key read 5 from key a key from line 7 to line 9 (index 20), 0.002 s ago";
        assert_eq!(names.sentence(&sentence), expected);

        let mut json = serde_json::json!({"keys": [key, 5], "text": format!("key {key}")});
        names.json(&mut json);
        assert_eq!(json, serde_json::json!({"keys": ["a key", 5], "text": "key a key"}));
    }
}
