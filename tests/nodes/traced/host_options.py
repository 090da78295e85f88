"""An echo node that runs the scenario of its arguments before it responds to `init`."""
import json
import os
import socket
import subprocess
import sys
import time

STATES = {"01": "established", "05": "shut", "07": "unconnected", "08": "peer-shut", "0A": "listening"}
kept = []


def report(*words):
    print("result", *words, file=sys.stderr)


def address(column):
    ip, port = column.split(":")
    packed = b"".join(int(ip[at:at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(ip), 8))
    return f"{socket.inet_ntop(socket.AF_INET if len(packed) == 4 else socket.AF_INET6, packed)}:{int(port, 16)}"


def rows(path):
    with open(path) as lines:
        return [line.split() for line in lines][1:]


def sleep(node, seconds):
    time.sleep(float(seconds))


def serve(node, seconds):
    kept.append(socket.create_server(("127.0.0.1", 0)))
    sleep(node, seconds)


def tables(node):
    """Lists the sockets with one port, without the ports that the system chooses."""
    listener = socket.create_server(("127.0.0.1", 0))
    port = listener.getsockname()[1]
    clients = [socket.create_connection(("127.0.0.1", port)) for _ in range(2)]
    accepted, _ = listener.accept()
    others = [socket.socket(family, kind) for family, kind in [
        (socket.AF_INET6, socket.SOCK_STREAM), (socket.AF_INET6, socket.SOCK_DGRAM), (socket.AF_INET, socket.SOCK_DGRAM)
    ]]
    for other in others:
        other.bind(("::ffff:127.0.0.2" if other.family == socket.AF_INET6 else "127.0.0.3", port))
    others[0].listen()
    accepted.shutdown(socket.SHUT_WR)
    clients[0].recv(1)
    # This byte acknowledges the end of the stream, which the kernel can otherwise delay.
    clients[0].send(b"x")
    accepted.recv(1)

    names = {port: "PORT", 0: "*", **{client.getsockname()[1]: "CLIENT" for client in clients}}
    inodes = {os.fstat(each.fileno()).st_ino for each in [listener, accepted, *clients, *others]}

    def named(column):
        ip, number = address(column).rsplit(":", 1)
        return f"{ip}:{names.get(int(number))}"

    def describe(folder):
        return sorted(
            f"{table} {named(row[1])} {named(row[2])} {STATES[row[3]]} {int(row[9]) in inodes}"
            for table in ["tcp", "tcp6", "udp", "udp6"]
            for row in rows(f"{folder}/{table}")
            if row[3] in STATES and "PORT" in named(row[1]) + named(row[2])
        )

    lines = describe("/proc/net")
    assert lines == describe("/proc/self/net") == describe(f"/proc/{os.getpid()}/net")
    for line in lines:
        report(line)
    others[0].close()
    report("closed", not any(line.startswith("tcp6") for line in describe("/proc/net")))


def long_table(node):
    kept.extend(socket.create_server(("127.0.0.1", port)) for port in range(100, 200))
    with open("/proc/net/tcp", "rb", buffering=0) as table:
        text = table.read()
        table.seek(0)
        report(text.count(b"\n"), b"".join(iter(lambda: table.read(100), b"")) == text)


def own_port(node, *command):
    kept.append(socket.create_server(("0.0.0.0", 80 + int(node[1:]))))
    time.sleep(1)
    if command:
        report(*(line.split()[3] for line in subprocess.check_output(command, text=True).splitlines()))
    else:
        report(*(address(row[1]) for row in rows("/proc/net/tcp")))


for message in map(json.loads, sys.stdin):
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "init":
        globals()[sys.argv[1]](message["dest"], *sys.argv[2:])
    elif request["type"] == "echo":
        body["echo"] = request["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
