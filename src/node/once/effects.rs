//! Observes the effects of the handlers of named requests, so that only a handler without one runs again.
//!
//! A record or a message of a handler saves its call as running, in the same commit. A use of the state does so only with
//! the next records, which can depend on it. A panic saves an error.

use super::calls::Entry;
use super::journal::State;
use super::received::{Memory, Run};
use super::waiting::{Handler, Waiting};
use crate::node::core::Core;
use crate::node::output::fields::write_error;
use crate::node::output::writer::MessageWriter;
use crate::rpc::effects::Origin;
use crate::store::Records;
use crate::wire::error::{ErrorCode, RpcError};

impl MessageWriter {
    /// Takes the named request in the handler, because it is deferred with this origin.
    #[cold]
    pub(in crate::node) fn defer_named(&mut self, origin: Origin) {
        let Some(run) = self.handled.take() else { return };
        self.received.expect_response(run, origin);
        self.waiting.deferred.insert(origin, Handler { run, has_used_state: false, saved: State::Awaited });
        self.effects.is_watched = true;
        self.effects.note_activity(origin);
    }

    /// Records that the handler of an origin has ended its run.
    pub(super) fn note_end(&mut self, origin: Origin, run: Run) {
        if self.effects.is_watched && self.waiting.run_of(origin) == Some(run) {
            self.waiting.deferred.remove(&origin);
            self.effects.is_watched = !self.waiting.deferred.is_empty();
        }
        if self.received.memory == Memory::Durable {
            self.waiting.uncommitted.push((origin, run));
        }
    }

    /// Records that the code that runs has access to the handler's state.
    #[inline(always)]
    pub(in crate::node) fn note_state(&mut self) {
        if self.effects.is_watched {
            self.note_state_of(self.effects.current);
        }
    }

    #[cold]
    fn note_state_of(&mut self, origin: Origin) {
        let Some(handler) = self.waiting.deferred.get_mut(&origin) else { return };
        self.effects.note_activity(origin);
        if !std::mem::replace(&mut handler.has_used_state, true) && self.received.memory == Memory::Durable {
            self.waiting.unsaved.push(origin);
        }
    }

    /// Counts the effects of `on_turn_end` for each handler that has run in its step. `ran` is the length of the
    /// activity before `on_turn_end`.
    #[cold]
    pub(in crate::node) fn share_effects(&mut self, ran: usize) {
        if self.effects.activity.len() == ran {
            return;
        }
        for index in 0..ran {
            let origin = self.effects.activity[index];
            self.note_state_of(origin);
            self.save_state(origin, State::Running);
        }
    }

    /// Whether a handler that ends with this error has had an effect, or can still have one.
    pub(super) fn has_effect(&mut self, origin: Origin, error: Option<&RpcError>) -> bool {
        self.effects.may_have_effect(origin, error)
            || self.waiting.deferred.get(&origin).is_some_and(|handler| handler.has_used_state)
    }

    /// Saves which handlers have had an effect, at the end of a step. `has_records` is whether the step starts a commit.
    pub(super) fn save_effects(&mut self, has_records: bool) {
        while let Some(origin) = self.effects.activity.pop() {
            if self.effects.count(origin) > 0 {
                self.save_state(origin, State::Running);
            } else if self.waiting.deferred.get(&origin).is_some_and(|handler| !handler.has_used_state) {
                // Its calls can have failed definitely.
                self.save_state(origin, State::Awaited);
            }
        }
        while has_records && let Some(origin) = self.waiting.unsaved.pop() {
            self.save_state(origin, State::Running);
        }
        let Waiting { deferred, unsaved, .. } = &mut self.waiting;
        if unsaved.len() > 2 * deferred.len() {
            unsaved.retain(|origin| deferred.contains_key(origin));
        }
    }

    fn save_state(&mut self, origin: Origin, state: State) {
        let Some(handler) = self.waiting.deferred.get_mut(&origin) else { return };
        if std::mem::replace(&mut handler.saved, state) != state && self.received.lacks_result(handler.run) {
            self.received.save(handler.run, state, &[]);
        }
    }
}

impl Core {
    /// Records that a task has run.
    #[cold]
    pub(in crate::node) fn note_poll(&mut self, origin: Origin, has_used_state: bool) {
        self.has_run_handler |= has_used_state;
        if has_used_state {
            self.writer.note_state_of(origin);
        } else {
            self.writer.effects.note_activity(origin);
        }
    }

    /// Prepares error 13 for the call of an origin, in case the node halts at its panic.
    #[cold]
    pub(in crate::node) fn blame_origin(&mut self, origin: Origin, panic: &str) {
        let MessageWriter { waiting, handled, .. } = &self.writer;
        let ended =
            waiting.uncommitted.iter().filter(|(ended, _)| *ended == origin && origin != Origin::NONE);
        let runs = ended.map(|(_, run)| *run).chain(*handled).chain(waiting.run_of(origin));
        self.blame(&runs.collect::<Vec<_>>(), panic);
    }

    /// Like [`blame_origin`](Self::blame_origin), for a panic of `on_turn_end`. Each handler of its turn can be the cause,
    /// unless it has refused its request.
    #[cold]
    pub(in crate::node) fn blame_turn(&mut self, panic: &str) {
        let MessageWriter { waiting, effects, received, .. } = &self.writer;
        let was_refused =
            |run: &Run| received.all[run.series].entries.get(run.number).is_some_and(Entry::is_refusal);
        let deferred = effects.activity.iter().filter_map(|&origin| waiting.run_of(origin));
        let runs =
            waiting.uncommitted.iter().map(|(_, run)| *run).filter(|run| !was_refused(run)).chain(deferred);
        self.blame(&runs.collect::<Vec<_>>(), panic);
    }

    fn blame(&mut self, runs: &[Run], panic: &str) {
        // A later panic can follow from the state that the first one has left.
        if self.writer.counters.panics > 1 || self.writer.received.memory == Memory::Volatile {
            return;
        }
        let (mut response, mut records) = (Vec::new(), Records::default());
        write_error(
            &RpcError::new(ErrorCode::CRASH, format!("the handler panicked: {panic}")),
            &mut response,
        );
        for &run in runs {
            self.writer.received.save_in(run, State::Panicked, &response, &mut records);
        }
        self.log.last_records.append(&records);
    }
}
