//! The tuned node on other JSON libraries, with which Messenger is compared.
//!
//! - `baseline recorded WORKLOAD [PLAN]` is for `perf/traffic/recorded`.
//! - `baseline LIBRARY KIND` is for `perf/traffic/run`, and needs the feature `peers`.
//!
//! It is written for speed: each kind of traffic has a flat struct with only its fields, messages are written from
//! fixed pieces, and writes are batched. It has no metrics, and it panics at the first invalid line.

mod body;
mod calls;
mod input;
#[cfg(feature = "peers")]
mod kinds;
mod library;
mod node;
mod output;
mod recorded;

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["recorded", workload] => recorded::run(workload, ""),
        ["recorded", workload, plan] => recorded::run(workload, plan),
        #[cfg(feature = "peers")]
        [library, kind] => kinds::run(library, kind),
        _ => panic!("invalid arguments: expected `recorded WORKLOAD [PLAN]` or `LIBRARY KIND`"),
    }
}
