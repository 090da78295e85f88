"""Nodes that use sockets: sockets.py SCENARIO [ARGUMENT]. Each node responds to `echo`, and runs the scenario in a thread.

A scenario writes its results to stderr, in lines that begin with `result`.
"""

import ctypes
import errno
import fcntl
import hashlib
import json
import os
import random
import resource
import select
import signal
import socket
import struct
import sys
import termios
import threading
import time

PORT = 80


def address(number):
    return f"127.0.0.{number + 1}", PORT


def result(*values):
    print("result", *values, file=sys.stderr, flush=True)


def outcome(call):
    try:
        return call()
    except OSError as error:
        return errno.errorcode.get(error.errno, "timeout")


def connection(number):
    """n1 connects to n0."""
    if number == 0:
        with socket.create_server(address(0)) as server:
            return server.accept()[0]
    time.sleep(0.1)
    return socket.create_connection(address(0))


def addresses(number, host):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    if number == 0:
        server = socket.create_server((host, PORT), family=family, dualstack_ipv6=host == "::")
        peer, name = server.accept()
        result(*(end[:2] for end in (server.getsockname(), peer.getsockname(), name, peer.getpeername())))
        peer.sendall(b"x")
        return

    time.sleep(0.1)
    result(outcome(lambda: socket.create_server((host, PORT), family=family)))
    client = socket.create_connection(("::1" if host == "::1" else "127.0.0.1", PORT))
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 7)
    same = socket.socket(fileno=os.dup(client.fileno()))
    result(same.family == client.family, same.proto, same.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE))
    result(client.getsockname()[:2], client.getpeername()[:2], client.recvfrom(1))


def registered_first(number):
    """The socket is in an epoll instance and has a timeout before it connects."""
    if number == 0:
        peer = connection(0)
        time.sleep(0.5)
        peer.sendall(b"x")
        time.sleep(9)
        return

    time.sleep(0.1)
    client, events = socket.socket(), select.epoll()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 200_000))
    events.register(client, select.EPOLLIN)
    client.connect(address(0))
    result(outcome(lambda: client.recv(1)), events.poll(1) == [(client.fileno(), select.EPOLLIN)], client.recv(1))


def stream(number, megabytes):
    """n1 sends, and half-closes. n0 responds with the hash."""
    digest = hashlib.sha1()
    peer = connection(number)
    if number == 0:
        while chunk := peer.recv(1 << 20):
            digest.update(chunk)
        peer.sendall(digest.digest())
        return

    time.sleep(0.5)
    block = random.randbytes(1_000_000)
    for index in range(int(megabytes)):
        part = block[index:] + block[:index]
        digest.update(part)
        peer.sendall(part)
    sent = time.monotonic()
    peer.shutdown(socket.SHUT_WR)
    result("intact" if peer.recv(64) == digest.digest() else "damaged", f"after {sent - STARTED:.0f} s")


def crash(number, state=None):
    """A fault crashes n0 between 1 s and 2 s. Its socket can have `unread` bytes, or a `linger` of 0."""
    peer = connection(number)
    if number == 0:
        if state == "linger":
            peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        time.sleep(9)
        return

    if state == "unread":
        peer.send(b"x")
    peer.settimeout(2)
    result(outcome(lambda: peer.recv(1)))
    result(outcome(lambda: peer.send(b"x", socket.MSG_NOSIGNAL)), outcome(lambda: peer.recv(1)))


def full_buffer(number):
    """n0 writes until it blocks, and is killed with an unread byte. n1 reads only then."""
    peer = connection(number)
    if number == 0:
        return peer.sendall(bytes(10_000_000))

    peer.send(b"x")
    time.sleep(2)
    count = 0
    while isinstance(chunk := outcome(lambda: peer.recv(1 << 20)), bytes) and chunk:
        count += len(chunk)
    result(chunk, count < 1_000_000)


def blocked_writer(number, reader=None):
    """A reset arrives while n1 waits for room. SIGPIPE would end the node. With `reader`, another thread gets the error."""
    peer = connection(number)
    if number == 0:
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        time.sleep(9)
        return

    def writes_a_part():
        time.sleep(0.5)
        return 0 < peer.send(bytes(10_000_000)) < 10_000_000

    ctypes.CDLL(None).signal(int(signal.SIGPIPE), None)
    if reader:
        threading.Thread(target=lambda: result(writes_a_part())).start()
        result(outcome(lambda: peer.recv(1)))
    else:
        result(writes_a_part(), outcome(lambda: peer.send(b"x")), peer.recv(1))


def held_opening(number):
    """A partition holds the last step of the handshake until n0 has restarted."""
    peer = connection(number)
    peer.sendall(b"x")
    result(outcome(lambda: peer.recv(1)))


def endings(number):
    """n0 closes a connection in order, one with unread bytes, and two with SO_LINGER, the last too short. Then it closes its listener."""
    if number == 0:
        with socket.create_server(address(0)) as server:
            for ending in ("read", "unread", "linger", "short linger"):
                with server.accept()[0] as peer:
                    peer.recv(1, socket.MSG_PEEK if ending == "unread" else 0)
                    if ending == "linger":
                        peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    if ending == "short linger":
                        ctypes.CDLL(None).setsockopt(peer.fileno(), socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0), 4)
        return

    def ask():
        with socket.create_connection(address(0)) as peer:
            peer.send(b"x")
            return peer.recv(1)

    time.sleep(0.1)
    result(*(outcome(ask) for _ in range(5)))


def within_a_node(number):
    """Each step follows the earlier one without a wait."""
    server = socket.create_server(address(number))
    client = socket.create_connection(address(number))
    peer = server.accept()[0]
    client.setblocking(False)
    written = sum(client.send(b"123456789") for _ in range(3000))
    client.setblocking(True)
    client.sendall(bytes(1 << 20))
    result(len(peer.recv(written + (1 << 20), socket.MSG_WAITALL)) - written)

    os.write(client.fileno(), b"abc")
    result(struct.unpack("i", fcntl.ioctl(peer, termios.FIONREAD, bytes(4)))[0], peer.recv(3))

    peer.shutdown(socket.SHUT_RD)
    client.send(b"x")
    peer.send(b"y")
    result(client.recv(1, socket.MSG_DONTWAIT), outcome(lambda: client.recv(1, socket.MSG_ERRQUEUE)))

    peer.close()
    events = select.poll()
    events.register(client, select.POLLIN)
    result(events.poll(0) == [(client.fileno(), select.POLLIN)], client.send(b"x"))


def lingering_half_close(number):
    """SO_LINGER concerns only `close`."""
    peer = connection(number)
    if number == 0:
        peer.shutdown(socket.SHUT_WR)
        time.sleep(1)
        result(outcome(lambda: len(peer.makefile("rb").read())))
        return

    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    peer.recv(1)
    peer.sendall(bytes(600_000))
    peer.shutdown(socket.SHUT_WR)
    time.sleep(9)


def abort_after_half_close(number):
    peer = connection(number)
    if number == 0:
        peer.shutdown(socket.SHUT_WR)
        result(outcome(lambda: peer.makefile("rb").read()))
        return

    peer.recv(1)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    peer.close()


def abort_after_own_half_close(number, seconds):
    """The reset follows the end of the bytes, so a read does not report it. A failed write clears `SO_ERROR`."""
    peer = connection(number)
    if number == 0:
        time.sleep(0.5)
        calls = [lambda: errno.errorcode.get(peer.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)), lambda: peer.send(b"x")]
        result(outcome(lambda: peer.recv(1)), *map(outcome, calls if float(seconds) else reversed(calls)))
        return

    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    peer.shutdown(socket.SHUT_WR)
    if float(seconds):
        time.sleep(float(seconds))
    peer.close()


def later_options(number):
    """A socket gets its options after `bind`."""

    def bound(kind, option, port, value=1):
        one = socket.socket(socket.AF_INET, kind)
        one.setsockopt(socket.SOL_SOCKET, option, value)
        one.bind((address(number)[0], port))
        return one

    for kind, option in ((socket.SOCK_STREAM, socket.SO_REUSEADDR), (socket.SOCK_DGRAM, socket.SO_REUSEPORT)):
        first = bound(kind, option, 81, value=0)
        result(outcome(lambda: bound(kind, option, 81).close()))
        first.setsockopt(socket.SOL_SOCKET, option, 1)
        result(outcome(lambda: bound(kind, option, 81).close()), outcome(lambda: first.setsockopt(socket.SOL_SOCKET, option, b"x")))

    with socket.create_server(address(number)), bound(socket.SOCK_STREAM, socket.SO_REUSEADDR, 82) as client:
        time.sleep(0.1)
        client.connect(address(1 - number))
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        client.setblocking(False)
        result(client.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR), client.send(bytes(200_000)) < 200_000)
        time.sleep(9)


def late_peer(number):
    """n0 connects and waits before n1 has its address. Then it removes its peer."""
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    time.sleep(number / 5)
    link.bind(address(number))
    if number == 1:
        for text in (b"one", b"two"):
            link.sendto(text, address(0))
            time.sleep(0.2)
        return

    link.connect(address(1))
    link.settimeout(1)
    result(outcome(lambda: link.recv(9)))
    for _ in range(2):
        ctypes.CDLL(None).connect(link.fileno(), bytes(16), 16)
    result(outcome(lambda: link.recv(9)))


def datagrams(number):
    """n1 connects before n0 has its address."""
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    if number == 0:
        time.sleep(0.1)
        link.bind(address(0))
        time.sleep(0.5)
        result(link.recvfrom(9, socket.MSG_PEEK), link.recvfrom(1), os.read(link.fileno(), 9), link.recvmsg(9)[::3])
        data, sender = link.recvfrom(9)
        link.sendto(data, sender)
        return

    link.connect(address(0))
    time.sleep(0.2)
    other = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.send(b"one")
    os.write(link.fileno(), b"two")
    other.sendmsg([b"th", b"ree"], [], 0, address(0))
    link.send(b"")
    result(link.recvfrom(9), outcome(lambda: link.send(bytes(70_000))))


def burst(number, count):
    """n1 sends datagrams after 0.5 s. n0 reads them from 1.5 s on."""
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind(address(number))
    time.sleep(1.5 - number)
    if number == 1:
        for _ in range(int(count)):
            link.sendto(bytes(60_000), address(0))
        return

    link.settimeout(0.1)
    result(sum(1 for _ in iter(lambda: outcome(lambda: link.recv(1)), "timeout")))


def many_ports(number):
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    kept = [socket.socket() for _ in range(2300)]
    for one in kept:
        one.bind(("127.0.0.1", 0))
    time.sleep(9)


def many_connections(number):
    with socket.create_server(address(number)):
        for _ in range(200):
            socket.create_connection(address(number)).detach()


def bursts(number):
    """Each burst is below the limit of a turn."""
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind(address(number))
    for _ in range(2 * number):
        time.sleep(0.5)
        for _ in range(2500):
            link.sendto(bytes(60_000), address(0))
    time.sleep(9)


def preallocate(number):
    with open(os.path.join(os.environ["MESSENGER_DATA"], "log"), "wb") as log:
        os.posix_fallocate(log.fileno(), 0, 8 << 20)
        log.write(b"first" + bytes(4 << 20) + b"last")


STARTED = time.monotonic()
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    if body["type"] == "init":
        arguments = [int(body["node_id"][1:]), *sys.argv[2:]]
        threading.Thread(target=globals()[sys.argv[1]], args=arguments, daemon=True).start()
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        response["echo"] = body["echo"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": response}), flush=True)
