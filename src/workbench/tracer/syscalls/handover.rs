//! Passes the [replacement of a socket](crate::workbench::tracer::sockets::handover) to the other processes that have it.

use std::io::{IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, OwnedFd};

use nix::libc;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};

use crate::workbench::tracer::arch::{int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{socket_inode, socket_inodes};
use crate::workbench::tracer::sockets::handover::Processes;
use crate::workbench::tracer::sockets::{Ends, Error};
use crate::workbench::tracer::threads::thread::{State, Thread};

/// Offsets in a thread's scratch memory, which begins with a `struct msghdr`.
const VECTOR: u64 = 56;
const CONTROL: u64 = 72;
const DESCRIPTOR: u64 = 88;
const DATA: u64 = 96;

impl Node {
    /// Notes that a thread has replaced the socket with the inode `old`, which other processes may have.
    pub(super) fn hand_over(&mut self, index: usize, fd: u64, old: u64) -> Result<(), Error> {
        let processes = self.live_processes();
        let (thread, shared) = (&mut self.threads[index], &mut *self.sockets.lock());
        let handovers = shared.handovers.entry(self.number).or_default();
        if let Some(sharing) = handovers.sharing(old, thread.process, &processes) {
            let socket = thread.export(&mut shared.ends, fd)?;
            handovers.insert(sharing, socket_inode(thread.tid, int(fd)).unwrap_or_default(), socket);
        }
        Ok(())
    }

    /// Whether the process of a thread may have a socket that another process has replaced.
    pub(super) fn is_behind(&self, index: usize) -> bool {
        let process = self.threads[index].process;
        self.has_sockets
            && self.sockets.lock().handovers.get(&self.number).is_some_and(|own| own.await_process(process))
    }

    /// Gives the process of a thread the sockets that others have replaced. Returns whether the thread has made a call.
    pub(super) fn catch_up(&mut self, index: usize) -> bool {
        if !self.is_behind(index) {
            return false;
        }
        let (thread, mut guard) = (&mut self.threads[index], self.sockets.lock());
        let shared = &mut *guard;
        let open: Vec<_> = socket_inodes(thread.tid).collect();
        let handovers = shared.handovers.entry(self.number).or_default().take_for(thread.process);
        let results: Vec<_> = handovers
            .filter(|handover| handover.old.iter().any(|inode| open.contains(inode)))
            .map(|handover| thread.import(&mut shared.ends, &handover.socket, &handover.old))
            .collect();

        let has_called = !results.is_empty();
        for error in results.into_iter().filter_map(Result::err) {
            shared.errno(error);
        }
        drop(guard);
        self.prune_handovers();
        has_called
    }

    /// Closes the tracer's copies of the sockets that each process has got.
    pub(super) fn prune_handovers(&self) {
        if let Some(own) = self.sockets.lock().handovers.get_mut(&self.number).filter(|own| !own.is_empty()) {
            own.prune(&self.live_processes());
        }
    }

    fn live_processes(&self) -> Processes {
        let live = self.threads.iter().filter(|thread| !matches!(thread.state, State::Zombie));
        live.map(|thread| (thread.process, thread.tid)).collect()
    }
}

impl Thread {
    /// Returns a copy of a descriptor. Containers forbid `pidfd_getfd` by default, but not `SCM_RIGHTS`.
    fn export(&mut self, ends: &mut Ends, fd: u64) -> Result<OwnedFd, Error> {
        self.with_channel(ends, |thread, channel, own| {
            thread.pass_descriptor(libc::SYS_sendmsg, channel, fd)?;

            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            recvmsg(own, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)
                .map_err(Error::of_tracer)?;
            let copy = control.drain().find_map(|message| match message {
                RecvAncillaryMessage::ScmRights(mut copies) => copies.next(),
                _ => None,
            });
            copy.ok_or_else(|| Error::of_tracer(rustix::io::Errno::MFILE))
        })
    }

    /// Puts a socket of the tracer in the place of those with the inodes `old`.
    fn import(&mut self, ends: &mut Ends, socket: &OwnedFd, old: &[u64]) -> Result<(), Error> {
        self.with_channel(ends, |thread, channel, own| {
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
            let (mut control, sockets) = (SendAncillaryBuffer::new(&mut space), [socket.as_fd()]);
            control.push(SendAncillaryMessage::ScmRights(&sockets));
            sendmsg(own, &[IoSlice::new(&[0])], &mut control, SendFlags::NOSIGNAL)
                .map_err(Error::of_tracer)?;

            // The kernel leaves the number if the process has no free descriptor.
            let new = thread.pass_descriptor(libc::SYS_recvmsg, channel, to_arg(-1))?;
            thread.take_places(new, old)?;
            thread.inject(libc::SYS_close, &[new])?;
            Ok(())
        })
    }

    /// Connects the thread to the tracer. `pass` gets the thread's descriptor and the tracer's socket.
    fn with_channel<T>(
        &mut self,
        ends: &mut Ends,
        pass: impl FnOnce(&mut Self, u64, &OwnedFd) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let name = ends.name()?;
        let channel = self.new_socket(libc::AF_UNIX)?;
        let connected = self.connect_to(channel, &name).map_err(Error::from);
        let result =
            connected.and_then(|()| ends.accept(self.process)).and_then(|own| pass(self, channel, &own));
        self.inject(libc::SYS_close, &[channel])?;
        result
    }

    /// Calls `sendmsg` or `recvmsg` for one byte and one descriptor. Returns the descriptor.
    fn pass_descriptor(&mut self, number: i64, channel: u64, fd: u64) -> std::io::Result<u64> {
        const CONTROL_BYTES: u64 = DESCRIPTOR + size_of::<i32>() as u64 - CONTROL;

        let header = self.call().scratch();
        let kind = to_arg(libc::SOL_SOCKET) | to_arg(libc::SCM_RIGHTS) << 32;
        memory::write_words(
            self.tid,
            header,
            [0, 0, header + VECTOR, 1, header + CONTROL, DATA - CONTROL, 0],
        );
        memory::write_words(self.tid, header + VECTOR, [header + DATA, 1, CONTROL_BYTES, kind, fd]);
        self.inject(number, &[channel, header, 0])?;
        Ok(memory::read_u32(self.tid, header + DESCRIPTOR).into())
    }
}
