//! `unique-ids` by single-decree Paxos: for each number, one instance decides which request gets it.
//!
//! With `PLANTED` in the environment, a proposer continues with any accepted value, not that of the highest ballot.

use std::collections::BTreeMap;
use std::process::ExitCode;

use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Duration, Handle, Request, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

/// A round, and the node that proposes in it.
type Ballot = (u64, String);

/// A random number that stands for a request.
type Token = u64;

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Generate,
    Prepare { number: u64, ballot: Ballot },
    Accept { number: u64, ballot: Ballot, value: Token },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum PeerResponse {
    Promised { accepted: Option<(Ballot, Token)> },
    Accepted,
}

/// `messages::unique_ids::Reply` has a string as its id.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    GenerateOk { id: u64 },
}

#[derive(Default, Deserialize, Serialize)]
struct Acceptor {
    promised: Ballot,
    accepted: Option<(Ballot, Token)>,
}

#[derive(Default)]
struct Paxos {
    acceptors: BTreeMap<u64, Acceptor>,
    /// The lowest number that this node has not tried.
    next: u64,
}

impl TypedHandler for Paxos {
    type Body<'a> = Message;

    fn on_request(
        &mut self,
        body: Message,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        match body {
            Message::Generate => {
                let token = cx.rng().u64(..);
                cx.wait(request, async move |node| {
                    node.timeout(Duration::from_secs(4), generate(&node, token)).await?
                })
            }
            Message::Prepare { number, .. } | Message::Accept { number, .. } => {
                let response = self.vote(number, body, cx)?;
                cx.reply_with(request, &response)
            }
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        let (number, acceptor) = parse_record(record)?;
        self.acceptors.insert(number, acceptor);
        Ok(())
    }
}

impl Paxos {
    /// Handles a request as an acceptor. The response leaves when the record is durable.
    fn vote(
        &mut self,
        number: u64,
        request: Message,
        cx: &mut Context<'_, Self>,
    ) -> Result<PeerResponse, RpcError> {
        let acceptor = self.acceptors.entry(number).or_default();
        let response = match request {
            Message::Prepare { ballot, .. } if ballot > acceptor.promised => {
                acceptor.promised = ballot;
                PeerResponse::Promised { accepted: acceptor.accepted.clone() }
            }
            Message::Accept { ballot, value, .. } if ballot >= acceptor.promised => {
                *acceptor = Acceptor { promised: ballot.clone(), accepted: Some((ballot, value)) };
                PeerResponse::Accepted
            }
            _ => return Err(RpcError::precondition_failed("a higher ballot has the promise")),
        };
        cx.persist_with(&(number, acceptor))?;
        Ok(response)
    }

    /// Returns the newest number that this node knows, so that the nodes compete for it.
    fn take_number(&mut self) -> u64 {
        let number = self.acceptors.keys().next_back().map_or(0, |&newest| newest).max(self.next);
        self.next = number + 1;
        number
    }
}

/// Proposes the token for one number after the other, until it is chosen.
async fn generate(node: &Handle<Paxos>, token: Token) -> Result<Answer, RpcError> {
    loop {
        let number = node.state(Paxos::take_number);
        if decide(node, number, token).await == token {
            return Ok(Answer::with(&Response::GenerateOk { id: number }));
        }
    }
}

/// Returns the value that is chosen for a number. It is `own` if no other value could have been chosen.
async fn decide(node: &Handle<Paxos>, number: u64, own: Token) -> Token {
    let mut round = 0;
    loop {
        round += 1;
        if let Ok(chosen) = propose(node, number, (round, node.cluster().id().to_owned()), own).await {
            return chosen;
        }
        // Proposers that retry at the same time would outbid each other for ever.
        let pause = node.with(move |_, cx| cx.rng().u64(..20 * round)).await;
        node.sleep(Duration::from_millis(pause)).await;
    }
}

async fn propose(node: &Handle<Paxos>, number: u64, ballot: Ballot, own: Token) -> Result<Token, RpcError> {
    let promises = node.quorum_with(&Message::Prepare { number, ballot: ballot.clone() }).await?;
    let mut earlier = Vec::new();
    for (_, promise) in &promises.accepted {
        if let PeerResponse::Promised { accepted } = promise.parse()? {
            earlier.extend(accepted);
        }
    }

    let value = highest(earlier).map_or(own, |(_, value)| value);
    node.quorum_with(&Message::Accept { number, ballot, value }).await?;
    Ok(value)
}

fn highest(proposals: Vec<(Ballot, Token)>) -> Option<(Ballot, Token)> {
    let mut proposals = proposals.into_iter();
    if std::env::var_os("PLANTED").is_some() { proposals.next() } else { proposals.max() }
}

fn main() -> ExitCode {
    messenger::main(Paxos::default)
}
