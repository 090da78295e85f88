//! Prepares a program that a process has loaded, before the program runs.

use std::io;

use nix::libc;
use nix::unistd::Pid;

use super::arch::Call;
use super::memory;
use super::node::Node;
use super::thread::Thread;
use super::timers::TimerId;
use super::vdso::{ClockPage, map_clock_page};

const WORD_BYTES: u64 = 8;

/// An entry of the auxiliary vector, in which the kernel passes values to a new program.
struct AuxiliaryEntry {
    addr: u64,
    kind: u64,
    value: u64,
}

impl Node {
    /// Resets the state of a process for its new program, and gives the program seeded random bytes and a clock page.
    pub(super) fn begin_program(&mut self, tid: Pid) -> io::Result<()> {
        let index = self.find(tid).expect("its first thread stays");
        let parent = self.threads[index].parent;
        self.threads[index] = Thread::new(tid, tid, parent);
        self.timers.remove(tid, |id| matches!(id, TimerId::Posix(_)));
        self.pages.retain(|page| page.process != tid);

        let mut vdso = None;
        for entry in auxiliary_vector(tid, Call::read(tid)?.stack()) {
            match entry.kind {
                libc::AT_SYSINFO_EHDR => vdso = Some(entry),
                libc::AT_PHDR => self.threads[index].is_go = is_go(tid, entry.value),
                libc::AT_RANDOM => {
                    let random: [u8; 16] = std::array::from_fn(|_| self.rng.u8(..));
                    memory::write(tid, entry.value, &random);
                }
                _ => {}
            }
        }

        if let Some(vdso) = vdso {
            match map_clock_page(tid, vdso.value) {
                Some(addr) => self.pages.push(ClockPage::new(tid, addr)),
                // Without a vDSO, the program reads the time by system calls.
                None => memory::write_words(tid, vdso.addr, [libc::AT_IGNORE]),
            }
        }
        self.show_time(index);
        Ok(())
    }
}

/// Reads the auxiliary vector from the stack of a new program.
fn auxiliary_vector(tid: Pid, stack: u64) -> Vec<AuxiliaryEntry> {
    // The stack has argc, argv, the environment and the auxiliary vector. A zero ends each list.
    let argv = stack + WORD_BYTES;
    let environment = skip_list(tid, argv);
    let mut addr = skip_list(tid, environment);

    let mut entries = Vec::new();
    loop {
        let [kind, value] = memory::read_words(tid, addr);
        if kind == libc::AT_NULL {
            return entries;
        }
        entries.push(AuxiliaryEntry { addr, kind, value });
        addr += 2 * WORD_BYTES;
    }
}

/// Returns the address after the zero that ends a list of pointers.
fn skip_list(tid: Pid, mut addr: u64) -> u64 {
    while memory::read_words(tid, addr) != [0] {
        addr += WORD_BYTES;
    }
    addr + WORD_BYTES
}

/// Whether the program with its ELF program headers at this address is written in Go.
fn is_go(tid: Pid, headers: u64) -> bool {
    /// Type and name of the note with Go's build id, which is in the first page of the program.
    const NOTE: &[u8] = b"\x04\0\0\0Go\0\0";

    let mut page = [0; 4096];
    memory::read(tid, headers, &mut page);
    memchr::memmem::find(&page, NOTE).is_some()
}
