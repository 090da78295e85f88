//! The schema of messages.

use std::borrow::Cow;

use super::lines::Line;
pub use crate::json::error::SchemaError;
use crate::json::error::SyntaxError;
use crate::json::grammar::not_indexed;
use crate::json::members::Members;
use crate::json::parser::Parser;
use crate::json::read::FromJson;
use crate::json::tape::{Entry, Tag, Tree};
use crate::json::text::{OwnedText, Text};
use crate::json::typed::Parsed;
use crate::json::unescape::{name_at, string_at};
use crate::json::value::{Integer, Kind, Value};

/// A valid message, borrowed from its line.
///
/// Unknown keys are ignored. If a key occurs twice, the last one counts.
#[derive(Debug)]
pub struct Envelope<'a> {
    /// The sender.
    pub src: Cow<'a, str>,
    /// The receiver.
    pub dest: Cow<'a, str>,
    /// The content.
    pub body: Body<'a>,
    /// Whether `src`, `dest` and `body` are the only keys of the message.
    #[cfg_attr(not(feature = "workbench"), expect(dead_code, reason = "the workbench alone asks"))]
    pub(crate) is_bare: bool,
}

/// The body of a message.
#[derive(Debug)]
pub struct Body<'a> {
    /// `type`: the type of the message.
    pub kind: Cow<'a, str>,
    /// `msg_id`: present if the sender accepts a response.
    pub msg_id: Option<Integer<'a>>,
    /// `in_reply_to`: the `msg_id` of the request that this message answers.
    pub in_reply_to: Option<Integer<'a>>,
    text: Text<'a>,
    members: Members<'a>,
}

impl<'a> Envelope<'a> {
    #[inline(always)]
    pub(crate) const fn line(&self) -> &'a str {
        self.body.text.as_str()
    }
}

impl<'a> Body<'a> {
    #[inline(always)]
    pub(super) const fn new(
        kind: Cow<'a, str>,
        msg_id: Option<Integer<'a>>,
        in_reply_to: Option<Integer<'a>>,
        text: Text<'a>,
        members: Members<'a>,
    ) -> Self {
        Self { kind, msg_id, in_reply_to, text, members }
    }

    /// The whole body, an object.
    #[inline]
    pub fn value(&self) -> Value<'a> {
        Value::at(self.text, self.members.body())
    }

    /// The names of the fields, in their order.
    pub fn names(&self) -> impl Iterator<Item = Cow<'a, str>> {
        let text = self.text;
        self.members.iter().map(move |(key, _)| name_at(text, key))
    }

    /// The first field that is not known, other than `type`, `msg_id` and `in_reply_to`.
    #[cfg(feature = "workbench")]
    pub(crate) fn unknown_name(&self, is_known: impl Fn(&str) -> bool) -> Option<Cow<'a, str>> {
        if let Members::Templated(layout, _) = self.members {
            let mut names = layout.unreserved.iter().map(|field| &field.name[1..field.name.len() - 1]);
            return names.find(|name| !is_known(name)).map(Cow::Borrowed);
        }
        self.names().find(|name| !crate::json::members::is_reserved(name) && !is_known(name))
    }

    /// Returns a copy that outlives the line.
    pub fn detach(&self) -> OwnedBody {
        let Self { text, members, .. } = self;
        OwnedBody { text: text.detach(), value: members.body(), members: members.to_tape() }
    }

    /// The value of a field, if present.
    #[inline(always)]
    pub fn get(&self, name: &str) -> Option<Value<'a>> {
        Some(Value::at(self.text, self.members.find(self.text, name)?.root))
    }

    /// The value of a field.
    ///
    /// ```
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
    /// # });
    /// ```
    ///
    /// # Errors
    /// If the field is missing: `key: expected a value, found nothing`.
    #[inline(always)]
    pub fn required(&self, name: &str) -> Result<Value<'a>, SchemaError> {
        self.typed(name, "a value", Some)
    }

    /// The value of a field that is a string.
    ///
    /// # Errors
    /// If the field is missing or not a string, or has half of a surrogate pair.
    #[inline]
    pub fn string(&self, name: &str) -> Result<Cow<'a, str>, SchemaError> {
        self.typed(name, "a string", Value::as_str)
    }

    /// The value of a field that is an integer of 64 bits.
    ///
    /// ```
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// let delta = request.integer("delta")?;
    /// cx.reply(request, "add_ok").field("twice", 2 * delta).send()
    /// # });
    /// ```
    ///
    /// # Errors
    /// If the field is missing, not an integer, or beyond 64 bits.
    #[inline]
    pub fn integer(&self, name: &str) -> Result<i64, SchemaError> {
        self.typed(name, "an integer of 64 bits", Value::as_i64)
    }

    /// The value of a field that is a number.
    ///
    /// # Errors
    /// If the field is missing, not a number, or beyond the range of a double.
    #[inline]
    pub fn number(&self, name: &str) -> Result<f64, SchemaError> {
        self.typed(name, "a number", Value::as_f64)
    }

    /// The value of a field that is an array.
    ///
    /// # Errors
    /// If the field is missing or not an array.
    #[inline]
    pub fn array(&self, name: &str) -> Result<Value<'a>, SchemaError> {
        self.typed(name, "an array", |value| (value.kind() == Kind::Array).then_some(value))
    }

    /// The value of a field that is an object.
    ///
    /// # Errors
    /// If the field is missing or not an object.
    #[inline]
    pub fn object(&self, name: &str) -> Result<Value<'a>, SchemaError> {
        self.typed(name, "an object", |value| (value.kind() == Kind::Object).then_some(value))
    }

    /// The value of a field as any type: `let key: u64 = request.field("key")?`.
    ///
    /// ```
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// let values: Vec<i64> = request.field("values")?;
    /// cx.reply(request, "sum_ok").field("sum", values.iter().sum::<i64>()).send()
    /// # });
    /// ```
    ///
    /// # Errors
    /// If the field is missing or has another type: `value[2]: expected an integer of 64 bits, found "x"`.
    pub fn field<T: FromJson>(&self, name: &str) -> Result<T, SchemaError> {
        match self.members.find(self.text, name) {
            Some(tree) => T::read_parsed(Parsed { text: self.text, tree }, name),
            None => Err(SchemaError::new(name.to_owned(), T::EXPECTED, None)),
        }
    }

    /// Reads the body as a type, which can borrow from the line.
    ///
    /// - A struct has the fields that it needs. Other fields are ignored, unless it has `#[serde(deny_unknown_fields)]`.
    ///   `type`, `msg_id` and `in_reply_to` are visible only to a struct that has them.
    /// - An enum is a whole protocol: the `type` selects its variant. `#[serde(tag = "type")]` works too, but then serde
    ///   buffers the body. This allocates, loses the places of wrong values, and allows no [`Value`] in the enum. Without
    ///   the tag, a `Value` (with `#[serde(borrow)]`) stays as it arrived.
    /// - An enum with `#[serde(untagged)]` can contain several such enums, with the same limits as for `tag`. An unknown
    ///   `type` is a malformed body then. [`Request::try_parse`](crate::Request::try_parse) has none of these limits.
    /// - A `&str` cannot have escapes. A `Cow<'_, str>` with `#[serde(borrow)]` and a `String` can have them.
    ///
    /// # Errors
    /// If a value does not fit the type. The error names this value: `body.txn[2][0]: expected a string, found 7`.
    pub fn parse<'de, T: serde_core::Deserialize<'de>>(&'de self) -> Result<T, SchemaError> {
        crate::json::typed::from_body(&self.text, &self.members, &self.kind)
    }

    /// Reads a field with `read`, which returns `None` for a value that is not `expected`.
    ///
    /// # Errors
    /// If the field is missing or `read` returns `None`.
    #[inline(always)]
    pub fn typed<T>(
        &self,
        name: &str,
        expected: &'static str,
        read: impl FnOnce(Value<'a>) -> Option<T>,
    ) -> Result<T, SchemaError> {
        let found = self.get(name);
        found.and_then(read).ok_or_else(|| SchemaError::new(name.to_owned(), expected, found.map(Value::raw)))
    }
}

/// A body that outlives its line.
#[derive(Clone, Debug)]
pub struct OwnedBody {
    text: OwnedText,
    value: Entry,
    members: Vec<Entry>,
}

impl OwnedBody {
    /// The body.
    pub fn body(&self) -> Body<'_> {
        let mut body = self.fields();
        let text = body.text;
        for (key, value) in body.members.iter() {
            match Name::at(text, key) {
                Name::Type => body.kind = string_at(text, value.root).unwrap_or_default(),
                Name::MsgId => body.msg_id = Value::at(text, value.root).as_integer(),
                Name::InReplyTo => body.in_reply_to = Value::at(text, value.root).as_integer(),
                _ => {}
            }
        }
        body
    }

    /// The body without `kind`, `msg_id` and `in_reply_to`, which take time to find.
    #[inline]
    pub(crate) fn fields(&self) -> Body<'_> {
        let tree = Tree { root: self.value, inner: &self.members };
        Body::new(Cow::Borrowed(""), None, None, self.text.text(), Members::Taped(tree))
    }
}

/// The parts of a line that is valid JSON. The types of the parts are not checked.
///
/// This type is for lines that are not valid messages: an error response needs their `src` and `msg_id`.
#[derive(Debug, Default)]
pub struct UncheckedEnvelope<'a> {
    pub(super) text: Text<'a>,
    /// The value of each key of the schema.
    parts: Parts,
    /// The last unknown key at the top level.
    unknown: Option<Entry>,
    /// The tape inside the body.
    members: &'a [Entry],
}

/// Values, indexed by [`Name`].
type Parts = [Option<Entry>; Name::COUNT];

#[cfg_attr(
    not(feature = "cli"),
    allow(dead_code, reason = "a node checks messages; others only look into them")
)]
impl<'a> UncheckedEnvelope<'a> {
    /// Reads a line that is an object.
    ///
    /// # Errors
    /// If the line is not JSON.
    pub fn parse(parser: &'a mut Parser, line: Line<'a>) -> Result<Self, SyntaxError> {
        let mut unchecked = Self::default();
        unchecked.read(parser, line)?;
        Ok(unchecked)
    }

    /// Reads a line into an empty envelope, and returns the tape of the line. The envelope stays in place, because moving it
    /// takes longer than writing it.
    pub(super) fn read(&mut self, parser: &'a mut Parser, line: Line<'a>) -> Result<Tree<'a>, SyntaxError> {
        let bytes = line.bytes();
        let text = match line.text().or_else(|| Text::from_utf8(bytes)) {
            Some(text) if bytes.trim_ascii_start().starts_with(b"{") => text,
            _ => return Err(not_indexed(bytes)),
        };
        let message = parser.tree(text)?;
        self.text = text;

        for (key, value) in message.pairs() {
            let name = Name::at(text, key).of_envelope();
            self.parts[name as usize] = Some(value.root);
            match name {
                Name::Body => self.members = value.inner,
                Name::Other => self.unknown = Some(key),
                _ => {}
            }
        }
        if let Some(body) = self.object_part() {
            for (key, value) in body.pairs() {
                self.parts[Name::at(text, key).of_body() as usize] = Some(value.root);
            }
        }
        Ok(message)
    }

    #[inline(always)]
    const fn part(&self, name: Name) -> Option<Entry> {
        self.parts[name as usize]
    }

    /// `src`, a string.
    ///
    /// # Errors
    /// If `src` is missing or not a string.
    pub fn src(&self) -> Result<Cow<'a, str>, SchemaError> {
        self.string(Name::Src)
    }

    /// `dest`, a string.
    ///
    /// # Errors
    /// If `dest` is missing or not a string.
    pub fn dest(&self) -> Result<Cow<'a, str>, SchemaError> {
        self.string(Name::Dest)
    }

    /// `body`, an object.
    ///
    /// # Errors
    /// If `body` is missing or not an object.
    pub fn body(&self) -> Result<Value<'a>, SchemaError> {
        Ok(Value::at(self.text, self.object()?.root))
    }

    /// `id`, an optional integer.
    ///
    /// # Errors
    /// If `id` is not an integer.
    pub fn id(&self) -> Result<Option<Integer<'a>>, SchemaError> {
        self.integer(Name::Id)
    }

    /// Returns the body, if it is an object. The body's `kind` is empty if `type` is missing or not a string. A `msg_id` or
    /// `in_reply_to` that is not an integer counts as missing.
    ///
    /// # Errors
    /// If `body` is missing or not an object.
    pub fn loose_body(&self) -> Result<Body<'a>, SchemaError> {
        Ok(Body {
            members: Members::Taped(self.object()?),
            kind: self.kind().unwrap_or_default(),
            msg_id: self.msg_id().unwrap_or_default(),
            in_reply_to: self.in_reply_to().unwrap_or_default(),
            text: self.text,
        })
    }

    /// `body.type`, a string.
    ///
    /// # Errors
    /// If the `type` is missing or not a string.
    pub fn kind(&self) -> Result<Cow<'a, str>, SchemaError> {
        self.string(Name::Type)
    }

    /// `body.msg_id`, an optional integer.
    ///
    /// # Errors
    /// If `msg_id` is not an integer.
    pub fn msg_id(&self) -> Result<Option<Integer<'a>>, SchemaError> {
        self.integer(Name::MsgId)
    }

    /// `body.in_reply_to`, an optional integer.
    ///
    /// # Errors
    /// If `in_reply_to` is not an integer.
    pub fn in_reply_to(&self) -> Result<Option<Integer<'a>>, SchemaError> {
        self.integer(Name::InReplyTo)
    }

    /// Whether the line has an `in_reply_to` that is not null. The node does not respond to replies.
    pub fn claims_to_be_a_reply(&self) -> bool {
        self.part(Name::InReplyTo).is_some_and(|id| Value::at(self.text, id).kind() != Kind::Null)
    }

    /// A key at the top level other than `src`, `dest`, `body` and `id`.
    pub fn unknown_key(&self) -> Option<Cow<'a, str>> {
        self.unknown.map(|key| name_at(self.text, key))
    }

    /// Whether the body has a `type`, even if its value is not a string.
    pub const fn has_kind(&self) -> bool {
        self.part(Name::Type).is_some()
    }

    /// Checks all parts and returns the message.
    ///
    /// # Errors
    /// If a part is missing or has the wrong type. The error names the first wrong part.
    #[inline(always)]
    pub fn check(&self) -> Result<Envelope<'_>, SchemaError> {
        self.envelope().ok_or_else(|| self.fault())
    }

    /// Returns `None` if a part is invalid. An option is smaller than a result with an error, and faster to return.
    #[inline(always)]
    fn envelope(&self) -> Option<Envelope<'a>> {
        let (src, dest) = (self.string_part(Name::Src)?, self.string_part(Name::Dest)?);
        let value = self.object_part()?;
        let body = Body {
            kind: self.string_part(Name::Type)?,
            msg_id: self.integer_part(Name::MsgId).ok()?,
            in_reply_to: self.integer_part(Name::InReplyTo).ok()?,
            text: self.text,
            members: Members::Taped(value),
        };
        let is_bare = self.part(Name::Id).is_none() && self.unknown.is_none();
        Some(Envelope { src, dest, body, is_bare })
    }

    #[cold]
    fn fault(&self) -> SchemaError {
        let names = self.src().err().or_else(|| self.dest().err()).or_else(|| self.object().err());
        let rest = || self.kind().err().or_else(|| self.msg_id().err()).or_else(|| self.in_reply_to().err());
        names.or_else(rest).expect("a part is invalid")
    }

    #[inline(always)]
    fn string_part(&self, name: Name) -> Option<Cow<'a, str>> {
        string_at(self.text, self.part(name)?)
    }

    #[inline(always)]
    fn object_part(&self) -> Option<Tree<'a>> {
        let root = self.part(Name::Body).filter(|body| body.tag == Tag::Object)?;
        Some(Tree { root, inner: self.members })
    }

    #[inline(always)]
    fn integer_part(&self, name: Name) -> Result<Option<Integer<'a>>, ()> {
        match self.part(name) {
            Some(entry) => Value::at(self.text, entry).as_integer().map(Some).ok_or(()),
            None => Ok(None),
        }
    }

    fn string(&self, name: Name) -> Result<Cow<'a, str>, SchemaError> {
        self.string_part(name).ok_or_else(|| self.error(name, "a string"))
    }

    fn object(&self) -> Result<Tree<'a>, SchemaError> {
        self.object_part().ok_or_else(|| self.error(Name::Body, "an object"))
    }

    fn integer(&self, name: Name) -> Result<Option<Integer<'a>>, SchemaError> {
        self.integer_part(name).map_err(|()| self.error(name, "an integer"))
    }

    #[cold]
    fn error(&self, name: Name, expected: &'static str) -> SchemaError {
        let found = self.part(name).map(|entry| Value::at(self.text, entry).raw());
        SchemaError::new(PATHS[name as usize], expected, found)
    }
}

/// The path of each [`Name`].
const PATHS: [&str; Name::COUNT] =
    ["src", "dest", "body", "id", "body.type", "body.msg_id", "body.in_reply_to", ""];

/// The keys of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Name {
    Src,
    Dest,
    Body,
    Id,
    Type,
    MsgId,
    InReplyTo,
    Other,
}

impl Name {
    pub(super) const COUNT: usize = Self::Other as usize + 1;

    /// Returns the name if it is a key next to `body`, and `Other` if not.
    #[inline(always)]
    pub(super) const fn of_envelope(self) -> Self {
        match self {
            Self::Src | Self::Dest | Self::Body | Self::Id => self,
            _ => Self::Other,
        }
    }

    /// Returns the name if it is a key of a body, and `Other` if not.
    #[inline(always)]
    pub(super) const fn of_body(self) -> Self {
        match self {
            Self::Type | Self::MsgId | Self::InReplyTo => self,
            _ => Self::Other,
        }
    }

    /// Returns the name of a key in a text.
    #[inline(always)]
    pub(super) fn at(text: Text<'_>, key: Entry) -> Self {
        if text.escapes {
            Self::of(name_at(text, key).as_bytes())
        } else {
            Self::of(&text.line.as_bytes()[key.inside()])
        }
    }

    #[inline(always)]
    fn of(name: &[u8]) -> Self {
        match name.len() {
            2 if name == b"id" => Self::Id,
            3 if name == b"src" => Self::Src,
            4 if name == b"dest" => Self::Dest,
            4 if name == b"body" => Self::Body,
            4 if name == b"type" => Self::Type,
            6 if name == b"msg_id" => Self::MsgId,
            11 if name == b"in_reply_to" => Self::InReplyTo,
            _ => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_field_and_its_value() {
        for (line, error) in [
            ("{}", "src: expected a string, found nothing"),
            (r#"{"src":5}"#, "src: expected a string, found 5"),
            (r#"{"src":"\ud800"}"#, r#"src: expected a string, found "\ud800""#),
            (r#"{"src":"a","dest":null}"#, "dest: expected a string, found null"),
            (r#"{"src":"a","dest":"b","body":"c"}"#, r#"body: expected an object, found "c""#),
            (r#"{"src":"a","dest":"b","body":{"type":"t"},"body":[]}"#, "body: expected an object, found []"),
            (r#"{"src":"a","dest":"b","body":{}}"#, "body.type: expected a string, found nothing"),
            (
                r#"{"src":"a","dest":"b","body":{"type":"t","msg_id":1.0}}"#,
                "body.msg_id: expected an integer, found 1.0",
            ),
            (
                r#"{"src":"a","dest":"b","body":{"type":"t","in_reply_to":"1"}}"#,
                r#"body.in_reply_to: expected an integer, found "1""#,
            ),
            ("[]", "expected an object at byte 1, found `[`"),
            ("\"a\"", "expected an object at byte 1, found `\"`"),
            ("  ", "expected an object, found nothing"),
            ("{} {}", "expected the end of the line at byte 4, found `{`"),
        ] {
            let mut parser = Parser::new();
            let found = match UncheckedEnvelope::parse(&mut parser, Line::new(line.as_bytes())) {
                Ok(unchecked) => unchecked.check().unwrap_err().to_string(),
                Err(error) => error.to_string(),
            };
            assert_eq!(found, error, "{line}");
        }
    }
}
