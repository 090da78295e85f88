//! How many rounds the tasks get after each line, timer or command.
//!
//! A round polls each woken task once, and runs its commands. A task that is always ready must not keep the node from its
//! input and its timers. So the rounds are limited, and a due timer ends them. Tasks that are still ready then are *behind*.
//! They continue after the timers, and in the next turn, at once.

/// Maximum rounds after an input.
pub(in crate::node) const ROUNDS_MAX: u32 = 100;

/// Maximum rounds after each further input of a step, while the tasks are behind.
///
/// The node cannot know whether their work ends. With more rounds, endless work would delay each request for longer. With
/// fewer, a task that takes a few steps for each request would never catch up in a flood.
const ROUNDS_WHILE_BEHIND: u32 = 8;

/// The rounds of ordinary work, such as the steps after a response. Tasks that are not behind get them even if a timer is
/// due, so these rounds need no clock.
pub(in crate::node) const ROUNDS_ASSURED: u32 = 8;

/// The limits of rounds in a step of a turn.
#[derive(Debug)]
pub(in crate::node) struct Rounds {
    limit: u32,
    assured: u32,
}

impl Rounds {
    pub(in crate::node) const fn new() -> Self {
        Self { limit: ROUNDS_MAX, assured: ROUNDS_ASSURED }
    }

    /// Maximum rounds after the present input.
    #[inline(always)]
    pub(in crate::node) const fn limit(&self) -> u32 {
        self.limit
    }

    /// The rounds after the present input that a due timer does not end.
    #[inline(always)]
    pub(in crate::node) const fn assured(&self) -> u32 {
        self.assured
    }

    #[inline(always)]
    pub(in crate::node) const fn start_step(&mut self) {
        self.limit = ROUNDS_MAX;
    }

    /// Records that a task is still ready after the last round.
    pub(in crate::node) const fn fall_behind(&mut self) {
        *self = Self { limit: ROUNDS_WHILE_BEHIND, assured: 0 };
    }

    /// Records that all tasks wait.
    #[inline(always)]
    pub(in crate::node) const fn catch_up(&mut self) {
        *self = Self::new();
    }
}
