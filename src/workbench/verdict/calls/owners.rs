//! Finds the request for which a node sent each message.
//!
//! A response names its request. For any other message, the only evidence is what the node had just received. That is
//! enough while the node has no other request that can go on. Otherwise a lock or a timer can have resumed such a
//! request, so the message gets a probable owner, or none.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::body::content;
use crate::time::{Duration, Instant};
use crate::workbench::environment::journal::{Address, BodyHeader, Entry, EventKind};
use crate::workbench::trace::pairing::Pair;
use crate::workbench::world::World;

/// In real time, a node can react to an input for this long. In virtual time, it reacts in the same turn.
const REAL_REACTION_MAX: Duration = Duration::from_millis(10);

/// After this time without a response, the timeout of a call can resume its request.
const TIMEOUT_MIN: Duration = Duration::from_millis(500);

/// Maximum open requests of a node that each turn looks at. Only a forwarding loop or a flood has more.
const OPEN_MAX: usize = 256;

/// The request for which a message was sent. Each message is an index into the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) request: usize,
    pub(crate) is_certain: bool,
}

/// Why and when a message was sent.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Origin {
    /// The owner of a response is that of its call, so it has none here.
    pub(super) owner: Option<Owner>,
    /// For the request of a client, its index in the history.
    pub(super) operation: Option<usize>,
    /// The positions of its sending and of its first arrival among all events.
    pub(super) sent: Option<usize>,
    pub(super) arrived: Option<usize>,
    /// The call after whose response the node sent this message and nothing else.
    previous: Option<usize>,
}

/// The messages that a node received or sent at one time.
struct Turn {
    at: Instant,
    inputs: Vec<usize>,
    outputs: Vec<usize>,
}

/// Returns the origin of each message of the journal.
pub(super) fn origins(world: &World, headers: &[BodyHeader], pairs: &[Pair]) -> Vec<Origin> {
    let mut all = vec![Origin::default(); headers.len()];
    let contents = vec![OnceCell::new(); headers.len()];
    for turns in read_events(world, headers, &mut all).values() {
        let mut node = Node {
            world,
            headers,
            pairs,
            contents: &contents,
            all: &mut all,
            open: BTreeMap::new(),
            newest: None,
            timer_types: BTreeSet::new(),
        };
        node.assign_all(turns);
    }
    all
}

/// Sets the positions and the operations of the messages, and returns the turns of each node.
fn read_events(world: &World, headers: &[BodyHeader], all: &mut [Origin]) -> BTreeMap<usize, Vec<Turn>> {
    let entries = world.journal().entries();
    let client_of = |operation: usize| world.client_of(world.history().get(operation)?);
    let (mut running, mut by_msg_id) = (BTreeMap::new(), BTreeMap::new());
    let mut turns = BTreeMap::<_, Vec<Turn>>::new();

    for (position, event) in world.journal().events.iter().enumerate() {
        let (message, is_input) = match event.kind {
            EventKind::Receive { message } => (message, true),
            EventKind::Send { message } => (message, false),
            EventKind::Invoke { operation } => {
                running.insert(client_of(operation), operation);
                continue;
            }
            EventKind::Complete { operation } => {
                running.remove(&client_of(operation));
                continue;
            }
            _ => continue,
        };
        let (entry, origin) = (&entries[message], &mut all[message]);
        if is_input { &mut origin.arrived } else { &mut origin.sent }.get_or_insert(position);
        if entry.src.is_client() {
            // A node can forward a request with the `src` of its client, and that copy can arrive late.
            let operation = running.get(&Some(entry.src)).copied();
            origin.operation = *by_msg_id.entry((entry.src, headers[message].msg_id)).or_insert(operation);
        }

        let Some(node) = if is_input { entry.dest } else { entry.src }.node() else { continue };
        let turns = turns.entry(node).or_default();
        if turns.last().is_none_or(|turn| turn.at != event.at || (is_input && !turn.outputs.is_empty())) {
            turns.push(Turn { at: event.at, inputs: Vec::new(), outputs: Vec::new() });
        }
        let turn = turns.last_mut().expect("the node has a turn");
        if is_input { &mut turn.inputs } else { &mut turn.outputs }.push(message);
    }
    turns
}

/// The state of one node, between two of its turns.
struct Node<'a> {
    world: &'a World,
    headers: &'a [BodyHeader],
    pairs: &'a [Pair],
    /// The [`content`] of each message, once a retry has needed it.
    contents: &'a [OnceCell<String>],
    all: &'a mut [Origin],
    /// The requests that await their response, each with its calls that have got none.
    open: BTreeMap<usize, Vec<usize>>,
    /// The request that arrived last.
    newest: Option<usize>,
    /// The types that the node also sends while it has no request, such as heartbeats.
    timer_types: BTreeSet<&'a str>,
}

impl<'a> Node<'a> {
    fn entry(&self, message: usize) -> &'a Entry {
        &self.world.journal().entries()[message]
    }

    const fn is_real_time(&self) -> bool {
        self.world.waits().is_real_time
    }

    fn is_response(&self, message: usize) -> bool {
        self.headers[message].in_reply_to.is_some()
    }

    /// Returns the call that a response ends. A repeated response ends none.
    fn ended_call(&self, response: usize) -> Option<usize> {
        self.pairs[response].request.filter(|&call| self.pairs[call].response == Some(response))
    }

    fn assign_all(&mut self, turns: &[Turn]) {
        for (number, turn) in turns.iter().enumerate() {
            self.receive(turn);
            let first = if self.is_real_time() { 0 } else { number };
            let recent = turns[first..=number]
                .iter()
                .rev()
                .take_while(|earlier| turn.at <= earlier.at + REAL_REACTION_MAX);
            if !turn.outputs.is_empty() {
                self.assign(turn, recent.flat_map(|earlier| &earlier.inputs).copied());
            }
        }
    }

    fn receive(&mut self, turn: &Turn) {
        for &input in &turn.inputs {
            if self.pairs[input].is_call {
                self.open.entry(input).or_default();
                self.newest = Some(input);
                if self.open.len() > OPEN_MAX {
                    self.open.pop_first();
                }
            }
            if let Some(call) = self.ended_call(input)
                && let Some(calls) = self.all[call].owner.and_then(|owner| self.open.get_mut(&owner.request))
            {
                calls.retain(|&other| other != call);
            }
        }

        // Another node can have responded, and a kill leaves requests without any response.
        let (entries, timeout) = (self.world.journal().entries(), self.world.answer_within());
        self.open.retain(|&request, _| {
            let response = self.pairs[request].response;
            turn.at <= response.map_or(entries[request].sent + timeout, |response| entries[response].sent)
        });
    }

    /// Gives owners to the outputs of a turn. The node can be reacting to each of the `recent` inputs.
    fn assign(&mut self, turn: &Turn, recent: impl Iterator<Item = usize> + Clone) {
        let (responses, messages): (Vec<usize>, Vec<usize>) =
            turn.outputs.iter().partition(|&&output| self.is_response(output));
        let has_input = recent.clone().next().is_some();
        let reacting = self.reacting_request(turn, recent, !responses.is_empty());
        let answered_call = match turn.inputs[..] {
            [input] if !self.is_real_time() => self.ended_call(input),
            _ => None,
        };

        // The calls that the inputs have ended, unless a message has repeated them.
        let mut ended: Vec<_> = turn.inputs.iter().filter_map(|&input| self.ended_call(input)).collect();

        for message in messages {
            // In real time, a timer often fires within the time for a reaction.
            let may_be_of_timer = self.is_real_time() && self.has_timer_type(message);
            let owner = if has_input && !may_be_of_timer { reacting } else { self.resumed_request(message) };
            let owner = owner.or_else(|| self.repeating_request(message, &mut ended));
            self.all[message].owner = owner;
            if turn.outputs.len() == 1 {
                self.all[message].previous = answered_call;
            }
            if self.pairs[message].is_call
                && let Some(calls) = owner.and_then(|owner| self.open.get_mut(&owner.request))
            {
                calls.push(message);
            }
        }

        if let (&[response], Some(call)) = (&responses[..], answered_call)
            && let Some(request) = self.ended_call(response)
        {
            self.trace_back(request, call);
        }
        for response in responses {
            if let Some(request) = self.ended_call(response) {
                self.open.remove(&request);
            }
        }
    }

    /// Returns the owner of the messages that follow these inputs.
    fn reacting_request(
        &self,
        turn: &Turn,
        inputs: impl Iterator<Item = usize>,
        responds: bool,
    ) -> Option<Owner> {
        let mut owners = inputs.map(|input| {
            if self.is_response(input) {
                self.all[self.ended_call(input)?].owner
            } else {
                Some(Owner { request: input, is_certain: true })
            }
        });
        let mut owner = owners.next()??;
        for other in owners {
            owner.is_certain &= other.filter(|other| other.request == owner.request)?.is_certain;
        }

        let waits = |calls: &[usize]| {
            !self.is_real_time() && calls.iter().any(|&call| turn.at < self.entry(call).sent + TIMEOUT_MIN)
        };
        let mut others = self.open.iter().filter(|&(&request, _)| request != owner.request).peekable();
        let is_alone = others.peek().is_none();
        let has_rival = others.any(|(_, calls)| !waits(calls));
        let is_new = turn.inputs.contains(&owner.request);
        let is_running = is_new || self.open.contains_key(&owner.request);
        let may_be_of_other = if is_running {
            // A request that ends releases its locks, so another one can go on in the same turn.
            (has_rival && self.is_real_time()) || (responds && !is_new && !is_alone)
        } else {
            // Work after a response can come from a queue that later requests have filled.
            !is_alone || self.newest != Some(owner.request)
        };
        if may_be_of_other {
            return None;
        }
        owner.is_certain &= is_running && !has_rival;
        Some(owner)
    }

    /// Returns the owner of a message that follows a timer: a retry, or the end of a sleep.
    fn resumed_request(&mut self, message: usize) -> Option<Owner> {
        if self.open.is_empty() {
            self.timer_types.insert(&self.headers[message].kind);
        }
        let may_have_slept = self.open.len() == 1 && !self.has_timer_type(message);
        let repeats = |&call: &usize| self.content(call) == self.content(message);
        let mut candidates = self
            .open
            .iter()
            .filter(|(_, calls)| if calls.is_empty() { may_have_slept } else { calls.iter().any(repeats) });
        let (&request, _) = candidates.next()?;
        candidates.next().is_none().then_some(Owner { request, is_certain: false })
    }

    /// Returns the owner of a message that repeats one of the calls that have just `ended`, and removes that call.
    fn repeating_request(&self, message: usize, ended: &mut Vec<usize>) -> Option<Owner> {
        let position =
            ended.iter().take(OPEN_MAX).position(|&call| self.content(call) == self.content(message))?;
        let owner = self.all[ended.remove(position)].owner?;
        Some(Owner { is_certain: false, ..owner })
    }

    fn content(&self, message: usize) -> (Address, &str) {
        let entry = self.entry(message);
        (entry.dest, self.contents[message].get_or_init(|| content(entry)))
    }

    fn has_timer_type(&self, message: usize) -> bool {
        self.timer_types.contains(&*self.headers[message].kind)
    }

    /// Revises the owners of a chain of calls, because the node responded to `request` as soon as the last one had ended.
    fn trace_back(&mut self, request: usize, last: usize) {
        let is_revisable = |&call: &usize| {
            self.all[call].sent > self.all[request].arrived
                && self.all[call].owner.is_none_or(|owner| !owner.is_certain && owner.request != request)
        };
        let chain = std::iter::successors(Some(last), |&call| self.all[call].previous);
        let chain: Vec<_> = chain.take_while(is_revisable).collect();
        // If the chain begins with another request, the journal does not show where it passes to this one.
        let is_unclaimed = chain.iter().all(|&call| self.all[call].owner.is_none());
        for call in chain {
            self.all[call].owner = is_unclaimed.then_some(Owner { request, is_certain: false });
        }
    }
}
