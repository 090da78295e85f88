//! `traffic_input KIND COUNT` prints the input of a node.
//!
//! Without `COUNT`, it prints the number of requests in a short run. Without arguments, it prints the kinds.

use std::error::Error;
use std::io::{self, Write as _};

use traffic::input::{INIT, Kind};

fn main() -> Result<(), Box<dyn Error>> {
    match std::env::args().skip(1).collect::<Vec<_>>().as_slice() {
        [] => Kind::with_extras().iter().for_each(|kind| println!("{}", kind.name)),
        [kind] => println!("{}", Kind::named(kind)?.requests),
        [kind, count] => write!(io::stdout(), "{INIT}\n{}", Kind::named(kind)?.lines(count.parse()?))?,
        _ => return Err("invalid arguments: expected a kind and a count".into()),
    }
    Ok(())
}
