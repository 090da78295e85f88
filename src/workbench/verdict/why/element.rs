//! Explains why a node's own set lacks an element, from the messages that have its number.

use super::calls::Call;
use super::chain::names;
use super::evidence::Evidence;
use super::reason::{STORE, Why};
use super::sockets;
use super::unique::Unique;
use crate::time::Instant;
use crate::workbench::checker::question::{Mark, Missed};
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;
use crate::workbench::relay::body::is_socket_body;
use crate::workbench::text::format::Seconds;

/// Maximum other elements that are searched in messages. Each one takes a pass over the journal.
const OTHERS_MAX: usize = 16;

/// An element, and a read without it to which the node responded from its own state.
struct Search<'a> {
    evidence: &'a Evidence<'a>,
    missed: &'a Missed,
    add: &'a Call<'a>,
    read: &'a Call<'a>,
    node: Address,
    number: Option<Unique<'a>>,
}

pub(super) fn why(evidence: &Evidence<'_>, missed: &Missed, add: &Call<'_>, read: &Call<'_>) -> Option<Why> {
    let number = Unique::new(evidence, &missed.mark, add.request);
    let search = Search { evidence, missed, add, read, node: read.request.dest, number };

    let later = evidence.between_servers(add.request.sent, Instant::END);
    let (incoming, elsewhere): (Vec<_>, Vec<_>) =
        later.filter(|entry| search.field(entry).is_some()).partition(|entry| entry.dest == search.node);
    search
        .arrived(&incoming)
        .or_else(|| search.undelivered(&incoming, &elsewhere))
        .or_else(|| search.stopped())
        .or_else(|| search.unreachable())
        .or_else(|| search.unsent())
}

impl<'a> Search<'a> {
    /// Creates a cause from a sentence, and the message that it is about.
    fn cause(&self, sentence: String, message: Option<&Entry>) -> Why {
        Why::new(sentence, message.as_slice(), &[self.missed.write, self.missed.read])
    }

    fn field(&self, entry: &Entry) -> Option<String> {
        self.number?.field(&entry.body)
    }

    /// States when the node got the element: the first time since its last kill, or else the first time.
    fn arrived(&self, incoming: &[&'a Entry]) -> Option<Why> {
        let Self { evidence, node, .. } = *self;
        let requested = self.read.request.sent;
        let own = self.add.response.filter(|response| response.src == node && !evidence.is_error(response));
        let arrivals = incoming.iter().filter_map(|&entry| Some((entry.arrival()?, Some(entry))));
        let all = own.map(|response| (response.sent, None)).into_iter().chain(arrivals);

        let restart = evidence.last_kill(node, Instant::START, requested);
        let (since, message) =
            all.filter(|&(at, _)| at <= requested).min_by_key(|&(at, _)| (Some(at) <= restart, at))?;
        let (shown, lacking) = self.reads_since(since)?;
        let kill = evidence.last_kill(node, shown.unwrap_or(since), lacking);

        // A node can be right to ignore a message if a restart has changed its position, or that of the sender.
        let has_restarted = |node| evidence.last_kill(node, Instant::START, since).is_some();
        let may_be_right = message.is_some_and(|entry| has_restarted(entry.src) || has_restarted(node));
        if may_be_right && shown.or(kill).is_none() {
            return None;
        }

        let name = &self.missed.name;
        let [since, shown_at, killed_at, lacking] =
            evidence.times([since, shown.unwrap_or(since), kill.unwrap_or(since), lacking]);
        let got = match message {
            Some(entry) => {
                format!("received {name} from {} in the field `{}`", entry.src, self.field(entry)?)
            }
            None => format!("acknowledged {name}"),
        };
        let clauses = [
            Some(format!("{node} {got} at {since}")),
            shown.map(|_| format!("its read at {shown_at} shows it")),
            kill.map(|_| format!("{node} was killed at {killed_at}")),
            Some(format!("its next read, at {lacking}, lacks it")),
            // A node can be right to ignore a message that comes too early.
            message
                .filter(|entry| incoming.last().is_some_and(|last| last.id == entry.id) && kill.is_none())
                .map(|_| format!("no later message to {node} has this number")),
        ];
        let why = self.cause(clauses.into_iter().flatten().collect::<Vec<_>>().join("; "), message);
        Some(why.with_remedy(kill.filter(|_| message.is_none()).map(|_| STORE)))
    }

    /// The times of the node's last read that shows the element, and of its next read.
    fn reads_since(&self, since: Instant) -> Option<(Option<Instant>, Instant)> {
        let (wrong, earlier) = self.evidence.world.history().get(..=self.missed.read)?.split_last()?;
        let is_read =
            |other: &&Invocation| (other.node, other.operation.f) == (wrong.node, wrong.operation.f);
        let element: i64 = self.missed.mark.value.parse().ok()?;

        let mut lacking = wrong.interval.invoked;
        for read in earlier.iter().rev().take_while(|other| other.interval.invoked > since).filter(is_read) {
            match read.answer().map(|set| Data::as_ints(set).is_some_and(|set| set.contains(&element))) {
                Some(true) => return Some((Some(read.interval.invoked), lacking)),
                Some(false) => lacking = read.interval.invoked,
                None => {}
            }
        }
        Some((None, lacking))
    }

    /// States where the messages with the number went, if none had arrived at the node.
    fn undelivered(&self, incoming: &[&'a Entry], elsewhere: &[&'a Entry]) -> Option<Why> {
        let Self { evidence, node, .. } = *self;
        let name = &self.missed.name;
        let mut to_node =
            evidence.between_servers(Instant::START, Instant::END).filter(|entry| entry.dest == node);
        if to_node.any(|entry| is_socket_body(&entry.body)) {
            return None;
        }

        let Some(&last) = incoming.iter().find(|entry| entry.arrival().is_some()).or(incoming.last()) else {
            // The request of the client is also a message with the number.
            let first = *elsewhere.first().filter(|_| self.add.request.dest != node)?;
            let others = names(&elsewhere.iter().map(|entry| entry.dest).collect::<Vec<_>>());
            let sentence = format!("no message to {node} has the number {name}, only messages to {others}");
            return Some(self.cause(sentence, Some(first)));
        };
        // If the message arrived between the request and the response, it is unclear whether it was too late.
        if last.has_arrived(self.read.responded()) {
            return None;
        }

        if let Some(why) = self.given_up(incoming, last) {
            return Some(why);
        }
        let end = match last.arrival() {
            Some(_) => ", after the read".to_owned(),
            None => format!("; no later message to {node} has this number"),
        };
        let sentence = format!(
            "{} sent {name} to {node} in the field `{}` at {}; {}{end}",
            last.src,
            self.field(last)?,
            evidence.time(last.sent),
            evidence.describe_delivery(last)
        );
        Some(self.cause(sentence, Some(last)).with_remedy(evidence.retry(Some(last))))
    }

    /// States that the sender of the `last` message has tried several times, and has stopped before the fault ended.
    fn given_up(&self, incoming: &[&Entry], last: &Entry) -> Option<Why> {
        let Self { evidence, node, .. } = *self;
        let fault = &evidence.world.faults()[last.fault.filter(|_| last.is_lost())?];
        let tries = incoming.iter().filter(|entry| entry.src == last.src).count();
        // A kill can have ended the retries.
        let may_have_more = evidence.last_kill(last.src, last.sent, Instant::END).is_some();
        if tries < 2 || fault.fault != Fault::Partition || may_have_more {
            return None;
        }

        let sentence = format!(
            "{} sent {} to {node} in the field `{}` {tries} times, last at {}; {}, and lasted {} longer; {} then stopped: no \
             later message to {node} has this number",
            last.src,
            self.missed.name,
            self.field(last)?,
            evidence.time(last.sent),
            evidence.describe_delivery(last),
            Seconds(Instant::START + (fault.to? - last.sent)),
            last.src,
        );
        let remedy = "send each value again until the receiver acknowledges it, without a limit on the attempts, and with short waits";
        Some(self.cause(sentence, Some(last)).with_remedy(Some(remedy)))
    }

    /// States that faults stopped the segments and datagrams to the node during the add.
    fn stopped(&self) -> Option<Why> {
        let first = sockets::first_stopped(self.evidence, self.add, self.node)?;
        let sentence = format!(
            "faults stopped all that {} sent to {} during the add of {}; {}{}",
            first.src,
            first.dest,
            self.missed.name,
            self.evidence.describe_message(first),
            if first.arrival().is_some() { ", when its connection had ended" } else { "" }
        );
        Some(self.cause(sentence, Some(first)))
    }

    /// States that no message can have brought the element to the node. This also holds if nodes encode elements.
    fn unreachable(&self) -> Option<Why> {
        let Self { evidence, node, .. } = *self;
        let reached = evidence.reached(self.add.request, self.read.responded());
        if reached.contains_key(&node) {
            return None;
        }

        let mut sent = evidence.between_servers(Instant::START, self.read.responded());
        let last = sent.rfind(|entry| entry.dest == node && reached.contains_key(&entry.src));
        let last = last.filter(|last| !last.has_arrived(self.read.responded()));
        let sentence = format!(
            "after {} received {} at {}, it sent no message that reached {node} before the read{}",
            self.add.request.dest,
            self.missed.name,
            evidence.time(self.add.request.arrival()?),
            last.map(|last| format!("; the last was {}", evidence.describe_message(last)))
                .unwrap_or_default()
        );
        Some(self.cause(sentence, last).with_remedy(evidence.retry(last)))
    }

    /// States that no message has the number, if the read's other elements from the same node were sent as numbers.
    fn unsent(&self) -> Option<Why> {
        let Self { evidence, missed, .. } = *self;
        let is_sent = |number: Unique<'_>| {
            let mut sent = evidence.between_servers(Instant::START, Instant::END);
            sent.any(|entry| number.field(&entry.body).is_some())
        };
        let writer = evidence.operation(missed.write)?.node;
        if is_sent(self.number?) || Address::Node(writer) == self.node {
            return None;
        }

        let set = evidence.operation(missed.read)?.answer()?.as_ints()?;
        let adds = evidence.world.history().iter().enumerate().filter(|(_, add)| add.node == writer);
        let elements = adds.filter_map(|(index, add)| Some((index, add.operation.value.as_int()?)));
        let others: Vec<_> = elements.filter(|(_, element)| set.contains(element)).take(OTHERS_MAX).collect();
        let &(_, example) = others.first()?;
        for (index, element) in others {
            Unique::new(evidence, &Mark::value(&element), evidence.request(index)?.0.request)
                .filter(|&it| is_sent(it))?;
        }

        let sentence = format!(
            "n{writer} received {} at {}, but no message between nodes has this number; messages have its other values, \
             such as {example}",
            missed.name,
            evidence.time(self.add.request.arrival()?),
        );
        Some(self.cause(sentence, None))
    }
}
