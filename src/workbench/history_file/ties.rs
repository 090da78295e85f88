//! Orders the operations of one client whose times are equal.
//!
//! A log with milliseconds has *ties*: a client completes an operation and invokes the next one at the same time. Checkers
//! know only intervals, and take equal times for concurrency. Intervals can order the ties of one client at each time, and
//! keep all other clients concurrent to them. They cannot do that for two clients, so these need a check each.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::{Duration, Instant};
use crate::workbench::history::Invocation;

/// The ties of a history. Each is a pair of indices: the completed operation, and the invoked one.
pub(crate) struct Ties {
    /// For each process that no history has ordered yet, its ties by their time.
    by_process: BTreeMap<usize, BTreeMap<Instant, Vec<(usize, usize)>>>,
}

impl Ties {
    pub(crate) fn of(history: &[Invocation]) -> Self {
        let mut by_process = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
        let mut latest = BTreeMap::new();
        for (index, &Invocation { process, interval, .. }) in history.iter().enumerate() {
            if let Some(previous) = latest.insert(process, index)
                && history[previous].interval.completed == interval.invoked
            {
                by_process
                    .entry(process)
                    .or_default()
                    .entry(interval.invoked)
                    .or_default()
                    .push((previous, index));
            }
        }
        Self { by_process }
    }

    /// The number of processes that no history has ordered yet.
    pub(crate) fn unordered(&self) -> usize {
        self.by_process.len()
    }

    /// Returns a copy of the history that orders all ties of some further processes. Its times are microseconds later.
    pub(crate) fn order_next(&mut self, history: &[Invocation]) -> Vec<Invocation> {
        let mut ties = BTreeMap::new();
        self.by_process.retain(|_, own| {
            let has_conflict = own.keys().any(|time| ties.contains_key(time));
            if !has_conflict {
                ties.append(own);
            }
            has_conflict
        });

        // Each time becomes a span. Other operations are invoked at its start, and complete at its end.
        let instants: BTreeSet<_> =
            history.iter().flat_map(|one| [one.interval.invoked, one.interval.completed]).collect();
        let mut spans = BTreeMap::from([(Instant::END, (Instant::END, Instant::END))]);
        let mut free = Instant::START;
        for time in instants.into_iter().filter(|&time| time < Instant::END) {
            let start = time.max(free);
            let end = later(start, ties.get(&time).map_or(0, Vec::len));
            spans.insert(time, (start, end));
            free = later(end, 1);
        }

        let mut ordered = history.to_vec();
        for Invocation { interval, .. } in &mut ordered {
            (interval.invoked, interval.completed) =
                (spans[&interval.invoked].0, spans[&interval.completed].1);
        }
        for (time, pairs) in &ties {
            for (step, &(completed, invoked)) in pairs.iter().enumerate() {
                ordered[completed].interval.completed = later(spans[time].0, step);
                ordered[invoked].interval.invoked = later(spans[time].0, step + 1);
            }
        }
        ordered.sort_by_cached_key(|invocation| invocation.interval.invoked);
        ordered
    }
}

fn later(time: Instant, micros: usize) -> Instant {
    time + Duration::from_micros(micros as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::Interval;
    use crate::workbench::history_file::{Limits, read_all};
    use crate::workbench::workload::lin_kv::LinKv;

    /// Each of four clients writes distinct values, with steps of at most a microsecond between its events.
    fn random_history(rng: &mut fastrand::Rng) -> Vec<Invocation> {
        let mut lines = Vec::new();
        for process in 0..4 {
            let mut time = 1_000 * process;
            for (event, kind) in ["invoke", "ok"].repeat(5).into_iter().enumerate() {
                time += 1_000 * rng.usize(..2);
                let value = 10 * process + event / 2;
                lines.push(format!(
                    "{{:process {process} :type :{kind} :f :write :value {value} :time {time}}}"
                ));
            }
        }
        read_all(lines.join("\n").as_bytes(), &LinKv, Limits::default()).unwrap().histories.remove(0).1
    }

    #[test]
    fn each_client_is_ordered_once_and_other_relations_stay() {
        let precedes = |one: Interval, other: Interval| one.completed < other.invoked;
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..200 {
            let history = random_history(&mut rng);
            let mut ties = Ties::of(&history);
            let mut copies = vec![history.clone()];
            while ties.unordered() > 0 {
                copies.push(ties.order_next(&history));
            }

            let interval = |copy: &[Invocation], one: &Invocation| {
                copy.iter().find(|other| other.operation == one.operation).unwrap().interval
            };
            for (first, one) in history.iter().enumerate() {
                for (second, other) in history.iter().enumerate() {
                    let mut orders =
                        copies.iter().map(|copy| precedes(interval(copy, one), interval(copy, other)));
                    if one.process == other.process {
                        assert_eq!(orders.any(|is_before| is_before), first < second);
                    } else {
                        assert!(orders.all(|is_before| is_before == precedes(one.interval, other.interval)));
                    }
                }
            }
        }
    }
}
