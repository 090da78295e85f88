//! Whether the machine can be the cause of missing responses: by a stall in real time, or by a wait in virtual time.
//!
//! Both only delay messages, so they excuse no wrong response. A node can depend on any other node.

use crate::time::Instant;
use crate::workbench::text::format::Seconds;
use crate::workbench::world::World;
use crate::workbench::world::waits::{RealTimeCause, RealTimeWait, Stall};

/// Returns why the machine can be the cause of responses that are missing in this time, if it can.
pub(in crate::workbench::verdict) fn excuse(world: &World, from: Instant, to: Instant) -> Option<String> {
    wait_since(world, from).or_else(|| stall_during(world, from, to))
}

/// Describes a wait since this time, during which virtual time has passed.
pub(in crate::workbench::verdict) fn wait_since(world: &World, since: Instant) -> Option<String> {
    world.waits().real_time.as_ref().filter(|wait| wait.until > since).map(describe_wait)
}

/// Describes a simulated node that had another thread. Its delay can outlast it, as a value that other nodes lack.
pub(in crate::workbench::verdict) fn thread_delay(world: &World) -> Option<String> {
    let wait = world.waits().real_time.as_ref()?;
    matches!(wait.cause, RealTimeCause::Remote).then(|| describe_wait(wait))
}

fn describe_wait(RealTimeWait { node, cause, .. }: &RealTimeWait) -> String {
    let wait = match cause {
        RealTimeCause::Remote => {
            return format!(
                "n{node} has a `Remote`, and a simulation does not wait for other threads, so a correct node can be too late: \
                 use `Handle::blocking`, or test the program with --bin"
            );
        }
        RealTimeCause::Peer(call) => format!("{call}, a program outside the test"),
        RealTimeCause::Ended(call) => format!("{call}, and this wait ended in real time"),
    };
    format!(
        "n{node} waited for {wait}. Virtual time passes during such a wait, so a correct node can miss timeouts: test it in \
         real time"
    )
}

pub(in crate::workbench::verdict) fn stall_during(
    world: &World,
    from: Instant,
    to: Instant,
) -> Option<String> {
    let Stall { node, from, to } = world.waits().stall_during(from, to)?;
    let process = node.map_or_else(|| "the workbench".to_owned(), |node| format!("n{node}"));
    Some(format!(
        "the machine did not run {process} from about {} to {}, so a correct node can miss responses or values: \
         repeat the test, or use --sim",
        Seconds(from),
        Seconds(to)
    ))
}
