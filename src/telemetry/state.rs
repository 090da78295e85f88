//! [`state!`](crate::state): the state of a node, for the report of a test.

use std::fmt::Debug;
use std::io::{self, Write as _};
use std::ops::Deref;

#[cfg(feature = "workbench")]
use super::capture::captures_states;
use crate::assertions::is_tested_process;
use crate::json::to_json::ToJson;

/// Reports a part of the node's state to the test: `state!(role = "leader", term)`.
///
/// A key without `= value` takes the variable of that name. A value is written as JSON, or with [`Debug`] if its type does not
/// implement `Serialize`. The keys merge into the state that the node has reported since its start. `messenger logs --at`, the
/// page and the explanation of an invalid test show that state.
///
/// Each call writes a line to stderr, so call it when the state changes. The arguments are evaluated only in `simulate`, and
/// in the tests of the subcommands `test`, `explore` and `grade`.
///
/// ```
/// #[derive(Debug)]
/// enum Role {
///     Leader,
/// }
///
/// # let (term, log) = (3, vec![1, 1, 3]);
/// messenger::state!(role = Role::Leader, term, entries = log.len());
/// ```
#[macro_export(local_inner_macros)]
macro_rules! state {
    (@value $key:ident) => {
        $key
    };
    (@value $key:ident = $value:expr) => {
        $value
    };
    ($($key:ident $(= $value:expr)?),+ $(,)?) => {
        if let ::std::option::Option::Some(mut line) = $crate::telemetry::state::Line::begin() {
            $(
                $crate::telemetry::state::Field::new(&state!(@value $key $(= $value)?))
                    .append_to(&mut line, ::std::stringify!($key));
            )+
            line.write();
        }
    };
}

/// The path for the modules of this crate, which import from files and not from the root.
#[cfg(feature = "serde")]
pub(crate) use state;

/// A line of [`state!`](crate::state).
#[derive(Debug)]
pub struct Line(Vec<u8>);

impl Line {
    /// Returns `None` if no report would have the line.
    #[inline]
    pub fn begin() -> Option<Self> {
        (captures_states() || is_tested_process()).then(|| Self(b"state!".to_vec()))
    }

    /// Appends a key and its value. A value that JSON cannot represent is `?`.
    pub fn field(&mut self, key: &str, value: &(impl ToJson + ?Sized)) {
        self.push_key(key);
        let start = self.0.len();
        if !value.write_field(&mut self.0) {
            self.0.truncate(start);
            self.0.push(b'?');
        }
    }

    fn push_key(&mut self, key: &str) {
        self.0.push(b' ');
        self.0.extend_from_slice(key.trim_start_matches("r#").as_bytes());
        self.0.push(b'=');
    }

    /// Writes the line to the stderr of the node.
    pub fn write(mut self) {
        self.0.push(b'\n');
        #[cfg(feature = "workbench")]
        if captures_states() {
            return super::capture::append(&self.0);
        }
        // The reader may have closed the pipe.
        let _ = io::stderr().write_all(&self.0);
    }
}

/// A value of [`state!`](crate::state).
///
/// The compiler selects the format: if `T` is not [`ToJson`], the method `append_to` resolves to that of [`DebugField`].
#[derive(Debug)]
pub struct Field<'a, T: ?Sized>(DebugField<'a, T>);

/// A value that is written with [`Debug`].
#[derive(Debug)]
pub struct DebugField<'a, T: ?Sized>(&'a T);

impl<'a, T: ?Sized> Field<'a, T> {
    /// Wraps a value.
    pub const fn new(value: &'a T) -> Self {
        Self(DebugField(value))
    }
}

impl<T: ToJson + ?Sized> Field<'_, T> {
    /// Appends the key, and the value as JSON.
    pub fn append_to(&self, line: &mut Line, key: &str) {
        line.field(key, self.0.0);
    }
}

impl<'a, T: ?Sized> Deref for Field<'a, T> {
    type Target = DebugField<'a, T>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<T: Debug + ?Sized> DebugField<'_, T> {
    /// Appends the key and the value. A text that could end the line or start another key becomes a JSON string.
    pub fn append_to(&self, line: &mut Line, key: &str) {
        let text = format!("{:?}", self.0);
        if text.contains(['=', '\n', '\r']) {
            line.field(key, &text);
        } else {
            line.push_key(key);
            line.0.extend_from_slice(text.as_bytes());
        }
    }
}

#[cfg(not(feature = "workbench"))]
const fn captures_states() -> bool {
    false
}

#[cfg(test)]
#[cfg(feature = "workbench")]
mod tests {
    use crate::telemetry::capture::{Capture, capture};

    #[test]
    fn values_are_json_and_are_not_moved() {
        let (term, log) = (3, vec![Some("a b\n"), None]);
        let ((), line) =
            capture(Capture::States, || state!(r#type = "leader", term, log, entries = log.len(),));
        let expected = "state! type=\"leader\" term=3 log=[\"a b\\n\",null] entries=2\n";
        assert_eq!(String::from_utf8(line).unwrap(), expected);
    }

    #[test]
    fn a_key_can_be_a_keyword_or_the_name_of_a_constant() {
        const QUORUM: u8 = 2;
        let ((), line) =
            capture(Capture::States, || state!(type = 1, match = "ab"[1..], QUORUM = QUORUM + 1));
        assert_eq!(String::from_utf8(line).unwrap(), "state! type=1 match=\"b\" QUORUM=3\n");
    }

    #[test]
    fn a_value_without_serialize_is_written_with_debug() {
        #[derive(Debug)]
        #[allow(dead_code, reason = "only `Debug` reads the field")]
        enum Role {
            Leader,
            Follower { of: &'static str },
        }

        let roles = vec![Role::Leader, Role::Follower { of: "n1" }];
        let odd = Role::Follower { of: "a b=c" };
        let ((), line) = capture(Capture::States, || state!(first = roles[0], roles, odd, vote = Some(1)));
        let expected = r#"state! first=Leader roles=[Leader, Follower { of: "n1" }] odd="Follower { of: \"a b=c\" }" vote=1"#;
        assert_eq!(String::from_utf8(line).unwrap().trim_end(), expected);
    }

    #[test]
    fn values_are_not_evaluated_outside_a_test() {
        let mut calls = 0;
        let mut count = || {
            calls += 1;
            calls
        };
        state!(calls = count());
        assert_eq!(calls, 0);
    }
}
