//! The default client: each operation is one request of the same name.

use super::client::{Client, Step};
use super::rpc::{Field, MalformedReply, Reply, RequestBody, Rpc, Shape};
use crate::json::value::Value;
use crate::workbench::history::data::{Data, for_each_integer};
use crate::workbench::history::{Operation, Outcome};

/// The default client of a workload.
#[derive(Debug)]
pub(super) struct PlainClient {
    rpcs: Vec<&'static Rpc>,
    /// The last list of integers in a reply, and its text without the closing bracket.
    last: (Vec<i64>, String),
}

impl Client for PlainClient {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        let Some(rpc) = self.rpcs.iter().find(|rpc| rpc.request == operation.f) else {
            return Step::Done(Outcome::Fail("no client sends this operation".into()));
        };
        request.call(rpc);
        for field in rpc.fields {
            let member = operation.value.get(field.name).filter(|_| rpc.fields.len() > 1);
            request.field(field.name, member.unwrap_or(&operation.value));
        }
        Step::Call
    }

    fn reply(
        &mut self,
        operation: &Operation,
        reply: Reply<'_>,
        _: &mut RequestBody,
    ) -> Result<Step, MalformedReply> {
        Ok(Step::ok(match reply.rpc.reply_fields.first() {
            None => operation.value.clone(),
            Some(Field { name, shape: Shape::List(Shape::Integer), .. }) => self.list(reply, name),
            Some(field) => reply.data(field.name),
        }))
    }
}

impl PlainClient {
    pub(super) fn new(rpcs: Vec<&'static Rpc>) -> Self {
        Self { rpcs, last: (Vec::new(), String::new()) }
    }

    /// Reads a list of integers. If it begins with the last list, as in most reads of a set, only the rest is parsed.
    fn list(&mut self, reply: Reply<'_>, field: &str) -> Data {
        let text = reply.get(field).map_or("", Value::raw);
        let (integers, before) = &mut self.last;
        let rest =
            text.strip_prefix(&**before).filter(|rest| !integers.is_empty() && rest.starts_with([',', ']']));
        if !rest.is_some_and(|rest| for_each_integer(rest, 0, |integer| integers.push(integer))) {
            let data = reply.data(field);
            let Data::Ints(all) = &data else {
                integers.clear();
                return data;
            };
            integers.clone_from(all);
            before.clear();
        }
        let read = text.strip_suffix(']').unwrap_or_default();
        before.push_str(&read[before.len()..]);
        Data::Ints(integers.clone())
    }
}
