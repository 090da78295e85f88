//! A peer with tokio: one thread, and a task and a timeout for each request.
//!
//! Stdin has to be a pipe, and the second line has to wait for `init_ok`.

use std::cell::{OnceCell, RefCell, RefMut};
use std::collections::HashMap;
use std::io;
use std::os::fd::AsFd as _;
use std::rc::Rc;

use foldhash::fast::RandomState;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::{Notify, oneshot};
use tokio::task::spawn_local;
use tokio::time::timeout;
use traffic::state::TIMEOUT;

use crate::bodies::Call;
use crate::input::Input;
use crate::libraries::{Envelope, Library, Result, Traffic};
use crate::output::{Client, ClientId, Output};

/// Number of tasks that run between two polls for events. With the default, a batch takes more system calls.
const EVENT_INTERVAL: u32 = 1024;

#[derive(Default)]
struct Node<L> {
    id: OnceCell<Box<str>>,
    pending: RefCell<HashMap<u64, oneshot::Sender<i64>, RandomState>>,
    out: RefCell<Output<L>>,
    has_output: Notify,
}

pub fn run<L: Library>() -> Result<()> {
    let mut builder = Builder::new_current_thread();
    let runtime = builder.enable_all().event_interval(EVENT_INTERVAL).build_local(LocalOptions::default())?;
    runtime.block_on(async {
        let mut node = Rc::new(Node::<L>::default());
        let mut input = Input::init(&mut node.out.borrow_mut())?;
        let mut stdin = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
        spawn_local(Rc::clone(&node).write());
        loop {
            let count = stdin.read(input.room()).await?;
            if count == 0 {
                return Ok(());
            }
            input.handle::<_, Call<'_>>(count, &mut node)?;
        }
    })
}

impl<L: Library> Node<L> {
    /// Writes the output. The tasks that are ready run first, so a batch takes one write.
    async fn write(self: Rc<Self>) {
        loop {
            self.has_output.notified().await;
            self.out.borrow_mut().flush().expect("stdout is open");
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

    async fn fetch(&self, client: Client<'_>, key: u64) -> Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.pending.borrow_mut().insert(self.out.borrow().next_msg_id, sender);
        self.out().read(client.node, key)?;

        let value = timeout(TIMEOUT.into(), receiver).await??;
        self.out().fetch_ok(client, value)
    }
}

impl<L: Library> Traffic<Rc<Node<L>>> for Call<'_> {
    type Body<'a> = Call<'a>;

    #[inline(always)]
    fn handle(Envelope { src, dest, body }: Envelope<'_, Call<'_>>, node: &mut Rc<Node<L>>) -> Result<()> {
        let Call { r#type, msg_id, key, in_reply_to, value } = body;
        match r#type {
            "fetch_async" => {
                node.id.get_or_init(|| dest.into());
                let (node, id) = (Rc::clone(node), ClientId::new(src));
                spawn_local(async move {
                    let client = Client { id: id.as_str(), node: node.id.get().expect("it is set"), msg_id };
                    node.fetch(client, key).await.expect("the input has the response");
                });
                Ok(())
            }
            "read_ok" => {
                let sender = node.pending.borrow_mut().remove(&in_reply_to).ok_or("no such call")?;
                sender.send(value).map_err(|_| "the call has timed out".into())
            }
            other => Err(format!("unknown type: {other}").into()),
        }
    }
}
