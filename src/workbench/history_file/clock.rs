//! Converts the times of a file, or the order of its events, to instants.

use super::time::{BILLION, Notation};
use crate::time::Instant;

/// Returns an instant for each time of a file, or `None` if the file has no times or all times are equal.
///
/// Times are rounded down to microseconds. If two times are in the same microsecond, the later one gets the next microsecond,
/// because checkers treat operations in the same microsecond as concurrent.
pub(super) fn clock(times: &[i128], has_decimals: bool, notation: Option<Notation>) -> Option<Vec<Instant>> {
    /// If the first time is above this limit, times are counted from 1970, not from the start of the test.
    const YEAR: i128 = 365 * 86_400 * BILLION;
    let (first, last) = (*times.iter().min()?, *times.iter().max()?);
    if notation.is_none() || (first == last && times.len() > 1) {
        return None;
    }
    let is_seconds = notation == Some(Notation::Date) || (has_decimals && last - first <= 86_400 * BILLION);
    let nanos = |time: i128| if is_seconds { time } else { time / BILLION };
    let start = if nanos(first) > YEAR { first } else { 0 };
    let mut order: Vec<usize> = (0..times.len()).collect();
    order.sort_by_key(|&place| times[place]);
    let (mut instants, mut next) = (vec![Instant::START; times.len()], 0);
    for places in order.chunk_by(|&one, &other| times[one] == times[other]) {
        let micros = u64::try_from(nanos(times[places[0]] - start) / 1_000).unwrap_or_default().max(next);
        for &place in places {
            instants[place] = Instant::from_micros(micros);
        }
        next = micros + 1;
    }
    Some(instants)
}

/// Sorts the events of a file without times by `:index`, if all indices are different. Returns the place of each event in this
/// order, as a time in milliseconds.
pub(super) fn sort_events(events: &mut [(u64, Option<i64>)]) -> Vec<Instant> {
    let at = |place: usize| Instant::from_micros(1_000 * place as u64);
    let mut indices: Vec<i64> = events.iter().filter_map(|event| event.1).collect();
    indices.sort_unstable();
    indices.dedup();
    if indices.len() < events.len() {
        return (0..events.len()).map(at).collect();
    }
    let place = |event: &(u64, Option<i64>)| indices.partition_point(|index| Some(*index) < event.1);
    let instants = events.iter().map(place).map(at).collect();
    events.sort_by_key(|event| event.1);
    instants
}
