//! The one way to a pass. Exit statuses, last lines, points, `JUnit` and JSON all follow from a [`Decision`].

use crate::workbench::checker::Verdict;

/// The outcome of one run or of several, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    Passed,
    /// A pass with gaps that only warn, because the test has shown less than it could. `--strict` fails it.
    Warned,
    /// A run has no verdict, or a gap with evidence of a fault.
    Unknown,
    Failed,
}

impl Decision {
    /// Returns the worst effect of a verdict and its gaps.
    pub(crate) fn of(verdict: Verdict, gaps: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        let checked = match verdict {
            Verdict::Valid => Self::Passed,
            Verdict::Unknown => Self::Unknown,
            Verdict::Invalid => Self::Failed,
        };
        gaps.into_iter().map(Into::into).fold(checked, Self::max)
    }

    pub(crate) fn is_pass(self) -> bool {
        self <= Self::Warned
    }

    /// The verdict that a command prints.
    pub(crate) const fn verdict(self) -> Verdict {
        match self {
            Self::Passed | Self::Warned => Verdict::Valid,
            Self::Unknown => Verdict::Unknown,
            Self::Failed => Verdict::Invalid,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::verdict::gap::{Gap, Gaps};
    use crate::workbench::verdict::gap_kind::GapKind;
    use crate::workbench::verdict::tally::Tally;

    const BLOCKING: [GapKind; 9] = [
        GapKind::Unhandled,
        GapKind::Stopped,
        GapKind::WrongRefusal,
        GapKind::Endless,
        GapKind::FailedRequest,
        GapKind::Undecided,
        GapKind::BypassedFault,
        GapKind::FailedRun,
        GapKind::DifferentPrograms,
    ];
    const WARNING: [GapKind; 5] =
        [GapKind::OwnNode, GapKind::Unobserved, GapKind::LateResponse, GapKind::Exception, GapKind::Other];

    fn decide_on(runs: &[(Verdict, Gaps)]) -> Decision {
        let mut tally = Tally::default();
        for (verdict, gaps) in runs {
            tally.add(*verdict, gaps.clone());
        }
        tally.decide()
    }

    #[test]
    fn only_a_gap_with_evidence_blocks_a_pass() {
        let with = |kind: GapKind| decide_on(&[(Verdict::Valid, Gaps::from_iter([kind.into()]))]);
        assert_eq!(BLOCKING.map(with), [Decision::Unknown; 9]);
        assert_eq!(WARNING.map(with), [Decision::Warned; 5]);
        assert_eq!(decide_on(&[]), Decision::Unknown);
        assert_eq!(decide_on(&[(Verdict::Valid, Gaps::default())]), Decision::Passed);
    }

    #[test]
    fn a_further_failed_run_or_blocking_gap_never_improves_an_outcome() {
        let kinds = [&BLOCKING[..], &WARNING.repeat(9)].concat();
        for seed in 0..5_000 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let count = rng.usize(1..4);
            let run = |_| {
                let verdict =
                    rng.choice([Verdict::Valid, Verdict::Valid, Verdict::Unknown, Verdict::Invalid]).unwrap();
                let gaps = (0..rng.usize(..3)).map(|_| Gap::new(*rng.choice(&kinds).unwrap(), rng.u8(..2)));
                (verdict, gaps.collect())
            };
            let runs: Vec<(Verdict, Gaps)> = (0..count).map(run).collect();
            let before = decide_on(&runs);

            for (verdict, least) in
                [(Verdict::Unknown, Decision::Unknown), (Verdict::Invalid, Decision::Failed)]
            {
                let mut more = runs.clone();
                more.insert(rng.usize(..=count), (verdict, Gaps::default()));
                assert_eq!(decide_on(&more), before.max(least), "seed {seed}");
            }
            let mut blocked = runs;
            blocked[rng.usize(..count)].1.add(rng.choice(BLOCKING).unwrap());
            assert_eq!(decide_on(&blocked), before.max(Decision::Unknown), "seed {seed}");
        }
    }
}
