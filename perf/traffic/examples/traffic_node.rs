//! `traffic_node [--parse] [--untimed] KIND` runs the handler for a kind of traffic in a node of this crate.
//!
//! It is a `TypedHandler`, or with `--parse` a `Handler` that calls `request.parse()`.
//! With `--untimed`, a slow node does the same work as a fast one: it makes no periodic report of its metrics.

use std::env;
use std::error::Error;

use messenger::boundary::dedup::DedupConfig;
use messenger::{Duration, Options, run_with};
use traffic::handlers::Typed;
use traffic::input::{Extra, Handler, Kind};
use traffic::state::State;
use traffic::store::{Store, Untagged};

/// The node draws both faults for each message, but injects none. So its responses can be checked.
const RARE_FAULTS: &str = "drop=1e-12,duplicate=1e-12";

fn main() -> Result<(), Box<dyn Error>> {
    let kind = Kind::named(&env::args().skip(1).last().unwrap_or_default())?;
    let mut options = Options { log_level: None, ..Options::default() };
    if has_flag("--untimed") {
        options.stats_interval = Duration::MAX;
    }

    let mut state = State::default();
    let mut config = State::config();
    match kind.extra {
        Some(Extra::Dedup) => config.dedup = Some(DedupConfig::default()),
        Some(Extra::Chaos) => config.chaos = Some(RARE_FAULTS.parse()?),
        Some(Extra::Trace) => options.trace = Some("/dev/null".into()),
        Some(Extra::Timer) => state.has_timer = true,
        None => {}
    }

    match (kind.handler, has_flag("--parse")) {
        (Handler::Exercises, false) => run_with(Typed(state), config, &options)?,
        (Handler::Store, false) => run_with(Typed(Store::default()), config, &options)?,
        (Handler::Untagged, false) => run_with(Typed(Untagged), config, &options)?,
        (Handler::Exercises, true) => run_with(state, config, &options)?,
        (Handler::Store, true) => run_with(Store::default(), config, &options)?,
        (Handler::Untagged, true) => run_with(Untagged, config, &options)?,
    }
    Ok(())
}

fn has_flag(flag: &str) -> bool {
    env::args().any(|argument| argument == flag)
}
