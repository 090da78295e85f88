//! A node whose requests make it work, allocate, loop, log, panic or signal itself. With the argument `loop`, `main` does not return.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{self, Instant};

use log::info;
use messenger::{Answer, Context, Duration, Handler, Policy, Request, RpcError};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::low_level::raise;

const WORK: time::Duration = time::Duration::from_millis(400);

#[derive(Default)]
struct Misbehaving {
    loops_at_shutdown: bool,
    signals_at_shutdown: bool,
    has_long_shutdown: bool,
}

static SIGNALS_AT_EXIT: AtomicBool = AtomicBool::new(false);

/// Returns after the signal has been handled.
fn signal() {
    raise(SIGTERM).expect("it is a signal");
}

impl Handler for Misbehaving {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "sleep" => {
                sleep(WORK);
                let start = Instant::now();
                return cx.wait(request, async move |node| {
                    node.sleep(Duration::from_millis(300)).await;
                    Ok(Answer::new("sleep_ok").field("millis", start.elapsed().as_millis()))
                });
            }
            "call" => {
                sleep(WORK);
                return cx.wait(request, async |node| {
                    let start = Instant::now();
                    let policy = Policy::repeat(100, Duration::from_millis(100));
                    let policy = Policy { deadline: Duration::from_millis(300), ..policy };
                    let _ = node.call("n2", "read").policy(policy).await;
                    Ok(Answer::new("call_ok").field("millis", start.elapsed().as_millis()))
                });
            }
            "one_way" => cx.message("n2", "vote").send()?,
            "cancelled_call" => {
                let call = cx.call("n2", "vote").start(|_, _, _| ())?;
                cx.cancel_call(call);
            }
            "allocate" => drop(std::hint::black_box(vec![vec![1_u8; 1000]; 6000])),
            "log" => (0..request.integer("count")?).for_each(|number| info!("line {number}")),
            "thread" => thread::spawn(|| info!("from a thread")).join().expect("it does not panic"),
            "panic" => panic_in_the_library(),
            "abort" => panic_twice(),
            "loop" => loop_after("the handler loops"),
            "loop_at_shutdown" => self.loops_at_shutdown = true,
            "long_shutdown" => self.has_long_shutdown = true,
            "signal_twice" => {
                signal();
                match &*request.string("second")? {
                    "handler" => signal(),
                    "shutdown" => self.signals_at_shutdown = true,
                    _ => SIGNALS_AT_EXIT.store(true, Ordering::SeqCst),
                }
            }
            kind => return Err(RpcError::not_supported(kind)),
        }
        cx.reply(request, "done").send()
    }

    fn on_shutdown(&mut self, cx: &mut Context<'_, Self>) {
        info!("shut down");
        if self.has_long_shutdown {
            raise(SIGINT).expect("it is a signal");
            sleep(WORK);
            cx.message("n2", "bye").field("text", "x".repeat(1_000_000)).send().expect("n2 is a peer");
        }
        if self.signals_at_shutdown {
            signal();
        }
        if self.loops_at_shutdown {
            loop_after("the handler loops");
        }
    }
}

#[inline(never)]
fn panic_in_the_library() {
    std::collections::VecDeque::from([1]).swap(0, std::hint::black_box(3));
}

/// A panic during a panic aborts the process.
fn panic_twice() {
    struct Guard;

    impl Drop for Guard {
        fn drop(&mut self) {
            panic!("the second panic");
        }
    }

    let _guard = Guard;
    info!("before the panic");
    panic!("the first panic");
}

fn loop_after(line: &str) -> ! {
    eprintln!("{line}");
    loop {
        thread::park();
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Misbehaving::default())?;
    if SIGNALS_AT_EXIT.load(Ordering::SeqCst) {
        signal();
    }
    info!("run has returned");
    if std::env::args().any(|argument| argument == "loop") {
        loop_after("main loops");
    }
    Ok(())
}
