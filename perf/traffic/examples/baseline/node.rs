//! The parts of a node, and its loop.

use crate::body::Traffic;
use crate::calls::Calls;
use crate::input::Input;
use crate::library::Library;
use crate::output::Output;

pub struct Node<L, State, Call> {
    pub state: State,
    pub calls: Calls<Call>,
    pub out: Output<L>,
}

impl<L: Library, State, Call> Node<L, State, Call> {
    /// Handles messages until the input ends.
    #[inline(never)]
    pub fn run<T: Traffic<Self>>(state: State) {
        let (mut input, out) = Input::<L>::init();
        let mut node = Self { state, calls: Calls::new(), out };
        loop {
            if input.handle::<Self, T>(&mut node) {
                node.calls.remove_old_deadlines();
                node.out.flush();
            }

            node.calls.wait();
            if !input.read() {
                return;
            }
        }
    }

    /// Ends the message in the output as a call with a timeout.
    #[inline(always)]
    pub fn end_call(&mut self, call: Call) {
        self.calls.insert(self.out.next_msg_id, call);
        self.out.end();
    }
}
