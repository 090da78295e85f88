//! The table of gaps: whether each kind blocks a pass, where a command prints it, and when several tests have it.

use serde::{Deserialize, Serialize};

use super::decision::Decision;

/// A [`Gap`](super::gap::Gap) without its details. Files store these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum GapKind {
    /// A type of request that some nodes have never handled. A further test can disprove it.
    Unhandled,
    /// A type of request that never succeeds again at some nodes.
    Stopped,
    /// An error response that contradicts the other results.
    WrongRefusal,
    /// Nodes that sent without end.
    Endless,
    /// An error 13 or a timeout that nothing explains. In the files of 0.2.0, it is an exception on stderr.
    #[serde(rename = "exception")]
    FailedRequest,
    /// A check that did not finish. A wrong history is often the harder one to check.
    Undecided,
    /// A requested fault that the node's own files or sockets have bypassed.
    BypassedFault,
    /// A run that has failed, although no other run has confirmed that.
    FailedRun,
    /// Shards that have tested different programs.
    DifferentPrograms,

    /// The nodes are messenger's own, and no flag has asked for them.
    OwnNode,
    SkippedPlans,
    /// A saved plan has run without a verdict.
    UnknownPlan,
    NoRaceDetector,
    /// Flags change the tests of a task, or leave some out.
    ChangedTask,
    MissingSeeds,
    UncheckedConversation,
    NoOperation,
    FewClients,
    LateFault,
    EmptyPlan,
    ShortenedPlan,
    UnstartedOperation,
    NoSuccess,
    UnknownSeeds,
    /// A failure or its repetition has run with random memory addresses.
    RandomAddresses,
    /// A failure in virtual time is repeated on a system without it.
    NoVirtualTime,
    /// A failure needs more seeds than have run.
    FewSeeds,
    IdleFault,
    /// A response to a client that Maelstrom would have closed.
    LateResponse,
    /// An exception on stderr that nothing explains.
    #[serde(rename = "unclear-exception")]
    Exception,
    /// Failed requests that only a busy machine, or a call that the journal lacks, can explain.
    UnclearFailure,
    /// A seed whose values have arrived only after a long recovery.
    SlowRecovery,
    /// An effect that no operation has shown, such as `a write`.
    Unobserved,
    /// A kind of fault that `--nemesis` names, and that no seed of a search had.
    MissedFault,
    /// A kind that only another version has, or none, if that version has stored no kinds.
    #[serde(other)]
    Other,
}

/// Where a command prints a gap.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The heading on a terminal implies it. In a pipe, it follows the tests.
    Heading,
    /// With the test that has shown it. Maelstrom's last line stays, because scripts read it.
    Test,
    /// With that test, in place of Maelstrom's line of a success.
    LastLine,
    /// Once, after the last test of a task.
    AfterTests,
    /// After the tests, and in the row of a submission.
    Submission,
    /// In the last line of a task.
    Conclusion,
}

/// What a gap is about. This decides when several tests have it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// Something that a node did. The first test with it stands for all, and its seed is added to the sentence.
    Event,
    /// Such an event, whose sentence needs no seed.
    Seed,
    /// Something that a test lacks. One test without the gap has covered what the others lack.
    Lack,
}

pub(super) struct Row {
    /// The first words of the sentence, or all of them.
    pub(super) label: &'static str,
    /// The best outcome with such a gap.
    pub(super) effect: Decision,
    pub(super) place: Place,
    pub(super) subject: Subject,
}

impl GapKind {
    #[rustfmt::skip]
    pub(super) const fn row(self) -> Row {
        use Decision::{Unknown, Warned};
        use Place::{AfterTests, Conclusion, Heading, LastLine, Submission, Test};
        use Subject::{Event, Lack, Seed};
        let (effect, place, subject, label) = match self {
            Self::Unhandled => (Unknown, LastLine, Lack, "never handled: "),
            Self::Stopped => (Unknown, LastLine, Event, "stopped handling: "),
            Self::WrongRefusal => (Unknown, LastLine, Event, "wrong refusal: "),
            Self::Endless => (Unknown, LastLine, Seed, "endless messages: "),
            Self::FailedRequest => (Unknown, LastLine, Event, "failed request: "),
            Self::Undecided => (Unknown, LastLine, Seed, "undecided: "),
            Self::BypassedFault => (Unknown, LastLine, Event, "bypassed fault: "),
            Self::FailedRun => (Unknown, LastLine, Seed, "failed run: "),
            Self::DifferentPrograms => (Unknown, LastLine, Lack, "different programs: "),

            Self::LateResponse => (Warned, Test, Event, "late response: "),
            Self::Exception => (Warned, Test, Event, "exception: "),
            Self::UnclearFailure => (Warned, LastLine, Event, "unclear failure: "),
            Self::SlowRecovery => (Warned, LastLine, Seed, "slow to recover: "),
            Self::Unobserved => (Warned, Test, Lack, "never observed: "),
            Self::MissedFault => (Warned, LastLine, Lack, "never injected: "),
            Self::IdleFault | Self::FewSeeds => (Warned, LastLine, Lack, ""),
            Self::EmptyPlan => (Warned, LastLine, Lack, "the nodes run, but the plan has no operation"),
            Self::ShortenedPlan => (Warned, LastLine, Lack, "the plan has only the start of a test that failed at once"),
            Self::UnstartedOperation => (Warned, LastLine, Lack, "an operation of the plan did not start"),
            Self::NoSuccess => (Warned, LastLine, Lack, "no operation of the plan succeeded"),
            Self::UnknownSeeds => (Warned, LastLine, Lack, "most seeds of a saved plan are unknown"),
            Self::RandomAddresses => (Warned, LastLine, Lack, "a run had random memory addresses, so it can pass without a fix; search again"),
            Self::NoVirtualTime => (Warned, LastLine, Lack, "the failure was in virtual time, so it can pass here without a fix"),
            Self::SkippedPlans | Self::UnknownPlan => (Warned, AfterTests, Lack, ""),
            Self::NoRaceDetector => (Warned, AfterTests, Lack, "a saved data race needs a build with `go build -race`"),
            Self::MissingSeeds => (Warned, AfterTests, Lack, "--seeds leaves out tests of the task"),
            Self::UncheckedConversation => (Warned, AfterTests, Lack, "a conversation checks no output"),
            Self::NoOperation => (Warned, AfterTests, Lack, "the test has no operation"),
            Self::FewClients => (Warned, AfterTests, Lack, "the test has fewer clients than nodes"),
            Self::LateFault => (Warned, AfterTests, Lack, "a fault is planned after the time limit"),
            Self::OwnNode => (Warned, Heading, Lack, "the nodes are messenger's own; use --bin to test yours"),
            Self::ChangedTask => (Warned, Conclusion, Lack, "the task is changed by "),
            Self::Other => (Warned, Submission, Lack, ""),
        };
        Row { label, effect, place, subject }
    }

    /// The next step after a gap that blocks a pass, unless its sentence has one.
    pub(super) const fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::Unhandled | Self::Stopped => {
                "follow the first of these requests in the events, up to its error, or to the lock or call that it waits for"
            }
            Self::WrongRefusal => "refuse a request only after reading the latest value of its key",
            Self::FailedRequest => {
                "fix the exception or follow the request in the events; a node that refuses a request on purpose can send error 11"
            }
            _ => return None,
        })
    }

    pub(super) const fn label(self) -> &'static str {
        self.row().label
    }
}
