//! Injects faults into sent messages: drops, duplicates, delays or reorders them at random, from a seed.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fmt;
use std::str::FromStr;

use fastrand::Rng;
use log::debug;

use crate::telemetry::trace::{Route, Sent};
use crate::time::{Duration, Instant, parse_time};
use crate::wire::out::OutBuffer;

/// Replies that get no faults. So a client can always turn the faults off.
const EXEMPT: [&str; 4] = ["init_ok", "chaos_on_ok", "chaos_off_ok", "chaos_stats_ok"];

/// Maximum bytes of delayed messages. Above this limit, the messages that are due next are sent early.
const DELAYED_MAX: usize = 16 * 1024 * 1024;

const DELAY_MAX: Duration = Duration::from_secs(60);

/// Faults to inject into sent messages. They can be parsed from text, such as `drop=0.1,duplicate=0.01,delay=5ms,seed=7`.
///
/// Later versions can add fields, so end a literal with `..ChaosConfig::default()`.
#[derive(Clone, Debug, PartialEq)]
pub struct ChaosConfig {
    /// The fraction of messages to drop, from 0 to 1.
    pub drop: f64,
    /// The fraction of messages to send twice, from 0 to 1.
    pub duplicate: f64,
    /// The delay of every message.
    pub delay: Duration,
    /// Maximum of an additional random delay, which reorders messages.
    pub reorder: Duration,
    /// Only messages to these nodes get faults. An empty list means all nodes.
    pub peers: Vec<String>,
    /// The seed. The same seed, node and messages give the same faults.
    pub seed: u64,
}

impl Default for ChaosConfig {
    /// No faults, and seed 42.
    fn default() -> Self {
        Self {
            drop: 0.0,
            duplicate: 0.0,
            delay: Duration::ZERO,
            reorder: Duration::ZERO,
            peers: Vec::new(),
            seed: 42,
        }
    }
}

/// The error for a text that is not a [`ChaosConfig`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChaosError {
    name: String,
    expected: &'static str,
    found: String,
}

impl fmt::Display for ChaosError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: expected {}, found {:?}", self.name, self.expected, self.found)
    }
}

impl std::error::Error for ChaosError {}

impl ChaosError {
    fn new(name: &str, expected: &'static str, found: &str) -> Self {
        Self { name: name.into(), expected, found: found.into() }
    }
}

impl FromStr for ChaosConfig {
    type Err = ChaosError;

    fn from_str(text: &str) -> Result<Self, ChaosError> {
        let mut config = Self::default();
        let mut names = Vec::new();
        for part in text.split(',').map(str::trim) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            if name != "peer" && names.contains(&name) {
                let expected = "drop, duplicate, delay, reorder and seed once each";
                return Err(ChaosError::new("chaos", expected, &format!("{name} twice")));
            }
            names.push(name);

            let error = |expected| ChaosError::new(name, expected, value);
            match name {
                "drop" => config.drop = parse_rate(value).map_err(error)?,
                "duplicate" => config.duplicate = parse_rate(value).map_err(error)?,
                "delay" => config.delay = parse_delay(value).map_err(error)?,
                "reorder" => config.reorder = parse_delay(value).map_err(error)?,
                "peer" if value.is_empty() => return Err(error("a name, such as n2")),
                "peer" => config.peers.push(value.into()),
                "seed" => config.seed = value.parse().map_err(|_| error("a whole number (0 or more)"))?,
                _ => {
                    return Err(ChaosError::new(
                        "chaos",
                        "drop, duplicate, delay, reorder, peer or seed",
                        part,
                    ));
                }
            }
        }
        Ok(config)
    }
}

/// Parses a rate. The error is what was expected.
fn parse_rate(text: &str) -> Result<f64, &'static str> {
    match text.parse() {
        Ok(rate @ 0.0..=1.0) => Ok(rate),
        _ => Err("a rate from 0 to 1"),
    }
}

/// Parses a delay. The error is what was expected.
fn parse_delay(text: &str) -> Result<Duration, &'static str> {
    parse_time(text).filter(|&delay| delay <= DELAY_MAX).ok_or("a time of up to a minute, such as 5ms")
}

/// Injects faults between a node and its output.
#[derive(Debug)]
pub struct Chaos {
    config: ChaosConfig,
    is_on: bool,
    rng: Rng,
    stats: ChaosStats,
    delayed: BinaryHeap<Reverse<Delayed>>,
    delayed_bytes: usize,
    /// Number of messages delayed so far. Messages that are due at the same time are sent in the order of these numbers.
    delayed_total: u64,
}

/// Counters of injected faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChaosStats {
    /// Messages sent while faults were on. Replies that are exempt from faults are not counted.
    pub offered: u64,
    /// Dropped messages.
    pub dropped: u64,
    /// Duplicated messages.
    pub duplicated: u64,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    at: Instant,
    number: u64,
    line: Box<[u8]>,
}

impl Chaos {
    /// Creates an injector. With a config, faults are on from the start.
    pub fn new(config: Option<ChaosConfig>) -> Self {
        let is_on = config.is_some();
        let config = config.unwrap_or_default();
        Self {
            rng: Rng::with_seed(config.seed),
            config,
            is_on,
            stats: ChaosStats::default(),
            delayed: BinaryHeap::new(),
            delayed_bytes: 0,
            delayed_total: 0,
        }
    }

    /// Whether faults are injected.
    #[inline]
    pub const fn is_on(&self) -> bool {
        self.is_on
    }

    /// Adds the node's id to the seed, so that nodes with the same seed drop different messages.
    pub(crate) fn identify(&mut self, node: &str) {
        let seed =
            node.bytes().fold(self.config.seed, |seed, byte| seed.wrapping_mul(31).wrapping_add(byte.into()));
        self.rng = Rng::with_seed(seed);
    }

    /// The faults to inject while the injector is on.
    pub const fn config(&self) -> &ChaosConfig {
        &self.config
    }

    /// Returns the counters of injected faults.
    pub const fn stats(&self) -> ChaosStats {
        self.stats
    }

    /// Injects faults from the next message on. The random numbers restart from the seed, so each run has the same faults.
    pub fn switch_on(&mut self, config: ChaosConfig) {
        self.rng = Rng::with_seed(config.seed);
        self.config = config;
        self.is_on = true;
    }

    /// Stops injecting faults from the next message on. Delayed messages are still sent when they are due.
    pub const fn switch_off(&mut self) {
        self.is_on = false;
    }

    /// The time of the next delayed message.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.delayed.peek().map(|Reverse(message)| message.at)
    }

    /// Sends the delayed messages that are due.
    pub(crate) fn release(&mut self, now: Instant, out: &mut OutBuffer) {
        while let Some(Reverse(message)) = self.delayed.peek()
            && (message.at <= now || self.delayed_bytes > DELAYED_MAX)
        {
            let Some(Reverse(message)) = self.delayed.pop() else { return };
            self.delayed_bytes -= message.line.len();
            send(&message.line, out);
        }
    }

    /// Sends a message, unless a fault drops or delays it. Faults have to be on.
    pub(crate) fn pass(&mut self, now: Instant, message: &Sent, line: &[u8], out: &mut OutBuffer) {
        let Route { other: dest, kind } = &message.route;
        let is_exempt = message.is_reply() && EXEMPT.iter().any(|exempt| kind.is(exempt));
        if is_exempt {
            return send(line, out);
        }

        self.stats.offered += 1;
        let is_affected = self.config.peers.is_empty() || self.config.peers.iter().any(|peer| dest.is(peer));
        if !is_affected {
            return send(line, out);
        }

        if self.rng.f64() < self.config.drop {
            self.stats.dropped += 1;
            debug!("injected fault: dropped {} to {}", kind.text(), dest.text());
            return;
        }

        let is_duplicated = self.config.duplicate > 0.0 && self.rng.f64() < self.config.duplicate;
        self.send_or_delay(now, line, out);
        if is_duplicated {
            self.stats.duplicated += 1;
            self.send_or_delay(now, line, out);
        }
    }

    /// Draws the delay of one copy of a message. Without a delay, sends the copy at once.
    fn send_or_delay(&mut self, now: Instant, line: &[u8], out: &mut OutBuffer) {
        let reorder_us = self.config.reorder.as_micros();
        let random_us = if reorder_us > 0 { self.rng.u64(0..=reorder_us) } else { 0 };
        let delay = self.config.delay + Duration::from_micros(random_us);
        if delay == Duration::ZERO {
            return send(line, out);
        }

        self.delayed_total += 1;
        self.delayed_bytes += line.len();
        self.delayed.push(Reverse(Delayed {
            at: now + delay,
            number: self.delayed_total,
            line: line.into(),
        }));
    }
}

fn send(line: &[u8], out: &mut OutBuffer) {
    out.start_line().extend_from_slice(line);
    out.end_line();
}
