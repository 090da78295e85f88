//! Pictures of logs: the offsets of a broken key, and how far clients were behind.

mod charts;
mod grid;

use crate::workbench::checker::kafka::{History, KafkaResults};
use crate::workbench::history::Names;
use crate::workbench::workload::contract::Picture;

pub(super) fn draw(history: &History, results: &KafkaResults, names: &Names) -> Vec<Picture> {
    let mut pictures = grid::broken_keys(history, results, names);
    pictures.extend(charts::unseen(results));
    pictures.extend(charts::lags(&results.lags_by_process, "client", |lag| {
        grid::client_name(lag.process, names)
    }));
    pictures.extend(charts::lags(&results.lags_by_key, "key", |lag| {
        format!("key {}", results.key_name(lag.key))
    }));
    pictures
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::checker::kafka::{self, Action, Commit, LogOperation, Payload, Start};
    use crate::workbench::checker::{Completion, Interval};

    #[test]
    fn clients_and_times_have_their_names() {
        let mut names = Names::of_clients([(7, 12)].into());
        names.events = vec![(48, None)];

        let mut history = History::default();
        let key = history.key("k");
        let [first, second, third] = [1, 2, 3].map(|value| history.message(key, Payload::Integer(value)));
        let actions = [
            Action::Send { message: first, offset: Some(0) },
            Action::Send { message: second, offset: Some(0) },
            Action::Send { message: third, offset: Some(1) },
            Action::Assign { keys: vec![key], start: Start::Zero, committed: Vec::new() },
            Action::Poll { lists: vec![(key, vec![(0, first)])], commit: Commit::default() },
        ];
        for (seconds, action) in (0..).zip(actions) {
            let at = Instant::from_micros(seconds * 1_000_000);
            let interval = Interval { invoked: at, completed: at };
            history.push(LogOperation {
                process: 7,
                node: Some(1),
                interval,
                completion: Completion::Ok,
                action,
            });
        }

        let pictures = draw(&history, &kafka::check(&history, &std::sync::Arc::default()), &names);
        for (file, text) in [("log-k.svg", ">line 48  c12 at n1: send<"), ("lag-by-client.svg", ">c12<")] {
            let svg = &pictures.iter().find(|picture| picture.file == file).expect(file).svg;
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
    }
}
