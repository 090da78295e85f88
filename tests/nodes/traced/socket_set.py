"""A g-set whose nodes send each element once: socket_set.py udp|forgetful-tcp|forgetful-stdout.

The forgetful ones ignore what they receive. With stdout, a node also sends a datagram that has no purpose.
"""

import json
import socket
import sys
import threading

mode = sys.argv[1]
elements = set()
connections = {}


def address(node):
    return "127.0.0.1", 7000 + int(node[1:])


def send(src, dest, body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def receive():
    while True:
        elements.add(int(link.recv(64)))


def replicate(own, peer, element):
    if mode == "udp":
        link.sendto(b"%d" % element, address(peer))
    elif mode == "forgetful-tcp":
        if peer not in connections:
            connections[peer] = socket.create_connection(address(peer))
        connections[peer].sendall(b"%d\n" % element)
    else:
        link.sendto(b"statistics", address(peer))
        for _ in range(20):
            send(own, peer, {"type": "replicate", "element": element})


link = socket.socket(type=socket.SOCK_DGRAM)
for line in sys.stdin:
    request = json.loads(line)
    body, result = request["body"], {}
    if body["type"] == "replicate":
        continue
    if body["type"] == "init":
        peers = [node for node in body["node_ids"] if node != body["node_id"]]
        server = socket.create_server(address(body["node_id"]))
        link.bind(address(body["node_id"]))
        if mode == "udp":
            threading.Thread(target=receive, daemon=True).start()
    elif body["type"] == "add":
        elements.add(body["element"])
        for node in peers:
            replicate(request["dest"], node, body["element"])
    else:
        result = {"value": sorted(elements)}
    send(request["dest"], request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **result})
