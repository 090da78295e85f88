//! Calls that use a name or address of the machine, which other tests can use, too.

use nix::libc;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::node::{Node, Reach};
use crate::workbench::tracer::ptrace::memory::{self, Buffer};

impl Node {
    /// Notes such a call, unless it names a file.
    pub(crate) fn note_reach(&mut self, index: usize, call: &Call) {
        let tid = self.threads[index].tid;
        // An address begins with its family, which has 16 bits.
        let family = |addr| i32::from(memory::read_u32(tid, addr) as u16);
        let is_shared = |addr| addr != 0 && !matches!(family(addr), libc::AF_UNSPEC | libc::AF_NETLINK);
        let reaches_machine = match (call.number(), call.args()) {
            (libc::SYS_semget | libc::SYS_msgget | libc::SYS_shmget | libc::SYS_mq_open, _) => true,
            (libc::SYS_bind, [_, addr, ..]) | (libc::SYS_sendto, [.., addr, _]) => is_shared(addr),
            // The header of a message begins with the address.
            (libc::SYS_sendmsg | libc::SYS_sendmmsg, [_, header, ..]) => is_shared(memory::peek(tid, header)),
            // The C library tries Unix sockets in many programs, so these count only after a connection.
            (libc::SYS_connect, [_, addr, ..]) => is_shared(addr) && family(addr) != libc::AF_UNIX,
            _ => false,
        };
        if reaches_machine {
            self.reach = Reach::Machine;
        }
    }

    pub(super) fn finish_connect(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, addr, length, ..] = call.args();
        self.note_outside_peer(index, fd, Buffer { addr, length });
        if result == 0 {
            self.reach = Reach::Machine;
        }
        Action::Return(result)
    }
}
