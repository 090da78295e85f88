"""Exercises 3a to 3e: a node sends the values of its clients to all peers in batches, until they acknowledge them.

The second argument is the time between batches, in seconds.
"""

import sys
from collections import defaultdict

from base import mistake, node

FLOODS = mistake in ("floods-the-grid", "forwards-without-end")
RETRY_TICKS = 5

values, neighbours = set(), []
unsent = defaultdict(list)  # by peer
unacknowledged = {}  # by tick and peer: a batch, and the number of its attempts
ticks = 0


def on_topology(body):
    neighbours.extend(body["topology"][node.id])
    return {}


def on_read(_):
    return {"messages": list(values)}


def on_broadcast(body):
    value = body["message"]
    if mistake == "keeps-the-last-value":
        values.clear()
    if FLOODS:
        on_flood(body)
    elif mistake != "sends-nothing":
        for peer in neighbours if mistake == "reaches-only-neighbours" else node.peers:
            unsent[peer].append(value)
    values.add(value)
    return {}


def on_flood(body):
    if body["message"] not in values or mistake == "forwards-without-end":
        values.add(body["message"])
        for peer in neighbours:
            if peer != body.get("sender"):
                node.send(peer, {"type": "flood", "message": body["message"], "sender": node.id})


def on_batch(body):
    values.update(body["values"])
    return {}


def send_batch(key, batch, attempts):
    if attempts != {"no-retries": 1, "three-attempts": 3, "twelve-attempts": 12}.get(mistake):
        unacknowledged[key] = batch, attempts
    node.call(key[1], {"type": "batch", "values": batch}, lambda _: unacknowledged.pop(key, None))


def tick():
    global ticks
    ticks += 1
    for peer in node.peers:
        batch, attempts = unacknowledged.pop((ticks - RETRY_TICKS, peer), ([], 0))
        if batch := batch + unsent.pop(peer, []):
            send_batch((ticks, peer), batch, attempts + 1)


node.run(globals(), tick, float(sys.argv[2]))
