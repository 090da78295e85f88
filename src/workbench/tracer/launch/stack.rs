//! The stack of a new program: `argc`, `argv`, the environment and the auxiliary vector, and above them their strings.
//!
//! The size of these moves all frames of the main thread, and some programs sort objects by address. So the tracer
//! copies the lists to an address that does not depend on their size.

use std::ffi::CStr;
use std::io;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::go::environment::{self, Variable};
use crate::workbench::tracer::ptrace::memory;

const WORD_BYTES: usize = 8;

/// The stack starts at a multiple of this number. The kernel maps 128 KiB below the strings.
const ALIGNMENT: u64 = 64 * 1024;

/// The alignment that the processor needs.
const ALIGNMENT_MIN: u64 = 16;

/// More bytes than the kernel allows for the arguments and the environment.
const BYTES_MAX: usize = 8 * 1024 * 1024;

/// An entry of the auxiliary vector, in which the kernel passes values to a new program.
#[derive(Clone, Copy)]
pub(super) struct AuxiliaryEntry {
    pub(crate) addr: u64,
    pub(crate) kind: u64,
    pub(crate) value: u64,
}

/// A copy of the stack of a program that has not run yet.
pub(super) struct Stack {
    tid: Pid,
    addr: u64,
    bytes: Vec<u8>,
    args: Vec<u64>,
    environment: Vec<u64>,
    pub(super) auxiliary: Vec<AuxiliaryEntry>,
}

impl Stack {
    pub(crate) fn read(tid: Pid) -> io::Result<Self> {
        let addr = Call::read(tid)?.stack();
        let bytes = read_to_end(tid, addr);

        // The first word is `argc`. A zero ends each list.
        let mut words = bytes.as_chunks().0.iter().map(|word| u64::from_ne_bytes(*word)).skip(1);
        let args: Vec<u64> = words.by_ref().take_while(|&word| word != 0).collect();
        let environment: Vec<u64> = words.by_ref().take_while(|&word| word != 0).collect();

        let mut auxiliary = Vec::new();
        while let (Some(kind), Some(value)) = (words.next(), words.next())
            && kind != libc::AT_NULL
        {
            let index = 3 + args.len() + environment.len() + 2 * auxiliary.len();
            auxiliary.push(AuxiliaryEntry { addr: addr + (index * WORD_BYTES) as u64, kind, value });
        }
        Ok(Self { tid, addr, bytes, args, environment, auxiliary })
    }

    /// Makes the program start at a fixed address of its stack.
    pub(super) fn align(&self) -> io::Result<()> {
        self.replace_lists(&self.environment, self.addr, ALIGNMENT)
    }

    /// Gives a Go program a [padded environment](environment). Its goroutines do not use this stack.
    pub(super) fn pad_for_go(&self) -> io::Result<()> {
        let variables = self.environment.iter().filter_map(|&addr| self.variable(addr));
        let padded = environment::pad(variables, self.addr);
        if !self.write(padded.addr, &padded.strings) {
            return Ok(());
        }
        self.replace_lists(&padded.environment, padded.addr, ALIGNMENT_MIN)
    }

    fn variable(&self, addr: u64) -> Option<Variable<'_>> {
        let bytes = self.bytes.get(addr.checked_sub(self.addr)? as usize..)?;
        Some(Variable { addr, text: CStr::from_bytes_until_nul(bytes).ok()?.to_bytes() })
    }

    /// Writes the lists below `end`, and points the stack pointer at them. Without room there, the old lists stay.
    fn replace_lists(&self, environment: &[u64], end: u64, alignment: u64) -> io::Result<()> {
        let mut words = [&[self.args.len() as u64], &*self.args, &[0], environment, &[0]].concat();
        words.extend(self.auxiliary.iter().flat_map(|entry| [entry.kind, entry.value]));
        words.extend([libc::AT_NULL, 0]);
        let bytes: Vec<u8> = words.into_iter().flat_map(u64::to_ne_bytes).collect();

        let addr = (end - bytes.len() as u64) / alignment * alignment;
        if !self.write(addr, &bytes) {
            return Ok(());
        }
        Call::read(self.tid)?.with_stack(addr).write(self.tid)
    }

    /// Writes below the stack pointer. Returns whether the stack reaches that far.
    fn write(&self, addr: u64, bytes: &[u8]) -> bool {
        memory::write(self.tid, addr, bytes);
        memory::read(self.tid, addr, &mut [0]) == 1
    }
}

/// Reads memory up to the first byte that is not mapped.
fn read_to_end(tid: Pid, addr: u64) -> Vec<u8> {
    let mut bytes = vec![0; 16 * 1024];
    loop {
        let length = memory::read(tid, addr, &mut bytes);
        if length < bytes.len() || length >= BYTES_MAX {
            bytes.truncate(length);
            return bytes;
        }
        bytes.resize(2 * length, 0);
    }
}
