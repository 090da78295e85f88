//! The order in which a node drops the values of its user, as the documentation of `Node` states it.

use std::cell::RefCell;
use std::future::pending;

use messenger::{Config, Context, Duration, Handler, Request, Result, at_init};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

thread_local!(static DROPPED: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) });

struct Named(&'static str);

impl Drop for Named {
    fn drop(&mut self) {
        DROPPED.with_borrow_mut(|dropped| dropped.push(self.0));
    }
}

impl Handler for Named {
    fn on_request(&mut self, _: &Request, cx: &mut Context<Self>) -> Result {
        let [timer, call, task] = ["timer", "call", "task"].map(Named);
        cx.after(Duration::from_secs(9), |_, _| drop(timer));
        cx.call("n2", "read").then(|_, _, _| drop(call))?;
        cx.spawn(async |node| {
            assert_eq!(node.id(), "n1");
            pending::<()>().await;
            drop(task);
            Ok(())
        })
    }
}

fn drop_order(handler: impl Handler) -> Vec<&'static str> {
    let mut cluster = n1(handler, Config::default());
    cluster.receive("c1", json!({"type": "start"}));
    assert!(DROPPED.take().is_empty());
    drop(cluster);
    DROPPED.take()
}

#[test]
fn tasks_are_dropped_first_and_the_handler_last() {
    let expected = ["task", "call", "timer", "handler"];
    assert_eq!(drop_order(Named("handler")), expected);
    assert_eq!(drop_order(at_init(|_| Named("handler"))), expected);
}
