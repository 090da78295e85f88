//! The spellings that other programs give to the same message.

use serde_json::Value;

/// The order of keys and the white space of a line.
#[derive(Clone, Copy)]
pub enum Form {
    /// Maelstrom's clients write `type` after the fields, and before `msg_id`.
    Maelstrom,
    /// Go sorts the keys of a map, at all levels of the body. Its envelope is a struct.
    Go,
    /// Python writes a space after each comma and colon.
    Python,
}

impl Form {
    /// Rewrites lines that begin their body with `type` and end it with `msg_id`. No string has a comma or colon.
    pub fn rewrite(self, lines: &str) -> String {
        lines.lines().map(|line| self.rewrite_line(line).expect("the line has this form") + "\n").collect()
    }

    fn rewrite_line(self, line: &str) -> Option<String> {
        let (envelope, body) = line.strip_suffix('}')?.split_once(r#""body":"#)?;
        let body = match self {
            Self::Maelstrom => {
                let (kind, rest) = body.strip_prefix('{')?.split_once(',')?;
                let (fields, msg_id) = rest.rsplit_once(',')?;
                format!("{{{fields},{kind},{msg_id}")
            }
            Self::Go => {
                let mut body: Value = serde_json::from_str(body).ok()?;
                body.sort_all_objects();
                body.to_string()
            }
            Self::Python => return Some(line.replace(',', ", ").replace(':', ": ")),
        };
        Some(format!(r#"{envelope}"body":{body}}}"#))
    }
}
