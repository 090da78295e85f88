//! `messenger explore` and `messenger merge`.

mod shards;
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod traced;
