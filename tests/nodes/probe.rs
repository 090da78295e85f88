//! An echo node that uses all that `Context` and `Handle` offer at each start, and logs what it observes.
//!
//! No observation depends on exact times or random numbers, so a simulation and a process have to log the same lines.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use messenger::kv::{Kv, Lin};
use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Duration, Handle, Handler, Policy, Request, RpcError};

const MOMENT: Duration = Duration::from_millis(50);

#[derive(Default)]
struct Probe {
    /// The date and a random number of each earlier start.
    starts: Vec<(SystemTime, u64)>,
    events: Vec<&'static str>,
}

fn observe(name: &str, value: impl Debug) {
    log::info!("probe {name}: {value:?}");
}

impl Handler for Probe {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        if cx.id() != "n0" {
            return;
        }
        self.observe_start(cx).expect("the record is valid");

        cx.after(MOMENT, |this, _| this.events.push("after"));
        let cancelled = cx.after(MOMENT, |this, _| this.events.push("cancelled timer"));
        observe("cancel", [cx.cancel(cancelled), cx.cancel(cancelled)]);
        cx.every(MOMENT * 2, |this, _| this.events.push("every"));
        cx.remote().run(|this, _| this.events.push("remote")).expect("the queue is empty");
        start_calls(cx).expect("the messages are valid");
        cx.spawn(observe_task).expect("no other task runs");
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            "ping" => cx.reply(request, "ping_ok").send(),
            "later" => {
                let client = cx.defer(request);
                cx.after(MOMENT / 5, |_, cx| cx.answer(client, "later_ok").send().expect("it is valid"));
                Ok(())
            }
            "forward" => {
                let client = cx.defer(request);
                Ok(cx.forward("n0", request.required("inner")?)?.then(|_, _, cx| {
                    cx.answer_error(client, &RpcError::precondition_failed("forwarded"));
                })?)
            }
            "wait" => cx.wait(request, async |_| Ok(Answer::new("wait_ok"))),
            "note" => {
                observe("note", (cx.id(), request.src()));
                Ok(())
            }
            "dropped" => {
                drop(cx.defer(request));
                Ok(())
            }
            "ignored" => Ok(()),
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.starts.extend(parse_record::<Vec<(SystemTime, u64)>>(record)?);
        Ok(())
    }
}

impl Probe {
    fn observe_start(&mut self, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let (date, number) = (cx.date(), cx.rng().u64(..));
        observe("earlier starts", self.starts.len());
        observe(
            "ids",
            (cx.own_id(), cx.peers().collect::<Vec<_>>(), cx.cluster().nodes(), cx.cluster().majority()),
        );
        observe("seconds of now", cx.now().as_micros() / 1_000_000);
        observe("seconds of elapsed", cx.elapsed().as_micros() / 1_000_000);
        observe("years of the date", date.duration_since(UNIX_EPOCH).map(|span| span.as_secs() / 31_557_600));
        for &(earlier_date, earlier_number) in &self.starts {
            observe(
                "seconds since a start",
                date.duration_since(earlier_date).map(|span| span.as_secs_f64().round()),
            );
            observe("the same random number", number == earlier_number);
        }
        observe("calls", (cx.pending_calls(), cx.room_for_calls()));
        observe("trace", cx.trace(9).iter().map(|entry| &entry.kind).collect::<Vec<_>>());
        observe("responses", cx.summary().answered);
        observe("chaos", cx.chaos().stats());

        cx.snapshot_with(&self.starts)?;
        cx.persist_with(&[(date, number)])
    }
}

/// Each call starts when the previous one has ended, so that the lines have one order.
fn start_calls(cx: &mut Context<'_, Probe>) -> Result<(), RpcError> {
    let cancelled = cx.call("n1", "ping").start(|_, _, _| observe("cancelled call", ()))?;
    observe("cancel_call", cx.cancel_call(cancelled));
    cx.call("n1", "ping").forget()?;
    cx.call("n1", "later").then(|_, outcome, cx| {
        observe("then", outcome.map(|reply| reply.body.kind.to_string()));
        cx.quorum("wait").then(|_, votes, cx| {
            observe("quorum with a callback", votes.map(|votes| votes.accepted.len()).ok());
            cx.broadcast("note").send().expect("it is valid");
        });
    })?;
    Ok(())
}

async fn observe_task(node: Handle<Probe>) -> Result<(), RpcError> {
    node.until(|this| this.events.contains(&"every")).await;
    observe("events", node.with(|this, _| this.events.clone()).await);

    for (peer, kind) in [("n1", "ping"), ("n0", "ping"), ("n1", "dropped"), ("n1", "other"), ("n9", "ping")] {
        observe("call", node.call(peer, kind).await.map(|reply| reply.attempts));
    }
    node.with(|_, cx| cx.message("n0", "note").send()).await?;
    let inner = BTreeMap::from([("type", "ping")]);
    observe("forward", node.call("n1", "forward").field("inner", inner).await.err());
    observe("retries", node.call("n1", "ignored").policy(Policy::repeat(2, MOMENT)).await.err());
    observe("timeout", node.timeout(MOMENT, node.call("n1", "ignored")).await.err());
    let votes = node.quorum("ping").await?;
    observe("quorum", votes.accepted.into_iter().map(|(voter, _)| voter).collect::<BTreeSet<_>>());
    observe("service", Kv::<Lin, _>::new(&node).update("starts", 0, |starts| starts + 1).await);
    observe("blocking", node.blocking(|| 6 * 7).await);

    let sleep = |node: Handle<Probe>| async move {
        node.sleep(MOMENT).await;
        Ok(7)
    };
    let (kept, cancelled) = node.with(move |_, cx| (cx.start_task(sleep), cx.start_task(sleep))).await;
    let (kept, cancelled) = (kept?, cancelled?);
    cancelled.cancel();
    observe("tasks", (kept.await, cancelled.await));

    // The test sets the clock forward during this sleep.
    let read_clocks = |_: &mut Probe, cx: &mut Context<'_, Probe>| (cx.now(), cx.date());
    let before = node.with(read_clocks).await;
    node.sleep(Duration::from_secs(2)).await;
    let after = node.with(read_clocks).await;
    let date_span = after.1.duration_since(before.1).map(|span| span.as_secs_f64().round());
    observe("seconds of a sleep", ((after.0 - before.0).as_secs_f64().round(), date_span));
    Ok(())
}

fn main() -> ExitCode {
    messenger::main(Probe::default)
}
