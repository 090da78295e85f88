"""Nodes that use addresses: addresses.py PORT SCENARIO [ARGUMENT...]. Each runs the scenario at its `init`.

A scenario writes its results to stderr, in lines that begin with `result`.
"""

import ctypes
import errno
import json
import os
import socket
import struct
import sys
import time

PORT = int(sys.argv[1])

# Sockets and buffers that have to stay.
KEPT = []


def address(number):
    return f"127.77.0.{number + 1}", PORT


def result(*values):
    print("result", *values, file=sys.stderr, flush=True)


def outcome(call, *arguments):
    try:
        call(*arguments)
        return "ok"
    except OSError as error:
        return errno.errorcode[error.errno]


def family_of(host):
    return socket.AF_INET6 if ":" in host else socket.AF_INET


def udp(family=socket.AF_INET):
    return socket.socket(family, socket.SOCK_DGRAM)


def environment(_number):
    result(os.environ.get("MESSENGER_ADDRESS"), os.environ.get("MESSENGER_ADDRESSES"))


def streams(number, host):
    """Both nodes listen on one port, and connect to the other node, to their own address and to localhost."""
    server = socket.create_server((host, PORT), family=family_of(host), dualstack_ipv6=host == "::")
    for to in address(1 - number), address(number), ("127.0.0.1", PORT):
        time.sleep(0.1)
        client = socket.create_connection(to)
        peer, name = server.accept()
        result(client.getsockname()[0], client.getpeername()[0], name[0], peer.getsockname()[0])


def datagrams(number, host):
    """Both nodes bind one port. Each sends from a connected socket, which takes only a response from its peer."""
    family, prefix = (socket.AF_INET6, "::ffff:") if ":" in host else (socket.AF_INET, "")
    server = udp(family)
    server.bind((host, PORT))
    for to in address(1 - number)[0], "127.0.0.1":
        time.sleep(0.1)
        client = udp(family)
        client.connect((prefix + to, PORT))
        client.send(b"%d" % number)
        request, sender = server.recvfrom(9)
        server.sendto(request + b"%d" % number, sender)
        response, responder = client.recvfrom(9)
        result(client.getsockname()[0], sender[0], responder[0], response.decode())


def foreign(number):
    """Uses the address of the other node as its own, and a local address for the other node."""
    result(outcome(socket.create_server, address(1 - number)))
    KEPT.append(socket.create_server(address(number)))
    time.sleep(0.1)
    result(outcome(socket.create_connection, address(1 - number), None, ("127.0.0.1", 0)))


def unbound_listener(number):
    server = socket.socket()
    server.listen()
    result(outcome(socket.create_connection, (address(number)[0], server.getsockname()[1])))


def probe(number):
    """n0 has 20 ports, and n1 looks for a free one."""
    time.sleep(0.1 * number)
    for port in range(PORT, PORT + 20 + number):
        outcome(lambda: KEPT.append(socket.create_server(("", port))))


def reach(number, protocol, host, bound=None):
    """n0 sends to an address in each way. Later, n1 binds the port at the address `bound`."""
    to, family = (host, PORT), family_of(host)
    if number == 1 and bound:
        time.sleep(0.3)
        KEPT.append(udp() if protocol == "udp" else socket.socket())
        KEPT[0].bind((bound, PORT))
    elif number == 0 and protocol == "udp":
        client = udp(family)
        client.connect(to)
        result(outcome(client.send, b"x"), outcome(udp(family).sendto, b"x", to))
    elif number == 0:
        fast_open = outcome(socket.socket(family).sendto, b"x", socket.MSG_FASTOPEN, to)
        result(fast_open, outcome(socket.create_connection, to, 1))


def own_ports(number, late=None):
    """Each node has a port of its own, and n1 connects to that of n0. With `late`, n1 then binds that port too."""
    with socket.create_server(("127.0.0.1", PORT - number)):
        time.sleep(0.1)
        if number == 1:
            result(outcome(socket.create_connection, ("127.0.0.1", PORT)))
            if late:
                socket.create_server(("127.0.0.1", PORT))
        time.sleep(0.5)


def connected(_number, sends=None):
    """Connects a UDP socket to a port without a server, as `getaddrinfo` does."""
    own = udp()
    own.connect(("127.0.0.1", PORT))
    if sends:
        own.send(b"x")


def fast_open(number):
    if number == 0:
        result(outcome(socket.socket().sendto, b"x", socket.MSG_FASTOPEN, ("127.0.0.1", PORT)))


def unix(_number):
    result(outcome(socket.socket(socket.AF_UNIX).connect, f"\0messenger-addresses-{PORT}"))


def early_datagram(number):
    """n0 sends from an unbound socket before and after n1 binds the address. It writes whether its port is of the test."""
    own = udp()
    KEPT.append(own)
    if number == 1:
        time.sleep(0.1)
        return own.bind(address(1))
    for _ in range(2):
        own.sendto(b"x", address(1))
        result(own.getsockname()[1] == 61000)
        time.sleep(0.2)


def batch(number):
    """One `sendmmsg` has a datagram for an outside peer, and then one for the address of a node."""

    def header(host):
        name = struct.pack("=H", socket.AF_INET) + struct.pack("!H4s8x", PORT, socket.inet_aton(host))
        KEPT.append(ctypes.create_string_buffer(name))
        return struct.pack("PI52x", ctypes.addressof(KEPT[-1]), len(name))

    if number == 0:
        client = udp()
        result(ctypes.CDLL(None).sendmmsg(client.fileno(), header("127.0.67.2") + header(address(1)[0]), 2, 0))


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    if body["type"] == "init":
        globals()[sys.argv[2]](body["node_ids"].index(body["node_id"]), *sys.argv[3:])
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        response["echo"] = body["echo"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": response}), flush=True)
