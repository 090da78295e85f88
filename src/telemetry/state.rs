//! [`state!`](crate::state): the state of a node, for the report of a test.

use std::io::{self, Write as _};

#[cfg(all(unix, feature = "workbench"))]
use super::capture::is_capturing;
use crate::assertions::is_tested_process;
use crate::json::to_json::ToJson;

/// Reports a part of the node's state to the test: `state!(role = "leader", term)`.
///
/// A key without `= value` takes the variable of that name. Values are written as JSON. The keys merge into the state that the
/// node has reported since its start. `messenger logs --at`, the page and the summary of an invalid test show that state.
///
/// Each call writes a line to stderr, so call it when the state changes. The arguments are evaluated only in the tests of the
/// subcommands `test`, `explore`, `grade` and `bench`.
///
/// ```
/// # let (term, log) = (3, vec![1, 1, 3]);
/// messenger::state!(role = "leader", term, entries = log.len());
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
            $(line.field(::std::stringify!($key), &state!(@value $key $(= $value)?));)+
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
        (is_capturing() || is_tested_process()).then(|| Self(b"state!".to_vec()))
    }

    /// Appends a key and its value. A value that JSON cannot represent is `?`.
    pub fn field(&mut self, key: &str, value: &(impl ToJson + ?Sized)) {
        self.0.push(b' ');
        self.0.extend_from_slice(key.trim_start_matches("r#").as_bytes());
        self.0.push(b'=');

        let start = self.0.len();
        if !value.write_field(&mut self.0) {
            self.0.truncate(start);
            self.0.push(b'?');
        }
    }

    /// Writes the line to the stderr of the node.
    pub fn write(mut self) {
        self.0.push(b'\n');
        #[cfg(all(unix, feature = "workbench"))]
        if super::capture::take_record(&self.0) {
            return;
        }
        // The reader may have closed the pipe.
        let _ = io::stderr().write_all(&self.0);
    }
}

#[cfg(not(all(unix, feature = "workbench")))]
const fn is_capturing() -> bool {
    false
}

#[cfg(test)]
#[cfg(all(unix, feature = "workbench"))]
mod tests {
    use crate::telemetry::capture::capture;

    #[test]
    fn values_are_json_and_are_not_moved() {
        let (term, log) = (3, vec![Some("a b\n"), None]);
        let ((), line) = capture(|| state!(r#type = "leader", term, log, entries = log.len(),));
        let expected = "state! type=\"leader\" term=3 log=[\"a b\\n\",null] entries=2\n";
        assert_eq!(String::from_utf8(line).unwrap(), expected);
    }

    #[test]
    fn a_key_can_be_a_keyword_or_the_name_of_a_constant() {
        const QUORUM: u8 = 2;
        let ((), line) = capture(|| state!(type = 1, match = "ab"[1..], QUORUM = QUORUM + 1));
        assert_eq!(String::from_utf8(line).unwrap(), "state! type=1 match=\"b\" QUORUM=3\n");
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
