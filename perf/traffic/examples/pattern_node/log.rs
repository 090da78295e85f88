//! Logs of the `kafka` workload. Each log is one value in `lin-kv`.

use std::collections::BTreeMap;

use messenger::kv::{Cas, Kv, Lin};
use messenger::{Answer, Request, Result};

use crate::Cx;
use crate::messages::Outgoing;

pub fn send(key: String, msg: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let kv = Kv::<Lin, _>::new(&node);
        loop {
            let mut log: Vec<i64> = kv.read_or(&key, Vec::new()).await?;
            let offset = log.len();
            log.push(msg);
            if kv.try_cas_or_create(&key, &log[..offset], &log).await? == Cas::Swapped {
                return Ok(Answer::with(&Outgoing::SendOk { offset }));
            }
        }
    })
}

pub fn poll(offsets: BTreeMap<String, usize>, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let kv = Kv::<Lin, _>::new(&node);
        let mut msgs = BTreeMap::new();
        for (key, from) in offsets {
            let log: Vec<i64> = kv.read_or(&key, Vec::new()).await?;
            msgs.insert(key, log.into_iter().enumerate().skip(from).collect());
        }
        Ok(Answer::with(&Outgoing::PollOk { msgs }))
    })
}
