//! `traffic_node [--no-templates] [--untimed] KIND` runs the handler for a kind of traffic in a node of this crate.
//!
//! With `--untimed`, a slow node does the same work as a fast one: it makes no periodic report of its metrics.

use std::env;
use std::error::Error;

use messenger::boundary::dedup::DedupConfig;
use messenger::{Duration, Options, run_with};
use traffic::input::{Extra, Handler, Kind};
use traffic::state::State;
use traffic::store::{Store, Untagged};

/// The node draws both faults for each message, but injects none. So its responses can be checked.
const RARE_FAULTS: &str = "drop=1e-12,duplicate=1e-12";

fn main() -> Result<(), Box<dyn Error>> {
    let kind = Kind::named(&env::args().skip(1).last().unwrap_or_default())?;
    let templates = env::args().all(|argument| argument != "--no-templates");
    let mut options = Options { log_level: None, templates, ..Options::default() };
    if env::args().any(|argument| argument == "--untimed") {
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

    match kind.handler {
        Handler::Exercises => run_with(state, config, &options)?,
        Handler::Store => run_with(Store::default(), config, &options)?,
        Handler::Untagged => run_with(Untagged, config, &options)?,
    }
    Ok(())
}
