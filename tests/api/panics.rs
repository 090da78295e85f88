//! A panic of a node fails a simulated test.

use messenger::workbench::workload::echo::Echo;
use messenger::workbench::{Settings, Verdict, simulate};
use messenger::{Context, Duration, Handler, Policy, Request, RpcError};

const SECOND: Duration = Duration::from_secs(1);

/// A correct echo node, whose n1 also starts this code.
struct Starting(fn(&mut Context<'_, Self>));

impl Handler for Starting {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        if cx.id() == "n1" {
            self.0(cx);
        }
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "elected" => two_leaders(),
            "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            _ => Ok(()),
        }
    }
}

const PANIC_LINE: u32 = line!() + 3;

fn two_leaders() -> ! {
    panic!("two leaders\nin one term")
}

#[track_caller]
fn assert_fails(start: fn(&mut Context<'_, Starting>)) {
    let results = simulate(&Echo, Settings::default(), || Starting(start)).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);

    let failure = results.failure.unwrap();
    assert_eq!((failure.node, failure.at.as_micros() / 1000), (1, 1000));
    let expected = format!("panic at {}:{PANIC_LINE}:5: two leaders in one term", file!());
    assert!(failure.reason.ends_with(&expected), "{}", failure.reason);
}

#[test]
fn a_panic_in_the_handler_of_a_message_between_nodes() {
    assert_fails(|cx| _ = cx.after(SECOND, |_, cx| cx.message("n1", "elected").send().unwrap()));
}

#[test]
fn a_panic_in_a_timer() {
    assert_fails(|cx| _ = cx.every(SECOND, |_, _| two_leaders()));
}

#[test]
fn a_panic_in_a_callback() {
    assert_fails(|cx| {
        cx.call("n0", "ignored").policy(Policy::once(SECOND)).then(|_, _, _| two_leaders()).unwrap();
    });
}

#[test]
fn a_panic_in_a_task() {
    assert_fails(|cx| {
        let task = cx.spawn(async |node| {
            node.sleep(SECOND).await;
            two_leaders()
        });
        task.unwrap();
    });
}

/// The task panics too, because its command has no result.
#[test]
fn a_panic_in_a_command_of_a_task() {
    assert_fails(|cx| {
        let task = cx.spawn(async |node| {
            node.sleep(SECOND).await;
            node.with(|_, _| two_leaders()).await
        });
        task.unwrap();
    });
}

#[test]
fn a_panic_in_a_blocking_closure_whose_result_is_not_used() {
    assert_fails(|cx| {
        let task = cx.spawn(async |node| {
            node.sleep(SECOND).await;
            let _ = node.timeout(Duration::ZERO, node.blocking(|| two_leaders())).await;
            Ok(())
        });
        task.unwrap();
    });
}

#[test]
fn a_panic_that_the_handler_catches_is_no_failure() {
    let catching = || Starting(|_| assert!(std::panic::catch_unwind(|| two_leaders()).is_err()));
    assert_eq!(simulate(&Echo, Settings::default(), catching).unwrap().verdict, Verdict::Valid);
}
