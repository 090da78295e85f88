"""Exercise 4 with a sum for each node. n1 can refuse or ignore each `add`, or start slowly."""

import time

from base import mistake, node

sums, ready = {}, time.monotonic() + 2


def on_add(body):
    if node.id == "n1" and mistake == "starts-slowly" and time.monotonic() < ready:
        return {"type": "error", "code": 0}
    if node.id == "n1" and mistake in ("refuses", "ignores"):
        return {"type": "error", "code": 11} if mistake == "refuses" else None
    sums[node.id] = sums.get(node.id, 0) + body["delta"]
    return {}


def on_read(_):
    return {"value": sum(sums.values())}


def on_sums(body):
    for name, total in body["sums"].items():
        sums[name] = max(total, sums.get(name, 0))


def send_sums():
    for peer in node.peers:
        node.send(peer, {"type": "sums", "sums": sums})


node.run(globals(), send_sums, 0.5)
