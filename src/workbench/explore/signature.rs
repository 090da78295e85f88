//! The text by which a search lists a kind of failure, and recognizes it in another test. Shards and saved failures store it.
//!
//! It does not depend on the journal, because a search of simulated nodes keeps none.

use crate::workbench::checker::Verdict;
use crate::workbench::cluster::{FailureKind, ProtocolErrorKind, ResponsePart};
use crate::workbench::verdict::{Reason, Results};

pub(super) const NEVER_SERVED: &str = "no request was served";

/// Returns the main reason of an invalid test, without the nodes, clients, times and values that shrinking changes.
///
/// Different failures have different texts, because callers of `explore::signature` compare the texts.
pub(super) fn of_test(results: &Results) -> Option<String> {
    Some(match results.main_reason().filter(|_| results.verdict == Verdict::Invalid)? {
        Reason::Ended(_) => of_failure(&results.failure.as_ref()?.kind),
        Reason::ProtocolError => of_failure(&results.breaches.first()?.kind),
        Reason::Unresponsive => "unresponsive node".to_owned(),
        Reason::NoRecovery if results.has_served => "no recovery".to_owned(),
        Reason::NoRecovery => NEVER_SERVED.to_owned(),
        Reason::Unsupported(kind) => format!("{kind} is not supported"),
        Reason::Anomaly if results.is_explained_by_isolation() => "no messages between nodes".to_owned(),
        Reason::Anomaly => match results.finding.first_anomaly() {
            Some(name) => format!("anomaly: {name}"),
            None if results.finding.is_mere_lack() => "missing values".to_owned(),
            None => "wrong results".to_owned(),
        },
        Reason::NoSuccess(kind) => format!("no {kind} succeeded"),
        Reason::Unavailable => "too few operations succeeded".to_owned(),
        Reason::Unmet(requirement, _) => format!("unmet requirement: {}", requirement.name()),
        // No other reason makes a test invalid.
        _ => return None,
    })
}

pub(super) fn of_failure(kind: &FailureKind) -> String {
    match kind {
        FailureKind::Protocol(kind) => format!("protocol error: {}", of_protocol_error(kind)),
        FailureKind::Assertion(text) => format!("assertion failed: {text}"),
        FailureKind::Disagreement(key) => format!("disagreement on {key}"),
        FailureKind::Panic(location) => format!("panic at {location}"),
        FailureKind::DataRace => "data race".to_owned(),
        FailureKind::Crash => "crash".to_owned(),
        FailureKind::Timeout(request) => format!("no response to `{request}`"),
        FailureKind::UnreadInbox => "stdin is not read".to_owned(),
        FailureKind::Limit(_) => "limit of the test".to_owned(),
        FailureKind::OutsidePeer => "outside peer".to_owned(),
    }
}

fn of_protocol_error(kind: &ProtocolErrorKind) -> String {
    match kind {
        ProtocolErrorKind::LineTooLong => "line too long".to_owned(),
        ProtocolErrorKind::BlankLine => "blank line".to_owned(),
        ProtocolErrorKind::NotJson { expected, .. } => format!("not JSON, expected {expected}"),
        ProtocolErrorKind::InvalidEnvelope { field } => format!("invalid {field} in a message"),
        ProtocolErrorKind::UnknownKey => "unknown key in a message".to_owned(),
        ProtocolErrorKind::UnknownSrc => "unknown src".to_owned(),
        ProtocolErrorKind::UnknownDest => "unknown dest".to_owned(),
        ProtocolErrorKind::MissingInReplyTo => "no in_reply_to in a response".to_owned(),
        ProtocolErrorKind::InvalidHeader { field } => format!("invalid {field} in a response"),
        ProtocolErrorKind::WrongResponse { request, part } => {
            let problem = match part {
                ResponsePart::Header => "invalid type, msg_id or in_reply_to",
                ResponsePart::Type => "wrong type",
                ResponsePart::Error => "error",
                ResponsePart::UnknownField => "unknown field",
                ResponsePart::Field => "missing or invalid field",
                ResponsePart::Value => "wrong value",
            };
            format!("{problem} in the response to `{request}`")
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::time::Instant;
    use crate::wire::lines::{Line, NextLine};
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::verdict::Results;
    use crate::workbench::workload::echo::Echo;
    use crate::workbench::world::World;

    fn signature_after(event: impl FnOnce(&mut World)) -> String {
        let mut world = World::new(&Echo, Settings::default()).unwrap();
        event(&mut world);
        super::of_test(&Results::of(&world)).unwrap()
    }

    #[test]
    fn assertions_differ_by_their_text_but_not_by_node_or_state() {
        let failed = |node, message| signature_after(|world| world.fail_assertion(node, message));
        assert_eq!(failed(0, "rule 1; term = 3"), failed(1, "rule 1; term = 4"));
        assert_ne!(failed(0, "rule 1; term = 3"), failed(0, "rule 2; term = 3"));
    }

    #[test]
    fn disagreements_differ_by_their_key_but_not_by_its_numbers() {
        let disagreed = |key| {
            signature_after(|world| {
                world.note_value(Instant::START, 0, key, "a");
                world.note_value(Instant::START, 1, key, "b");
            })
        };
        assert_eq!(disagreed("leader of term 7"), disagreed("leader of term 12"));
        assert_ne!(disagreed("leader of term 7"), disagreed("entry 7"));
    }

    #[test]
    fn panics_differ_by_their_location_but_not_by_their_text() {
        let panicked = |message| signature_after(|world| world.fail_assertion(0, message));
        assert_eq!(panicked("panic at a.rs:7:5: no key x"), panicked("panic at a.rs:7:5: no key y"));
        assert_ne!(panicked("panic at a.rs:7:5: no key x"), panicked("panic at a.rs:9:5: no key x"));
    }

    #[test]
    fn protocol_errors_differ_by_their_rule_but_not_by_their_values() {
        let wrote = |line: &str| {
            signature_after(|world| {
                world.handle_line(Instant::START, 0, NextLine::Line(Line::new(line.as_bytes())));
            })
        };
        let unknown_dest = wrote(r#"{"src":"n0","dest":"left","body":{}}"#);
        assert_eq!(unknown_dest, wrote(r#"{"src":"n0","dest":"right","body":{}}"#));
        assert_ne!(unknown_dest, wrote(r#"{"src":"left","dest":"n0","body":{}}"#));
    }
}
