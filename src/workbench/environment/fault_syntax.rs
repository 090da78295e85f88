//! Parses the text of a fault.

use std::collections::BTreeSet;
use std::str::FromStr;

use super::fault::{Action, Crash, Cut, Fault, FaultError, Links, Loss, PlannedFault, Skew};
use super::journal::Address;
use super::partition::Shape;
use super::settings::Settings;
use crate::time::{Duration, parse_time};

/// The [module](super::fault) has examples.
impl FromStr for PlannedFault {
    type Err = FaultError;

    fn from_str(text: &str) -> Result<Self, FaultError> {
        let mut words = Words { text, list: text.split_whitespace().collect(), next: 0 };
        let action = words.action()?;
        words.keyword("at")?;
        let at = words.time()?;

        let mut lasts = None;
        if words.peek().is_some() {
            words.keyword("for")?;
            lasts = Some(words.time()?);
        }

        if words.peek().is_some() {
            return Err(words.expected("nothing more"));
        }
        Ok(Self { action, at, lasts })
    }
}

/// A parser for the words of a fault.
struct Words<'a> {
    text: &'a str,
    list: Vec<&'a str>,
    /// The index of the next word.
    next: usize,
}

impl<'a> Words<'a> {
    fn peek(&self) -> Option<&'a str> {
        self.list.get(self.next).copied()
    }

    fn expected(&self, what: &str) -> FaultError {
        let found = match self.peek() {
            Some(word) => format!("{word:?}"),
            None => "the end".to_owned(),
        };
        FaultError(format!("{:?}: expected {what}, found {found}", self.text))
    }

    fn take<T>(&mut self, what: &str, read: impl FnOnce(&'a str) -> Option<T>) -> Result<T, FaultError> {
        let value = self.peek().and_then(read).ok_or_else(|| self.expected(what))?;
        self.next += 1;
        Ok(value)
    }

    fn keyword(&mut self, word: &str) -> Result<(), FaultError> {
        self.take(&format!("{word:?} and a time such as 3s"), |found| (found == word).then_some(()))
    }

    fn time(&mut self) -> Result<Duration, FaultError> {
        self.take("a time such as 3s, 0.5s or 200ms", parse_time)
    }

    /// Parses an optional time at the end of an action.
    fn delay(&mut self) -> Result<Option<Duration>, FaultError> {
        let is_number =
            self.peek().is_some_and(|word| word.starts_with(|first: char| first.is_ascii_digit()));
        is_number.then(|| self.time()).transpose()
    }

    fn rate(&mut self) -> Result<f64, FaultError> {
        self.take("a rate from 0 to 1", parse_rate)
    }

    fn nodes(&mut self) -> Result<Vec<usize>, FaultError> {
        self.take("nodes such as n0 or n0,n1", parse_nodes)
    }

    /// Parses the links. A fault without links applies to all links.
    fn links(&mut self) -> Result<Links, FaultError> {
        let mut cuts = Vec::new();
        while self.peek().is_some_and(|word| word.contains(['|', '>'])) {
            cuts.push(self.take("links such as n0|n1,n2 or n0->n1, no node on both sides", parse_cut)?);
        }
        Ok(if cuts.is_empty() { Links::All } else { Links::Some(cuts) })
    }

    fn action(&mut self) -> Result<Action, FaultError> {
        let names: Vec<_> = Fault::EVERY.iter().map(|fault| fault.name()).collect();
        let kind = self.take(&format!("a fault: {}", names.join(", ")), parse_kind)?;
        Ok(match kind {
            Fault::Partition if self.peek() == Some("ring") => self.ring()?,
            Fault::Partition => match self.links()? {
                Links::All => return Err(self.expected("links such as n0|n1,n2 or n0->n1")),
                links @ Links::Some(_) => Action::Partition(links),
            },
            Fault::Kill => self.crash(Loss::Memory)?,
            Fault::PowerLoss => self.crash(Loss::Data)?,
            Fault::StrictPowerLoss => self.crash(Loss::DataAndNames)?,
            Fault::Pause => Action::Pause(self.nodes()?),
            Fault::Loss => Action::Loss(self.rate()?, self.links()?),
            Fault::Duplicate => {
                let (rate, links) = (self.rate()?, self.links()?);
                match self.delay()? {
                    Some(delay) => Action::LateDuplicate(rate, links, delay),
                    None => Action::Duplicate(rate, links),
                }
            }
            Fault::Slow => {
                let links = self.links()?;
                Action::Slow(self.time()?, links)
            }
            Fault::Reorder => {
                let links = self.links()?;
                Action::Reorder(self.time()?, links)
            }
            Fault::DiskError => Action::DiskError(self.rate()?, self.nodes()?),
            Fault::Clock => {
                let nodes = self.nodes()?;
                let what = "an offset such as -1.5s or +200ms, or a drift from -50% to +50%";
                Action::Clock(self.take(what, parse_skew)?, nodes)
            }
            Fault::Stall => {
                let nodes = self.nodes()?;
                Action::Stall(self.time()?, nodes)
            }
            Fault::Service => Action::Service(self.rate()?, self.delay()?),
        })
    }

    /// Parses `ring n2,n0,n1`.
    fn ring(&mut self) -> Result<Action, FaultError> {
        let shape = Shape::MajoritiesRing;
        self.next += 1;
        let order = self.take("3 to 1000 nodes such as n2,n0,n1", |word| {
            parse_nodes(word).filter(|nodes| (shape.nodes_min()..=Settings::NODES_MAX).contains(&nodes.len()))
        })?;
        Ok(Action::Partition(Links::Some(shape.cut(&order))))
    }

    /// Parses `n0,n1` or `n0 after 2 writes`.
    fn crash(&mut self, loss: Loss) -> Result<Action, FaultError> {
        let nodes = self.nodes()?;
        let mut after_writes = None;
        if self.peek() == Some("after") {
            self.take("\"at\", because only a single node can wait for writes", |_| {
                (nodes.len() == 1).then_some(())
            })?;
            after_writes = Some(self.take("a number of writes", |word| word.parse().ok())?);
            self.take("\"writes\"", |word| matches!(word, "write" | "writes").then_some(()))?;
        }
        Ok(Action::crash(Crash { nodes, loss, after_writes }))
    }
}

fn parse_kind(word: &str) -> Option<Fault> {
    Fault::EVERY.iter().copied().find(|fault| fault.name() == word)
}

fn parse_skew(word: &str) -> Option<Skew> {
    const DRIFT_MAX: f64 = 50.0;

    if let Some(number) = word.strip_suffix('%') {
        let percent: f64 = number.parse().ok()?;
        return (percent.abs() <= DRIFT_MAX).then_some(Skew::Drift { percent });
    }
    let (sign, time) = match word.strip_prefix('-') {
        Some(time) => (-1, time),
        None => (1, word.strip_prefix('+').unwrap_or(word)),
    };
    Some(Skew::Offset { micros: sign * parse_time(time)?.as_micros().cast_signed() })
}

fn parse_rate(word: &str) -> Option<f64> {
    word.parse().ok().filter(|rate| (0.0..=1.0).contains(rate))
}

/// Parses `n0->n1,n2` or `n0|n1,n2`. No node may occur twice.
fn parse_cut(word: &str) -> Option<Cut> {
    if let Some((senders, receivers)) = word.split_once("->") {
        let senders = parse_nodes(senders)?;
        let receivers = parse_nodes(receivers)?;
        if senders.iter().any(|node| receivers.contains(node)) {
            return None;
        }
        return Some(Cut::OneWay(senders, receivers));
    }

    let groups = word.split('|').map(parse_nodes).collect::<Option<Vec<_>>>()?;
    if groups.len() < 2 || !are_different(&groups.concat()) {
        return None;
    }
    Some(Cut::Between(groups))
}

fn are_different(nodes: &[usize]) -> bool {
    let mut seen = BTreeSet::new();
    nodes.iter().all(|node| seen.insert(node))
}

fn parse_nodes(text: &str) -> Option<Vec<usize>> {
    let nodes = text.split(',').map(|name| Address::parse(name)?.node()).collect::<Option<Vec<usize>>>()?;
    are_different(&nodes).then_some(nodes)
}
