//! Errors in messages.

use std::borrow::Cow;
use std::error::Error;
use std::{fmt, iter};

use super::envelope::SchemaError;
use crate::json::text::excerpt;

/// Maelstrom's error codes: 0 to 30. Workloads can add codes from 1000.
///
/// A code is definite if the request did not take effect and never will. After any other code the result is indeterminate.
/// Source: Maelstrom's `doc/protocol.md` and `resources/errors.edn`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ErrorCode(pub i64);

impl ErrorCode {
    /// 0: no response in time. The result is indeterminate.
    pub const TIMEOUT: Self = Self(0);
    /// 1: the receiver does not exist.
    pub const NODE_NOT_FOUND: Self = Self(1);
    /// 10: the node does not support this type of request.
    pub const NOT_SUPPORTED: Self = Self(10);
    /// 11: the node is temporarily unavailable.
    pub const TEMPORARILY_UNAVAILABLE: Self = Self(11);
    /// 12: the request does not follow the schema of its type.
    pub const MALFORMED_REQUEST: Self = Self(12);
    /// 13: any other error. The result is indeterminate.
    pub const CRASH: Self = Self(13);
    /// 14: an error, and the request took no effect.
    pub const ABORT: Self = Self(14);
    /// 20: the key does not exist.
    pub const KEY_DOES_NOT_EXIST: Self = Self(20);
    /// 21: the key already exists.
    pub const KEY_ALREADY_EXISTS: Self = Self(21);
    /// 22: a precondition does not hold, such as the `from` of a compare-and-set.
    pub const PRECONDITION_FAILED: Self = Self(22);
    /// 30: the transaction conflicts with another one.
    pub const TXN_CONFLICT: Self = Self(30);

    /// Maelstrom's name of the code, or `None` for unknown codes.
    pub const fn name(self) -> Option<&'static str> {
        Some(match self {
            Self::TIMEOUT => "timeout",
            Self::NODE_NOT_FOUND => "node-not-found",
            Self::NOT_SUPPORTED => "not-supported",
            Self::TEMPORARILY_UNAVAILABLE => "temporarily-unavailable",
            Self::MALFORMED_REQUEST => "malformed-request",
            Self::CRASH => "crash",
            Self::ABORT => "abort",
            Self::KEY_DOES_NOT_EXIST => "key-does-not-exist",
            Self::KEY_ALREADY_EXISTS => "key-already-exists",
            Self::PRECONDITION_FAILED => "precondition-failed",
            Self::TXN_CONFLICT => "txn-conflict",
            _ => return None,
        })
    }

    /// Whether the request certainly did not take effect.
    ///
    /// ```
    /// # use messenger::ErrorCode;
    /// assert!(ErrorCode::TEMPORARILY_UNAVAILABLE.is_definite()); // the request took no effect
    /// assert!(!ErrorCode::TIMEOUT.is_definite()); // it may have taken effect
    /// ```
    pub const fn is_definite(self) -> bool {
        self.name().is_some() && !matches!(self, Self::TIMEOUT | Self::CRASH)
    }

    /// Whether the receiver cannot read the request, as in a rolling upgrade.
    pub(crate) const fn is_unreadable(self) -> bool {
        matches!(self, Self::NOT_SUPPORTED | Self::MALFORMED_REQUEST)
    }
}

impl fmt::Debug for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => write!(f, "{} {name}", self.0),
            None => write!(f, "{}", self.0),
        }
    }
}

/// The body of an error message. If a handler returns an error, it is sent to the client.
///
/// # After an effect
///
/// A [definite](ErrorCode::is_definite) code promises that the request had no effect. But the code that `?` or `into` takes from
/// a failed call, or from a wrong field, describes only that step. So the client gets code 0 instead, if the request's code
/// has persisted a record, has sent a one-way message or a call, or leaves a task running. A read of a service does not count,
/// and neither does a call that has failed with a definite error. The field [`code`](Self::code) always has the original code.
///
/// The request's code is its handler, and the tasks, callbacks and one-shot timers that this code starts. A change of the
/// handler's state does not count, and neither does what other code sends for the request, such as a periodic timer. A one-shot
/// timer counts only from the moment at which it sends. So does a task if you call `answer_error`, because that task can be
/// the caller.
///
/// A code that you choose, with [`new`](Self::new) or [`or_code`](OrCode::or_code), always reaches the client.
#[derive(Clone)]
pub struct RpcError {
    /// The code.
    pub code: ErrorCode,
    /// A description for people.
    pub text: Cow<'static, str>,
    /// The code that the error has taken from one step of a request. If `code` differs, the program has chosen that.
    inherited_code: Option<u8>,
    /// Whether the failed call is among the counted effects. It is none after [`CallError::of_read`](crate::CallError::of_read).
    pub(crate) is_counted_as_effect: bool,
}

impl RpcError {
    /// An error with this code.
    ///
    /// ```
    /// use messenger::{ErrorCode, RpcError};
    ///
    /// let error = RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "there is no key 7");
    /// assert_eq!(error.to_string(), "error 20 key-does-not-exist: there is no key 7");
    /// ```
    ///
    /// The text is a literal or a `String`. A text that borrows from the request (error `E0521`) or from a variable (error
    /// `E0597`) needs a copy, by `to_owned` or `format!`:
    ///
    /// ```
    /// # use messenger::{ErrorCode, RpcError};
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// Err(RpcError::new(ErrorCode::ABORT, request.kind().to_owned()))
    /// # });
    /// ```
    pub fn new(code: ErrorCode, text: impl Into<Cow<'static, str>>) -> Self {
        Self { code, text: text.into(), inherited_code: None, is_counted_as_effect: false }
    }

    /// Marks the code as that of one step, which the program has not chosen for the whole request.
    pub(crate) fn inherited(self) -> Self {
        Self { inherited_code: u8::try_from(self.code.0).ok(), ..self }
    }

    pub(crate) fn is_inherited(&self) -> bool {
        self.inherited_code.map(i64::from) == Some(self.code.0)
    }

    /// Whether the code is definite and [inherited](Self::inherited).
    pub(crate) fn has_inherited_promise(&self) -> bool {
        self.is_inherited() && self.code.is_definite()
    }

    /// An error with this code, and the texts of another error and of its [causes](Error::source).
    ///
    /// `?` does this for a `Box<dyn Error>`, with code 13.
    pub fn with_causes(code: ErrorCode, error: &dyn Error) -> Self {
        /// An error can be its own source.
        const CAUSES_MAX: usize = 32;

        let mut text = error.to_string();
        let mut causes = iter::successors(error.source(), |&cause| cause.source());
        for cause in causes.by_ref().take(CAUSES_MAX).map(ToString::to_string) {
            // Some errors end with the text of their source.
            if !text.ends_with(&format!(": {cause}")) && text != cause {
                text = format!("{text}: {cause}");
            }
        }
        if causes.next().is_some() {
            text += ": …";
        }
        Self::new(code, text)
    }

    /// 10: the type of the request is not supported.
    pub fn not_supported(kind: &str) -> Self {
        Self::new(
            ErrorCode::NOT_SUPPORTED,
            format!("no request of type {:?} is supported here", excerpt(kind)),
        )
    }

    /// 11: the request can succeed a little later.
    pub fn temporarily_unavailable(text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(ErrorCode::TEMPORARILY_UNAVAILABLE, text)
    }

    /// 12: the request does not follow its schema.
    pub fn malformed(text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(ErrorCode::MALFORMED_REQUEST, text)
    }

    /// 22: a precondition does not hold.
    pub fn precondition_failed(text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(ErrorCode::PRECONDITION_FAILED, text)
    }
}

/// Converts errors of other libraries to an [`RpcError`] with a code.
///
/// ```
/// use messenger::{ErrorCode, OrCode as _, RpcError};
///
/// fn limit() -> Result<u64, RpcError> {
///     let limit = "7".parse().or_code(ErrorCode::CRASH)?;
///     Ok(limit)
/// }
/// # assert_eq!(limit(), Ok(7));
/// # assert_eq!("x".parse::<u8>().or_code(ErrorCode::ABORT).unwrap_err().code, ErrorCode::ABORT);
/// ```
pub trait OrCode<T> {
    /// Returns the value, or an error with this code and the text of the original error.
    ///
    /// The text is that of `{:#}`, which has the causes of an error of anyhow or eyre. For the causes of other errors, use
    /// [`RpcError::with_causes`].
    ///
    /// # Errors
    /// If `self` is an error.
    fn or_code(self, code: ErrorCode) -> Result<T, RpcError>;
}

impl<T, E: fmt::Display> OrCode<T> for Result<T, E> {
    fn or_code(self, code: ErrorCode) -> Result<T, RpcError> {
        self.map_err(|error| RpcError::new(code, format!("{error:#}")))
    }
}

/// Compares the code and the text.
impl PartialEq for RpcError {
    fn eq(&self, other: &Self) -> bool {
        self.code == other.code && self.text == other.text
    }
}

impl Eq for RpcError {}

#[expect(clippy::missing_fields_in_debug, reason = "the private fields are no part of the message")]
impl fmt::Debug for RpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RpcError").field("code", &self.code).field("text", &self.text).finish()
    }
}

impl fmt::Display for RpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {:?}: {}", self.code, self.text)
    }
}

impl Error for RpcError {}

impl From<SchemaError> for RpcError {
    fn from(error: SchemaError) -> Self {
        Self::malformed(error.to_string()).inherited()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_maelstroms_own_codes_but_timeout_and_crash_are_definite() {
        let definite: Vec<i64> = (-1..2000).filter(|&code| ErrorCode(code).is_definite()).collect();
        assert_eq!(definite, [1, 10, 11, 12, 14, 20, 21, 22, 30]);
    }

    #[test]
    fn a_code_is_shown_with_its_name_in_maelstrom() {
        let shown =
            [0, 1, 10, 11, 12, 13, 14, 20, 21, 22, 30, 1000].map(|code| format!("{:?}", ErrorCode(code)));
        let expected = [
            "0 timeout",
            "1 node-not-found",
            "10 not-supported",
            "11 temporarily-unavailable",
            "12 malformed-request",
            "13 crash",
            "14 abort",
            "20 key-does-not-exist",
            "21 key-already-exists",
            "22 precondition-failed",
            "30 txn-conflict",
            "1000",
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn each_constructor_sets_its_code() {
        assert_eq!(RpcError::not_supported("").code, ErrorCode(10));
        assert_eq!(RpcError::temporarily_unavailable("").code, ErrorCode(11));
        assert_eq!(RpcError::malformed("").code, ErrorCode(12));
        assert_eq!(RpcError::precondition_failed("").code, ErrorCode(22));
    }

    #[test]
    fn a_wrong_field_makes_a_request_malformed() {
        let error = RpcError::from(SchemaError::new("key", "a string", Some("7")));
        assert_eq!(error.to_string(), "error 12 malformed-request: key: expected a string, found 7");
    }

    #[test]
    fn a_foreign_error_keeps_its_text() {
        assert_eq!(Ok::<_, &str>(7).or_code(ErrorCode::ABORT), Ok(7));
        assert_eq!(
            Err::<(), _>("full").or_code(ErrorCode::ABORT),
            Err(RpcError::new(ErrorCode::ABORT, "full"))
        );
    }
}
