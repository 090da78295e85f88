//! Searches the bodies of messages for a number that is unique in the test.

use super::evidence::Evidence;
use crate::time::Instant;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::Entry;
use crate::workbench::relay::body::is_socket_body;
use crate::workbench::text::number::{IDENTIFYING_MIN, has_number};
use crate::workbench::verdict::calls::body::without_ids;

/// A written number that was in no message before its write.
#[derive(Clone, Copy)]
pub(super) struct Unique<'a>(pub(super) &'a str);

impl<'a> Unique<'a> {
    /// Returns `None` for the value of a key, and for a number that can have another meaning.
    pub(super) fn new(evidence: &Evidence<'_>, mark: &'a Mark, write: &Entry) -> Option<Self> {
        let unique = Self(&mark.value);
        let mut earlier = evidence.between_servers(Instant::START, write.sent);
        let is_unique = mark.key.is_none()
            && mark.value.parse().is_ok_and(|number: i64| number >= IDENTIFYING_MIN)
            && !earlier.any(|entry| entry.id < write.id && unique.field(&entry.body).is_some());
        is_unique.then_some(unique)
    }

    /// The field of a body that has the number. `msg_id` and `in_reply_to` are ignored.
    pub(super) fn field(self, body: &str) -> Option<String> {
        // The numbers in the body of a socket's message are not those of the node.
        if !body.contains(self.0) || is_socket_body(body) {
            return None;
        }
        let mut fields = without_ids(body)?.into_iter();
        fields.find(|(_, value)| has_number(&value.to_string(), self.0)).map(|(name, _)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_found_anywhere_but_in_the_ids_of_a_message() {
        for value in ["700", "700.0", r#"[1,{"a":[700]}]"#, r#""1,700""#, r#"{"700":true}"#] {
            assert_eq!(Unique("700").field(&format!(r#"{{"v":{value}}}"#)).as_deref(), Some("v"), "{value}");
        }
        for body in
            [r#"{"v":7007}"#, r#"{"msg_id":700,"in_reply_to":700}"#, r#"{"v":700.5}"#, "700 is not JSON"]
        {
            assert_eq!(Unique("700").field(body), None, "{body}");
        }
    }
}
