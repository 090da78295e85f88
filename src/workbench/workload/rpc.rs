//! Descriptions of messages. Clients use them to check responses, and `messenger help` prints them.

use std::fmt;

use crate::json::text::excerpt;
use crate::json::to_json::ToJson;
use crate::json::value::{Kind, Value};
use crate::json::write::write_next_key;
use crate::wire::envelope::{Body, SchemaError};
use crate::wire::error::ErrorCode;
use crate::workbench::history::data::{Data, end_object, for_each_integer};

/// A request of clients and its reply.
#[derive(Debug)]
pub struct Rpc {
    /// `type` of the request.
    pub request: &'static str,
    /// A short description without a full stop.
    pub about: &'static str,
    /// Fields of the request's body other than `type` and `msg_id`.
    pub fields: &'static [Field],
    /// `type` of the reply.
    pub reply: &'static str,
    /// The required fields of the reply's body other than `type` and `in_reply_to`. Only `msg_id` is optional.
    pub reply_fields: &'static [Field],
    /// Errors with a special meaning. All other errors are also allowed.
    pub errors: &'static [(ErrorCode, &'static str)],
}

/// The fields of a reply that can have any fields. Its address is the mark, because users build an [`Rpc`] from its fields.
static ANY_FIELDS: [Field; 1] = [Field::new("…", Shape::Any, "Any fields", "null")];

/// A field of a body.
#[derive(Debug)]
pub struct Field {
    /// The name of the field.
    pub name: &'static str,
    /// The shape of the field's value.
    pub shape: Shape,
    /// A short description.
    pub about: &'static str,
    /// An example, as JSON.
    pub example: &'static str,
}

impl Field {
    /// Describes a field.
    pub const fn new(name: &'static str, shape: Shape, about: &'static str, example: &'static str) -> Self {
        Self { name, shape, about, example }
    }
}

/// The shape of a value.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Shape {
    /// Any JSON value.
    Any,
    /// A 64-bit integer.
    Integer,
    /// A 64-bit integer that is not negative.
    Natural,
    /// A string.
    Text,
    /// `null` or a value of this shape.
    Nullable(&'static Shape),
    /// An array of values of this shape.
    List(&'static Shape),
    /// An array with exactly these elements.
    Tuple(&'static [Shape]),
    /// An object with values of this shape.
    Map(&'static Shape),
    /// One of these strings.
    Word(&'static [&'static str]),
    /// A value of one of these shapes.
    OneOf(&'static [Shape]),
}

impl Shape {
    /// Whether a value has this shape. `null` is an empty list or map: Go writes nil slices and maps this way.
    pub fn matches(&self, value: Value<'_>) -> bool {
        match self {
            Self::Any => true,
            Self::Integer => value.as_i64().is_some(),
            Self::Natural => value.as_i64().is_some_and(|integer| integer >= 0),
            Self::Text => value.kind() == Kind::String && value.as_str().is_some(),
            Self::Nullable(shape) => value.kind() == Kind::Null || shape.matches(value),
            Self::List(_) | Self::Map(_) if value.kind() == Kind::Null => true,
            // Read a long list of integers in one pass over its text.
            Self::List(Self::Integer) if value.is_naturals() => true,
            Self::List(Self::Tuple([Self::Integer, Self::Any]))
                if for_each_integer(value.raw(), 2, |_| {}) =>
            {
                true
            }
            Self::List(shape) => {
                value.as_array().is_some_and(|mut items| items.all(|item| shape.matches(item)))
            }
            Self::Tuple(shapes) => {
                let Some(mut items) = value.as_array() else { return false };
                let has_all = shapes.iter().all(|shape| items.next().is_some_and(|item| shape.matches(item)));
                has_all && items.next().is_none()
            }
            Self::Map(shape) => {
                value.as_object().is_some_and(|mut members| members.all(|(_, value)| shape.matches(value)))
            }
            Self::Word(words) => {
                value.kind() == Kind::String && value.as_str().is_some_and(|text| words.contains(&&*text))
            }
            Self::OneOf(shapes) => shapes.iter().any(|shape| shape.matches(value)),
        }
    }

    /// Replaces each `null` that means an empty list or map.
    fn fill(&self, value: Data) -> Data {
        match (self, value) {
            (Self::List(_), Data::Null) => Data::Ints(Vec::new()),
            (Self::Map(_), Data::Null) => Data::Map(Vec::new()),
            (Self::Map(shape), Data::Map(members)) => {
                Data::Map(members.into_iter().map(|(key, value)| (key, shape.fill(value))).collect())
            }
            (_, value) => value,
        }
    }

    /// Whether a description in words would be hard to read as that of the elements of an array or object.
    const fn is_nested(&self) -> bool {
        match self {
            Self::List(shape) | Self::Map(shape) => shape.is_nested(),
            Self::Nullable(_) | Self::Tuple(_) | Self::Word(_) | Self::OneOf(_) => true,
            Self::Any | Self::Integer | Self::Natural | Self::Text => false,
        }
    }

    /// The description in the notation of JSON: `{key: [[integer, value], …]}`.
    fn outline(&self) -> String {
        let outlines = |shapes: &[Self]| shapes.iter().map(Self::outline).collect::<Vec<_>>();
        match self {
            Self::Any => "value".to_owned(),
            Self::Integer => "integer".to_owned(),
            Self::Natural => "non-negative integer".to_owned(),
            Self::Text => "string".to_owned(),
            Self::Nullable(shape) => format!("{} or null", shape.outline()),
            Self::List(shape) => format!("[{}, …]", shape.outline()),
            Self::Tuple(shapes) => format!("[{}]", outlines(shapes).join(", ")),
            Self::Map(shape) => format!("{{key: {}}}", shape.outline()),
            Self::Word(_) => self.to_string(),
            Self::OneOf(shapes) => outlines(shapes).join(" or "),
        }
    }

    fn plural(&self) -> String {
        match self {
            Self::Any => "any values".to_owned(),
            Self::Integer => "integers".to_owned(),
            Self::Natural => "non-negative integers".to_owned(),
            Self::Text => "strings".to_owned(),
            Self::List(shape) => format!("arrays of {}", shape.plural()),
            Self::Map(shape) => format!("objects of {}", shape.plural()),
            other => format!("values, each {other}"),
        }
    }
}

/// The description: `an array of integers`.
impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any => f.write_str("a value"),
            Self::Integer => f.write_str("a 64-bit integer"),
            Self::Natural => f.write_str("a non-negative 64-bit integer"),
            Self::Text => f.write_str("a string"),
            Self::Nullable(shape) => write!(f, "{shape} or null"),
            Self::List(shape) | Self::Map(shape) if shape.is_nested() => f.write_str(&self.outline()),
            Self::List(shape) => write!(f, "an array of {}", shape.plural()),
            Self::Tuple(shapes) => {
                let items: Vec<_> = shapes.iter().map(ToString::to_string).collect();
                write!(f, "an array [{}]", items.join(", "))
            }
            Self::Map(shape) => write!(f, "an object of {}", shape.plural()),
            Self::Word(words) => {
                let words: Vec<_> = words.iter().map(|word| format!("{word:?}")).collect();
                f.write_str(&words.join(" or "))
            }
            Self::OneOf(shapes) => {
                let shapes: Vec<_> = shapes.iter().map(ToString::to_string).collect();
                f.write_str(&shapes.join(" or "))
            }
        }
    }
}

/// A response that does not match its request: what was expected and what was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MalformedReply(pub String);

impl From<SchemaError> for MalformedReply {
    fn from(error: SchemaError) -> Self {
        Self(error.to_string())
    }
}

/// An error response.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErrorReply {
    /// The error code.
    pub code: ErrorCode,
    /// The text of the error.
    pub text: String,
}

impl ErrorReply {
    fn read(body: &Body<'_>) -> Self {
        let code = body.get("code").and_then(Value::as_i64).map_or(ErrorCode::TIMEOUT, ErrorCode);
        let text = match body.get("text") {
            Some(text) if text.kind() != Kind::Null => {
                text.as_str().unwrap_or(text.raw().into()).into_owned()
            }
            _ => String::new(),
        };
        Self { code, text }
    }
}

impl Rpc {
    /// A request without fields and its reply without fields.
    pub const fn new(request: &'static str, reply: &'static str, about: &'static str) -> Self {
        Self { request, about, fields: &[], reply, reply_fields: &[], errors: &[] }
    }

    #[cfg(all(unix, feature = "cli"))]
    pub(crate) const fn with_any_fields(request: &'static str, reply: &'static str) -> Self {
        Self::new(request, reply, "").returns(&ANY_FIELDS)
    }

    /// Sets the fields of the request.
    #[must_use]
    pub const fn takes(self, fields: &'static [Field]) -> Self {
        Self { fields, ..self }
    }

    /// Sets the fields of the reply.
    #[must_use]
    pub const fn returns(self, reply_fields: &'static [Field]) -> Self {
        Self { reply_fields, ..self }
    }

    /// Sets the errors with a special meaning.
    #[must_use]
    pub const fn with_errors(self, errors: &'static [(ErrorCode, &'static str)]) -> Self {
        Self { errors, ..self }
    }

    /// Reads a response: the reply with exactly its fields, or an error.
    ///
    /// As in Maelstrom, an error needs neither a code nor a text, and may have other fields. If the code is missing
    /// or not an integer, the operation is indeterminate, because the Go library omits code 0.
    pub(crate) fn read<'a>(
        &'a self,
        body: &'a Body<'a>,
    ) -> Result<Result<Reply<'a>, ErrorReply>, MalformedReply> {
        if body.kind == "error" {
            return Ok(Err(ErrorReply::read(body)));
        }
        if body.kind != self.reply {
            let found = excerpt(&body.kind);
            return Err(MalformedReply(format!("type: expected {:?}, found {found:?}", self.reply)));
        }

        if !std::ptr::eq(self.reply_fields, ANY_FIELDS.as_slice()) {
            self.check_reply_fields(body)?;
        }
        Ok(Ok(Reply { rpc: self, body }))
    }

    /// Checks that a body has exactly the fields of the reply, each with its shape.
    fn check_reply_fields(&self, body: &Body<'_>) -> Result<(), MalformedReply> {
        let names = self.reply_fields.iter().map(|field| field.name);
        if let Some(unknown) = body.unknown_name(|name| names.clone().any(|known| known == name)) {
            let known =
                ["type", "in_reply_to", "msg_id"].into_iter().chain(names).collect::<Vec<_>>().join(", ");
            return Err(MalformedReply(format!(
                "expected no fields but {known}, found {:?}",
                excerpt(&unknown)
            )));
        }

        for Field { name, shape, .. } in self.reply_fields {
            let found = match body.get(name) {
                Some(value) if shape.matches(value) => continue,
                Some(value) => excerpt(value.raw()),
                None => "nothing".into(),
            };
            return Err(MalformedReply(format!("{name}: expected {shape}, found {found}")));
        }
        Ok(())
    }
}

/// A reply that matches its [`Rpc`].
#[derive(Clone, Copy, Debug)]
pub struct Reply<'a> {
    pub(super) rpc: &'a Rpc,
    body: &'a Body<'a>,
}

impl<'a> Reply<'a> {
    /// The field with this name; `null` if the reply does not have it.
    pub fn data(&self, name: &str) -> Data {
        let field = self.rpc.reply_fields.iter().find(|field| field.name == name);
        match (field, self.get(name)) {
            (Some(field), Some(value)) => field.shape.fill(value.into()),
            _ => Data::Null,
        }
    }

    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn whole(&self) -> Data {
        self.body.value().into()
    }

    /// The field with this name, as the node wrote it.
    pub fn get(&self, name: &str) -> Option<Value<'a>> {
        self.body.get(name)
    }
}

/// The body of a client's request.
#[derive(Debug, Default)]
pub struct RequestBody {
    rpc: Option<&'static Rpc>,
    /// The members after `type`, each after a comma.
    members: Vec<u8>,
}

impl RequestBody {
    /// Starts a new request.
    pub fn call(&mut self, rpc: &'static Rpc) -> &mut Self {
        self.rpc = Some(rpc);
        self.members.clear();
        self
    }

    /// Adds a field.
    pub fn field(&mut self, name: &str, value: impl ToJson) -> &mut Self {
        write_next_key(name, &mut self.members);
        write_or_null(&value, &mut self.members);
        self
    }

    /// Adds a field whose value is an object.
    pub fn object<V: ToJson>(
        &mut self,
        name: &str,
        members: impl IntoIterator<Item = (impl AsRef<str>, V)>,
    ) -> &mut Self {
        write_next_key(name, &mut self.members);
        let start = self.members.len();
        for (key, value) in members {
            self.field(key.as_ref(), value);
        }
        end_object(start, &mut self.members);
        self
    }

    /// The request, if there is one, and the members of its body after the type.
    pub(crate) fn take(&mut self) -> Option<(&'static Rpc, &[u8])> {
        let rpc = self.rpc.take()?;
        Some((rpc, &self.members))
    }
}

/// Appends a value, or null if JSON cannot represent it.
fn write_or_null(value: &impl ToJson, out: &mut Vec<u8>) {
    let start = out.len();
    if !value.write_field(out) {
        out.truncate(start);
        out.extend_from_slice(b"null");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;

    #[test]
    fn a_shape_matches_its_values() {
        for (shape, matching, others) in [
            (Shape::Integer, "1,-1", "1.0,\"1\",null,9223372036854775808"),
            (Shape::Natural, "0", "-1,0.0"),
            (Shape::Nullable(&Shape::Text), "null,\"\"", "1"),
            (Shape::List(&Shape::Integer), "[],[1,2],null", "[1,null],{}"),
            (Shape::Tuple(&[Shape::Integer, Shape::Any]), "[1,{}]", "[1],[1,2,3],[{},1]"),
            (Shape::Map(&Shape::Natural), "{},{\"a\":1}", "{\"a\":-1},[]"),
            (Shape::Word(&["r", "w"]), "\"r\",\"\\u0077\"", "\"x\",1"),
            (Shape::OneOf(&[Shape::Integer, Shape::Text]), "1,\"\"", "null"),
        ] {
            for (values, expected) in [(matching, true), (others, false)] {
                let line = format!("[{values}]");
                let mut parser = Parser::new();
                for value in parser.value(line.as_bytes()).unwrap().as_array().unwrap() {
                    assert_eq!(shape.matches(value), expected, "{value:?} as {shape}");
                }
            }
        }
    }

    #[test]
    fn a_shape_has_a_description() {
        for (shape, words) in [
            (Shape::Map(&Shape::List(&Shape::Text)), "an object of arrays of strings"),
            (Shape::Nullable(&Shape::Integer), "a 64-bit integer or null"),
            (
                Shape::List(&Shape::Tuple(&[Shape::Text, Shape::Word(&["r", "w"])])),
                "[[string, \"r\" or \"w\"], …]",
            ),
        ] {
            assert_eq!(shape.to_string(), words);
        }
    }
}
