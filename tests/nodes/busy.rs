//! A node whose timers, remote commands and responses can each fill the output.
//!
//! `start` starts `count` endless chains of timers, and as many of commands. Each step sends a message of about 4 KiB.

use messenger::{Context, Duration, Handler, Request, Result};

struct Busy {
    padding: String,
    time_per_request: Duration,
}

impl Busy {
    fn on_timer(&mut self, cx: &mut Context<Self>) {
        cx.message("n2", "timer").field("padding", &self.padding).send().unwrap();
        cx.after(Duration::ZERO, Self::on_timer);
    }

    fn on_command(&mut self, cx: &mut Context<Self>) {
        cx.message("n2", "command").field("padding", &self.padding).send().unwrap();
        cx.remote().run(Self::on_command).unwrap();
    }
}

impl Handler for Busy {
    fn on_request(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        if request.kind() != "start" {
            std::thread::sleep(self.time_per_request.into());
            return cx.reply(request, "response").field("padding", &self.padding).send();
        }
        self.time_per_request = Duration::from_micros(request.field("micros")?);
        for _ in 0..request.field::<u64>("count")? {
            cx.after(Duration::ZERO, Self::on_timer);
            cx.remote().run(Self::on_command).unwrap();
        }
        Ok(())
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Busy { padding: "x".repeat(4096), time_per_request: Duration::ZERO })
}
