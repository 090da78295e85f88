"""Exercises 5a to 5c. The second argument selects where the logs are: `memory`, `lin-kv` or `leader`."""

import sys
from collections import defaultdict

from base import Kv, mistake, node


class Memory:
    """5a: the node has the logs and the commits."""

    def __init__(self):
        self.logs, self.commits = defaultdict(list), {}

    def on_send(self, body):
        log = self.logs[body["key"]]
        log.append([len(log), body["msg"]])
        return {"offset": len(log) - 1}

    def on_poll(self, body):
        skipped = 1 if mistake == "polls-after-the-offset" else 0
        return {"msgs": {key: self.logs[key][start + skipped :] for key, start in body["offsets"].items()}}

    def on_commit_offsets(self, body):
        if mistake != "ignores-commits":
            for key, offset in body["offsets"].items():
                if mistake != "keeps-first-commits" or key not in self.commits:
                    self.commits[key] = max(offset, self.commits.get(key, 0))
        return {}

    def on_list_committed_offsets(self, body):
        return {"offsets": {key: self.commits[key] for key in body["keys"] if key in self.commits}}


class LinKv:
    """5b: a send reserves an offset in lin-kv, and then writes its message. `Kv.add` has the mistakes of reservations."""

    def __init__(self):
        self.kv, self.last = Kv("lin-kv"), {}

    def on_send(self, body):
        if mistake == "caches-offsets" and body["key"] in self.last:
            offset = self.last[body["key"]] = self.last[body["key"]] + 1
            yield from self.kv.write(f"next {body['key']}", offset + 1)
        else:
            offset = self.last[body["key"]] = yield from self.kv.add(f"next {body['key']}", 1)
        yield from self.kv.write(f"message {body['key']} {offset}", body["msg"])
        return {"offset": offset}

    def on_poll(self, body):
        msgs = defaultdict(list)
        for key, start in body["offsets"].items():
            for offset in range(start, (yield from self.kv.read(f"next {key}", 0))):
                if (message := (yield from self.kv.read(f"message {key} {offset}"))) is not None:
                    if mistake != "drops-an-offset" or (node.id, offset) != ("n0", 3):
                        msgs[key].append([offset, message])
                elif mistake != "skips-reserved-offsets":
                    break
        return {"msgs": msgs}

    def on_commit_offsets(self, body):
        for key, offset in body["offsets"].items():
            while (old := (yield from self.kv.read(f"commit {key}", -1))) < offset:
                yield from self.kv.cas(f"commit {key}", old, offset)
        return {}

    def on_list_committed_offsets(self, body):
        offsets = {}
        for key in body["keys"]:
            if (offset := (yield from self.kv.read(f"commit {key}"))) is not None:
                offsets[key] = offset
        return {"offsets": offsets}


def at_leader(handler):
    """5c: the first node handles each request."""

    def forward(body):
        return handler(body) if node.id == node.ids[0] else (yield node.ids[0], body)

    return forward


memory, handlers = Memory(), {}
for name in ("on_send", "on_poll", "on_commit_offsets", "on_list_committed_offsets"):
    local = getattr(memory, name)
    handlers[name] = {"memory": local, "lin-kv": getattr(LinKv(), name), "leader": at_leader(local)}[sys.argv[2]]
node.run(handlers)
