//! The contents of requests.
//!
//! The generators of tests allocate each operation, and their responses grow with the length of the test. Here, the mean
//! work for a request is constant, so that a fast node and a slow node can be compared.

use std::io::Write as _;
use std::iter;
use std::rc::Rc;

use fastrand::Rng;

use super::error::MessageError;
use super::mix::Mix;
use super::script::Script;
use super::settings::{Settings, Source};
use super::written::Written;
use crate::json::text::excerpt;
use crate::json::value::Value;
use crate::workbench::workload::{Reply, Rpc};

/// Bytes of an echo request without its values, with its newline.
const ECHO_FRAME: usize =
    r#"{"id":,"src":"c1","dest":"n0","body":{"echo":"","type":"echo","msg_id":}}"#.len() + 1;

/// Number of keys in `lin-kv` and `txn-rw-register`.
const REGISTERS: u64 = 100;

/// Number of different values in `lin-kv`.
const REGISTER_VALUES: u64 = 5;

/// Mean number of values that the reads of `broadcast` return for each request.
const VALUES_READ_PER_REQUEST: u64 = 16;

/// Number of consecutive `kafka` requests that use the same log.
const REQUESTS_PER_LOG: u64 = 32;

/// Appends formatted text to a `Vec<u8>`.
macro_rules! append {
    ($($argument:tt)+) => {
        write!($($argument)+).expect("writing to a vector cannot fail")
    };
}

/// A `msg_id` with its text, which is formatted only once.
#[derive(Clone, Copy)]
pub(super) struct MsgId<'a> {
    pub number: u64,
    pub digits: &'a str,
}

/// The requests to one node or cluster, from its start.
pub(super) struct Traffic {
    mix: Mix,
    script: Option<Rc<Script>>,
    /// The `msg_id` of the first request of the script.
    script_start: Option<u64>,
    /// The last unique number of the script.
    unique: i64,
    /// Whether each second request of `broadcast` is a read.
    reads_half: bool,
    rpcs: Vec<&'static Rpc>,
    rng: Rng,
    /// Letters that fill an echo request to its size.
    padding: String,
    neighbours: Vec<Vec<usize>>,
    /// The number of nodes that have not received `topology` in `broadcast`.
    topologies_left: usize,
    /// The `msg_id` of the last `topology`.
    topology: Option<u64>,
    /// The `msg_id` of the next read in `broadcast`.
    next_read: u64,
    written: Written,
}

impl Traffic {
    pub(super) fn new(settings: &Settings) -> Self {
        let Settings { mix, echo_size, .. } = *settings;
        Self {
            mix,
            script: if let Source::File(script) = &settings.source { Some(Rc::clone(script)) } else { None },
            script_start: None,
            unique: 0,
            reads_half: matches!(settings.source, Source::Task),
            rpcs: settings.rpcs.clone(),
            rng: Rng::with_seed(0),
            padding: ('a'..='z').cycle().take(echo_size - ECHO_FRAME).collect(),
            neighbours: settings.neighbours.clone(),
            topologies_left: settings.node_count(),
            topology: None,
            next_read: 0,
            written: if mix.has_one_key() { Written::Sum(0) } else { Written::Nothing },
        }
    }

    pub(super) const fn mix(&self) -> Mix {
        self.mix
    }

    /// Whether the requests are the user's, whose responses can have any type, fields and error.
    pub(super) const fn has_script(&self) -> bool {
        self.script.is_some()
    }

    pub(super) const fn node_count(&self) -> usize {
        self.neighbours.len()
    }

    /// The writes to a cluster. For a single node, it includes requests that a burst has withdrawn.
    pub(super) const fn written(&self) -> Written {
        self.written
    }

    /// Like [`write_fields`](Self::write_fields), for the check of a node. Returns `None` if there is nothing to check.
    pub(super) fn write_check(&self, node: usize, out: &mut Vec<u8>) -> Option<&'static Rpc> {
        let (kind, fields) = self.written.check(node, self.node_count())?;
        out.extend_from_slice(fields.as_bytes());
        Some(self.rpc(kind))
    }

    /// Appends the fields of the next request, each with a comma after it. Returns the request's type.
    pub(super) fn write_fields(&mut self, msg_id: MsgId<'_>, out: &mut Vec<u8>) -> &'static Rpc {
        if let Some(script) = &self.script {
            return self.scripted(&Rc::clone(script), msg_id.number, out);
        }
        match self.mix {
            Mix::Echo => self.echo(msg_id, out),
            Mix::UniqueIds => self.rpc("generate"),
            Mix::Broadcast => self.broadcast(msg_id.number, out),
            Mix::GCounter => self.counter(msg_id.number, 0, out),
            Mix::PnCounter => self.counter(msg_id.number, -5, out),
            Mix::LinKv => self.lin_kv(out),
            Mix::Kafka => self.kafka(msg_id.number, out),
            Mix::TxnRwRegister => self.transaction(msg_id.number, out),
        }
    }

    /// Makes `msg_id` the next request again, because it and the later ones were not sent.
    pub(super) fn rewind(&mut self, msg_id: u64) {
        let mut reads = iter::successors(self.topology, |&read| Some(read_after(read)));
        self.next_read = reads.find(|&read| read >= msg_id).unwrap_or(0);
    }

    /// Handles a reply whose type and fields are correct.
    pub(super) fn handle_reply(&mut self, msg_id: MsgId<'_>, reply: Reply<'_>) -> Result<(), MessageError> {
        if self.mix == Mix::Echo
            && let Some(echo) = reply.get("echo")
        {
            return self.check_echo(msg_id, echo);
        }
        if self.mix == Mix::Kafka
            && let Some(offset) = reply.get("offset").and_then(Value::as_i64)
        {
            self.written = Written::LogEntry { key: msg_id.number / REQUESTS_PER_LOG, offset };
        }
        Ok(())
    }

    #[inline]
    fn rpc(&self, kind: &str) -> &'static Rpc {
        self.rpcs.iter().find(|rpc| rpc.request == kind).expect("the workload has this request")
    }

    /// Each value ends with the `msg_id`, so the value of another request is never correct.
    fn echo(&self, msg_id: MsgId<'_>, out: &mut Vec<u8>) -> &'static Rpc {
        out.extend_from_slice(br#""echo":""#);
        out.extend_from_slice(self.padding(msg_id).as_bytes());
        out.extend_from_slice(msg_id.digits.as_bytes());
        out.extend_from_slice(br#"","#);
        self.rpc("echo")
    }

    fn check_echo(&self, msg_id: MsgId<'_>, echo: Value<'_>) -> Result<(), MessageError> {
        let padding = self.padding(msg_id);
        if echo.as_str().is_some_and(|text| text.strip_prefix(padding) == Some(msg_id.digits)) {
            return Ok(());
        }

        let expected = [&excerpt(padding), msg_id.digits].concat();
        Err(MessageError::WrongEcho { expected })
    }

    fn padding(&self, msg_id: MsgId<'_>) -> &str {
        // The digits are in `id`, `echo` and `msg_id`.
        let length = self.padding.len().saturating_sub(3 * msg_id.digits.len());
        &self.padding[..length]
    }

    fn broadcast(&mut self, msg_id: u64, out: &mut Vec<u8>) -> &'static Rpc {
        if self.topologies_left > 0 {
            self.topologies_left -= 1;
            self.topology = Some(msg_id);
            self.next_read = read_after(msg_id);
            self.write_topology(out);
            return self.rpc("topology");
        }
        let is_write = if self.reads_half { msg_id.is_multiple_of(2) } else { msg_id < self.next_read };
        if is_write {
            let count = if let Written::Values(count) = self.written { count } else { 0 };
            self.written = Written::Values(count + 1);
            append!(out, r#""message":{msg_id},"#);
            return self.rpc("broadcast");
        }

        self.next_read = read_after(msg_id);
        self.rpc("read")
    }

    #[expect(clippy::cast_possible_truncation, reason = "the remainder is an index")]
    fn scripted(&mut self, script: &Script, msg_id: u64, out: &mut Vec<u8>) -> &'static Rpc {
        if let Some(rpc) = script.topology.filter(|_| self.topologies_left > 0) {
            self.topologies_left -= 1;
            self.write_topology(out);
            return rpc;
        }
        let number = msg_id - *self.script_start.get_or_insert(msg_id);
        let template = &script.requests[(number % script.requests.len() as u64) as usize];
        template.write(&mut self.unique, &mut self.rng, out);
        template.rpc
    }

    fn write_topology(&self, out: &mut Vec<u8>) {
        let entry = |(node, neighbours): (usize, &Vec<usize>)| {
            format!(r#""n{node}":{}"#, node_names(neighbours.iter().copied()))
        };
        let entries: Vec<_> = self.neighbours.iter().enumerate().map(entry).collect();
        append!(out, r#""topology":{{{}}},"#, entries.join(","));
    }

    fn counter(&mut self, msg_id: u64, delta_min: i64, out: &mut Vec<u8>) -> &'static Rpc {
        if !msg_id.is_multiple_of(2) {
            return self.rpc("read");
        }
        let delta = self.rng.i64(delta_min..5);
        if let Written::Sum(sum) = &mut self.written {
            *sum += delta;
        }
        append!(out, r#""delta":{delta},"#);
        self.rpc("add")
    }

    fn lin_kv(&mut self, out: &mut Vec<u8>) -> &'static Rpc {
        let key = self.rng.u64(..REGISTERS);
        let value = self.rng.u64(..REGISTER_VALUES);
        append!(out, r#""key":{key},"#);

        match self.rng.u8(..4) {
            0 => {
                append!(out, r#""value":{value},"#);
                self.rpc("write")
            }
            1 => {
                let from = self.rng.u64(..REGISTER_VALUES);
                append!(out, r#""from":{from},"to":{value},"#);
                self.rpc("cas")
            }
            _ => self.rpc("read"),
        }
    }

    /// Logs are short, which bounds the response to a poll.
    fn kafka(&mut self, msg_id: u64, out: &mut Vec<u8>) -> &'static Rpc {
        let key = msg_id / REQUESTS_PER_LOG;
        match (msg_id % 8, self.written) {
            (3 | 7, _) => {
                append!(out, r#""offsets":{{"{key}":0}},"#);
                self.rpc("poll")
            }
            (1, Written::LogEntry { key, offset }) => {
                append!(out, r#""offsets":{{"{key}":{offset}}},"#);
                self.rpc("commit_offsets")
            }
            (5, Written::LogEntry { key, .. }) => {
                append!(out, r#""keys":["{key}"],"#);
                self.rpc("list_committed_offsets")
            }
            _ => {
                append!(out, r#""key":"{key}","msg":{msg_id},"#);
                self.rpc("send")
            }
        }
    }

    fn transaction(&mut self, msg_id: u64, out: &mut Vec<u8>) -> &'static Rpc {
        const LENGTH_MAX: u64 = 4;

        self.written = Written::Marker(msg_id);
        out.extend_from_slice(br#""txn":["#);
        for index in 0..self.rng.u64(1..=LENGTH_MAX) {
            if index > 0 {
                out.push(b',');
            }
            let key = self.rng.u64(..REGISTERS);
            if self.rng.bool() {
                append!(out, r#"["r",{key},null]"#);
            } else {
                let unique_value = msg_id * LENGTH_MAX + index;
                append!(out, r#"["w",{key},{unique_value}]"#);
            }
        }
        out.extend_from_slice(b"],");
        self.rpc("txn")
    }
}

/// Returns a JSON array such as `["n0","n2"]`.
pub(super) fn node_names(nodes: impl Iterator<Item = usize>) -> String {
    let names: Vec<_> = nodes.map(|node| format!(r#""n{node}""#)).collect();
    format!("[{}]", names.join(","))
}

/// The `msg_id` of the next read in `broadcast`. A read returns all values, so the distance grows with their number.
const fn read_after(read: u64) -> u64 {
    read + read.div_ceil(VALUES_READ_PER_REQUEST) + 1
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;

    impl Traffic {
        pub(in crate::workbench::bench) fn of(mix: Mix, echo_size: usize) -> Self {
            Self::of_cluster(mix, echo_size, 1)
        }

        pub(in crate::workbench::bench) fn of_cluster(mix: Mix, echo_size: usize, node_count: usize) -> Self {
            let rpcs = mix.workload().rpcs();
            let echo = Settings::of_echo(rpcs[0], Duration::ZERO, Duration::ZERO);
            Self::new(&Settings { mix, rpcs, echo_size, neighbours: vec![Vec::new(); node_count], ..echo })
        }
    }

    fn kinds(mix: Mix, count: u64) -> impl Iterator<Item = &'static str> {
        let mut traffic = Traffic::of(mix, 100);
        traffic.written = Written::LogEntry { key: 0, offset: 0 };
        (1..=count).map(move |number| {
            let msg_id = MsgId { number, digits: &number.to_string() };
            traffic.write_fields(msg_id, &mut Vec::new()).request
        })
    }

    #[test]
    fn each_mix_has_all_requests_of_its_workload() {
        for mix in Mix::ALL {
            let expected: BTreeSet<_> = mix.workload().rpcs().iter().map(|rpc| rpc.request).collect();
            assert_eq!(kinds(mix, 20).collect::<BTreeSet<_>>(), expected);
        }
    }

    #[test]
    fn requests_have_the_same_types_after_a_rewind() {
        let mut traffic = Traffic::of(Mix::Broadcast, 100);
        let write = |traffic: &mut Traffic, numbers: std::ops::RangeInclusive<u64>| -> Vec<_> {
            numbers
                .map(|number| traffic.write_fields(MsgId { number, digits: "" }, &mut Vec::new()).request)
                .collect()
        };
        let all = write(&mut traffic, 0..=200);
        for first in 1..=200_u8 {
            traffic.rewind(first.into());
            assert_eq!(write(&mut traffic, first.into()..=200), all[usize::from(first)..]);
        }
    }

    #[test]
    fn broadcast_reads_equally_many_values_per_request_in_short_and_long_runs() {
        for count in [2_000, Mix::Broadcast.requests_per_process()] {
            let mut stored = 0;
            let mut read = 0;
            for kind in kinds(Mix::Broadcast, count) {
                match kind {
                    "broadcast" => stored += 1,
                    _ => read += stored,
                }
            }
            assert!((read / count).abs_diff(VALUES_READ_PER_REQUEST) <= 2, "{read} values for {count}");
        }
    }
}
