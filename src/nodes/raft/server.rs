//! Raft, after the paper "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout, extended version).
//!
//! Names and rules are from figure 2 of the paper, in the same order and in one file, so that you can read the code and the
//! figure side by side. The rest is from Ongaro's dissertation.
//!
//! A server has no network, disk or clock. Its methods get messages and the time, and fill its [`Output`]. Messages are sent
//! when the records before them are durable, so a vote is durable before it is sent, and an entry before it is acknowledged.
//!
//! Additions to figure 2: With pre-votes, a server that was cut off does not depose a working leader with its higher term
//! (dissertation §9.6). A leader without a majority steps down (§6.2). A read needs no log entry, but a round of heartbeats
//! that starts after the read arrived (§6.4). Snapshots replace long logs (paper §7).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;

use fastrand::Rng;
use smallvec::SmallVec;

use super::log::{Entry, Index, Log, Proposal, Term};
use super::messages::{Client, Message, Output, Record};
use super::registers::{Command, Registers, Response};
use super::requests::{Arrival, Requests};
use super::value::SharedValue;
use crate::nodes::record::{read_record, to_json};
use crate::store::BadRecord;
use crate::time::{Duration, Instant};
use crate::wire::error::{ErrorCode, RpcError};

/// Maximum pending requests of clients at a leader. Further requests are refused.
const PENDING_MAX: usize = 10_000;

/// Maximum entries in a message.
const BATCH_MAX: usize = 500;

#[derive(Debug)]
pub(super) struct Server {
    pub(super) id: String,
    peers: Vec<String>,
    timing: Timing,
    rng: Rng,
    now: Instant,
    output: Vec<Output>,
    // Persistent state on all servers.
    pub(super) current_term: Term,
    pub(super) voted_for: Option<String>,
    pub(super) log: Log,
    // Volatile state on all servers.
    commit_index: Index,
    last_applied: Index,
    /// The state machine, after all entries up to `last_applied`.
    pub(super) registers: Registers,
    pub(super) role: Role,
    /// The time of the next election, unless a leader sends a message or this server grants a vote before.
    election_at: Instant,
    /// The time of the last message of a leader.
    leader_contact_at: Option<Instant>,
    snapshot_parts: SnapshotParts,
}

/// The received parts of a snapshot.
#[derive(Debug, Default)]
struct SnapshotParts {
    /// The term of the leader, and the last index in its snapshot.
    id: (Term, Index),
    parts: BTreeMap<usize, Registers>,
}

#[derive(Clone, Copy, Debug)]
struct Timing {
    heartbeat: Duration,
    /// The minimum election timeout. The actual timeout is random, and at most twice as long.
    election_timeout: Duration,
}

#[derive(Debug)]
pub(super) enum Role {
    Follower {
        leader: Option<String>,
    },
    /// `is_pre` is true during the pre-vote, which does not change the term.
    Candidate {
        is_pre: bool,
        votes: BTreeSet<String>,
    },
    Leader(Leader),
}

/// The part of the state that explains most of what a server does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) role: &'static str,
    pub(super) term: Term,
    /// A term has at most one leader, so a change of its name also changes this field or the term.
    has_leader: bool,
    pub(super) commit: Index,
}

/// Volatile state on leaders, reinitialized after each election.
#[derive(Debug)]
pub(super) struct Leader {
    pub(super) followers: BTreeMap<String, Follower>,
    /// The index of this leader's first entry. When this entry is committed, all earlier entries are committed too.
    pub(super) first_index: Index,
    /// Number of rounds of `AppendEntries`.
    round: u64,
    /// Whether a round is scheduled.
    is_scheduled: bool,
    next_heartbeat: Instant,
    /// The clients of uncommitted entries.
    writes: BTreeMap<Index, Client>,
    reads: VecDeque<Read>,
    requests: Requests,
}

#[derive(Debug)]
pub(super) struct Follower {
    pub(super) next_index: Index,
    pub(super) match_index: Index,
    /// The last round to which the follower responded.
    round: u64,
    responded_at: Instant,
}

#[derive(Debug)]
struct Read {
    client: Client,
    key: SharedValue,
    /// The read must see all entries up to this index.
    index: Index,
    /// The first round that proves that the leader still led when the read arrived.
    round: u64,
}

impl Server {
    /// Creates a server. The intervals of its heartbeats and elections are fractions of `answer_within`.
    #[inline]
    pub(super) fn new(answer_within: Duration) -> Self {
        let part = |parts: u64| Duration::from_micros((answer_within.as_micros() / parts).max(1_000));
        Self {
            id: String::new(),
            peers: Vec::new(),
            timing: Timing { heartbeat: part(20), election_timeout: part(4) },
            rng: Rng::with_seed(0),
            now: Instant::START,
            output: Vec::new(),
            current_term: 0,
            voted_for: None,
            log: Log::default(),
            commit_index: 0,
            last_applied: 0,
            registers: Registers::default(),
            role: Role::Follower { leader: None },
            election_at: Instant::END,
            leader_contact_at: None,
            snapshot_parts: SnapshotParts::default(),
        }
    }

    /// Restores the state from a record. Call it for each record, the oldest first.
    ///
    /// # Errors
    /// If `record` is not a record of Raft.
    #[inline]
    pub(super) fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        match read_record(record, "a record of Raft")? {
            Record::Vote { term, voted_for } => {
                self.current_term = term;
                self.voted_for = voted_for;
            }
            Record::Entries { after, entries } => self.log.replace_after(after, &entries),
            Record::Snapshot { term, voted_for, log, registers } => {
                self.current_term = term;
                self.voted_for = voted_for;
                self.commit_index = log.snapshot_index();
                self.last_applied = log.snapshot_index();
                self.log = log.into_owned();
                self.registers = registers.into_owned();
            }
        }
        Ok(())
    }

    /// Starts the server as a member of a cluster.
    #[inline]
    pub(super) fn start(&mut self, id: String, peers: Vec<String>, seed: u64) {
        self.id = id;
        self.peers = peers;
        self.rng = Rng::with_seed(seed);
        self.reset_election_timer();
    }

    #[inline]
    pub(super) fn status(&self) -> Status {
        let role = match self.role {
            Role::Follower { .. } => "follower",
            Role::Candidate { .. } => "candidate",
            Role::Leader(_) => "leader",
        };
        Status {
            role,
            term: self.current_term,
            has_leader: self.leader().is_some(),
            commit: self.commit_index,
        }
    }

    #[inline]
    pub(super) fn set_time(&mut self, now: Instant) {
        self.now = now;
    }

    /// How often to call [`tick`](Self::tick).
    #[inline]
    pub(super) const fn tick_interval(&self) -> Duration {
        Duration::from_micros(self.timing.heartbeat.as_micros() / 4)
    }

    /// Returns the leader, if it is known.
    #[inline]
    pub(super) fn leader(&self) -> Option<&str> {
        match &self.role {
            Role::Leader(_) => Some(&self.id),
            Role::Follower { leader } => leader.as_deref(),
            Role::Candidate { .. } => None,
        }
    }

    /// Whether this server is the leader and clients wait for its responses.
    #[inline]
    pub(super) fn has_clients(&self) -> bool {
        matches!(&self.role, Role::Leader(leader) if !(leader.writes.is_empty() && leader.reads.is_empty()))
    }

    /// Takes the output since the last call.
    #[inline]
    pub(super) fn take_output(&mut self) -> Vec<Output> {
        mem::take(&mut self.output)
    }

    #[inline]
    fn send(&mut self, to: &str, message: Message) {
        self.output.push(Output::Send { to: to.to_owned(), message });
    }

    #[inline]
    fn respond(&mut self, client: Client, result: Result<Response, RpcError>) {
        self.output.push(Output::Respond(client, result));
    }

    /// The size of a majority.
    #[inline]
    pub(super) fn majority(&self) -> usize {
        self.peers.len().div_ceil(2) + 1
    }
}

/// Rules for all servers.
impl Server {
    /// Handles a message of another server.
    #[inline]
    pub(super) fn handle_message(&mut self, src: &str, message: Message) {
        match message {
            Message::RequestVote { term, last_log_index, last_log_term, is_pre } => {
                self.handle_request_vote(src, term, (last_log_term, last_log_index), is_pre);
            }
            Message::Vote { term, is_granted, is_pre } => self.handle_vote(src, term, is_granted, is_pre),
            Message::AppendEntries { term, prev_log_index, prev_log_term, entries, leader_commit, round } => {
                let result = if self.follow(src, term) {
                    self.append_entries(prev_log_index, prev_log_term, entries, leader_commit)
                } else {
                    Err(0)
                };
                self.send_append_result(src, term, result, round);
            }
            Message::InstallSnapshot { term, last_included_index, last_included_term, registers, round } => {
                let result = if self.follow(src, term) {
                    self.install_snapshot(last_included_index, last_included_term, registers);
                    Ok(last_included_index)
                } else {
                    Err(0)
                };
                self.send_append_result(src, term, result, round);
            }
            Message::SnapshotPart {
                term,
                last_included_index,
                last_included_term,
                registers,
                round,
                index,
                count,
            } => {
                if self.follow(src, term)
                    && let Some(registers) =
                        self.snapshot_parts.add((term, last_included_index), index, count, registers)
                {
                    self.install_snapshot(last_included_index, last_included_term, registers);
                    self.send_append_result(src, term, Ok(last_included_index), round);
                }
            }
            Message::AppendResult { term, is_refused, match_index, round } => {
                self.handle_append_result(src, term, is_refused, match_index, round);
            }
            Message::Forward { .. } => {}
        }
    }

    /// If a request or response has a term T > currentTerm: set currentTerm = T, convert to follower (§5.1).
    #[inline]
    fn update_term(&mut self, term: Term) {
        if term > self.current_term {
            self.current_term = term;
            self.voted_for = None;
            self.persist_vote();
            self.become_follower(None);
        }
    }

    #[inline]
    fn persist_vote(&mut self) {
        let record = Record::Vote { term: self.current_term, voted_for: self.voted_for.clone() };
        self.output.push(Output::Persist(record));
    }

    /// Replaces the entries after an index, and persists the change.
    #[inline]
    pub(super) fn append_after(&mut self, after: Index, entries: Vec<Entry>) {
        self.log.replace_after(after, &entries);
        self.output.push(Output::Persist(Record::Entries { after, entries }));
    }

    /// If commitIndex > lastApplied: increment lastApplied, apply log[lastApplied] to the state machine (§5.3), and respond to
    /// the client.
    #[inline]
    pub(super) fn commit(&mut self, index: Index) {
        self.commit_index = self.commit_index.max(index);
        while self.last_applied < self.commit_index {
            let Some(entry) = self.log.entry(self.last_applied + 1) else { return };
            self.last_applied += 1;
            let result = match &entry.command {
                Some(command) => self.registers.apply(&entry.client, entry.msg_id, command),
                None => None,
            };

            if let Role::Leader(leader) = &mut self.role
                && let Some(client) = leader.writes.remove(&self.last_applied)
            {
                let result = result.unwrap_or_else(|| Err(old_id(&client)));
                self.respond(client, result);
            }
        }
    }

    /// Replaces the applied entries by a snapshot (§7).
    #[inline]
    pub(super) fn compact(&mut self) {
        self.log.compact(self.last_applied);
        self.persist_snapshot();
    }

    #[inline]
    fn persist_snapshot(&mut self) {
        let record = Record::Snapshot {
            term: self.current_term,
            voted_for: self.voted_for.clone(),
            log: Cow::Borrowed(&self.log),
            registers: Cow::Borrowed(&self.registers),
        };
        self.output.push(Output::Snapshot(to_json(&record)));
    }

    /// Handles elections, timeouts and heartbeats that are due.
    #[inline]
    pub(super) fn tick(&mut self) {
        let now = self.now;
        let majority = self.majority();
        let Role::Leader(leader) = &mut self.role else {
            if self.election_at <= now {
                self.stand_for_election();
            }
            return;
        };

        leader.writes.retain(|_, client| now <= client.deadline);
        leader.reads.retain(|read| now <= read.client.deadline);

        let timeout = Duration::from_micros(2 * self.timing.election_timeout.as_micros());
        let responsive = leader.followers.values().filter(|follower| now - follower.responded_at <= timeout);
        if responsive.count() + 1 < majority {
            // A leader without a majority cannot commit, and its clients may reach another leader.
            self.become_follower(None);
        } else if leader.next_heartbeat <= now {
            self.broadcast();
        }
    }
}

/// Followers (§5.2, §5.3): respond to RPCs from candidates and leaders.
impl Server {
    #[inline]
    fn become_follower(&mut self, leader: Option<String>) {
        let role = mem::replace(&mut self.role, Role::Follower { leader });
        let Role::Leader(deposed) = role else { return };

        // The next leader may commit these entries, so their results are indeterminate.
        let indeterminate =
            RpcError::new(ErrorCode::TIMEOUT, "this leader was deposed before the request was committed");
        for client in deposed.writes.into_values() {
            self.respond(client, Err(indeterminate.clone()));
        }
        for Read { client, .. } in deposed.reads {
            self.respond(client, Err(RpcError::temporarily_unavailable("this leader was deposed")));
        }
        self.reset_election_timer();
    }

    /// If the election timeout elapses without an RPC from a current leader or a vote granted: stand for election.
    #[inline]
    fn reset_election_timer(&mut self) {
        let timeout = self.timing.election_timeout.as_micros();
        self.election_at = self.now + Duration::from_micros(timeout + self.rng.u64(0..=timeout));
    }

    /// Follows the leader that sent a message. Returns `false` if term < currentTerm.
    #[inline]
    fn follow(&mut self, leader: &str, term: Term) -> bool {
        self.update_term(term);
        if term < self.current_term {
            return false;
        }

        if self.leader() != Some(leader) {
            self.become_follower(Some(leader.to_owned()));
        }
        self.leader_contact_at = Some(self.now);
        self.reset_election_timer();
        true
    }

    /// Appends entries of the leader. Returns the last index at which the logs agree, or an upper bound of it as an error.
    #[inline]
    fn append_entries(
        &mut self,
        prev_log_index: Index,
        prev_log_term: Term,
        mut entries: Vec<Entry>,
        leader_commit: Index,
    ) -> Result<Index, Index> {
        let last_new = prev_log_index + entries.len() as Index;
        let mut prev = prev_log_index;
        if prev < self.log.snapshot_index() {
            // Entries in the snapshot are committed, and equal on all servers.
            let known = (self.log.snapshot_index() - prev).min(entries.len() as Index);
            entries.drain(..usize::try_from(known).unwrap_or(usize::MAX));
            prev += known;
            if prev < self.log.snapshot_index() {
                return Ok(last_new);
            }
        } else if self.log.term(prev) != Some(prev_log_term) {
            // Reply false if the log has no entry at prevLogIndex with the term prevLogTerm. Every leader has all committed
            // entries, so the logs agree at least up to commitIndex.
            return Err(self.log.last_index().min(prev.saturating_sub(1)).max(self.commit_index));
        }

        // If an existing entry conflicts with a new entry, delete it and all entries after it. Without a conflict, keep them,
        // because this can be a delayed message.
        let agrees = |(index, entry): &(Index, &Entry)| self.log.term(*index) == Some(entry.term);
        let known = (prev + 1..).zip(&entries).take_while(agrees).count();
        let new = entries.split_off(known);
        if !new.is_empty() {
            self.append_after(prev + known as Index, new);
        }

        // If leaderCommit > commitIndex: set commitIndex = min(leaderCommit, index of last new entry).
        self.commit(leader_commit.min(last_new));
        Ok(last_new)
    }

    /// Replaces the state by the leader's snapshot (§7).
    #[inline]
    fn install_snapshot(&mut self, index: Index, term: Term, registers: Registers) {
        if index <= self.commit_index {
            return;
        }

        self.log.start_from(index, term);
        self.registers = registers;
        self.commit_index = index;
        self.last_applied = index;
        self.persist_snapshot();
    }

    #[inline]
    fn send_append_result(
        &mut self,
        leader: &str,
        request_term: Term,
        result: Result<Index, Index>,
        round: u64,
    ) {
        // Rounds restart in each term. If the sender leads again, an old round would count as proof for later reads.
        let round = if request_term == self.current_term { round } else { 0 };
        let is_refused = result.is_err();
        let (Ok(match_index) | Err(match_index)) = result;
        self.send(leader, Message::AppendResult { term: self.current_term, is_refused, match_index, round });
    }

    #[inline]
    fn handle_request_vote(&mut self, candidate: &str, term: Term, last_log: (Term, Index), is_pre: bool) {
        if !is_pre {
            self.update_term(term);
        }

        // The log with the later last term is more up to date. If the last terms are equal, the longer log is (§5.4.1).
        let is_up_to_date = last_log >= (self.log.last_term(), self.log.last_index());
        let is_granted = if is_pre {
            let has_leader = matches!(self.role, Role::Leader(_))
                || self.leader_contact_at.is_some_and(|at| self.now - at < self.timing.election_timeout);
            term > self.current_term && is_up_to_date && !has_leader
        } else {
            // If votedFor is null or candidateId, and the candidate's log is up to date, grant the vote.
            let may_vote = self.voted_for.as_deref().is_none_or(|voted_for| voted_for == candidate);
            term == self.current_term && is_up_to_date && may_vote
        };

        if is_granted && !is_pre {
            self.voted_for = Some(candidate.to_owned());
            self.persist_vote();
            self.reset_election_timer();
        }

        let term = if is_pre && is_granted { term } else { self.current_term };
        self.send(candidate, Message::Vote { term, is_granted, is_pre });
    }
}

/// Candidates (§5.2).
impl Server {
    /// Starts an election with a pre-vote.
    #[inline]
    fn stand_for_election(&mut self) {
        self.reset_election_timer();
        self.request_votes(self.current_term + 1, true);
    }

    /// On conversion to candidate: increment currentTerm, vote for self, reset the election timer, send `RequestVote`.
    #[inline]
    fn start_election(&mut self) {
        self.current_term += 1;
        self.voted_for = Some(self.id.clone());
        self.persist_vote();
        self.reset_election_timer();
        self.request_votes(self.current_term, false);
    }

    #[inline]
    fn request_votes(&mut self, term: Term, is_pre: bool) {
        self.role = Role::Candidate { is_pre, votes: BTreeSet::new() };
        let last_log_index = self.log.last_index();
        let last_log_term = self.log.last_term();
        for peer in self.peers.clone() {
            self.send(&peer, Message::RequestVote { term, last_log_index, last_log_term, is_pre });
        }
        self.count_vote(self.id.clone(), is_pre);
    }

    #[inline]
    fn handle_vote(&mut self, voter: &str, term: Term, is_granted: bool, is_pre: bool) {
        // A granted pre-vote has the term of the next election, which has not started.
        if !(is_pre && is_granted) {
            self.update_term(term);
        }
        if is_granted && term == self.current_term + u64::from(is_pre) {
            self.count_vote(voter.to_owned(), is_pre);
        }
    }

    /// If votes are received from a majority of servers: become leader.
    #[inline]
    fn count_vote(&mut self, voter: String, is_pre_vote: bool) {
        let majority = self.majority();
        let Role::Candidate { is_pre, votes } = &mut self.role else { return };
        if *is_pre != is_pre_vote {
            return;
        }

        votes.insert(voter);
        if votes.len() >= majority {
            if is_pre_vote { self.start_election() } else { self.become_leader() }
        }
    }
}

/// Leaders (§5.3, §5.4).
impl Server {
    /// Upon election: append an entry of the new term, so that earlier entries can be committed (§8), and send heartbeats.
    #[inline]
    fn become_leader(&mut self) {
        let last = self.log.last_index();
        let follower = || Follower { next_index: last + 1, match_index: 0, round: 0, responded_at: self.now };
        self.role = Role::Leader(Leader {
            followers: self.peers.iter().map(|peer| (peer.clone(), follower())).collect(),
            first_index: last + 1,
            round: 0,
            is_scheduled: false,
            next_heartbeat: self.now,
            writes: BTreeMap::new(),
            reads: VecDeque::new(),
            requests: Requests::default(),
        });

        self.append_after(last, vec![Entry::no_op(self.current_term)]);
        self.advance_commit_index();
        self.broadcast();
    }

    /// If a command is received from a client: append an entry to the log, respond after it is applied. A read needs no entry.
    /// If this returns an error, no entry was appended.
    #[inline]
    pub(super) fn propose(&mut self, client: Client, command: Command) -> Result<(), RpcError> {
        let Role::Leader(leader) = &mut self.role else {
            return Err(RpcError::temporarily_unavailable("this server is not the leader"));
        };
        if leader.writes.len() + leader.reads.len() >= PENDING_MAX {
            let text = format!("{PENDING_MAX} requests are pending, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text));
        }
        let arrival = leader.requests.register(&client, &command, self.now);
        if arrival == Arrival::Duplicate {
            return Ok(());
        }

        if let Command::Read { key } = command {
            let index = self.commit_index.max(leader.first_index);
            leader.reads.push_back(Read { client, key, index, round: leader.round + 1 });
        } else if arrival == Arrival::OldId || self.registers.has_applied(&client.id, client.msg_id) {
            // A duplicate must have no effect, so it gets no entry in the log.
            let error = old_id(&client);
            self.respond(client, Err(error));
            return Ok(());
        } else {
            let proposal = Proposal {
                term: self.current_term,
                client: client.id.clone(),
                msg_id: client.msg_id,
                command: Some(command),
            };
            let last = self.log.last_index();
            leader.writes.insert(last + 1, client);
            self.append_after(last, vec![proposal.into()]);
        }

        self.schedule_broadcast();
        self.advance_commit_index();
        Ok(())
    }

    #[inline]
    fn schedule_broadcast(&mut self) {
        if let Role::Leader(leader) = &mut self.role
            && !leader.is_scheduled
        {
            leader.is_scheduled = true;
            self.output.push(Output::Broadcast);
        }
    }

    /// If last log index ≥ nextIndex for a follower: send `AppendEntries` with the entries from nextIndex on. Other followers
    /// get an empty `AppendEntries` as a heartbeat.
    #[inline]
    pub(super) fn broadcast(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        leader.round += 1;
        leader.is_scheduled = false;
        leader.next_heartbeat = self.now + self.timing.heartbeat;

        let term = self.current_term;
        let round = leader.round;
        let leader_commit = self.commit_index;
        for (peer, follower) in &mut leader.followers {
            let prev_log_index = follower.next_index - 1;
            let mut send = |message| self.output.push(Output::Send { to: peer.clone(), message });
            if let Some(prev_log_term) = self.log.term(prev_log_index) {
                let entries = self.log.entries_after(prev_log_index, BATCH_MAX).to_vec();
                // Assume that the entries arrive. If they do not, the follower refuses the next message.
                follower.next_index += entries.len() as Index;
                send(Message::AppendEntries {
                    term,
                    prev_log_index,
                    prev_log_term,
                    entries,
                    leader_commit,
                    round,
                });
            } else {
                let last_included_index = self.last_applied;
                follower.next_index = last_included_index + 1;
                let last_included_term = self.log.term(last_included_index).unwrap_or_default();
                let parts = self.registers.parts();
                let count = parts.len();
                for (index, registers) in parts.into_iter().enumerate() {
                    send(if count == 1 {
                        Message::InstallSnapshot {
                            term,
                            last_included_index,
                            last_included_term,
                            registers,
                            round,
                        }
                    } else {
                        Message::SnapshotPart {
                            term,
                            last_included_index,
                            last_included_term,
                            registers,
                            round,
                            index,
                            count,
                        }
                    });
                }
            }
        }

        self.serve_reads();
    }

    /// If successful: update nextIndex and matchIndex for the follower. If `AppendEntries` fails because of log
    /// inconsistency: decrement nextIndex, and retry.
    #[inline]
    fn handle_append_result(
        &mut self,
        src: &str,
        term: Term,
        is_refused: bool,
        match_index: Index,
        round: u64,
    ) {
        self.update_term(term);
        if term != self.current_term {
            return;
        }
        let last_index = self.log.last_index();
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(follower) = leader.followers.get_mut(src) else { return };

        follower.responded_at = self.now;
        follower.round = follower.round.max(round);
        if is_refused {
            // The follower lacks entries, or this is a delayed message. The logs agree at least up to `follower.match_index`.
            follower.next_index = follower.next_index.min(match_index + 1).max(follower.match_index + 1);
        } else {
            follower.match_index = follower.match_index.max(match_index.min(last_index));
            follower.next_index = follower.next_index.max(follower.match_index + 1);
        }

        if is_refused || follower.next_index <= last_index {
            self.schedule_broadcast();
        }
        self.advance_commit_index();
        self.serve_reads();
    }

    /// If there is an N > commitIndex such that a majority of matchIndex[i] ≥ N, and log[N].term == currentTerm: set
    /// commitIndex = N (§5.4).
    #[inline]
    fn advance_commit_index(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        let index = leader.match_indexes(self.log.last_index())[self.majority() - 1];
        if self.log.term(index) == Some(self.current_term) {
            self.commit(index);
        }
    }

    /// Responds to each read whose round a majority has acknowledged. This proves that the server led when the read arrived.
    #[inline]
    fn serve_reads(&mut self) {
        let majority = self.majority();
        let Role::Leader(leader) = &mut self.role else { return };

        let proven_round = leader.descending(leader.round, |follower| follower.round)[majority - 1];

        let may_be_served = |read: &Read| read.round <= proven_round && read.index <= self.last_applied;
        // The rounds and indexes of the reads ascend.
        while leader.reads.front().is_some_and(may_be_served)
            && let Some(Read { client, key, .. }) = leader.reads.pop_front()
        {
            self.output.push(Output::Respond(client, self.registers.read(&key)));
        }
    }
}

impl Leader {
    /// The match index of each server, in descending order.
    #[inline]
    pub(super) fn match_indexes(&self, last_index: Index) -> SmallVec<[Index; 8]> {
        self.descending(last_index, |follower| follower.match_index)
    }

    /// The leader's own number and that of each follower, in descending order.
    #[inline]
    fn descending(&self, own: u64, number: impl Fn(&Follower) -> u64) -> SmallVec<[u64; 8]> {
        let mut numbers: SmallVec<[u64; 8]> = self.followers.values().map(number).chain([own]).collect();
        numbers.sort_unstable_by(|a, b| b.cmp(a));
        numbers
    }
}

impl SnapshotParts {
    /// Adds a part, in any order. Returns the snapshot if it is complete. A part of a later snapshot replaces all others.
    fn add(&mut self, id: (Term, Index), index: usize, count: usize, part: Registers) -> Option<Registers> {
        if id > self.id {
            *self = Self { id, parts: BTreeMap::new() };
        }
        if id == self.id {
            self.parts.insert(index, part);
        }

        let is_complete = id == self.id && self.parts.len() == count;
        is_complete.then(|| Registers::from_parts(mem::take(&mut self.parts).into_values()))
    }
}

/// The error for a write with an old `msg_id`. It is indeterminate, because an earlier copy may have had an effect.
#[cold]
fn old_id(client: &Client) -> RpcError {
    let text =
        format!("msg_id: expected an id above all earlier ids of {}, found {}", client.id, client.msg_id);
    RpcError::new(ErrorCode::TIMEOUT, text)
}
