//! Starts the processes of nodes, with the restrictions of the test on this thread.
//!
//! A process inherits the restrictions of the thread that starts it. The thread of a test has to write logs and to trace
//! its nodes, so another thread starts them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver, Sender};
use std::{env, io, mem, thread};

thread_local! {
    static STARTER: RefCell<Option<Starter>> = const { RefCell::new(None) };
}

struct Starter {
    /// The environment that replaces the one of this process.
    variables: BTreeMap<OsString, OsString>,
    commands: Sender<Command>,
    children: Receiver<io::Result<Child>>,
}

/// Calls `run`, in which [`spawn`] starts processes in a thread that has called `restrict`. `note_start` gets their ids.
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only a grade restricts nodes"))]
pub(super) fn with<T>(
    variables: BTreeMap<OsString, OsString>,
    restrict: impl FnOnce() -> io::Result<()> + Send + 'static,
    note_start: impl Fn(u32) + Send + 'static,
    run: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    let (commands, requests) = mpsc::channel::<Command>();
    let (responses, children) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        let restricted = restrict();
        for mut command in requests {
            let _ = responses.send(match &restricted {
                Ok(()) => command.spawn().inspect(|child| note_start(child.id())),
                Err(error) => Err(io::Error::other(format!("it cannot be confined: {error}"))),
            });
        }
    })?;

    STARTER.set(Some(Starter { variables, commands, children }));
    let result = run();
    STARTER.set(None);
    result
}

/// Starts the process of a node. The command cannot be used again.
pub(super) fn spawn(command: &mut Command) -> io::Result<Child> {
    STARTER.with_borrow(|starter| {
        let Some(Starter { variables, commands, children }) = starter else { return command.spawn() };
        let mut variables = variables.clone();
        variables.extend(command.get_envs().filter_map(|(name, value)| Some((name.into(), value?.into()))));
        command.env_clear().envs(variables);

        let _ = commands.send(mem::replace(command, Command::new("")));
        children.recv().map_err(|_| io::Error::other("the thread that starts nodes has ended"))?
    })
}

/// Returns a variable that [`spawn`] passes to a node.
#[cfg_attr(
    not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))),
    expect(dead_code, reason = "only virtual time extends variables")
)]
pub(super) fn variable(name: &str) -> Option<OsString> {
    STARTER.with_borrow(|starter| match starter {
        Some(starter) => starter.variables.get(OsStr::new(name)).cloned(),
        None => env::var_os(name),
    })
}
