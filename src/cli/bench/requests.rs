//! `--requests`: reads bodies, or the requests of the clients in a trace or a journal.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde_json::value::RawValue;

use crate::cli::input::read_text;
use crate::cli::print::terminal::invalid;
use crate::json::text::excerpt;
use crate::workbench::bench::{Part, Script, Template};
use crate::workbench::text::file_error::json_error;
use crate::workbench::workload::Rpc;

const MEBIBYTES_MAX: usize = 256;

/// Maximum types of requests. Each has a histogram for each load and program.
const TYPES_MAX: usize = 32;

const PLACEHOLDERS: &str = "expected $unique, a range such as $1..5, or $$ for the sign itself";

type Object<'a> = BTreeMap<String, &'a RawValue>;

pub(super) fn read(path: &Path) -> io::Result<Script> {
    let error = |problem: String| invalid(format!("--requests {}: {problem}", path.display()));
    let text = read_text(path, MEBIBYTES_MAX).map_err(|problem| error(problem.to_string()))?;
    let mut reader = Reader {
        script: Script { name: path.display().to_string(), requests: Vec::new(), topology: None },
        rpcs: BTreeMap::new(),
    };
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        reader.add(line).map_err(|problem| error(format!("line {number}: {problem}")))?;
    }
    if reader.script.requests.is_empty() {
        return Err(error(r#"no request of a client: expected a line such as {"type":"read"}"#.to_owned()));
    }
    Ok(reader.script)
}

struct Reader {
    script: Script,
    rpcs: BTreeMap<String, &'static Rpc>,
}

impl Reader {
    fn add(&mut self, line: &str) -> Result<(), String> {
        let line = object(line)?;
        if line.contains_key("type") {
            return self.add_body(line, false);
        }

        // A line of a trace has its message in a field.
        let message = line.get("message").and_then(|message| object(message.get()).ok()).unwrap_or(line);
        let Some(body) = message.get("body") else {
            return Err("expected a body with a `type`, or a line of a trace or a journal".to_owned());
        };
        let is_of_client = text(&message, "src").is_none_or(|src| src.starts_with('c'));
        if is_of_client { self.add_body(object(body.get())?, true) } else { Ok(()) }
    }

    fn add_body(&mut self, mut body: Object<'_>, is_recorded: bool) -> Result<(), String> {
        let is_plain = |kind: &String| !kind.contains(|c: char| c.is_control() || c == '"' || c == '\\');
        let kind = text(&body, "type").filter(is_plain).ok_or("type: expected a string without escapes")?;
        match &*kind {
            "init" => return Ok(()),
            "topology" if is_recorded => {
                self.script.topology = Some(self.rpc(kind)?);
                return Ok(());
            }
            _ => {}
        }

        body.retain(|name, _| name != "type" && name != "msg_id");
        let mut fields = serde_json::to_string(&body).map_err(json_error)?;
        fields.pop();
        let fields = if body.is_empty() { String::new() } else { format!("{},", &fields[1..]) };
        let parts = if is_recorded { vec![Part::Text(fields)] } else { parts(&fields)? };
        let rpc = self.rpc(kind)?;
        self.script.requests.push(Template { rpc, parts });
        Ok(())
    }

    fn rpc(&mut self, kind: String) -> Result<&'static Rpc, String> {
        if self.rpcs.len() == TYPES_MAX && !self.rpcs.contains_key(&kind) {
            return Err(format!("too many types of requests: expected at most {TYPES_MAX}"));
        }
        Ok(self
            .rpcs
            .entry(kind)
            .or_insert_with_key(|kind| Box::leak(Box::new(Rpc::new(kind.clone().leak(), "", "")))))
    }
}

fn object(json: &str) -> Result<Object<'_>, String> {
    serde_json::from_str(json).map_err(|error| format!("expected a JSON object: {}", json_error(error)))
}

fn text(object: &Object<'_>, name: &str) -> Option<String> {
    serde_json::from_str(object.get(name)?.get()).ok()
}

/// Splits JSON at its placeholders. One that is a whole value becomes a number.
fn parts(mut json: &str) -> Result<Vec<Part>, String> {
    let (mut parts, mut text) = (Vec::new(), String::new());
    while let Some((before, after)) = json.split_once('$') {
        text += before;
        if let Some(rest) = after.strip_prefix('$') {
            text.push('$');
            json = rest;
            continue;
        }

        let (part, rest) = placeholder(after)
            .ok_or_else(|| format!("unknown placeholder in `${}`: {PLACEHOLDERS}", excerpt(after)))?;
        let has_start = text.ends_with('"') && !text.ends_with("\\\"");
        let unquoted = rest.strip_prefix('"').filter(|rest| has_start && !rest.trim_start().starts_with(':'));
        if unquoted.is_some() {
            text.pop();
        }
        parts.extend([Part::Text(std::mem::take(&mut text)), part]);
        json = unquoted.unwrap_or(rest);
    }
    parts.push(Part::Text(text + json));
    Ok(parts)
}

/// Reads the text after a `$`, and returns the rest.
fn placeholder(text: &str) -> Option<(Part, &str)> {
    if let Some(rest) = text.strip_prefix("unique") {
        return Some((Part::Unique, rest));
    }
    let (low, rest) = integer(text)?;
    let (high, rest) = integer(rest.strip_prefix("..")?)?;
    (low <= high).then_some((Part::Range(low..=high), rest))
}

fn integer(text: &str) -> Option<(i64, &str)> {
    let rest = text.strip_prefix('-').unwrap_or(text).trim_start_matches(|c: char| c.is_ascii_digit());
    Some((text[..text.len() - rest.len()].parse().ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(json: &str) -> Result<String, String> {
        let fill = |part| match part {
            Part::Text(text) => text,
            Part::Unique => "7".to_owned(),
            Part::Range(range) => range.start().to_string(),
        };
        Ok(parts(json)?.into_iter().map(fill).collect())
    }

    #[test]
    fn only_a_whole_value_becomes_a_number() {
        let json = r#""a":["$unique","k$-3..5","$$5","\"$1..1"],"b":{"$2..4" :"$1..2$3..4"},"#;
        assert_eq!(filled(json).unwrap(), r#""a":[7,"k-3","$5","\"1"],"b":{"2" :"13"},"#);
        for wrong in ["$", "$uniq", "$5..1", "$1..", "$1..99999999999999999999"] {
            assert!(filled(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn any_text_with_placeholders_stays_json() {
        let pieces = ["$unique", "$1..3", "$$", "\"", "\\", ":", "é", " "];
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let mut word =
                || (0..rng.usize(..4)).map(|_| pieces[rng.usize(..pieces.len())]).collect::<String>();
            let json = serde_json::json!({ word(): [word(), word()] }).to_string();
            assert!(object(&filled(&json).unwrap()).is_ok(), "{json}");
        }
    }
}
