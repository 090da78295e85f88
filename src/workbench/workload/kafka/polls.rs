//! The two values that most polls have: the request, and the result without messages. All polls share their memory.

use std::sync::LazyLock;

use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;

pub(super) fn request() -> Operation {
    static POLL: LazyLock<[Data; 1]> = LazyLock::new(|| [Data::List(vec!["poll".into()])]);
    Operation::new("poll", Data::Constant(&*POLL))
}

pub(super) fn result(messages: Data) -> Data {
    static EMPTY: LazyLock<[Data; 1]> =
        LazyLock::new(|| [Data::List(vec!["poll".into(), Data::Map(Vec::new())])]);
    if messages == Data::Map(Vec::new()) {
        return Data::Constant(&*EMPTY);
    }
    Data::List(vec![Data::List(vec!["poll".into(), messages])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_polls_with_messages_have_their_own_memory() {
        let messages = vec![("7".into(), Data::Pairs(vec![0, 1]))];
        let values = [request().value, result(Data::Map(Vec::new())), result(Data::Map(messages))];
        assert!(matches!(values, [Data::Constant(_), Data::Constant(_), Data::List(_)]));
    }
}
