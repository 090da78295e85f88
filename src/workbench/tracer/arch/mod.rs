//! Registers, numbers of system calls and machine code. Each processor has a file that defines the same items.

#[cfg_attr(target_arch = "aarch64", path = "aarch64.rs")]
#[cfg_attr(target_arch = "x86_64", path = "x86_64.rs")]
mod native;

use nix::libc;

#[allow(clippy::wildcard_imports, reason = "the file is a part of this module")]
pub(super) use self::native::*;

/// Calls that the kernel has since 6.7.
pub(super) const SYS_FUTEX_WAKE: i64 = 454;
pub(super) const SYS_FUTEX_WAIT: i64 = 455;

impl Call {
    /// The command of a call of `futex`, without flags.
    pub(super) const fn futex_command(&self) -> i32 {
        let [_addr, operation, ..] = self.args();
        int(operation) & libc::FUTEX_CMD_MASK
    }

    /// The address of 128 bytes that the thread does not use during the call: on its stack, below the red zone.
    pub(super) const fn scratch(&self) -> u64 {
        (self.stack() - 256) & !15
    }
}

/// Reads an argument that is an `int`. The upper half of its register is undefined.
pub(super) const fn int(arg: u64) -> i32 {
    arg as i32
}

/// Reads an argument that is an `unsigned int`.
pub(super) const fn uint(arg: u64) -> u32 {
    arg as u32
}

/// Converts an `int` to an argument.
pub(super) const fn to_arg(value: i32) -> u64 {
    value.cast_unsigned() as u64
}
