//! The fields of a message, for all builders of messages.

use std::borrow::Cow;
use std::ops::Range;

use serde_core::Serialize;

use crate::json::members::is_reserved;
use crate::json::to_json::ToJson;
use crate::json::typed::{Unwritable, variant_of, write_body, write_variant};
use crate::json::value::Value;
use crate::json::walk::next_member;
use crate::json::write::{write_in_one_line, write_member, write_name, write_next_key};
use crate::node::spare::Buffer;
use crate::rpc::effects::is_read;
use crate::wire::error::{ErrorCode, RpcError};

const RESERVED: &str = "the fields `type`, `msg_id` and `in_reply_to` are set by the node";
pub(in crate::node) const NOT_JSON: &str = "a field cannot be written as JSON: see the node's log";

/// Appends a field to a body.
///
/// # Errors
/// The reason why the message cannot be sent.
#[inline(always)]
pub(in crate::node) fn write_field(
    name: &str,
    value: impl ToJson,
    body: &mut Vec<u8>,
) -> Result<(), &'static str> {
    write_next_key(name, body);
    if !value.write_field(body) {
        log_unwritable(name);
        return Err(NOT_JSON);
    }
    if is_reserved(name) { Err(RESERVED) } else { Ok(()) }
}

/// Names the field of the error that the log has just got.
#[cold]
fn log_unwritable(name: &str) {
    log::error!("the field `{name}` cannot be written as JSON");
}

/// Gives a builder the methods that add fields. The builder, or its field `$body`, needs two methods: `body_mut` returns
/// the buffer for the fields, and `refuse_field` stores why the message cannot be sent.
macro_rules! builder {
    ([$($generics:tt)*] $builder:ty $(, $body:tt)?) => {
        impl<$($generics)*> $builder {
            /// Adds a field to the body, after the earlier fields.
            ///
            /// Alternative to [`cx.reply_with`](crate::Context::reply_with): choose it over the methods that end in
            /// `_with` if you do not derive serde's traits, or for a name that is known only at run time.
            ///
            /// The node sets `type`, `msg_id` and `in_reply_to`. Sending fails with code 13 if a field has one of these
            /// names, or a value that cannot be written as JSON.
            #[inline(always)]
            pub fn field(mut self, name: &str, value: impl $crate::json::to_json::ToJson) -> Self {
                if let Err(reason) = $crate::node::output::fields::write_field(name, value, self.$($body.)?body_mut()) {
                    self.$($body.)?refuse_field(reason);
                }
                self
            }

            /// Adds a field whose value is already JSON, or has a type of this crate.
            #[allow(dead_code, reason = "not every builder needs it")]
            pub(crate) fn exact_field(mut self, name: &str, value: &impl $crate::json::write::WriteJson) -> Self {
                $crate::json::write::write_member(name, value, self.$($body.)?body_mut());
                self
            }

            /// Adds the fields of a received body, byte for byte, without `type`, `msg_id` and `in_reply_to`.
            ///
            /// Alternative to [`node.forward`](crate::Handle::forward): choose it to send the fields with another
            /// `type`, or with further fields.
            pub fn fields_of(mut self, body: &$crate::wire::envelope::Body<'_>) -> Self {
                $crate::node::output::fields::write_members(body.value(), false, self.$($body.)?body_mut());
                self
            }

            /// Adds the fields of a struct or map to the body, as [`field`](Self::field) does.
            ///
            /// Alternative to [`cx.reply_with`](crate::Context::reply_with): choose it over the methods that end in
            /// `_with` if the fields have a Rust type, but the `type` is known only at run time.
            pub fn body(mut self, fields: &(impl serde_core::Serialize + ?Sized)) -> Self {
                if let Err(error) = crate::json::typed::write_fields(fields, self.$($body.)?body_mut()) {
                    log::error!("a body cannot be written as JSON: {error}");
                    self.$($body.)?refuse_field($crate::node::output::fields::NOT_JSON);
                }
                self
            }
        }
    };
}
pub(in crate::node) use builder;

/// A body that is built in a buffer of its own, not in the output.
#[derive(Clone, Debug)]
pub(in crate::node) struct NewBody {
    /// The members of the body, as JSON. With a [constant](BodyKind::Constant) type, only the fields, each after a comma.
    pub(in crate::node) members: Buffer,
    pub(in crate::node) kind: BodyKind,
}

/// The `type` of a [`NewBody`].
#[derive(Clone, Debug)]
pub(in crate::node) enum BodyKind {
    /// A name that the program contains, such as that of a variant. It selects a cached header.
    Constant(&'static str),
    /// Where the type is among the members.
    Written(Range<usize>),
    /// Why the body cannot be sent.
    Refused(Box<RpcError>),
}

impl NewBody {
    /// Creates a body without members, for a method that fills it.
    #[inline(always)]
    pub(in crate::node) fn empty() -> Self {
        Self { members: Buffer::new(), kind: BodyKind::Constant("") }
    }

    /// Creates a body without fields.
    #[inline]
    pub(in crate::node) fn new(kind: &str) -> Self {
        let mut body = Self::empty();
        body.fill_with_kind(kind);
        body
    }

    /// Creates a body from a value that includes its type.
    #[inline(always)]
    pub(in crate::node) fn of(value: &(impl Serialize + ?Sized)) -> Self {
        let mut body = Self::empty();
        body.fill_with_value(value);
        body
    }

    /// Gives an empty body its type.
    #[inline(always)]
    pub(in crate::node) fn fill_with_kind(&mut self, kind: &str) {
        self.kind = BodyKind::Written(write_kind(kind, self.body_mut()));
    }

    /// Gives an empty body the type and the fields of a value.
    #[inline(always)]
    pub(in crate::node) fn fill_with_value(&mut self, value: &(impl Serialize + ?Sized)) {
        let variant = variant_of(value);
        if variant.is_empty() {
            return self.fill_with_members(|members| write_whole_body(value, members));
        }
        self.kind = match write_variant(value, self.body_mut()) {
            Ok(()) => BodyKind::Constant(variant),
            Err(error) => BodyKind::Refused(Box::new(unsendable(&error))),
        };
    }

    /// Gives an empty body the members that `write` appends. `write` returns where the type is.
    #[inline]
    pub(in crate::node) fn fill_with_members(
        &mut self,
        write: impl FnOnce(&mut Vec<u8>) -> Result<Range<usize>, RpcError>,
    ) {
        self.kind = match write(self.body_mut()) {
            Ok(kind) => BodyKind::Written(kind),
            Err(error) => BodyKind::Refused(Box::new(error)),
        };
    }

    /// The type with which a message for this body starts. It is empty if the members have the type.
    #[inline(always)]
    pub(in crate::node) const fn header_kind(&self) -> &'static str {
        if let BodyKind::Constant(kind) = self.kind { kind } else { "" }
    }

    /// Whether the body has the type of a read.
    pub(in crate::node) fn is_read(&self) -> bool {
        match &self.kind {
            BodyKind::Constant(kind) => is_read(kind.as_bytes()),
            BodyKind::Written(kind) => is_read(&self.members.0[kind.start + 1..kind.end - 1]),
            BodyKind::Refused(_) => false,
        }
    }

    /// Returns the reason if the body cannot be sent.
    #[inline(always)]
    pub(in crate::node) fn refusal(&self) -> Option<&RpcError> {
        if let BodyKind::Refused(error) = &self.kind { Some(error) } else { None }
    }

    pub(in crate::node) const fn body_mut(&mut self) -> &mut Vec<u8> {
        &mut self.members.0
    }

    pub(in crate::node) fn refuse_field(&mut self, reason: &'static str) {
        self.kind = BodyKind::Refused(Box::new(RpcError::new(ErrorCode::CRASH, reason)));
    }
}

/// Appends all members of a body. Returns where the type is.
///
/// # Errors
/// Code 13 for a body that cannot be sent.
pub(in crate::node) fn write_whole_body(
    body: &(impl Serialize + ?Sized),
    members: &mut Vec<u8>,
) -> Result<Range<usize>, RpcError> {
    write_body(body, members).map_err(|error| unsendable(&error))
}

/// Appends the member `type`. Returns where its value is.
#[inline(always)]
fn write_kind(kind: &str, members: &mut Vec<u8>) -> Range<usize> {
    const KEY: &str = "\"type\":";
    let start = members.len() + KEY.len();
    write_name(KEY, kind, "", members);
    start..members.len()
}

/// Appends the members of an object, byte for byte, without `msg_id` and `in_reply_to`. Returns where the value of `type`
/// is, if it is kept and is a string.
pub(in crate::node) fn write_members(
    object: Value<'_>,
    keeps_type: bool,
    line: &mut Vec<u8>,
) -> Option<Range<usize>> {
    let text = object.raw().as_bytes();
    if text.first() != Some(&b'{') {
        return None;
    }

    let mut kind = None;
    let mut at = 0;
    // Members that follow each other without white space are copied together.
    let mut run = 0..0;
    while let Some((key, value)) = next_member(text, at) {
        at = value.end;
        let name = &text[key.clone()];
        let name = if object.may_have_escapes() { without_escapes(name) } else { name };
        let is_type = match name {
            b"\"type\"" if keeps_type => true,
            b"\"type\"" | b"\"msg_id\"" | b"\"in_reply_to\"" | b"\"$once\"" => continue,
            _ => false,
        };

        // A run ends at a skipped member, and at white space around a comma or colon.
        if run.is_empty() || key.start != run.end + 1 {
            if !run.is_empty() {
                write_in_one_line(&text[run.clone()], line);
            }
            // Without its type, the object continues a body. That body can have its type in a cached header.
            if !keeps_type || !matches!(line.last(), None | Some(b'{')) {
                line.push(b',');
            }
            run.start = key.start;
        }
        if value.start != key.end + 1 {
            write_in_one_line(&text[run.start..key.end], line);
            line.push(b':');
            run.start = value.start;
        }
        run.end = value.end;

        if is_type {
            let end = line.len() + (run.end - run.start);
            let start = end - (value.end - value.start);
            kind = if text[value.start] == b'"' { Some(start..end) } else { None };
        }
    }

    write_in_one_line(&text[run], line);
    kind
}

/// Returns the usual spelling of a reserved key. Other keys are unchanged.
#[cold]
fn without_escapes(key: &[u8]) -> &[u8] {
    let text = str::from_utf8(key).unwrap_or_default();
    match Value::of_checked(text).as_str().as_deref() {
        Some("type") => b"\"type\"",
        Some("msg_id") => b"\"msg_id\"",
        Some("in_reply_to") => b"\"in_reply_to\"",
        _ => key,
    }
}

/// Decodes the type of a message, which is written as a JSON string.
pub(super) fn type_name(written: &[u8]) -> String {
    let text = std::str::from_utf8(written).unwrap_or_default();
    Value::of_checked(text).as_str().unwrap_or_default().into_owned()
}

/// Returns the type of a body with these members.
pub(in crate::node) fn type_among(members: &[u8]) -> Cow<'_, str> {
    // Nearly all bodies begin with a type without escapes.
    if let Some(rest) = members.strip_prefix(br#""type":""#)
        && let Some(end) = memchr::memchr2(b'"', b'\\', rest).filter(|&end| rest[end] == b'"')
    {
        return String::from_utf8_lossy(&rest[..end]);
    }
    let body = format!("{{{}}}", String::from_utf8_lossy(members));
    let kind = Value::of_checked(&body).member("type").and_then(Value::as_str);
    kind.unwrap_or_default().into_owned().into()
}

/// Returns the code of a response with these members, if it is an error. Without a valid code, a sender takes it for a crash.
pub(in crate::node) fn error_code_among(members: &[u8]) -> Option<ErrorCode> {
    (members.starts_with(b"\"") && type_among(members) == "error").then(|| {
        let body = format!("{{{}}}", String::from_utf8_lossy(members));
        Value::of_checked(&body).member("code").and_then(Value::as_i64).map_or(ErrorCode::CRASH, ErrorCode)
    })
}

/// Appends the members of an error response.
pub(in crate::node) fn write_error(error: &RpcError, line: &mut Vec<u8>) {
    line.extend_from_slice(br#""type":"error""#);
    write_member("code", &error.code.0, line);
    write_member("text", &&*error.text, line);
}

/// The error for a whole body that cannot be sent.
#[cold]
pub(in crate::node) fn unsendable(error: &Unwritable) -> RpcError {
    RpcError::new(ErrorCode::CRASH, format!("this body cannot be sent: {error}"))
}
