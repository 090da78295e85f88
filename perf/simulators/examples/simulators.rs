//! Simulated messages per second of CPU time: ten clients send echo requests of 100 bytes to one server, one at a
//! time. madsim and turmoil delay each message by 1 ms. Messenger delivers the messages of clients at once, and has timers
//! for the start and the timeout of each request.
//!
//! `cd perf/simulators && cargo run --release --example simulators`

use std::net::SocketAddr;
use std::time::Duration;
use std::{fs, thread};

use messenger::workbench::workload::echo::Echo;
use messenger::workbench::{Latency, Settings, Verdict, simulate};
use messenger::{RpcError, handler_fn};

const CLIENTS: usize = 10;
const CALLS: usize = 20_000;
const REQUEST: [u8; 100] = [b'x'; 100];

fn main() {
    type Simulator = (&'static str, fn() -> usize);
    const ALL: [Simulator; 3] = [("messenger", messenger), ("madsim", madsim), ("turmoil", turmoil)];
    for _ in 0..5 {
        for (name, run) in ALL {
            // madsim needs a thread of its own for each run.
            let measured = thread::spawn(move || {
                let before = processor_seconds();
                let messages = run();
                messages as f64 / (processor_seconds() - before)
            });
            let rate = measured.join().expect("no simulator panics");
            println!("{name}: {:.2} million messages a second", rate / 1e6);
        }
    }
}

/// Processor time of this thread.
fn processor_seconds() -> f64 {
    let times = fs::read_to_string("/proc/thread-self/schedstat").expect("Linux has it");
    let nanos = times.split(' ').next().and_then(|nanos| nanos.parse::<f64>().ok());
    nanos.expect("the first field is a number") / 1e9
}

/// A whole test: the server reads JSON, each message is recorded, and each response is checked.
fn messenger() -> usize {
    let settings = Settings {
        nodes: 1,
        workers: CLIENTS,
        rate: Some(10_000.0),
        latency: Latency::constant(messenger::Duration::from_millis(1)),
        time_limit: messenger::Duration::from_secs(20),
        ..Settings::default()
    };
    let node = || {
        handler_fn(|request, cx| match request.kind() {
            "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            kind => Err(RpcError::not_supported(kind)),
        })
    };
    let results = simulate(&Echo, settings, node).expect("the settings are valid");
    assert_eq!(results.verdict, Verdict::Valid);
    results.clients.sent as usize
}

fn madsim() -> usize {
    use madsim::net::{Config, Endpoint};
    let mut config = madsim::Config::default();
    config.net = Config { send_latency: Duration::from_millis(1)..Duration::from_micros(1_001), ..config.net };
    let runtime = madsim::runtime::Runtime::with_seed_and_config(1, config);
    let server: SocketAddr = "10.0.0.1:1".parse().expect("an address");
    runtime.create_node().ip(server.ip()).build().spawn(async move {
        let endpoint = Endpoint::bind(server).await.expect("the address is free");
        let mut request = [0; 128];
        loop {
            let (length, client) = endpoint.recv_from(1, &mut request).await.expect("a request");
            endpoint.send_to(client, 2, &request[..length]).await.expect("the client exists");
        }
    });
    let clients = (0..CLIENTS).map(|client| {
        let address: SocketAddr = format!("10.0.1.{}:1", client + 1).parse().expect("an address");
        runtime.create_node().ip(address.ip()).build().spawn(async move {
            let endpoint = Endpoint::bind(address).await.expect("the address is free");
            let mut response = [0; 128];
            for _ in 0..CALLS {
                endpoint.send_to(server, 1, &REQUEST).await.expect("the server exists");
                let (length, _) = endpoint.recv_from(2, &mut response).await.expect("a response");
                assert_eq!(response[..length], REQUEST);
            }
        })
    });
    let clients: Vec<_> = clients.collect();
    runtime.block_on(async {
        for client in clients {
            client.await.expect("no client panics");
        }
    });
    2 * CLIENTS * CALLS
}

fn turmoil() -> usize {
    use turmoil::net::UdpSocket;
    let mut simulation = turmoil::Builder::new()
        .simulation_duration(Duration::from_secs(3_600))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(1))
        .build();
    simulation.host("server", || async {
        let socket = UdpSocket::bind("0.0.0.0:1").await?;
        let mut request = [0; 128];
        loop {
            let (length, client) = socket.recv_from(&mut request).await?;
            socket.send_to(&request[..length], client).await?;
        }
    });
    for client in 0..CLIENTS {
        simulation.client(format!("client{client}"), async {
            let socket = UdpSocket::bind("0.0.0.0:1").await?;
            let mut response = [0; 128];
            for _ in 0..CALLS {
                socket.send_to(&REQUEST, "server:1").await?;
                let (length, _) = socket.recv_from(&mut response).await?;
                assert_eq!(response[..length], REQUEST);
            }
            Ok(())
        });
    }
    simulation.run().expect("no host fails");
    2 * CLIENTS * CALLS
}
