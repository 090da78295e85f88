"""Exercises 6a to 6c: a node runs a transaction in its memory, and sends the writes to its peers. The largest stamp wins.

With the second argument `aborts`, it aborts each third transaction with a write.
"""

import itertools
import sys

from base import mistake, node

aborts = itertools.cycle([False, False, "aborts" in sys.argv])
clock = 0
values, stamps = {}, {}  # by key


def on_writes(body):
    global clock
    clock = max(clock, body["stamp"][0])
    for key, value in body["writes"]:
        if key not in stamps or stamps[key] <= body["stamp"]:
            values[key], stamps[key] = value, body["stamp"]
    return {} if "msg_id" in body else None


def on_txn(body):
    writes, done = [], []
    for kind, key, value in body["txn"]:
        if kind == "w":
            writes.append([key, value])
        done.append([kind, key, dict(writes).get(key, values.get(key))])

    is_aborted = bool(writes) and next(aborts)
    if writes and mistake != "stores-nothing":
        message = {"type": "writes", "stamp": [clock + 1, node.id], "writes": writes}
        if is_aborted == (mistake == "stores-only-aborted") and mistake != "only-sends":
            on_writes(message)
        if is_aborted == (mistake == "sends-only-aborted"):
            for peer in node.peers:
                yield from replicate(peer, message)
    return {"type": "error", "code": 30} if is_aborted else {"txn": done}


def replicate(peer, message):
    if mistake == "waits-for-peers":
        yield peer, message
    elif mistake == "sends-each-write":
        for write in message["writes"]:
            node.send(peer, {**message, "writes": [write]})
    elif mistake == "sends-empty-messages":
        node.send(peer, {**message, "writes": []})
    elif mistake != "sends-nothing":
        node.send(peer, message)


node.run(globals())
