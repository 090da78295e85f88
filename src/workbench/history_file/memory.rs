//! Estimates the peak memory for reading and checking a history.
//!
//! The constants are above the resident memory that `messenger check` was measured to need for a million operations.

use crate::workbench::history::data::Data;
use crate::workbench::history::{Names, Operation, Outcome};
use crate::workbench::workload::{Workload, properties};

/// Bytes for an operation without its values: the operation, its two events, and its entries in the tables of a checker.
const OPERATION_BYTES: usize = 600;

/// Bytes for a name in the tables of [`Names`], without its text.
const NAME_BYTES: usize = 200;

/// Bytes for a feature of an [open](super::open) invocation: its entry in the index, and its part of the invocation.
const FEATURE_BYTES: usize = 80;

/// Bytes that the parser needs for each byte of a record. Each value takes at least two bytes of the record.
const PARSER_BYTES: usize = 24;

pub(super) struct Memory {
    /// The memory for a value and for a checker's copy of it, in percent of the value's size.
    value_percent: usize,
    history_bytes: usize,
    longest_record: usize,
    /// Number of names that `history_bytes` includes.
    names: usize,
    features: usize,
}

impl Memory {
    pub(super) fn new(workload: &dyn Workload) -> Self {
        let value_percent = if properties(workload).copies_results { 200 } else { 150 };
        Self { value_percent, history_bytes: 0, longest_record: 0, names: 0, features: 0 }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.history_bytes
            .saturating_add(self.longest_record.saturating_mul(PARSER_BYTES))
            .saturating_add(self.features.saturating_mul(FEATURE_BYTES))
    }

    pub(super) const fn set_features(&mut self, count: usize) {
        self.features = count;
    }

    pub(super) fn add_record(&mut self, length: usize) {
        self.longest_record = self.longest_record.max(length);
    }

    pub(super) fn add_operation(&mut self, operation: &Operation) {
        self.add(OPERATION_BYTES);
        self.add_value(&operation.value);
    }

    pub(super) fn add_outcome(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Ok(value) => self.add_value(value),
            Outcome::Fail(reason) | Outcome::Info(reason) => self.add(allocation(reason.len())),
            Outcome::Silence { .. } => {}
        }
    }

    /// Adds the names that are new since the last call. Each is stored as a value and as JSON.
    pub(super) fn add_names(&mut self, names: &Names) {
        for name in &names.values()[self.names..] {
            self.add(NAME_BYTES + 2 * allocated_bytes(name));
        }
        self.names = names.values().len();
    }

    fn add_value(&mut self, value: &Data) {
        self.add(allocated_bytes(value).saturating_mul(self.value_percent) / 100);
    }

    const fn add(&mut self, bytes: usize) {
        self.history_bytes = self.history_bytes.saturating_add(bytes);
    }
}

/// Number of bytes that a value allocates.
fn allocated_bytes(value: &Data) -> usize {
    match value {
        Data::Null | Data::Bool(_) | Data::Int(_) | Data::Beginning(..) | Data::Constant(_) => 0,
        Data::Text(text) | Data::Raw(text) => allocation(text.len()),
        Data::Ints(integers) | Data::Pairs(integers) => allocation(size_of::<i64>() * integers.capacity()),
        Data::List(items) => {
            allocation(size_of::<Data>() * items.capacity())
                + items.iter().map(allocated_bytes).sum::<usize>()
        }
        Data::Map(members) => {
            let contents = members.iter().map(|(key, value)| allocated_bytes(key) + allocated_bytes(value));
            allocation(size_of::<(Data, Data)>() * members.capacity()) + contents.sum::<usize>()
        }
    }
}

/// Number of bytes that glibc's allocator takes for a block of this size.
fn allocation(bytes: usize) -> usize {
    if bytes == 0 { 0 } else { (bytes + 8).next_multiple_of(16).max(32) }
}
