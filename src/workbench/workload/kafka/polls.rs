//! The two values that most polls have: the request, and the result without messages.

use std::sync::LazyLock;

use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;

/// From this number of expected operations on, polls share the memory of their values. Smaller tests have a
/// [`Data::List`], which programs for released versions can match.
const SHARED_FROM: f64 = 500_000.0;

/// Creates the values of polls.
#[derive(Clone, Copy, Debug)]
pub(super) struct Polls {
    are_shared: bool,
}

impl Polls {
    pub(super) fn new(settings: &Settings) -> Self {
        let seconds = std::time::Duration::from(settings.time_limit).as_secs_f64();
        Self { are_shared: settings.rate.is_some_and(|rate| rate * seconds >= SHARED_FROM) }
    }

    pub(super) fn request(self) -> Operation {
        static POLL: LazyLock<[Data; 1]> = LazyLock::new(|| [Data::List(vec!["poll".into()])]);
        let value = if self.are_shared { Data::Constant(&*POLL) } else { Data::List(POLL.to_vec()) };
        Operation::new("poll", value)
    }

    pub(super) fn result(self, messages: Data) -> Data {
        static EMPTY: LazyLock<[Data; 1]> =
            LazyLock::new(|| [Data::List(vec!["poll".into(), Data::Map(Vec::new())])]);
        if self.are_shared && messages == Data::Map(Vec::new()) {
            return Data::Constant(&*EMPTY);
        }
        Data::List(vec![Data::List(vec!["poll".into(), messages])])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Duration;

    #[test]
    fn a_large_test_shares_equal_values() {
        let [small, large] = [SHARED_FROM - 1.0, SHARED_FROM].map(|rate| {
            let time_limit = Duration::from_secs(1);
            let polls = Polls::new(&Settings { rate: Some(rate), time_limit, ..Settings::default() });
            let messages = vec![("7".into(), Data::Pairs(vec![0, 1]))];
            [polls.request().value, polls.result(Data::Map(Vec::new())), polls.result(Data::Map(messages))]
        });
        assert_eq!(small, large);
        assert!(matches!(small, [Data::List(_), Data::List(_), Data::List(_)]));
        assert!(matches!(large, [Data::Constant(_), Data::Constant(_), Data::List(_)]));
    }
}
