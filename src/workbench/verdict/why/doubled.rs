//! Explains results that occur twice.

use super::calls::Call;
use super::evidence::Evidence;
use super::reason::{STORE, Why};

const STRING_IDS: &str =
    "return each id as a string with the node's name and a counter, which no float can round";

/// Explains why two operations got the same result, although only one of them may get it.
pub(super) fn given_twice(evidence: &Evidence<'_>, first: usize, again: usize, what: &str) -> Option<Why> {
    let ((one, _), (two, _)) = (evidence.request(first)?, evidence.request(again)?);
    // The result can be from another node or a service.
    if !evidence.is_local(one) || !evidence.is_local(two) {
        return None;
    }

    let (node, other) = (one.request.dest, two.request.dest);
    let is_id = one.kind == "generate";
    let (sentence, remedy) = if node == other {
        let killed = evidence.last_kill(node, one.responded(), two.responded())?;
        let [assigned, killed] = evidence.times([one.responded(), killed]);
        let sentence = format!(
            "{node} assigned {what} at {assigned}, was killed at {killed}, and assigned it again after its restart"
        );
        (sentence, if is_id { "give each id a part that differs in each start of a node" } else { STORE })
    } else {
        let reaches = |from: &Call<'_>, to: &Call<'_>| {
            evidence.reached(from.request, to.responded()).contains_key(&to.request.dest)
        };
        if reaches(one, two) || reaches(two, one) {
            return None;
        }
        let [one_at, two_at] = evidence.times([one.responded(), two.responded()]);
        let sentence = format!(
            "{node} assigned {what} at {one_at}, and {other} assigned it at {two_at}, each from its own state: no message \
             from {node} since then had reached {other}"
        );
        let remedy = if rounded(evidence, first, again, what).is_some() {
            STRING_IDS
        } else if is_id {
            "make the node's name part of each id"
        } else {
            "assign the offsets of a key at one node, or with `cas` on `lin-kv`"
        };
        (sentence, remedy)
    };
    Some(Why::new(sentence, &[], &[first, again]).with_remedy(remedy))
}

/// States that a duplicate id is above 2^53, if a float can have rounded each such id of the test.
pub(super) fn rounded(evidence: &Evidence<'_>, first: usize, again: usize, id: &str) -> Option<Why> {
    let mut ids = evidence.world.history().iter().filter_map(|generate| Some(generate.answer()?.to_string()));
    if is_float(id) != Some(true) || ids.any(|other| is_float(&other) == Some(false)) {
        return None;
    }
    let sentence = format!(
        "possibly rounded: {id} is above 2^53 and has the digits of a float, as each such id of this test has. Maelstrom's \
         Go library rounds each number of a response"
    );
    Some(Why::new(sentence, &[], &[first, again]).with_remedy(STRING_IDS))
}

/// Whether a text is a float, with all its digits or with the fewest. Returns `None` unless it is a number above 2^53.
fn is_float(text: &str) -> Option<bool> {
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

    let float = text.parse().ok().filter(|float: &f64| float.abs() > EXACT_MAX)?;
    Some(
        text.contains(['e', 'E', '.'])
            || [format!("{float:.0}"), float.to_string()].iter().any(|digits| digits == text),
    )
}
