//! Five forms of a counter whose sum is in `lin-kv`.

use messenger::kv::{Kv, Lin};
use messenger::node::Deferred;
use messenger::{Answer, Duration, ErrorCode, Request, Result};

use crate::Cx;
use crate::messages::{Number, Outgoing};

const KEY: &str = "sum";
const TIMEOUT: Duration = Duration::from_secs(5);

pub fn add(delta: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        Kv::<Lin, _>::new(&node).update(KEY, 0, |sum: &i64| sum + delta).await?;
        Ok(Answer::with(&Outgoing::AddOk))
    })
}

pub fn read(request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let value = Kv::<Lin, _>::new(&node).read_or(KEY, 0).await?;
        Ok(Answer::with(&Outgoing::ReadOk { value }))
    })
}

/// Awaits each call, without [`Kv`].
pub fn add_directly(delta: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        loop {
            let Number { value } = node.call_with("lin-kv", &Outgoing::Read { key: KEY }).await?.parse()?;
            let cas = cas(value, delta);
            match node.call_with("lin-kv", &cas).await {
                Ok(_) => return Ok(Answer::with(&Outgoing::AddOk)),
                Err(error) if error.code() == ErrorCode::PRECONDITION_FAILED => {}
                Err(error) => return Err(error.into()),
            }
        }
    })
}

pub fn read_directly(request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let Number { value } = node.call_with("lin-kv", &Outgoing::Read { key: KEY }).await?.parse()?;
        Ok(Answer::with(&Outgoing::ReadOk { value }))
    })
}

/// Also stores the new sum in the handler.
pub fn add_with_state(delta: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let sum = Kv::<Lin, _>::new(&node).update(KEY, 0, |sum: &i64| sum + delta).await?;
        node.state(|this| this.cache = sum);
        Ok(Answer::with(&Outgoing::AddOk))
    })
}

/// Responds with at least the sum that the handler stores.
pub fn read_with_state(request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let value = Kv::<Lin, _>::new(&node).read_or(KEY, 0).await?;
        let value = node.state(|this| this.cache.max(value));
        Ok(Answer::with(&Outgoing::ReadOk { value }))
    })
}

pub fn add_with_timeout(delta: i64, request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let kv = Kv::<Lin, _>::new(&node);
        node.timeout(TIMEOUT, kv.update(KEY, 0, |sum: &i64| sum + delta)).await??;
        Ok(Answer::with(&Outgoing::AddOk))
    })
}

pub fn read_with_timeout(request: &Request, cx: &mut Cx) -> Result {
    cx.wait(request, async move |node| {
        let kv = Kv::<Lin, _>::new(&node);
        let value = node.timeout(TIMEOUT, kv.read_or(KEY, 0)).await??;
        Ok(Answer::with(&Outgoing::ReadOk { value }))
    })
}

/// Reads the sum, and adds `delta` if there is one. If a later call cannot be sent, the client gets error 13.
pub fn with_callbacks(delta: Option<i64>, later: Deferred, cx: &mut Cx) -> Result {
    cx.call_with("lin-kv", &Outgoing::Read { key: KEY }).then(move |_, outcome, cx| {
        let value = match outcome.and_then(|reply| reply.parse()) {
            Ok(Number { value }) => value,
            Err(error) => return cx.answer_error(later, &error.into()),
        };
        let Some(delta) = delta else {
            return cx.answer_with(later, &Outgoing::ReadOk { value }).expect("it is JSON");
        };
        let _ = cx.call_with("lin-kv", &cas(value, delta)).then(move |_, outcome, cx| match outcome {
            Ok(_) => cx.answer_with(later, &Outgoing::AddOk).expect("it is JSON"),
            Err(error) if error.code() == ErrorCode::PRECONDITION_FAILED => {
                let _ = with_callbacks(Some(delta), later, cx);
            }
            Err(error) => cx.answer_error(later, &error.into()),
        });
    })?;
    Ok(())
}

fn cas(sum: i64, delta: i64) -> Outgoing {
    Outgoing::Cas { key: KEY, from: sum, to: sum + delta, create_if_not_exists: true }
}
