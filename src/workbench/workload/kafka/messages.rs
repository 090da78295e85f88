//! The requests and responses of `kafka`.

use crate::workbench::workload::rpc::Shape::{Any, Integer, List, Map, Natural, Nullable, Text, Tuple};
use crate::workbench::workload::rpc::{Field, Rpc};

pub(super) static SEND: Rpc = Rpc::new("send", "send_ok", "Appends a message to a log")
    .takes(&[Field::new("key", Text, "the log", "\"9\""), Field::new("msg", Any, "the message", "3")])
    .returns(&[Field::new(
        "offset",
        Integer,
        "its offset, which is unique and above those of earlier messages",
        "1000",
    )]);

pub(super) static POLL: Rpc = Rpc::new("poll", "poll_ok", "Requests messages")
    .takes(&[Field::new(
        "offsets",
        Map(&Natural),
        "the first requested offset of each log",
        "{\"9\":1000,\"8\":0}",
    )])
    .returns(&[Field::new(
        "msgs",
        Map(&List(&Tuple(&[Integer, Any]))),
        "for each log an array of [offset, message], without gaps from the requested offset on; a log without new messages \
         may be omitted",
        "{\"9\":[[1000,3],[1001,4]]}",
    )]);

pub(super) static COMMIT: Rpc = Rpc::new(
    "commit_offsets",
    "commit_offsets_ok",
    "Commits offsets: the messages up to and including these offsets are processed",
)
.takes(&[Field::new("offsets", Map(&Natural), "the highest processed offset of each log", "{\"9\":1001}")]);

pub(super) static LIST: Rpc =
    Rpc::new("list_committed_offsets", "list_committed_offsets_ok", "Requests the committed offsets")
        .takes(&[Field::new("keys", List(&Text), "the logs", "[\"9\",\"8\"]")])
        .returns(&[Field::new(
            "offsets",
            Map(&Nullable(&Integer)),
            "the committed offset of each log; a log without a commit is omitted, or has null, 0 or -1",
            "{\"9\":1001}",
        )]);
