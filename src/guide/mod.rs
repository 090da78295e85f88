//! The manual: how to write a node, test it, and read the results. The tests compile and run its code.
//!
//! | page | content |
//! | --- | --- |
//! | [start] | first node in Python, Go, JavaScript or Rust; reading a verdict |
//! | [project] | `messenger.toml`, exercises, saved failures, a small store |
//! | [any_language] | the rules for a node without a starter |
//! | [echo], [unique_ids], [broadcast], [counter], [kafka], [transactions], [raft] | the exercises: task, usual mistake, fix |
//! | [course] | the fifteen tasks of "The Messenger": requests, responses, library features |
//! | [protocol] | messages of each workload and service, error codes, the data folder |
//! | [test](mod@test) | flags, faults, plans, exit status |
//! | [check] | recorded histories of Jepsen, Maelstrom and Porcupine |
//! | [explore] | many seeds, smaller failing tests, assertions |
//! | [debugging] | one bug from the search to the fix; the state of nodes; `messenger logs` |
//! | [bench](mod@bench) | throughput, CPU time, memory and latency of one node |
//! | [report] | the page, files for programs, traces |
//! | [verdicts] | every verdict and anomaly: meaning, usual cause, next step |
//! | [maelstrom] | differences from Maelstrom |
//! | [grade] | suites, CI, untrusted programs |
//! | [batches] | a class in one table, a search on many machines |
//! | [library] | handlers, types, calls, timers, persistence, options |
//! | [replication] | quorums, conditions, time limits, handles of tasks; Paxos |
//! | [simulate] | tests of your own node in virtual time |
//! | [virtual_time] | programs in any language in virtual time: requirements, limits |
//! | [upgrades] | what each version keeps, and the steps for the exceptions |
//! | [architecture] | modules, the path of a message and of an operation, how to add parts |
//! | [performance] | method, figures, limits |

macro_rules! pages {
    ($($name:ident: $file:literal,)+) => {
        $(#[doc = include_str!(concat!("../../docs/", $file))] pub mod $name {})+
    };
}

pages! {
    start: "start.md",
    project: "project.md",
    any_language: "any-language.md",
    echo: "exercises/echo.md",
    unique_ids: "exercises/unique-ids.md",
    broadcast: "exercises/broadcast.md",
    counter: "exercises/counter.md",
    kafka: "exercises/kafka.md",
    transactions: "exercises/transactions.md",
    raft: "exercises/raft.md",
    course: "course.md",
    protocol: "protocol.md",
    test: "test.md",
    check: "check.md",
    explore: "explore.md",
    debugging: "debugging.md",
    bench: "bench.md",
    report: "report.md",
    verdicts: "verdicts.md",
    maelstrom: "maelstrom.md",
    grade: "grade.md",
    batches: "batches.md",
    library: "library.md",
    replication: "replication.md",
    simulate: "simulate.md",
    virtual_time: "virtual-time.md",
    upgrades: "upgrades.md",
    architecture: "architecture.md",
    performance: "performance.md",
}

/// Earlier names of pages.
#[doc(hidden)]
pub use self::{
    architecture as tour, counter as counters, library as background, library as calls, library as options,
    library as state, library as types, maelstrom as strictness, protocol as messages, report as reports,
    start as languages, test as testing,
};
