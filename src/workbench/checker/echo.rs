//! Checks echoes: each response must have the value of its request.

use super::{Findings, Place, Verdict, unchecked};
use crate::workbench::history::data::Data;

/// A request with its response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Exchange<'a> {
    /// The node and the time of the response.
    pub answered: Place,
    /// The value of the request.
    pub sent: &'a Data,
    /// The value or the error of the response.
    pub received: Result<&'a Data, &'a str>,
}

/// The result of an echo check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct EchoResults {
    /// Invalid if a response has a wrong value or a definite error. Unknown if there are no responses.
    pub verdict: Verdict,
    /// Number of responses.
    pub answered: usize,
    /// Responses whose value differs from the value of the request, in order.
    pub mismatches: Findings<Mismatch>,
    /// Responses with a definite error, in order.
    pub refused: Findings<Refused>,
}

/// A response with an error.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refused {
    /// The node and the time of the response.
    pub answered: Place,
    /// The value of the request, as JSON.
    pub sent: String,
    /// The error.
    pub reason: String,
}

/// A response whose value differs from the value of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mismatch {
    /// The node and the time of the response.
    pub answered: Place,
    /// The value of the request, as JSON.
    pub sent: String,
    /// The value of the response, as JSON.
    pub received: String,
}

/// Checks that each response has the value of its request. White space, escapes and the order of keys do not count.
pub fn check<'a>(exchanges: impl IntoIterator<Item = Exchange<'a>>) -> EchoResults {
    let mut answered = 0;
    let is_wrong = |of: &Exchange<'_>| !of.received.is_ok_and(|received| of.sent.is_same(received));
    let wrong: Vec<_> = exchanges.into_iter().inspect(|_| answered += 1).filter(is_wrong).collect();
    let mismatch = |&Exchange { answered, sent, received }: &Exchange<'_>| {
        let received = received.ok()?.to_string();
        Some(Mismatch { answered, sent: sent.to_string(), received })
    };
    let refused = |&Exchange { answered, sent, received }: &Exchange<'_>| {
        let reason = received.err()?.to_owned();
        Some(Refused { answered, sent: sent.to_string(), reason })
    };
    let mismatches = wrong.iter().filter_map(mismatch).collect();
    let refused = wrong.iter().filter_map(refused).collect();
    EchoResults { verdict: Verdict::of(!wrong.is_empty(), answered == 0), answered, mismatches, refused }
}

impl EchoResults {
    /// Explains why the verdict is not valid.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = unchecked(self.verdict == Verdict::Unknown, "no echo succeeded");
        self.mismatches.explain(&mut sentences, |Mismatch { answered, sent, received }| {
            format!("wrong echo of {answered}: {received}, expected {sent}")
        });
        self.refused.explain(&mut sentences, |Refused { answered, sent, reason }| {
            format!("wrong echo of {answered}: {reason}, expected {sent}")
        });
        sentences
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;

    #[test]
    fn a_response_must_have_the_value_of_its_request() {
        let answered = Place { node: 1, at: Instant::from_micros(250_000) };
        let map = |members: [(&str, Data); 2]| Data::Map(members.map(|(key, of)| (key.into(), of)).to_vec());
        let (one, two) = (map([("a", 1.into()), ("b", 2.into())]), map([("b", 2.into()), ("a", 1.into())]));
        let (five, six) = ("Please echo 5".into(), "Please echo 6".into());
        let same = Exchange { answered, sent: &one, received: Ok(&two) };
        let other = Exchange { answered, sent: &five, received: Ok(&six) };
        let refused = Exchange { answered, sent: &five, received: Err("error 11: busy") };
        let mismatch = r#"wrong echo of n1 at 0.250 s: "Please echo 6", expected "Please echo 5""#;
        let error = r#"wrong echo of n1 at 0.250 s: error 11: busy, expected "Please echo 5""#;
        for (exchanges, verdict, reasons) in [
            (&[][..], Verdict::Unknown, &["no echo succeeded, so nothing was checked"][..]),
            (&[same], Verdict::Valid, &[]),
            (&[same, other], Verdict::Invalid, &[mismatch]),
            (&[refused], Verdict::Invalid, &[error]),
        ] {
            let report = check(exchanges.iter().copied());
            assert_eq!((report.verdict, report.answered), (verdict, exchanges.len()));
            assert_eq!(report.explain(), reasons);
        }
    }
}
