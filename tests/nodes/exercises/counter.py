"""Exercise 4: seq-kv has the sum. `Kv.add` has the mistakes of additions."""

import itertools

from base import Kv, mistake, node

kv = Kv("seq-kv")
count = itertools.count()


def key():
    return node.id if mistake == "own-sum" else "sum"


def on_add(body):
    yield from kv.add(key(), body["delta"])
    return {}


def on_read(_):
    if mistake == "confirms-with-cas":
        # seq-kv can apply a cas that changes nothing to an old state.
        return {"value": (yield from kv.add(key(), 0))}
    if mistake != "stale-read":
        # After a write, a read of this node cannot return an older state.
        yield from kv.write("sync", f"{node.id}-{next(count)}")
    return {"value": (yield from kv.read(key(), 0))}


node.run(globals())
