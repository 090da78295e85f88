use super::requests::{REQUESTS_MAX, Replaced, Requests};
use super::*;
use crate::workbench::relay::Endpoint;

const PLAIN: TcpSettings = TcpSettings { syn_retries: 6, user_timeout: None, keepalive: None, aborts: false };

const PROBING: TcpSettings = TcpSettings {
    keepalive: Some(Keepalive { idle: Duration::from_secs(10), interval: Duration::from_secs(2), probes: 3 }),
    ..PLAIN
};

const fn at(seconds: u64) -> Instant {
    Instant::from_micros(seconds * 1_000_000)
}

const fn with_timeout(seconds: u64, settings: TcpSettings) -> TcpSettings {
    TcpSettings { user_timeout: Some(Duration::from_secs(seconds)), ..settings }
}

fn flow(connection: u64) -> Flow {
    let [from, to] = [0, 1].map(|node| Endpoint { node, address: ([127, 0, 0, 1], 80).into() });
    Flow { connection, from, to }
}

fn client(settings: TcpSettings) -> Connection {
    Connection::client(at(0), flow(0), settings)
}

fn server(settings: TcpSettings) -> Connection {
    Connection::server(at(0), flow(0), settings)
}

fn responding(seconds: u64) -> PathState {
    PathState { round_trip: Some(Duration::from_secs(seconds)), ..PathState::default() }
}

/// Runs the timers up to a time. Returns each expiry with its second.
fn run(connection: &mut Connection, until: u64, path: PathState) -> Vec<(u64, Expiry)> {
    let mut expiries = Vec::new();
    while let Some(now) = connection.poll_timeout().filter(|&now| now <= at(until)) {
        let second = now.as_micros() / 1_000_000;
        expiries.extend(connection.handle_timeout(now, path).map(|expiry| (second, expiry)));
        assert!(connection.poll_timeout().is_none_or(|next| next > now), "{connection:?}");
    }
    expiries
}

#[test]
fn a_handshake_backs_off_and_times_out() {
    for (settings, retries, end) in [
        (PLAIN, &[1, 3, 7, 15, 31, 63][..], 127),
        (TcpSettings { syn_retries: 1, ..PLAIN }, &[1], 3),
        (TcpSettings { syn_retries: 8, ..PLAIN }, &[1, 3, 7, 15, 31, 63, 127, 247], 367),
        (with_timeout(5, PLAIN), &[1, 3], 5),
        (with_timeout(500, PROBING), &[1, 3, 7, 15, 31, 63], 127),
    ] {
        let mut connection = client(settings);
        let expected = retries.iter().map(|&at| (at, Expiry::Retransmit)).chain([(end, Expiry::TimeOut)]);
        assert_eq!(run(&mut connection, 1_000, PathState::default()), expected.collect::<Vec<_>>());
        assert_eq!((connection.connect(), connection.has_peer()), (Connect::Failed, false));
        assert_eq!([connection.take_error(), connection.take_error()], [Some(Failure::TimedOut), None]);
    }
}

#[test]
fn connect_succeeds_once_and_late_responses_change_nothing() {
    let mut connection = client(PLAIN);
    assert_eq!(connection.connect(), Connect::Pending);
    assert!(connection.handle_acceptance(at(1)) && !connection.handle_acceptance(at(2)));
    connection.handle_refusal();
    assert_eq!([connection.connect(), connection.connect()], [Connect::Succeeded, Connect::Redundant]);
    assert_eq!(run(&mut connection, 10_000, PathState::default()), []);
    assert_eq!(connection.poll_timeout(), None);
}

#[test]
fn a_refusal_or_a_shutdown_ends_a_handshake() {
    let (mut refused, mut shut) = (client(PLAIN), client(PLAIN));
    refused.handle_refusal();
    shut.shut_down(Shutdown::Write);
    for (mut connection, failure) in [(refused, Failure::Refused), (shut, Failure::Reset)] {
        assert!(!connection.handle_acceptance(at(1)));
        assert_eq!((connection.state(), connection.take_read_error()), (State::Failed, Some(failure)));
    }
}

#[test]
fn the_error_of_a_reset_depends_on_the_closed_directions() {
    for (has_shut, has_peer_closed, read, other) in [
        (false, false, Some(Failure::Reset), None),
        (true, false, Some(Failure::Reset), None),
        (false, true, None, Some(Failure::BrokenPipe)),
        (true, true, None, None),
    ] {
        let mut connection = server(TcpSettings { aborts: true, ..PLAIN });
        if has_shut {
            connection.shut_down(Shutdown::Write);
        }
        if has_peer_closed {
            connection.handle_close(at(1));
        }
        assert_eq!(connection.is_abort(), !(has_shut && has_peer_closed));
        connection.handle_reset();
        assert_eq!([connection.take_read_error(), connection.take_error()], [read, other]);
    }
}

#[test]
fn keepalives_expire_without_a_timely_response() {
    for (settings, path, expected) in [
        (PROBING, PathState::default(), &[(16, Expiry::Abort)][..]),
        (with_timeout(1, PROBING), PathState::default(), &[(12, Expiry::Abort)]),
        (with_timeout(29, PROBING), PathState::default(), &[(30, Expiry::Abort)]),
        (PROBING, responding(7), &[(16, Expiry::Abort)]),
        (PROBING, responding(5), &[]),
        (PROBING, responding(0), &[]),
        (with_timeout(1, PLAIN), PathState::default(), &[]),
    ] {
        let mut connection = server(settings);
        assert_eq!(run(&mut connection, 1_000, path), expected, "{settings:?} {path:?}");
        assert_eq!(connection.take_read_error(), expected.first().map(|_| Failure::TimedOut));
    }
}

#[test]
fn the_idle_time_counts_from_the_last_segment_or_from_the_option() {
    let mut connection = server(PLAIN);
    connection.configure(at(100), PROBING);
    assert_eq!(run(&mut connection, 115, PathState::default()), []);
    connection.handle_data(at(115));
    assert_eq!(run(&mut connection, 1_000, PathState::default()), [(131, Expiry::Abort)]);
}

#[test]
fn a_probe_gets_a_reset_from_a_host_that_has_forgotten_the_connection() {
    let path = PathState { is_peer_gone: true, ..responding(0) };
    assert_eq!(run(&mut server(PROBING), 10, path), [(10, Expiry::ProvokeReset)]);

    let mut connection = server(PROBING);
    connection.handle_close(at(0));
    assert_eq!(run(&mut connection, 60, path), [(60, Expiry::ProvokeReset)]);
}

#[test]
fn bytes_time_out_without_an_acknowledgement_or_without_room() {
    let unacknowledged = PathState { unacknowledged_since: Some(at(3)), ..PathState::default() };
    let stalled = PathState { stalled_since: Some(at(3)), ..responding(0) };
    for (settings, path, expected) in [
        (with_timeout(5, PLAIN), unacknowledged, &[(8, Expiry::TimeOut)][..]),
        (PROBING, unacknowledged, &[(927, Expiry::TimeOut)]),
        (with_timeout(5, PLAIN), stalled, &[(8, Expiry::TimeOut)]),
        (PROBING, stalled, &[]),
        (with_timeout(5, PLAIN), responding(0), &[]),
    ] {
        let mut connection = server(settings);
        connection.note_send(at(1));
        connection.note_send(at(3));
        assert_eq!(run(&mut connection, 5_000, path), expected, "{settings:?} {path:?}");
    }
}

#[test]
fn a_local_connection_has_no_timers() {
    let flow = Flow { to: flow(0).from, ..flow(0) };
    assert_eq!(Connection::server(at(0), flow, PROBING).poll_timeout(), None);
}

#[test]
fn a_request_ends_with_its_handshake_a_timeout_or_a_kill() {
    let mut requests = Requests::default();
    for connection in 1..=3 {
        requests.insert(at(0), flow(connection), 7);
    }
    assert_eq!([requests.take(at(62), flow(1)), requests.take(at(62), flow(1))], [Ok(Some(7)), Ok(None)]);
    assert_eq!(requests.take(at(63), flow(2)), Ok(None));

    requests.remove_node(1);
    assert_eq!(requests.take(at(0), flow(3)), Ok(None));
}

#[test]
fn a_handshake_reports_the_limit_if_its_request_was_replaced_before_its_timeout() {
    let max = REQUESTS_MAX as u64;
    for (count, seconds, first) in
        [(max, 62, Ok(Some(7))), (max + 1, 62, Err(Replaced)), (max + 1, 63, Ok(None))]
    {
        let mut requests = Requests::default();
        requests.insert(at(0), flow(0), 7);
        for connection in 1..count {
            requests.insert(at(seconds), flow(connection), 7);
        }
        assert_eq!(
            [0, 1].map(|connection| requests.take(at(seconds), flow(connection))),
            [first, Ok(Some(7))]
        );
    }
}
