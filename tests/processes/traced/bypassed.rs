//! Faults that the files or the sockets of a node bypass.

use std::fs;
use std::net::TcpListener;

use crate::support::{interpreter, messenger, numbered_folder, run_text};

/// A set. Its first argument says how it keeps and shares its elements. It always has a log and a port for metrics.
const NODE: &str = r#"
import json, mmap, os, select, socket, struct, sys
mode, elements, ports = sys.argv[1], set(), []
metrics = socket.create_server(("127.0.0.1", 0))
metrics.setblocking(False)
link = socket.socket(type=socket.SOCK_DGRAM) if mode == "udp" else metrics
if mode == "udp":
    link.bind(("127.0.0.1", 0))

if mode.startswith("database:"):
    mode, database = "database", socket.create_connection(("127.0.0.1", int(mode[9:])))

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

for line in sys.stdin:
    message = json.loads(line)
    me, body, fields = message["dest"], message["body"], {}
    if body["type"] == "init":
        peers = [name for name in body["node_ids"] if name != me]
        log = open(me + ".log", "a+")
        path = os.path.join("." if mode in ("stray", "mapped", "stray-synced") else os.environ["MESSENGER_DATA"], me + ".json")
        if os.path.exists(path) and mode != "names":
            file = open(path, "r+")
            elements.update(json.loads(mmap.mmap(file.fileno(), 0)[:] if mode == "mapped" else file.read()))
        if mode == "names":
            os.makedirs(me, exist_ok=True)
            elements.update(map(int, os.listdir(me)))
        os.listdir(".")
        print(me, file=open("all.log", "a"), flush=True)
        for peer in peers:
            send(peer, type="port", port=link.getsockname()[1])
            send(peer, type="beat")
    elif body["type"] == "beat":
        pass
    elif body["type"] == "port":
        ports.append(body["port"])
    elif body["type"] == "copy":
        elements.update(body["elements"])
    elif body["type"] == "add":
        elements.add(body["element"])
        with open(path + ".new", "w") as file:
            json.dump(list(elements), file)
        os.rename(path + ".new", path)
        for peer in peers:
            send(peer, type="beat")
        print(body["element"], file=open("all.log", "a"), flush=True)
        if mode == "names":
            print(1, file=open(f"{me}/{body['element']}", "w"), flush=True)
        os.makedirs("logs", exist_ok=True)
        print(line, file=open(f"logs/{me}-{len(os.listdir('logs'))}", "w"), flush=True)
        if mode == "shared":
            elements.update(int(word) for word in open("all.log") if word[0] != "n")
        if mode in ("own-port", "database"):
            socket.create_connection(metrics.getsockname()).close()
            select.select([metrics], [], [])
            metrics.accept()[0].close()
        if mode in ("tcp", "reset"):
            for port in ports:
                with socket.create_connection(("127.0.0.1", port)) as connection:
                    connection.send(b"%d" % body["element"])
                    if mode == "reset":
                        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif mode == "udp":
            for port in ports:
                link.sendto(b"%d" % body["element"], ("127.0.0.1", port))
        elif mode != "database":
            for peer in peers:
                send(peer, type="copy", elements=list(elements))
        if mode.endswith("synced"):
            os.fsync(os.open(path, os.O_RDONLY))
    elif mode == "database":
        fields["value"] = [int(word) for word in open("all.log") if word[0] != "n"]
    else:
        try:
            while True:
                elements.add(int(link.recv(99, socket.MSG_DONTWAIT) if mode == "udp" else link.accept()[0].recv(99)))
        except BlockingIOError:
            fields["value"] = list(elements)
    print(line, file=log, flush=True)
    if "msg_id" in body:
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)
"#;

/// Returns the output of a test with this status, or `None` without Python.
fn test(mode: &str, options: &str, fault: &str, status: i32) -> Option<String> {
    let (python, folder) = (interpreter()?, numbered_folder());
    fs::write(folder.join("node.py"), NODE).unwrap();
    let words = format!("test -w g-set --seed 1 --time-limit 3 --rate 10 {options}");
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.args(["--fault", fault, "--bin", python, "--", "node.py", mode]).current_dir(folder);

    let (found, stdout, stderr) = run_text(command, b"");
    assert_eq!(found, Some(status), "{mode}: {stdout}{stderr}");
    Some(stdout)
}

#[test]
fn state_outside_the_data_folder_bypasses_a_power_loss_but_a_log_does_not() {
    let run = |mode, status| test(mode, "--sim --node-count 1", "power-loss n0 at 1s for 1s", status);
    let Some(stray) = run("stray", 2) else { return };
    assert!(
        stray.contains("bypassed fault: after a power loss, n0 read") && stray.contains("n0.json"),
        "{stray}"
    );
    assert!(run("mapped", 2).unwrap().contains("bypassed fault: after a power loss"));
    assert!(run("names", 2).unwrap().contains("bypassed fault: after a power loss"));
    run("synced", 0);
}

#[test]
fn a_synced_file_outside_the_data_folder_bypasses_a_disk_error_but_a_log_does_not() {
    let run = |mode, status| test(mode, "--sim --node-count 1", "disk-error 1 n0 at 1s for 1s", status);
    let Some(stray) = run("stray-synced", 2) else { return };
    assert!(stray.contains("bypassed fault: during a disk error, n0 synced"), "{stray}");
    assert!(run("stray", 0).unwrap().contains("the fault `disk-error` had no effect"));
}

#[test]
fn a_file_that_another_node_reads_bypasses_a_partition_but_a_common_log_does_not() {
    let run = |mode, status| test(mode, "--sim --node-count 2", "partition n0|n1 at 0.2s for 1s", status);
    let Some(shared) = run("shared", 2) else { return };
    assert!(shared.contains("bypassed fault: during a partition") && shared.contains("all.log"), "{shared}");
    run("stdout", 0);
}

#[test]
#[ignore = "slow"]
fn sockets_bypass_a_fault_in_real_time_but_a_port_that_only_listens_does_not() {
    let run = |mode, status| test(mode, "--node-count 2", "duplicate 1 at 1s for 1s", status);
    let Some(udp) = run("udp", 2) else { return };
    assert!(udp.contains("bypassed fault: a node has a UDP socket"), "{udp}");
    assert!(run("tcp", 2).unwrap().contains("bypassed fault: nodes connect to each other"));
    assert!(run("reset", 2).unwrap().contains("bypassed fault: nodes have TCP sockets"));
    assert!(run("own-port", 0).unwrap().contains("the ports of nodes had short connections"));
    run("stdout", 0);
}

#[test]
#[ignore = "slow"]
fn short_connections_only_warn_beside_a_connection_to_a_database() {
    // The nodes stay connected to this port. A file stands for the data.
    let database = TcpListener::bind("127.0.0.1:0").unwrap();
    let mode = format!("database:{}", database.local_addr().unwrap().port());
    let Some(output) = test(&mode, "--node-count 2", "duplicate 1 at 1s for 1s", 0) else { return };
    assert!(output.contains("the ports of nodes had short connections"), "{output}");
}
