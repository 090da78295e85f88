//! A workload that is a program of the user. It generates requests, and judges one response in one state.
//!
//! `docs/own-workload.md` describes the protocol. A mistake of the program is never a verdict about the nodes: the program
//! stores its first one, which ends all its tests, and [`check`] returns it.

mod checker;
mod group;
mod process;
mod protocol;
mod requests;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

pub(crate) use self::checker::{describe_steps, describe_unsent};
use self::process::{Pool, lock};
use self::protocol::{Program, TYPES_MAX};
pub(crate) use self::requests::describe;
use self::requests::{Caller, Lists};
use crate::time::Duration;
use crate::workbench::checker::linearizable::stepped::Source;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::workload::lin_kv::LinKv;
use crate::workbench::workload::properties::{Form, Programmed, Properties};
use crate::workbench::workload::{self, Client, CompletedTest, Finding, Generator, Rpc, Workload};

/// The programs that flags and plans have named. A plan needs a workload that lives for ever.
static ALL: Mutex<Vec<&'static ProgramWorkload>> = Mutex::new(Vec::new());

/// A program as a [`Workload`].
#[derive(Debug)]
struct ProgramWorkload(&'static Program);

/// Whether a value of `-w` names a program.
pub(crate) fn is_path(workload: impl AsRef<Path>) -> bool {
    workload.as_ref().as_os_str().as_encoded_bytes().contains(&b'/')
}

/// Returns the workload of a program that the user has named. This starts no process.
pub(crate) fn named(path: &Path) -> &'static dyn Workload {
    find_or_add(name_of(path), Some(path.to_owned()))
}

/// Returns a workload with which a plan of this program can be read, but cannot run.
pub(crate) fn unnamed(path: &Path) -> &'static dyn Workload {
    find_or_add(name_of(path), None)
}

/// Returns the error for a test whose program only a plan or a report names.
pub(crate) fn not_named(name: impl fmt::Display) -> String {
    format!("-w is missing: this test needs the workload program {name}; pass its path, such as -w ./{name}")
}

fn name_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // Rules for a built-in workload depend on its name, and the store has further entries beside those of workloads.
    let is_taken = workload::by_name(&name).is_some()
        || workload::checkable(&[]).iter().any(|other| other.name() == name)
        || ["", "latest", "current", "submissions"].contains(&&*name);
    if is_taken { format!("{name}-program") } else { name.into_owned() }
}

fn find_or_add(name: String, path: Option<PathBuf>) -> &'static dyn Workload {
    let mut all = lock(&ALL);
    let known = all.iter().copied().find(|known| known.0.name == name && known.0.path == path);
    known.unwrap_or_else(|| {
        let workload = &*Box::leak(Box::new(ProgramWorkload(Box::leak(Box::new(Program::new(name, path))))));
        all.push(workload);
        workload
    }) as _
}

/// Returns the first [mistake](workload::mistake::Mistake) of a program as an error.
pub(crate) fn check() -> io::Result<()> {
    let mistake = lock(&ALL).iter().find_map(|workload| workload.0.mistake.get());
    mistake.map_or(Ok(()), |mistake| Err(mistake.clone().into()))
}

/// Ends the processes of all programs.
pub(crate) fn stop() {
    lock(&ALL).iter().filter_map(|workload| workload.0.pool.get()).for_each(Pool::stop);
}

impl Programmed for Program {
    fn start(&self, print_note: fn(&dyn fmt::Display)) -> Result<(), String> {
        let path = self.path.as_ref().ok_or_else(|| not_named(&self.name))?;
        if self.pool.get().is_none() {
            let pool =
                Pool::start(path, print_note).map_err(|error| format!("-w {}: {error}", path.display()))?;
            self.pool.get_or_init(|| pool);
        }
        Ok(())
    }

    fn await_start(&self, settings: &Settings) {
        self.generate(0, 0, &requests::node_names(settings));
    }

    fn has_ended(&self) -> bool {
        self.has_ended()
    }

    fn step_calls(&self) -> usize {
        self.step_calls.load(Ordering::Relaxed)
    }

    fn is_at(&self, path: &str) -> bool {
        is_path(path) && name_of(Path::new(path)) == self.name
    }

    fn recorded_kind(&self, f: &str) -> Result<&'static str, String> {
        self.any_rpc(f).map(|rpc| rpc.request).ok_or_else(|| format!("at most {TYPES_MAX} different f"))
    }

    fn operation(&self, kind: &str, fields: workload::Data) -> Result<Operation, String> {
        self.check_request(kind, fields)
    }
}

impl Workload for ProgramWorkload {
    fn name(&self) -> &'static str {
        &self.0.name
    }

    fn about(&self) -> &'static str {
        "A workload program"
    }

    fn properties(&self) -> Properties {
        Properties {
            program: Some(self.0),
            form: Form::Fields,
            has_unknown_kinds: true,
            may_refuse_a_kind: true,
            has_unknown_roles: true,
            may_name_nodes: true,
            checks_clients: true,
            has_pure_generator: true,
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        lock(&self.0.rpcs).clone()
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(Lists::new(self.0, settings))
    }

    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(Caller(self.0))
    }

    fn is_idempotent(&self, _: &str) -> bool {
        false
    }

    fn may_need_a_leader(&self) -> bool {
        true
    }

    fn patience(&self, settings: &Settings) -> Duration {
        LinKv.patience(settings)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        Box::new(checker::check(self.0, history, names, Source::Recording))
    }

    fn check_test(&self, test: &CompletedTest<'_>) -> Box<dyn Finding> {
        Box::new(checker::check(self.0, test.history, test.names, Source::Test))
    }
}
