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
    last_list: IntegerList,
}

impl PlainClient {
    pub(super) fn new(rpcs: Vec<&'static Rpc>) -> Self {
        Self { rpcs, last_list: IntegerList::default() }
    }
}

impl Client for PlainClient {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        let Some(rpc) = self.rpcs.iter().find(|rpc| rpc.request == operation.f) else {
            return Step::Done(Outcome::Fail("no client sends this operation".into()));
        };

        request.call(rpc);
        for field in rpc.fields {
            let value = match operation.value.get(field.name) {
                Some(member) if rpc.fields.len() > 1 => member,
                _ => &operation.value,
            };
            request.field(field.name, value);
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
            Some(Field { name, shape: Shape::List(Shape::Integer), .. }) => self.last_list.read(reply, name),
            Some(field) => reply.data(field.name),
        }))
    }
}

/// The last list of integers in a reply.
#[derive(Debug, Default)]
struct IntegerList {
    integers: Vec<i64>,
    /// The text of the list without the closing bracket.
    text: String,
}

impl IntegerList {
    /// Reads the next list. If it begins with the last list, as in most reads of a set, only the rest is parsed.
    fn read(&mut self, reply: Reply<'_>, field: &str) -> Data {
        let text = reply.get(field).map_or("", Value::raw);
        if !self.extend(text) {
            let data = reply.data(field);
            let Data::Ints(integers) = &data else {
                self.integers.clear();
                return data;
            };
            self.integers.clone_from(integers);
            self.text.clear();
        }

        let without_bracket = text.strip_suffix(']').unwrap_or_default();
        self.text.push_str(&without_bracket[self.text.len()..]);
        Data::Ints(self.integers.clone())
    }

    /// Appends the new integers of a list that begins with this list. After `false`, the caller must replace `integers`.
    fn extend(&mut self, text: &str) -> bool {
        let Some(rest) = text.strip_prefix(&*self.text) else { return false };
        // `[1,23]` begins with the text of `[1,2]`, but not with its integers.
        if self.integers.is_empty() || !rest.starts_with([',', ']']) {
            return false;
        }
        for_each_integer(rest, 0, |integer| self.integers.push(integer))
    }
}
