//! Prepares a program that a process has loaded, before the program runs.

use std::io;

use nix::libc;
use nix::unistd::Pid;

use super::hardware_random::{self, Use};
use super::stack::Stack;
use crate::workbench::tracer::go::collector;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::threads::thread::Thread;
use crate::workbench::tracer::time::timers::TimerId;
use crate::workbench::tracer::time::vdso::{ClockPage, map_clock_page};

impl Node {
    /// Resets the state of a process for its new program, and gives the program seeded random bytes and a clock page.
    pub(crate) fn begin_program(&mut self, tid: Pid) -> io::Result<()> {
        let index = self.find(tid).expect("its first thread stays");
        let parent = self.threads[index].parent;
        self.threads[index] = Thread::new(tid, tid, parent);
        self.timers.remove(tid, |id| matches!(id, TimerId::Posix(_)));
        self.pages.retain(|page| page.process != tid);

        let mut stack = Stack::read(tid)?;
        let mut vdso = None;
        let mut start = 0;
        for entry in &mut stack.auxiliary {
            match entry.kind {
                libc::AT_SYSINFO_EHDR => vdso = Some(entry),
                libc::AT_PHDR => self.threads[index].is_go = is_go(tid, entry.value),
                libc::AT_ENTRY => start = entry.value,
                libc::AT_RANDOM => {
                    let random: [u8; 16] = std::array::from_fn(|_| self.rng.u8(..));
                    memory::write(tid, entry.value, &random);
                }
                _ => {}
            }
        }

        if self.threads[index].is_go {
            self.threads[index].go_semaphore = collector::find_semaphore(tid, start);
        }
        if let Some(vdso) = vdso {
            if let Some(addr) = map_clock_page(tid, vdso.value) {
                self.pages.push(ClockPage::new(tid, addr));
            } else {
                // Without a vDSO, the program reads the time by system calls.
                vdso.kind = libc::AT_IGNORE;
                memory::write_words(tid, vdso.addr, [vdso.kind]);
            }
        }
        self.show_time(index);
        match hardware_random::use_by(tid) {
            None => {}
            Some(Use::Device(distance)) => self.replace_random_device(tid, start.wrapping_add(distance)),
            Some(Use::Other) => self.uses_hardware_random = true,
        }

        if self.threads[index].is_go { stack.pad_for_go() } else { stack.align() }
    }
}

/// Whether the program with its ELF program headers at this address is written in Go.
fn is_go(tid: Pid, headers: u64) -> bool {
    /// Type and name of the note with Go's build id, which is in the first page of the program.
    const NOTE: &[u8] = b"\x04\0\0\0Go\0\0";

    let mut page = [0; 4096];
    memory::read(tid, headers, &mut page);
    memchr::memmem::find(&page, NOTE).is_some()
}
