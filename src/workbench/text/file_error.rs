//! The wording of errors that the readers of files share.

use std::fmt::Display;

/// Says that a file has a newer format than `newest`, the newest one that this program reads.
pub(crate) fn newer_format(found: impl Display, newest: impl Display) -> String {
    format!("version {found} needs a newer messenger; this one reads the format up to version {newest}")
}

/// Returns an error of `serde_json` without the names of Rust's types.
pub(crate) fn json_error(error: impl Display) -> String {
    with_plain_type(error.to_string(), "an object")
}

/// Returns an error of `toml` without the names of Rust's types.
#[cfg(unix)]
pub(crate) fn toml_error(error: impl Display) -> String {
    with_plain_type(error.to_string(), "a table")
}

/// Replaces the type in `…, expected u64 at line 1`. `object` is the format's word for a struct.
fn with_plain_type(text: String, object: &str) -> String {
    let Some((found, rest)) = text.rsplit_once(", expected ") else { return text };
    let end = rest.find(" at line ").or_else(|| rest.find('\n')).unwrap_or(rest.len());
    let (name, place) = rest.split_at(end);

    let plain = match name {
        "u8" | "u16" | "u32" | "u64" | "usize" => "a whole number (0 or more)",
        "i8" | "i16" | "i32" | "i64" | "isize" => "a whole number",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "a sequence" => "an array",
        _ if name == "a map" || name.starts_with("struct ") => object,
        _ => return text,
    };
    format!("{found}, expected {plain}{place}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_have_plain_names() {
        let error = serde_json::from_str::<u64>(r#"", expected f64""#).unwrap_err();
        assert!(
            json_error(error).contains(r#"expected f64", expected a whole number (0 or more) at line 1"#)
        );
        assert_eq!(toml_error("integer `1`, expected struct Task\n"), "integer `1`, expected a table\n");
        assert_eq!(json_error("unknown field `a`, expected `b`"), "unknown field `a`, expected `b`");
    }
}
