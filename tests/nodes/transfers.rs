//! Two accounts that are saved at the end of each turn. A transfer can panic between its withdrawal and its deposit.

use std::mem;

use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Duration, Handler, Policy, Request, Result};

#[expect(clippy::struct_excessive_bools, reason = "each one plants a fault")]
pub(crate) struct Bank {
    balances: [i64; 2],
    is_changed: bool,
    panics_at_turn_end: bool,
    panics_at_shutdown: bool,
    is_refused_at_turn_end: bool,
}

impl Bank {
    pub(crate) const fn new() -> Self {
        Self {
            balances: [100, 0],
            is_changed: false,
            panics_at_turn_end: false,
            panics_at_shutdown: false,
            is_refused_at_turn_end: false,
        }
    }

    const fn withdraw(&mut self) {
        self.balances[0] -= 1;
        self.is_changed = true;
    }

    fn withdraw_and_panic(&mut self) {
        self.withdraw();
        panic!("no such account");
    }

    /// Makes half of a transfer in this step of a turn.
    fn fail_in(&mut self, step: &str, request: &Request, cx: &mut Context<Self>) -> Result {
        let soon = Duration::from_millis(1);
        match step {
            "handler" => self.withdraw_and_panic(),
            "response" => {
                cx.reply(request, "transfer_ok").send()?;
                self.withdraw_and_panic();
            }
            "record" => {
                self.withdraw();
                cx.snapshot_with(&self.balances)?;
                self.withdraw_and_panic();
            }
            "timer" => drop(cx.after(soon, |this, _| this.withdraw_and_panic())),
            "callback" => {
                let call = cx.call("n2", "deposit").policy(Policy::repeat(1, soon));
                call.then(|this, _, _| this.withdraw_and_panic())?;
            }
            "command" => cx.remote().run(|this, _| this.withdraw_and_panic()).unwrap(),
            "turn_end" => {
                self.panics_at_turn_end = true;
                cx.reply(request, "transfer_ok").send()?;
            }
            "early" => panic!("no such account"),
            "refusal after the response" => {
                cx.reply(request, "transfer_ok").send()?;
                cx.snapshot_with(&f64::INFINITY)?;
            }
            "refusal at the turn's end" => {
                self.is_refused_at_turn_end = true;
                cx.reply(request, "transfer_ok").send()?;
            }
            "shutdown" => self.panics_at_shutdown = true,
            _ => {
                let step = step.to_owned();
                cx.wait(request, async move |node| {
                    node.state(Self::withdraw);
                    match &*step {
                        "task" => panic!("no such account"),
                        "closure" => node.with(|_, _| panic!("no such account")).await,
                        _ => node.until(|_| panic!("no such account")).await,
                    }
                    Ok(Answer::new("transfer_ok"))
                })?;
            }
        }
        Ok(())
    }
}

impl Handler for Bank {
    fn on_request(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        if request.kind() == "read" {
            return cx.reply(request, "read_ok").field("balances", self.balances).send();
        }
        let step: String = request.field("panic")?;
        if step != "never" {
            return self.fail_in(&step, request, cx);
        }

        self.withdraw();
        self.balances[1] += 1;
        cx.reply(request, "transfer_ok").send()
    }

    fn on_turn_end(&mut self, cx: &mut Context<Self>) {
        if mem::take(&mut self.panics_at_turn_end) {
            self.withdraw_and_panic();
        }
        if mem::take(&mut self.is_changed) {
            cx.snapshot_with(&self.balances).expect("numbers are JSON");
        }
        if self.is_refused_at_turn_end {
            _ = cx.snapshot_with(&f64::INFINITY);
            _ = cx.persist_with(&self.balances);
        }
    }

    fn on_shutdown(&mut self, _: &mut Context<Self>) {
        if self.panics_at_shutdown {
            self.withdraw_and_panic();
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.balances = parse_record(record)?;
        Ok(())
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Bank::new())
}
