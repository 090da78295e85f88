//! `traffic_input KIND COUNT` prints the input of a node. Without arguments, it prints the kinds.

use std::error::Error;
use std::io::{self, Write as _};

use traffic::input::{INIT, KINDS, lines};

fn main() -> Result<(), Box<dyn Error>> {
    let kinds = KINDS.iter().map(|&(name, _)| name).collect::<Vec<_>>().join(" ");
    match std::env::args().skip(1).collect::<Vec<_>>().as_slice() {
        [] => println!("{kinds}"),
        [kind, count] => {
            let Some(&(_, generate)) = KINDS.iter().find(|(name, _)| name == kind) else {
                return Err(format!("unknown kind: found {kind}, expected one of {kinds}").into());
            };
            write!(io::stdout(), "{INIT}\n{}", lines(generate, count.parse()?))?;
        }
        _ => return Err("invalid arguments: expected a kind and a count".into()),
    }
    Ok(())
}
