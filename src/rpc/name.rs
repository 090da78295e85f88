//! The name of a call, by which its receiver recognises further attempts.
//!
//! Each attempt has the name in its field `$once`: `c5.17.2.3` is attempt 2, from 0, of call 17 of the sender's start 5.
//! The last number says that all calls below 17 - 3 have ended. Further numbers are exceptions to that. A delivery has a `d`
//! in place of the `c`.
//!
//! A leading zero is a mark: `d5.17.02.03` is a [further](AttemptName::is_further) attempt, and [follows](AttemptName::follows)
//! delivery 16. A receiver of version 0.3.0 ignores these zeros, whereas a further field would reach its handler.

use std::collections::VecDeque;
use std::ops::Range;

use crate::burst::shrink;
use crate::json::lanes::{WIDTH, non_digits};
use crate::json::number::natural;
use crate::json::write::{WriteJson as _, write_next_key};
use crate::rpc::retry::Policy;
use crate::wire::envelope::{Body, CALL_NAME};
use crate::wire::error::ErrorCode;

/// The calls or the deliveries of one start of a node to one peer. They are numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Series {
    pub(crate) start: u64,
    pub(crate) is_delivery: bool,
}

/// Identifies a call among all calls of a node to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CallName {
    pub(crate) series: Series,
    pub(crate) number: u64,
}

/// An attempt of a call, and which calls of its series have ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AttemptName {
    pub(crate) call: CallName,
    /// Number of earlier attempts.
    pub(crate) attempt: u64,
    /// The calls below this number have ended, apart from `exceptions`.
    pub(crate) floor: u64,
    /// In ascending order.
    pub(crate) exceptions: Vec<u64>,
    /// Whether this is no first attempt, and its sender goes on after the response "running". A delivery then also goes on
    /// after error 10 or 12. A sender of version 0.3.0 does neither.
    pub(crate) is_further: bool,
    /// Whether the delivery has to wait until the one before it has started. Its sender goes on after the response "held".
    pub(crate) follows: bool,
}

impl AttemptName {
    /// A name without exceptions and marks.
    pub(crate) const fn new(call: CallName, attempt: u64, floor: u64) -> Self {
        Self { call, attempt, floor, exceptions: Vec::new(), is_further: false, follows: false }
    }

    /// Appends the field with the name to an unfinished message.
    #[inline(always)]
    pub(crate) fn write_field(&self, line: &mut Vec<u8>) {
        write_next_key(CALL_NAME, line);
        line.push(b'"');
        self.write(line);
        line.push(b'"');
    }

    /// Appends the name, without quotes.
    #[inline(always)]
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.push(if self.call.series.is_delivery { b'd' } else { b'c' });
        self.call.series.start.write_json(out);
        let mut write = |number: u64, has_mark: bool| {
            out.extend_from_slice(if has_mark { b".0" } else { b"." });
            number.write_json(out);
        };
        write(self.call.number, false);
        write(self.attempt, self.is_further);
        write(self.call.number - self.floor, self.follows);
        self.exceptions.iter().for_each(|&number| write(number, false));
    }

    /// Returns `None` if a range of a text is no name. The byte after it must be no digit.
    #[inline(always)]
    pub(crate) fn parse(text: &[u8], Range { start: mut at, end }: Range<usize>) -> Option<Self> {
        let kind = *text.get(at).filter(|kind| matches!(kind, b'c' | b'd'))?;
        let start = next_number(text, &mut at, kind)?;
        let number = next_number(text, &mut at, b'.')?;
        let is_further = has_mark(text, at);
        let attempt = next_number(text, &mut at, b'.')?;
        let follows = has_mark(text, at) && number > 0;
        let floor = number.checked_sub(next_number(text, &mut at, b'.')?)?;
        let mut exceptions = Vec::new();
        while at < end {
            let next = next_number(text, &mut at, b'.');
            exceptions.push(next.filter(|&next| next < floor && exceptions.last() < Some(&next))?);
        }
        let call = CallName { series: Series { start, is_delivery: kind == b'd' }, number };
        Some(Self { call, attempt, floor, exceptions, is_further, follows })
    }
}

/// What a response promises about the other attempts of its call. The response has this in the field `$once`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Each further attempt gets this error, unless it is 11. An earlier process of the node can have handled one.
    Stored,
    /// The error also stands for all earlier attempts. For the acknowledgement of a delivery: it is on disk.
    All,
    /// The response is no result: the handler still runs.
    Running,
    /// The response is no result: the delivery waits for its predecessor.
    Held,
}

impl Scope {
    const fn name(self) -> &'static str {
        match self {
            Self::Stored => "stored",
            Self::All => "all",
            Self::Running => "running",
            Self::Held => "held",
        }
    }

    #[inline]
    pub(crate) fn of(response: &Body<'_>) -> Option<Self> {
        let (range, _) = response.has_call_name().then(|| response.call_name())??;
        let name = &response.lines()[range];
        [Self::Stored, Self::All, Self::Running, Self::Held]
            .into_iter()
            .find(|scope| scope.name().as_bytes() == name)
    }

    /// Appends the field with the scope to an unfinished response.
    pub(crate) fn write(scope: Option<Self>, line: &mut Vec<u8>) {
        if let Some(scope) = scope {
            write_next_key(CALL_NAME, line);
            scope.name().write_json(line);
        }
    }

    /// Whether a policy retries after this error, and a further attempt can have another result.
    pub(crate) fn allows_retry(scope: Option<Self>, code: ErrorCode, policy: &Policy) -> bool {
        policy.may_retry(code) && (scope.is_none() || code == ErrorCode::TEMPORARILY_UNAVAILABLE)
    }
}

/// Whether the number after the separator at `at` has a leading zero.
#[inline(always)]
fn has_mark(text: &[u8], at: usize) -> bool {
    matches!(text.get(at + 1..at + 3), Some([b'0', b'0'..=b'9']))
}

/// The numbers of a name are below this, so that the digits of each fit into one block.
pub(crate) const NUMBER_LIMIT: u64 = 10_u64.pow(16);

/// Reads a separator and up to 16 digits, and moves `at` past them.
#[inline(always)]
fn next_number(text: &[u8], at: &mut usize, separator: u8) -> Option<u64> {
    let rest = text.get(*at..)?.strip_prefix(&[separator])?;
    let length = match rest.first_chunk() {
        Some(block) => (non_digits(block) | 1 << WIDTH).trailing_zeros() as usize,
        None => rest.iter().take_while(|byte| byte.is_ascii_digit()).count(),
    };
    *at += 1 + length;
    (length > 0).then(|| natural(text, *at - length..*at))
}

/// A receiver keeps about this many ended calls, and four for each open call, before it gets a list of the open ones.
const ENDED_KEPT: u64 = 256;

/// The numbers of the calls of a series that have not ended.
#[derive(Debug, Default)]
pub(crate) struct OpenCalls {
    /// Ascending numbers, and whether each is open. The first one is.
    numbers: VecDeque<(u64, bool)>,
    /// Number of open calls.
    count: usize,
    next: u64,
}

impl OpenCalls {
    /// Returns the number of a new call.
    #[inline]
    pub(crate) fn open_next(&mut self) -> u64 {
        self.next += 1;
        self.open(self.next - 1);
        self.next - 1
    }

    /// Adds a number that is higher than each open one.
    #[inline]
    pub(crate) fn open(&mut self, number: u64) {
        self.numbers.push_back((number, true));
        self.count += 1;
    }

    #[inline]
    pub(crate) fn close(&mut self, number: u64) {
        self.count -= 1;
        if self.numbers[0].0 == number {
            self.numbers.pop_front();
            while let Some((_, false)) = self.numbers.front() {
                self.numbers.pop_front();
            }
        } else {
            let index =
                self.numbers.binary_search_by_key(&number, |entry| entry.0).expect("the call is open");
            self.numbers[index].1 = false;
            if self.numbers.len() > 4 * self.count {
                self.numbers.retain(|&(_, is_open)| is_open);
            }
        }
        shrink(&mut self.numbers);
    }

    /// Names an attempt of an open call.
    ///
    /// Usually the floor is the lowest open call. A call that stays open would make the receiver keep all later ones. So
    /// some attempts list the open calls, rarely enough that the time for each call stays constant.
    #[inline]
    pub(crate) fn name(&self, call: CallName, attempt: u64) -> AttemptName {
        let (lowest, open) = (self.numbers[0].0, self.count as u64);
        let lists = call.number - lowest > ENDED_KEPT + 4 * open
            && call.number.is_multiple_of(open.next_power_of_two().max(ENDED_KEPT));
        let mut name = AttemptName { is_further: attempt > 0, ..AttemptName::new(call, attempt, lowest) };
        if lists {
            let lower = self.numbers.iter().filter(|&&(number, is_open)| is_open && number < call.number);
            (name.floor, name.exceptions) = (call.number, lower.map(|entry| entry.0).collect());
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(name: &AttemptName) -> String {
        let mut text = Vec::new();
        name.write(&mut text);
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn a_name_is_read_back() {
        for name in
            ["c5.17.2.15", "d9999999999999999.0.0.0", "c0.512.0.0.3.400", "d5.17.02.03", "d5.17.0.00.16"]
        {
            assert_eq!(text(&AttemptName::parse(name.as_bytes(), 0..name.len()).unwrap()), name);
        }
    }

    #[test]
    fn other_texts_are_no_names() {
        let wrong =
            ["", "c", "x1.1.1.1", "c1.1.1", "c1.1.1.2", "c1.1.1.1.", "c1..1.1", "c-1.1.1.1", "c1.9.0.0.9"];
        for text in wrong.into_iter().chain(["c1.9.0.0.4.3", "c10000000000000000.0.0.0"]) {
            assert_eq!(AttemptName::parse(text.as_bytes(), 0..text.len()), None, "{text}");
        }
    }

    #[test]
    fn a_call_that_stays_open_becomes_an_exception_of_some_attempts() {
        let (mut open, series) = (OpenCalls::default(), Series { start: 5, is_delivery: false });
        let mut lists = Vec::new();
        for _ in 0..1000 {
            let number = open.open_next();
            let name = open.name(CallName { series, number }, 0);
            if name.exceptions.is_empty() {
                assert_eq!(name.floor, number.min(7));
            } else {
                lists.push(text(&name));
            }
            if number != 7 {
                open.close(number);
            }
        }
        assert_eq!(lists, ["c5.512.0.0.7", "c5.768.0.0.7"]);
    }
}
