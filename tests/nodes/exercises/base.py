"""What the solutions of the exercises share. The first argument of a solution is `correct` or the name of a mistake.

A handler is a function `on_TYPE(body)` that returns the fields of its response, or None for no response. A handler that
calls is a generator: `response = yield dest, body`.
"""

import json
import os
import select
import sys
import time
from types import GeneratorType

mistake = sys.argv[1]


class Node:
    def __init__(self):
        self.id, self.ids, self.peers = None, [], []
        self.last_msg_id = 0
        self.callbacks = {}
        self.output = []

    def send(self, dest, body):
        self.output.append(json.dumps({"src": self.id, "dest": dest, "body": body}) + "\n")

    def call(self, dest, body, callback):
        self.last_msg_id += 1
        self.callbacks[self.last_msg_id] = callback
        self.send(dest, {**body, "msg_id": self.last_msg_id})

    def on_init(self, body):
        self.id, self.ids = body["node_id"], body["node_ids"]
        self.peers = [name for name in self.ids if name != self.id]
        return {}

    def reply(self, request, fields):
        body = request["body"]
        if fields is not None:
            self.send(request["src"], {"type": body["type"] + "_ok", **fields, "in_reply_to": body["msg_id"]})

    def resume(self, request, handler, response=None):
        try:
            dest, body = handler.send(response)
        except StopIteration as end:
            self.reply(request, end.value)
        else:
            self.call(dest, body, lambda response: self.resume(request, handler, response))

    def receive(self, handlers, message):
        body = message["body"]
        if "in_reply_to" in body:
            self.callbacks.pop(body["in_reply_to"])(body)
        elif isinstance(result := handlers["on_" + body["type"]](body), GeneratorType):
            self.resume(message, result)
        else:
            self.reply(message, result)

    def run(self, handlers, tick=None, interval=0):
        """Handles messages until stdin ends. Calls `tick` every `interval` seconds."""
        handlers = {"on_init": self.on_init, **handlers}
        rest, due = b"", time.monotonic() + interval
        while True:
            if tick and not select.select([0], [], [], max(0, due - time.monotonic()))[0]:
                due = time.monotonic() + interval
                tick()
            elif chunk := os.read(0, 1 << 16):
                *lines, rest = (rest + chunk).split(b"\n")
                for line in lines:
                    self.receive(handlers, json.loads(line))
            else:
                return
            if self.output:
                sys.stdout.write("".join(self.output))
                sys.stdout.flush()
                self.output.clear()


class Kv:
    """A service. Call its methods with `yield from`."""

    def __init__(self, name):
        self.name = name

    def read(self, key, default=None):
        response = yield self.name, {"type": "read", "key": key}
        return response.get("value", default)

    def write(self, key, value):
        yield self.name, {"type": "write", "key": key, "value": value}

    def cas(self, key, old, new):
        response = yield self.name, {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": True}
        return response["type"] == "cas_ok"

    def add(self, key, delta):
        """Adds to a number, and returns its old value."""
        first = None
        while True:
            old = yield from self.read(key, 0)
            first = old if first is None else first
            if mistake == "no-cas":
                yield from self.write(key, old + delta)
                return old
            if (yield from self.cas(key, old, old + delta)) or mistake == "ignores-failed-cas":
                return first if mistake == "returns-the-first-attempt" else old


node = Node()
