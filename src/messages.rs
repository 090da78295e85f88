//! Maelstrom's messages as types (feature `serde`).
//!
//! Each workload has a module with its `Request`, which
//! is the [body](crate::TypedHandler::Body) of a handler, and its `Reply`, which
//! [`Context::reply_with`](crate::Context::reply_with) sends.
//!
//! `messenger help WORKLOAD` prints the same messages as a table. For messages between your nodes write an enum of your
//! own, and read it with [`Request::try_parse`](crate::Request::try_parse).
//!
//! ```no_run
//! use messenger::messages::echo::{Reply, Request};
//!
//! fn main() -> std::io::Result<()> {
//!     messenger::run(messenger::handler_fn(|request, cx| {
//!         let Request::Echo { echo } = request.parse()?;
//!         cx.reply_with(request, &Reply::EchoOk { echo })
//!     }))
//! }
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::json::value::Value;

/// `-w echo`: the response has the value of the request.
pub mod echo {
    use super::{Deserialize, Serialize, Value};

    /// Requests of clients.
    #[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request<'a> {
        /// Returns the value.
        Echo {
            /// Any value.
            #[serde(borrow)]
            echo: Value<'a>,
        },
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply<'a> {
        /// The response to `Echo`.
        EchoOk {
            /// The value of the request.
            #[serde(borrow)]
            echo: Value<'a>,
        },
    }
}

/// `-w unique-ids`: globally unique ids.
pub mod unique_ids {
    use super::{Deserialize, Serialize};

    /// Requests of clients.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request {
        /// Returns a new id.
        Generate,
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The response to `Generate`.
        GenerateOk {
            /// The new id. Maelstrom accepts any JSON value. This type has a string.
            id: String,
        },
    }
}

/// `-w broadcast`: each value reaches all nodes.
pub mod broadcast {
    use super::{BTreeMap, Deserialize, Serialize};

    /// Requests of clients and of other nodes.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request {
        /// Sends a value to all nodes.
        Broadcast {
            /// The value.
            message: i64,
        },
        /// Returns all values.
        Read,
        /// Suggests neighbours.
        Topology {
            /// The neighbours of each node.
            topology: BTreeMap<String, Vec<String>>,
        },
        /// A message between nodes. Clients do not send it.
        Gossip {
            /// Values that the sender has.
            messages: Vec<i64>,
        },
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The value is stored.
        BroadcastOk,
        /// The response to `Read`.
        ReadOk {
            /// All values, each once.
            messages: Vec<i64>,
        },
        /// The response to `Topology`.
        TopologyOk,
        /// The response to `Gossip`.
        GossipOk,
    }
}

/// `-w g-set`: a set that only grows.
pub mod g_set {
    use super::{Deserialize, Serialize};

    /// Requests of clients.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request {
        /// Adds an element.
        Add {
            /// The element.
            element: i64,
        },
        /// Returns all elements.
        Read,
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The element is stored.
        AddOk,
        /// The response to `Read`.
        ReadOk {
            /// All elements, each once.
            value: Vec<i64>,
        },
    }
}

/// `-w g-counter` and `-w pn-counter`: a sum.
pub mod counter {
    use super::{Deserialize, Serialize};

    /// Requests of clients.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request {
        /// Adds to the sum.
        Add {
            /// The summand. Not negative in `g-counter`.
            delta: i64,
        },
        /// Returns the sum.
        Read,
    }

    /// Responses.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The summand is stored.
        AddOk,
        /// The response to `Read`.
        ReadOk {
            /// The sum.
            value: i64,
        },
    }
}

/// `-w lin-kv`: linearizable registers. Maelstrom's key-value services have the same messages.
pub mod lin_kv {
    use super::{Deserialize, Serialize};

    /// Requests of clients.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request {
        /// Returns the value of a key.
        Read {
            /// The key.
            key: i64,
        },
        /// Sets the value of a key.
        Write {
            /// The key.
            key: i64,
            /// The value.
            value: i64,
        },
        /// Replaces the value of a key if it is `from`. Another value leads to error 22, and no value to error 20.
        Cas {
            /// The key.
            key: i64,
            /// The value that the key must have.
            from: i64,
            /// The new value.
            to: i64,
        },
    }

    /// Responses.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The response to `Read`. If the key has no value, the response is error 20.
        ReadOk {
            /// The value.
            value: i64,
        },
        /// The value is stored.
        WriteOk,
        /// The value was `from`, and is replaced.
        CasOk,
    }
}

/// `-w kafka`: logs of messages with offsets.
pub mod kafka {
    use super::{BTreeMap, Cow, Deserialize, Serialize};

    /// Requests of clients.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request<'a> {
        /// Appends a message to a log.
        Send {
            /// The log.
            #[serde(borrow)]
            key: Cow<'a, str>,
            /// The message.
            msg: i64,
        },
        /// Returns the messages from the given offsets on.
        Poll {
            /// The first offset, for each log.
            offsets: BTreeMap<String, usize>,
        },
        /// Commits offsets.
        CommitOffsets {
            /// The offset, for each log.
            offsets: BTreeMap<String, usize>,
        },
        /// Returns committed offsets.
        ListCommittedOffsets {
            /// The logs.
            keys: Vec<String>,
        },
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply {
        /// The message is stored.
        SendOk {
            /// The offset of the message.
            offset: usize,
        },
        /// The response to `Poll`.
        PollOk {
            /// The messages of each log, as pairs of offset and message, in order. Logs without messages are left out.
            msgs: BTreeMap<String, Vec<(usize, i64)>>,
        },
        /// The offsets are stored.
        CommitOffsetsOk,
        /// The response to `ListCommittedOffsets`.
        ListCommittedOffsetsOk {
            /// The offset of each log with a committed offset.
            offsets: BTreeMap<String, usize>,
        },
    }
}

/// `-w txn-rw-register` and `-w txn-list-append`: transactions.
pub mod txn {
    use super::{Deserialize, Serialize};

    /// Requests of clients. `O` is the workload's operation, [`Register`] or [`List`].
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Request<O> {
        /// Executes either all operations or no operation. After a conflict, the response is error 30.
        Txn {
            /// The operations, in order.
            txn: Vec<O>,
        },
    }

    /// Responses.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Reply<O> {
        /// The transaction is committed.
        TxnOk {
            /// The operations, with the values that were read.
            txn: Vec<O>,
        },
    }

    /// An operation of `-w txn-rw-register`: the function, the key, and the value. The value is `None` in a read request, and
    /// for a key without a value. `["r", 1, null]`, `["w", 1, 2]`.
    pub type Register = (Access, u64, Option<i64>);

    /// Functions of registers.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    pub enum Access {
        /// Reads the value.
        #[serde(rename = "r")]
        Read,
        /// Writes the value.
        #[serde(rename = "w")]
        Write,
    }

    /// An operation of `-w txn-list-append`: the function, the key, and the value. `["r", 1, null]`, `["r", 1, [2, 3]]`,
    /// `["append", 1, 2]`.
    pub type List = (Growth, u64, Option<Elements>);

    /// Functions of lists.
    #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
    pub enum Growth {
        /// Reads the list.
        #[serde(rename = "r")]
        Read,
        /// Appends an element.
        #[serde(rename = "append")]
        Append,
    }

    /// One element, or the whole list.
    #[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
    #[serde(untagged)]
    pub enum Elements {
        /// The appended element.
        One(i64),
        /// The list that was read.
        All(Vec<i64>),
    }
}
