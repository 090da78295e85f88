//! `messenger test`, mostly in real time.

mod interrupts;
mod kills;
mod maelstrom;
mod own_nodes;
mod own_workbench;
mod resources;
mod shutdown;
mod stalls;
pub mod workbench;
