"""Scenarios of TCP's handshake, timers and options.

`tcp.py SCENARIO [ARGUMENT]` is a node: n0 has the servers, and n1 runs the scenario. `tcp.py --kernel SCENARIO` runs it
with servers in the same process, for a comparison. The results are the lines on stderr that begin with `result`.
"""

import errno
import json
import os
import select
import signal
import socket
import struct
import sys
import threading
import time
from socket import IPPROTO_TCP, SOL_SOCKET


class Nodes:
    """The servers of n0. A handshake lasts until the client waits."""

    listening = distant = ("127.77.0.1", 24780)
    closed = ("127.77.0.1", 24781)

    @classmethod
    def serve(cls):
        closed, server, peers = socket.socket(), socket.create_server(cls.listening), []
        closed.bind(cls.closed)
        while True:
            peers.append(server.accept()[0])
            result("accepted")

    def admit(self):
        pass


class Kernel:
    """Servers on loopback. `distant` drops each SYN until `admit`, because its queue is full."""

    def __init__(self):
        self.sockets = [socket.create_server(("127.0.0.1", 0), backlog=backlog) for backlog in (9, 0)] + [socket.socket()]
        self.sockets[2].bind(("127.0.0.1", 0))
        self.listening, self.distant, self.closed = (one.getsockname() for one in self.sockets)
        self.filler = socket.create_connection(self.distant)
        select.select([self.sockets[1]], [], [])

    def admit(self):
        self.sockets[1].listen(9)


def result(*values):
    print("result", *values, file=sys.stderr, flush=True)


def outcome(call, *arguments):
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def timed(call, *arguments):
    start = time.monotonic()
    return f"{outcome(call, *arguments)} after {time.monotonic() - start:.0f} s"


def error(client):
    return errno.errorcode.get(client.getsockopt(SOL_SOCKET, socket.SO_ERROR))


def events(client, milliseconds=0):
    poll = select.poll()
    poll.register(client, select.POLLIN | select.POLLOUT)
    found = sum(flags for _, flags in poll.poll(milliseconds))
    return "+".join(name for name in ("IN", "OUT", "ERR", "HUP") if found & getattr(select, f"POLL{name}")) or "none"


def with_options(one, **options):
    for name, value in options.items():
        one.setsockopt(SOL_SOCKET if name.startswith("SO_") else IPPROTO_TCP, getattr(socket, name), value)
    return one


def nonblocking():
    return socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)


def pending(servers):
    client, edges = nonblocking(), select.epoll()
    edges.register(client, select.EPOLLOUT | select.EPOLLET)
    result(*(outcome(client.connect, servers.distant) for _ in range(2)), error(client))
    result(events(client), edges.poll(0), select.select([client], [client], [], 0)[:2])
    result(outcome(client.getpeername), outcome(client.send, b"x"), outcome(os.write, client.fileno(), b"x"), outcome(client.recv, 1))

    shut, closed, writer = nonblocking(), nonblocking(), nonblocking()
    for other in shut, closed, writer:
        other.connect_ex(servers.distant)
    closed.close()
    result(outcome(shut.shutdown, socket.SHUT_WR), error(shut), outcome(shut.getpeername))

    servers.admit()
    writer.setblocking(True)
    result(writer.send(b"x"), edges.poll(30) == [(client.fileno(), select.EPOLLOUT)], edges.poll(0), events(client), error(client))
    result(*(outcome(client.connect, servers.distant) for _ in range(2)), client.getpeername() == servers.distant)


def impatient(servers):
    client = with_options(socket.socket(), SO_SNDTIMEO=struct.pack("ll", 0, 1_000))
    result(*(outcome(client.connect, servers.distant) for _ in range(2)))


def refused(servers):
    for report in error, lambda one: outcome(one.recv, 1), lambda one: outcome(one.send, b"x"):
        client = nonblocking()
        result(outcome(client.connect, servers.closed), events(client, 30_000), report(client), events(client), error(client))
    result(outcome(client.recv, 1), outcome(client.send, b"x"), outcome(client.getpeername))
    result(*(outcome(client.connect, servers.listening) for _ in range(2)), events(client, 30_000))

    client = with_options(socket.socket(), TCP_KEEPCNT=3)
    client.bind(("127.0.0.9", 0))
    result(*(outcome(client.connect, address) for address in (servers.closed, servers.closed, servers.listening)))
    result(client.getsockname()[0], client.getsockopt(IPPROTO_TCP, socket.TCP_KEEPCNT))


def inherited(servers):
    def show(one):
        names = "TCP_NODELAY", "TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_USER_TIMEOUT"
        linger = struct.unpack("ii", one.getsockopt(SOL_SOCKET, socket.SO_LINGER, 8))
        result(one.getsockopt(SOL_SOCKET, socket.SO_KEEPALIVE), linger, *(one.getsockopt(IPPROTO_TCP, getattr(socket, name)) for name in names))

    def prepared():
        one = with_options(socket.socket(), SO_KEEPALIVE=1, SO_LINGER=struct.pack("ii", 1, 5), TCP_NODELAY=1, TCP_KEEPIDLE=7)
        one.bind(("127.0.0.1", 0))
        return with_options(one, TCP_KEEPINTVL=8)

    server, client = prepared(), prepared()
    server.listen()
    with_options(server, TCP_USER_TIMEOUT=9_000)
    client.connect(servers.listening)
    with socket.create_connection(server.getsockname()):
        for one in client.dup(), server.accept()[0]:
            show(one)
    result(*(outcome(client.setsockopt, IPPROTO_TCP, socket.TCP_KEEPCNT, count) for count in (0, 128, 127)))


def crowded(servers):
    client = with_options(socket.socket(), TCP_KEEPIDLE=7)
    for _ in range(10_000):
        with_options(socket.socket(), TCP_KEEPIDLE=8).close()
    client.connect(servers.listening)
    result(client.getsockopt(IPPROTO_TCP, socket.TCP_KEEPIDLE))


def shared(servers):
    """A child calls `listen` and `connect` for sockets of its parent."""
    server, client = socket.socket(), socket.socket()
    server.bind(("127.0.0.1", 0))
    address, copy = server.getsockname(), client.dup()
    if os.fork() == 0:
        server.listen()
        client.connect(address)
        copy.send(b"a")
        os._exit(0)

    os.wait()
    result(server.getsockname() == address, outcome(server.listen), copy.getpeername() == address)
    peer = server.accept()[0]
    client.send(b"b")
    client.close()
    copy.close()
    result(peer.makefile("rb").read())


def dial(servers, options="{}"):
    time.sleep(1)
    result(timed(with_options(socket.socket(), **json.loads(options)).connect, servers.distant))


def interrupted(servers):
    """`SA_RESTART` lets `connect` wait on."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
    signal.setitimer(signal.ITIMER_REAL, 1.5)
    dial(servers)


def closing(servers):
    time.sleep(1)
    first = socket.socket()
    thread = threading.Thread(target=lambda: result(outcome(first.connect, servers.distant)))
    thread.start()
    time.sleep(0.1)
    os.close(first.fileno())
    second = socket.socket()
    thread.join()
    result(second.fileno() == first.detach(), outcome(second.getpeername))


def give_up(servers):
    time.sleep(1)
    with nonblocking() as client:
        client.connect_ex(servers.distant)
        result(events(client, 1_500))


def idle(servers, keeps_alive):
    client = with_options(socket.socket(), SO_KEEPALIVE=int(keeps_alive), TCP_KEEPIDLE=2, TCP_KEEPINTVL=1)
    client.connect(servers.listening)
    with_options(client, TCP_KEEPCNT=3)
    result(timed(client.recv, 1), outcome(client.send, b"x"))


def unacknowledged(servers):
    client = with_options(socket.create_connection(servers.listening), TCP_USER_TIMEOUT=2_000)
    time.sleep(1)
    client.send(b"x")
    result(timed(client.recv, 1))


def unread(servers):
    """The server reads nothing, so its window closes."""
    client = with_options(socket.create_connection(servers.listening), TCP_USER_TIMEOUT=300)
    result(outcome(client.sendall, bytes(50_000_000)), outcome(client.send, b"x"))


def run_scenario():
    time.sleep(0.1)
    globals()[sys.argv[1]](Nodes(), *sys.argv[2:])


if sys.argv[1] == "--kernel":
    sys.exit(globals()[sys.argv[2]](Kernel()))

signal.signal(signal.SIGALRM, lambda *_: None)
signal.siginterrupt(signal.SIGALRM, False)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    if body["type"] == "init":
        threading.Thread(target=Nodes.serve if body["node_id"] == "n0" else run_scenario, daemon=True).start()
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        response["echo"] = body["echo"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": response}), flush=True)
