#!/usr/bin/env python3
"""A node with usual mistakes, for the screens of tests/processes/traced/screens.rs.

It never retries, counts ids from 1, keeps its logs to itself and adds without cas. The argument adds another mistake.
"""

import json
import sys
import traceback

MISTAKE = sys.argv[1] if len(sys.argv) > 1 else None
name, peers, inbox = None, [], []
next_id, next_number = 0, 0
values, logs, registers = [], {}, {}


def send(dest, **body):
    global next_id
    next_id += 1
    print(json.dumps({"src": name, "dest": dest, "body": {**body, "msg_id": next_id}}), flush=True)
    return next_id


def call(dest, **body):
    """Waits for the response. Other messages wait in the inbox."""
    msg_id = send(dest, **body)
    for line in sys.stdin:
        message = json.loads(line)
        if message["body"].get("in_reply_to") == msg_id:
            return message["body"]
        inbox.append(message)
    sys.exit()


def echo(body):
    if MISTAKE == "print":
        print("got", body["echo"], flush=True)
    return {"message" if MISTAKE == "wrong-field" else "echo": body["echo"]}


def generate(body):
    global next_number
    next_number += 1
    return {"id": next_number}


def broadcast(body):
    values.append(body["mesage" if MISTAKE == "exception" else "message"])
    for peer in peers[1:] if MISTAKE == "skip-peer" else peers:
        (call if MISTAKE == "hang" else send)(peer, type="gossip", message=body["message"])
    return {}


def gossip(body):
    values.append(body["message"])
    return {} if MISTAKE == "hang" else None


def add(body):
    total = call("lin-kv", type="read", key="total").get("value", 0)
    if MISTAKE == "no-retry":
        call("lin-kv", **{"type": "cas", "key": "total", "from": total, "to": total + body["delta"], "create_if_not_exists": True})
    else:
        call("lin-kv", type="write", key="total", value=total + body["delta"])
    return {}


def read(body):
    if MISTAKE in ("no-cas", "no-retry"):
        return {"value": call("lin-kv", type="read", key="total").get("value", 0)}
    if MISTAKE not in ("local-read", "no-cas-handler"):
        return {"messages": values}
    if body["key"] not in registers:
        registers[body["key"]] = call("lin-kv", type="read", key=body["key"])
    return forwarded(registers[body["key"]])


def forward(body):
    return forwarded(call("lin-kv", **body))


def forwarded(response):
    return {key: value for key, value in response.items() if key not in ("msg_id", "in_reply_to")}


def append(body):
    log = logs.setdefault(body["key"], [])
    log.append([len(log), body["msg"]])
    return {"offset": len(log) - 1}


def poll(body):
    return {"msgs": {key: logs.get(key, [])[offset:] for key, offset in body["offsets"].items()}}


def init(body):
    global name, peers
    name = body["node_id"]
    if MISTAKE == "handled":
        try:
            open("no-snapshot")
        except OSError:
            traceback.print_exc()
    peers = [node for node in body["node_ids"] if node != name]
    return {}


HANDLERS = {
    "init": init,
    "topology": lambda body: {},
    "echo": echo,
    "generate": generate,
    "broadcast": broadcast,
    "gossip": gossip,
    "add": add,
    "read": read,
    "write": forward,
    "cas": forward,
    "send": append,
    "poll": poll,
    "commit_offsets": lambda body: {},
    "list_committed_offsets": lambda body: {"offsets": {}},
}
if MISTAKE == "no-handler":
    del HANDLERS["read"]
if MISTAKE == "no-cas-handler":
    del HANDLERS["cas"]

while True:
    message = inbox.pop(0) if inbox else json.loads(sys.stdin.readline() or sys.exit())
    body = message["body"]
    if body["type"] in HANDLERS:
        try:
            response = HANDLERS[body["type"]](body)
        except KeyError:
            traceback.print_exc()
            response = {"type": "error", "code": 13, "text": "exception"}
    else:
        response = {"type": "error", "code": 10, "text": f"no handler for {body['type']}"}
    if response is not None:
        send(message["src"], **{"type": body["type"] + "_ok", **response, "in_reply_to": body["msg_id"]})
