//! The handler in a node of this crate.

use messenger::Options;
use traffic::state::State;

fn main() -> std::io::Result<()> {
    let options = Options { log_level: None, ..Options::default() };
    messenger::run_with(State::default(), State::config(), &options)
}
