#!/usr/bin/env python3
"""A g-set that sends each element once, and logs each message. An argument changes what it logs."""

import json
import sys
from typing import Any

mode = sys.argv[1] if len(sys.argv) > 1 else ""
peers: list[str] = []
elements: list[int] = []


def log(text: str) -> None:
    if mode != "silent":
        print(text, end="", file=sys.stderr, flush=True)


def send(src: str, dest: str, body: dict[str, Any]) -> None:
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    me, body = message["dest"], message["body"]
    log(f"got {message['id']}\n")
    response = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}

    if body["type"] == "init":
        peers = [node for node in body["node_ids"] if node != me]
        if mode == "unfinished":
            log("\tno \x1b[31mnewline")
    elif body["type"] == "read":
        response["value"] = elements
    else:
        elements.append(body["element"])

    if body["type"] == "add":
        for peer in peers:
            send(me, peer, {"type": "gossip", "element": body["element"], "padding": "x" * 400})
    if body["type"] != "gossip":
        send(me, message["src"], response)
    if mode == "after":
        log(f"done {message['id']}\n")
    if mode == "crash" and elements:
        log("last words")
        sys.exit(3)
