//! Reads one line that is not in a buffer, and explains why a line is refused.

use super::body::OwnedBody;
use super::envelope::UncheckedEnvelope;
use super::lines::Line;
use super::walk::walk;
use crate::json::error::SyntaxError;
use crate::json::grammar::not_indexed;
use crate::json::parser::{Parser, with_parser};
use crate::json::scalar::find_invalid_escape;
use crate::json::text::Text;

/// Returns why the walk has refused a line.
#[cold]
pub(super) fn explain(parser: &mut Parser, line: &[u8]) -> SyntaxError {
    match Text::from_utf8(line) {
        Some(text) if line.trim_ascii_start().starts_with(b"{") => {
            parser.tree(text).expect_err("the walk accepts each valid object")
        }
        _ => not_indexed(line),
    }
}

impl<'a> UncheckedEnvelope<'a> {
    /// Reads a line that is an object.
    ///
    /// # Errors
    /// If the line is not JSON.
    pub fn parse(parser: &'a mut Parser, line: Line<'a>) -> Result<Self, SyntaxError> {
        let bytes = line.bytes();
        let has_valid_escapes = |text: &Text<'_>| !text.escapes || find_invalid_escape(bytes).is_none();
        let Some(text) = Text::from_utf8(bytes).filter(has_valid_escapes) else {
            return Err(explain(parser, bytes));
        };
        let mut unchecked = Self::unread(text, bytes);
        let indexed = parser.index_copy(bytes);
        if indexed.and_then(|(tokens, tape)| walk(&mut unchecked, tokens, bytes.len(), tape)).is_none() {
            return Err(explain(parser, bytes));
        }
        unchecked.set_members(&parser.tape);
        Ok(unchecked)
    }
}

impl OwnedBody {
    /// Returns the body with these fields, or an empty body if the reader refuses them.
    pub(crate) fn of_fields(fields: &[u8]) -> Self {
        let line = [br#"{"body":{"#, fields, b"}}"].concat();
        with_parser(|parser| {
            let body = UncheckedEnvelope::parse(parser, Line::new(&line))
                .ok()
                .and_then(|line| line.loose_body().ok());
            body.map(|body| body.detach())
        })
        .unwrap_or_else(|| Self::of_fields(b""))
    }
}
