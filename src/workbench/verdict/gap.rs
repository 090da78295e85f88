//! The reasons why a valid test shows little, or does not pass. They are found before a report is written, and each output prints them.

use std::fmt;
use std::ops::Deref;

use super::decision::Decision;
use super::gap_kind::{GapKind, Place, Subject};
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::text::format::Seconds;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, lin_kv};
use crate::workbench::world::origin::Extent;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::{Closing, ToClosed, World};

/// The label of a pass with a gap.
pub(crate) const NOT_VERIFIED: &str = "not verified";

/// A reason why a wrong node could have a valid test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(super) kind: GapKind,
    pub(super) sentence: String,
}

/// Returns the next step for nodes of this workload that send without end.
pub(super) fn endless_advice(workload: &str) -> &'static str {
    match workload {
        "broadcast" => "forward a value only if it is new to the node",
        _ => "look for a message that always causes another one",
    }
}

impl Gap {
    /// Creates a gap whose sentence is the label of its kind, and then `text`.
    pub(crate) fn new(kind: GapKind, text: impl fmt::Display) -> Self {
        Self { kind, sentence: format!("{}{text}", kind.label()) }
    }

    /// Returns the gap that the error responses of a valid history show, or that their check has not finished.
    pub(super) fn of_refusals(
        history: &[Invocation],
        workload: &dyn Workload,
        settings: &Settings,
        names: &Names,
    ) -> Option<Self> {
        if !matches!(workload.properties().form, Form::Registers) {
            return None;
        }
        match lin_kv::refusals::wrong_refusal(history, settings, names) {
            Ok(refusal) => refusal.map(|refusal| Self::new(GapKind::WrongRefusal, refusal)),
            Err(limit) => Some(Self::new(GapKind::Undecided, limit)),
        }
    }

    /// Returns the gap of a test in which Maelstrom would have stopped reading the output of a node.
    pub(crate) fn of_late_response(world: &World) -> Option<Self> {
        let ToClosed { node, at, after } = world.response_to_closed_client()?;
        let cause = match after {
            Closing::Timeout => "the timeout of its client",
            Closing::InitOk => "its `init_ok` to the same client",
            Closing::IndeterminateError => "its indeterminate error to the same client",
        };
        let is_test_of_maelstrom = world.workload().properties().is_in_maelstrom
            && world.faults().iter().all(|window| window.fault == Fault::Partition);
        if !is_test_of_maelstrom {
            // The gap warns of a failure under Maelstrom, which cannot run this test.
            return None;
        }
        Some(Self::new(
            GapKind::LateResponse,
            format!(
                "n{node} responded at {}, after {cause}; Maelstrom then reads nothing more from the node",
                Seconds(at)
            ),
        ))
    }

    /// Returns the gap of a pass in `ran` seeds, if its failure needs more.
    pub(crate) fn of_seeds(ran: u64, needed: u64, command: impl FnOnce() -> String) -> Option<Self> {
        (ran < needed).then(|| {
            Self::new(
                GapKind::FewSeeds,
                format!("only {ran} of {needed} seeds ran; run them all with: {}", command()),
            )
        })
    }

    /// Returns the gap of a seed that the checker could not decide.
    pub(crate) fn of_undecided(seed: u64) -> Self {
        Self::new(
            GapKind::Undecided,
            format!(
                "the checker reached a limit or lacked results in seed {seed}, which can hide a bug; use fewer clients, a lower \
             rate or more keys"
            ),
        )
    }

    /// Returns the gap of a seed that ended because nodes sent without end.
    pub(crate) fn of_endless(seed: u64, workload: &str) -> Self {
        Self::new(
            GapKind::Endless,
            format!("nodes sent without end in seed {seed}; {}", endless_advice(workload)),
        )
    }

    /// Returns the gap of a planned fault that had no effect.
    pub(crate) fn of_idle_fault(fault: Fault, is_from_search: bool) -> Self {
        const ADVICE: &str =
            "; search again, or delete it from `faults` in the plan if the bug did not need it";
        let advice = if is_from_search { ADVICE } else { "" };
        Self::new(GapKind::IdleFault, format!("the fault `{}` had no effect{advice}", fault.name()))
    }

    /// Returns the gap of a kind of fault that no seed of a search had.
    pub(crate) fn of_missed_fault(fault: Fault) -> Self {
        let text = format!("{}; run more seeds, or check that these settings allow it", fault.name());
        Self::new(GapKind::MissedFault, text)
    }

    pub(crate) const fn kind(&self) -> GapKind {
        self.kind
    }

    pub(crate) const fn place(&self) -> Place {
        self.kind.row().place
    }

    /// The name of a kind with a description, such as `endless messages`.
    pub(crate) fn name(&self) -> &str {
        self.sentence.split(": ").next().unwrap_or_default()
    }

    /// Whether the gap has evidence of a fault, so that a test with it does not pass.
    pub(crate) fn blocks_pass(&self) -> bool {
        !self.kind.row().effect.is_pass()
    }

    /// Whether no other test can disprove the gap.
    pub(crate) fn needs_one_test(&self) -> bool {
        self.kind.row().subject != Subject::Lack
    }

    /// Adds the seed and the report to the gap of one test, for an output that covers several tests.
    pub(crate) fn in_seed(&self, seed: u64, report: Option<&str>) -> Self {
        let report = report.map(|page| format!("; report: {page}")).unwrap_or_default();
        self.with_description(|description| format!("in seed {seed}, {description}{report}"))
    }

    /// Adds the file of a saved plan to the gap of one test.
    pub(crate) fn in_plan(&self, file: &str) -> Self {
        self.with_description(|description| format!("in the saved plan {file}, {description}"))
    }

    fn with_description(&self, extend: impl FnOnce(&str) -> String) -> Self {
        match self.sentence.split_once(": ") {
            Some((name, description)) if self.kind.row().subject == Subject::Event => {
                Self { kind: self.kind, sentence: format!("{name}: {}", extend(description)) }
            }
            _ => self.clone(),
        }
    }

    /// Returns the sentence with its label.
    pub(crate) fn line(&self) -> String {
        format!("{NOT_VERIFIED}: {self}")
    }

    /// Whether only the run of a plan shows the gap, and not its flags.
    pub(crate) const fn is_of_run(&self) -> bool {
        matches!(self.place(), Place::Test | Place::LastLine)
    }

    /// Whether the table of a grade shows the gap beside its task, because neither the flags nor the suite show it.
    pub(crate) const fn is_of_program(&self) -> bool {
        match self.kind {
            GapKind::NoRaceDetector => true,
            GapKind::EmptyPlan | GapKind::ShortenedPlan => false,
            _ => matches!(self.place(), Place::Test | Place::LastLine | Place::Submission),
        }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)
    }
}

impl From<&Gap> for Decision {
    fn from(gap: &Gap) -> Self {
        gap.kind.row().effect
    }
}

/// For the kinds whose label is a whole sentence.
impl From<GapKind> for Gap {
    fn from(kind: GapKind) -> Self {
        Self::new(kind, "")
    }
}

/// Distinct gaps, in the order in which they were found.
///
/// They are stored as two fields, so an object flattens them: see `stored_gaps.rs`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gaps(Vec<Gap>);

impl Gaps {
    /// Returns the gaps that each test of a plan has. `has_race_detector` returns `None` for a program that cannot have one.
    pub(crate) fn of_plan(plan: &Plan, has_race_detector: impl FnOnce() -> Option<bool>) -> Self {
        let mut gaps = Self::default();
        if plan.origin.was_data_race && has_race_detector() == Some(false) {
            gaps.add(GapKind::NoRaceDetector);
        }
        gaps.extend(Self::of_settings(plan));
        // An empty plan is no gap if its failure needs no operation: a search reduces a crash at the start
        // to such a plan, and nodes that start show that the crash is fixed.
        if plan.operations.as_ref().is_some_and(Vec::is_empty) && plan.origin.needs_operation() {
            gaps.add(GapKind::EmptyPlan);
        }
        if plan.origin.extent == Extent::Shortened {
            gaps.add(GapKind::ShortenedPlan);
        }
        gaps
    }

    /// Returns the gaps that the settings of a test show.
    pub(crate) fn of_settings(plan: &Plan) -> Self {
        let settings = &plan.settings;
        let mut gaps = Self::default();
        if settings.has_idle_clients(plan.operations.is_some()) {
            gaps.add(GapKind::NoOperation);
        }
        // A reduction removes the clients that a failure does not need.
        if !plan.may_be_reduced() && settings.workers < settings.nodes {
            gaps.add(GapKind::FewClients);
        }
        if settings.planned_faults.iter().any(|fault| fault.at >= settings.time_limit) {
            gaps.add(GapKind::LateFault);
        }
        gaps
    }

    pub(crate) fn add(&mut self, gap: impl Into<Gap>) {
        let gap = gap.into();
        if !self.contains(&gap) {
            self.0.push(gap);
        }
    }

    /// Whether one of these gaps has the same sentence as `gap`.
    ///
    /// If it [needs one test](Gap::needs_one_test), the same kind is enough, because its description differs between tests.
    pub(crate) fn contains(&self, gap: &Gap) -> bool {
        self.iter()
            .any(|other| other.sentence == gap.sentence || (gap.needs_one_test() && other.kind == gap.kind))
    }

    pub(crate) fn has_kind(&self, kind: GapKind) -> bool {
        self.iter().any(|gap| gap.kind() == kind)
    }

    /// The first gap that blocks a pass.
    pub(crate) fn first_blocking(&self) -> Option<&Gap> {
        self.iter().find(|gap| gap.blocks_pass())
    }

    /// Returns the line with the next step after the gaps that block a pass.
    pub(crate) fn help(&self) -> Option<String> {
        self.iter().find_map(|gap| gap.kind.advice()).map(|advice| format!("help: {advice}"))
    }

    /// Returns the gaps that follow the tests of a task.
    pub(crate) fn after_tests(&self, is_terminal: bool) -> impl Iterator<Item = &Gap> {
        self.iter().filter(move |gap| match gap.place() {
            Place::AfterTests | Place::Submission => true,
            Place::Heading => !is_terminal,
            Place::Test | Place::LastLine | Place::Conclusion => false,
        })
    }

    /// Whether the last line of a pass has to mention the gaps. Without `--strict`, [`GapKind::OwnNode`] does not count.
    pub(crate) fn qualify_pass(&self, is_strict: bool) -> bool {
        self.iter().any(|gap| is_strict || gap.kind != GapKind::OwnNode)
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&Gap) -> bool) {
        self.0.retain(is_kept);
    }

    pub(crate) fn sentences(&self) -> Vec<String> {
        self.iter().map(Gap::to_string).collect()
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.iter().map(Gap::line)
    }
}

impl Deref for Gaps {
    type Target = [Gap];

    fn deref(&self) -> &[Gap] {
        &self.0
    }
}

impl Extend<Gap> for Gaps {
    fn extend<I: IntoIterator<Item = Gap>>(&mut self, gaps: I) {
        for gap in gaps {
            self.add(gap);
        }
    }
}

impl IntoIterator for Gaps {
    type Item = Gap;
    type IntoIter = std::vec::IntoIter<Gap>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl FromIterator<Gap> for Gaps {
    fn from_iter<I: IntoIterator<Item = Gap>>(gaps: I) -> Self {
        let mut distinct = Self::default();
        distinct.extend(gaps);
        distinct
    }
}
