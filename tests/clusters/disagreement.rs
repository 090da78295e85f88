//! `agree!` in simulated nodes.

use messenger::messages::echo::{Reply, Request};
use messenger::workbench::workload::echo::Echo;
use messenger::workbench::{Results, Settings, Verdict, simulate};
use messenger::{agree, handler_fn};

/// Tests two nodes, each of which reports the key and value for its number.
fn test(report: fn(u8) -> (String, u8)) -> Results {
    let mut started = 0;
    let node = || {
        let (key, value) = report(started);
        started += 1;
        handler_fn(move |request, cx| {
            agree!(key, value);
            let Request::Echo { echo } = request.parse()?;
            cx.reply_with(request, &Reply::EchoOk { echo })
        })
    };
    simulate(&Echo, Settings { nodes: 2, ..Settings::default() }, node).unwrap()
}

#[test]
fn equal_values_and_different_keys_are_valid() {
    assert_eq!(test(|_| ("leader".to_owned(), 1)).verdict, Verdict::Valid);
    assert_eq!(test(|node| (format!("term: {node}"), node)).verdict, Verdict::Valid);
}

#[test]
fn different_values_for_a_key_end_the_test() {
    let results = test(|node| ("leader of term 7".to_owned(), node));
    assert_eq!(results.verdict, Verdict::Invalid);

    let reason = results.failure.unwrap().reason;
    let parts = ["disagreement on leader of term 7: ", "n0 reported 0 at ", "n1 reported 1 at "];
    assert!(parts.iter().all(|part| reason.contains(part)), "{reason}");
}
