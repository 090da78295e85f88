#!/usr/bin/env python3
"""An echo node for the tests of `messenger bench`.

Usage: node.py MSG_ID CODE. It runs CODE before each response from MSG_ID on. CODE can change `response` and `body`.
"""
import json
import sys
from typing import Any

Json = dict[str, Any]


def send(message: Json) -> None:
    print(json.dumps(message, sort_keys=True), flush=True)


def call(dest: str, **body: Any) -> Any:
    """Returns the body of the next message, so it needs a load of one request at a time."""
    send({"src": "n0", "dest": dest, "body": {"msg_id": 7, **body}})
    return json.loads(sys.stdin.readline())["body"]


first_msg_id = int(sys.argv[1])
code = compile("import os, time\n" + sys.argv[2], "CODE", "exec")

for line in sys.stdin:
    request = json.loads(line)
    msg_id = request["body"]["msg_id"]
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": msg_id}
    if "echo" in request["body"]:
        body["echo"] = request["body"]["echo"]

    response = {"src": "n0", "dest": request["src"], "body": body}
    if msg_id >= first_msg_id:
        exec(code)
    if response:
        send(response)
