//! A node with tokio: one thread, and a task and a timeout for each request. Stdin has to be a pipe.

use std::cell::{RefCell, RefMut};
use std::rc::Rc;

use rustix::stdio::stdin;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::{Notify, oneshot};
use tokio::task::spawn_local;
use tokio::time::timeout;
use traffic::state::TIMEOUT;

use super::bodies::Call;
use crate::body::{Traffic, unknown_type};
use crate::calls::{Table, Waiter};
use crate::input::Input;
use crate::library::Library;
use crate::output::{Client, Output};

/// Number of tasks that run between two polls for events. With the default, a batch takes more system calls.
const EVENT_INTERVAL: u32 = 1024;

struct Node<L> {
    pending: RefCell<Table<oneshot::Sender<i64>>>,
    out: RefCell<Output<L>>,
    has_output: Notify,
}

pub fn run<L: Library>() {
    let mut builder = Builder::new_current_thread();
    builder.enable_all().event_interval(EVENT_INTERVAL);
    builder.build_local(LocalOptions::default()).unwrap().block_on(async {
        let (mut input, out) = Input::<L>::init();
        let mut pipe = pipe::Receiver::from_owned_fd(stdin().try_clone_to_owned().unwrap()).unwrap();
        let mut node =
            Rc::new(Node { pending: RefCell::default(), out: RefCell::new(out), has_output: Notify::new() });
        spawn_local(Rc::clone(&node).write());
        loop {
            input.handle::<_, Call<'_>>(&mut node);

            let count = pipe.read(input.room()).await.unwrap();
            if !input.advance(count) {
                return;
            }
        }
    });
}

impl<L: Library> Node<L> {
    /// Writes the output. The tasks that are ready run first, so a batch takes one write.
    async fn write(self: Rc<Self>) {
        loop {
            self.has_output.notified().await;
            self.out.borrow_mut().flush();
        }
    }

    /// Returns the output for a message, and wakes the task that writes it.
    fn out(&self) -> RefMut<'_, Output<L>> {
        let out = self.out.borrow_mut();
        if out.is_empty() {
            self.has_output.notify_one();
        }
        out
    }

    async fn fetch(self: Rc<Self>, waiter: Waiter, key: u64) {
        let (sender, receiver) = oneshot::channel();
        let msg_id = self.out().read(key);
        self.pending.borrow_mut().insert(msg_id, sender);

        let value = timeout(TIMEOUT.into(), receiver).await.expect("a call timed out").unwrap();
        self.out().fetch_ok(waiter.client(), value);
    }
}

impl<L: Library> Traffic<Rc<Node<L>>> for Call<'_> {
    type Body<'a> = Call<'a>;

    #[inline(always)]
    fn handle(body: Call<'_>, src: &[u8], node: &mut Rc<Node<L>>) {
        let Call { r#type, msg_id, key, in_reply_to, value } = body;
        match r#type {
            "fetch_async" => {
                spawn_local(Rc::clone(node).fetch(Waiter::new(Client { name: src, msg_id }), key));
            }
            "read_ok" => {
                let sender = node.pending.borrow_mut().remove(&in_reply_to).expect("the call is pending");
                sender.send(value).expect("a call timed out");
            }
            other => unknown_type(other),
        }
    }
}
