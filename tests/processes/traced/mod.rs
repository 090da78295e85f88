//! Programs in virtual time. The tracer needs Linux on x86-64 or ARM64.

mod addresses;
mod daily_work;
mod defaults;
mod failures;
mod first_mistakes;
mod gaps;
mod host_options;
mod identity;
mod launch;
mod leftovers;
mod logs;
mod moment;
mod power_loss;
mod remains;
mod repetition;
mod same_order;
pub mod scenarios;
mod screens;
mod shared_store;
mod signals;
mod silence;
mod sockets;
mod states;
mod summary;
pub mod system_faults;
mod tcp;
mod virtual_time;
