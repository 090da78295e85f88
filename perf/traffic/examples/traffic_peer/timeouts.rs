//! A peer that has a timeout for each call.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::io::{self, Read as _};
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use rustix::event::{PollFd, PollFlags, poll};
use traffic::state::TIMEOUT;

use crate::bodies::Call;
use crate::input::Input;
use crate::libraries::{Envelope, Library, Result, Traffic};
use crate::output::{Client, ClientId, Output};

#[derive(Default)]
struct Node<L> {
    /// The client and the `msg_id` of the request that waits for each call.
    pending: HashMap<u64, (ClientId, u64), RandomState>,
    /// Deadlines and their calls. A response leaves its entry here, which is faster than a removal from a `BTreeSet`.
    deadlines: BinaryHeap<Reverse<(u64, u64)>>,
    /// The time of the last read. All times are microseconds since the start.
    now: u64,
    out: Output<L>,
}

pub fn run<L: Library>() -> Result<()> {
    let started = Instant::now();
    let mut node = Node::<L>::default();
    let mut input = Input::init(&mut node.out)?;
    loop {
        let has_input = node.wait()?;
        let count = if has_input { io::stdin().read(input.room())? } else { 0 };
        if has_input && count == 0 {
            return Ok(());
        }

        node.now = started.elapsed().as_micros().try_into()?;
        input.handle::<_, Call<'_>>(count, &mut node)?;
        node.expire()?;
        node.out.flush()?;
    }
}

impl<L: Library> Node<L> {
    /// Returns `false` if the next deadline passes without input. Without a deadline, the read itself waits.
    fn wait(&self) -> Result<bool> {
        let Some(Reverse((deadline, _))) = self.deadlines.peek() else { return Ok(true) };
        let timeout = Duration::from_micros(deadline - self.now).try_into()?;
        Ok(poll(&mut [PollFd::new(&io::stdin(), PollFlags::IN)], Some(&timeout))? > 0)
    }

    /// Fails if a call has timed out. Removes the deadlines of completed calls when they are the majority.
    fn expire(&mut self) -> Result<()> {
        if self.deadlines.len() > 2 * self.pending.len() {
            self.deadlines.retain(|Reverse((_, call))| self.pending.contains_key(call));
        }

        while let Some(&Reverse((deadline, call))) = self.deadlines.peek()
            && deadline <= self.now
        {
            self.deadlines.pop();
            if self.pending.contains_key(&call) {
                return Err(format!("call {call} timed out").into());
            }
        }
        Ok(())
    }
}

impl<L: Library> Traffic<Node<L>> for Call<'_> {
    type Body<'a> = Call<'a>;

    #[inline(always)]
    fn handle(Envelope { src, dest, body }: Envelope<'_, Call<'_>>, node: &mut Node<L>) -> Result<()> {
        match body.r#type {
            "fetch" => {
                let call = node.out.next_msg_id;
                node.pending.insert(call, (ClientId::new(src), body.msg_id));
                node.deadlines.push(Reverse((node.now + TIMEOUT.as_micros(), call)));
                node.out.read(dest, body.key)
            }
            "read_ok" => {
                let (client, msg_id) = node.pending.remove(&body.in_reply_to).ok_or("no such call")?;
                node.out.fetch_ok(Client { id: client.as_str(), node: dest, msg_id }, body.value)
            }
            other => Err(format!("unknown type: {other}").into()),
        }
    }
}
