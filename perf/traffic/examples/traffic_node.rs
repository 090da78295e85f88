//! `traffic_node [--no-templates] [--untimed] KIND` runs the handler for a kind of traffic in a node of this crate.
//!
//! With `--untimed`, a slow node does the same work as a fast one: it makes no periodic report of its metrics.

use std::env;
use std::error::Error;

use messenger::{Duration, Options, run_with};
use traffic::input::{Handler, Kind};
use traffic::state::State;
use traffic::store::{Store, Untagged};

fn main() -> Result<(), Box<dyn Error>> {
    let kind = Kind::named(&env::args().skip(1).last().unwrap_or_default())?;
    let templates = env::args().all(|argument| argument != "--no-templates");
    let mut options = Options { log_level: None, templates, ..Options::default() };
    if env::args().any(|argument| argument == "--untimed") {
        options.stats_interval = Duration::MAX;
    }
    match kind.handler {
        Handler::Exercises => run_with(State::default(), State::config(), &options)?,
        Handler::Store => run_with(Store::default(), State::config(), &options)?,
        Handler::Untagged => run_with(Untagged, State::config(), &options)?,
    }
    Ok(())
}
