#!/usr/bin/env python3
"""A broadcast node for the tests of `messenger bench --node-count`.

Usage: gossip.py DELAY [CODE]. It sends each value to each other node after DELAY seconds. It runs CODE for each message.
"""
import json
import sys
import threading
from typing import Any

delay = float(sys.argv[1])
code = compile("".join(sys.argv[2:]), "CODE", "exec")
lock = threading.Lock()
values: set[int] = set()
name = ""
peers: list[str] = []


def send(dest: str, **body: Any) -> None:
    with lock:
        print(json.dumps({"src": name, "dest": dest, "body": body}), flush=True)


def gossip(value: int) -> None:
    for peer in peers:
        send(peer, type="gossip", message=value)


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    kind = body["type"]
    exec(code)
    if kind == "init":
        name = body["node_id"]
        peers = [node for node in body["node_ids"] if node != name]
    if "message" in body:
        values.add(body["message"])
    if kind == "broadcast":
        threading.Timer(delay, gossip, [body["message"]]).start()
    if kind != "gossip":
        fields = {"messages": list(values)} if kind == "read" else {}
        send(request["src"], type=kind + "_ok", in_reply_to=body["msg_id"], **fields)
