//! `random_number [SEED]` responds with a random number.

use messenger::{Config, Options, handler_fn};

fn main() -> std::io::Result<()> {
    let handler = handler_fn(|request, cx| {
        let number = cx.rng().u64(..);
        cx.reply(request, "number").field("number", number).send()
    });
    let seed = std::env::args().nth(1).map(|seed| seed.parse().unwrap());
    let config = seed.map_or_else(Config::default, |seed| Config { seed, ..Config::default() });
    messenger::run_with(handler, config, &Options::default())
}
