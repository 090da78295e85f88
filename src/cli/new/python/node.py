#!/usr/bin/env python3
"""A node for Maelstrom: echo and broadcast.

The first part has messages, calls, timers and services. Your code is in the second part.
All code runs on one thread: other handlers and timers run only at an `await`.
"""

import asyncio
import collections.abc
import inspect
import itertools
import json
import os
import random
import selectors
import sys
import traceback


def log(*values):
    """Writes a line to stderr. Stdout is for messages only."""
    print(*values, file=sys.stderr, flush=True)


def as_json(value):
    """Returns a set as a JSON list, and a value that JSON lacks as text."""
    try:
        return json.dumps(list(value) if isinstance(value, set) else value)
    except (TypeError, ValueError):
        return json.dumps(repr(value))


def canonical(value):
    """Returns the same text for equal values, in any order of their dicts and sets."""
    if isinstance(value, dict):
        return "{" + ", ".join(sorted(f"{canonical(str(key))}: {canonical(item)}" for key, item in value.items())) + "}"
    if isinstance(value, (list, tuple, collections.deque, collections.abc.Set)):
        items = map(canonical, value)
        return "[" + ", ".join(sorted(items) if isinstance(value, collections.abc.Set) else items) + "]"
    if hasattr(value, "__dataclass_fields__") or type(value).__repr__ is object.__repr__:
        return canonical({name: getattr(value, name) for name in getattr(value, "__slots__", None) or vars(value)})
    return as_json(value)


class Error(Exception):
    """An error of the protocol (`messenger help errors`). If a handler raises it, it is the response."""

    def __init__(self, code, text):
        super().__init__(f"error {code}: {text}")
        self.code, self.text = code, text


class Body(dict):
    """The body of a request. A missing field is the sender's mistake."""

    def __missing__(self, field):
        raise Error(12, f"{field} is missing")


class Node:
    def __init__(self):
        self.id = None  # "n1"
        self.ids = []  # all nodes
        self.peers = []  # all other nodes
        self.reply_ids = itertools.count()
        # A random start: after a restart, a late response to the killed process must not match a new call.
        self.call_ids = itertools.count(random.randrange(2**20, 2**30))
        self.calls = {}  # msg_id: future of the response
        self.reported = {}  # key of the state: its last value as JSON
        self.tasks = set()  # asyncio does not keep its tasks alive
        self.loop = asyncio.SelectorEventLoop(selectors.SelectSelector())  # select also accepts a file as stdin
        asyncio.set_event_loop(self.loop)

    def send(self, dest, body, src=None):
        """Sends a message that gets no response."""
        print(json.dumps({"src": src or self.id, "dest": dest, "body": body}), flush=True)

    def reply(self, request, body):
        """Sends the response, if the request has a msg_id."""
        if "msg_id" in request["body"]:
            ids = {"in_reply_to": request["body"]["msg_id"], "msg_id": next(self.reply_ids)}
            self.send(request["src"], {**body, **ids}, src=request["dest"])
            request["has_response"] = True

    async def call(self, dest, body, timeout=1.0):
        """Sends a request and returns the body of its response. Raises Error, with code 0 after the timeout."""
        msg_id = next(self.call_ids)
        self.calls[msg_id] = self.loop.create_future()
        try:
            self.send(dest, {**body, "msg_id": msg_id})
            response = await asyncio.wait_for(self.calls[msg_id], timeout)
        except asyncio.TimeoutError:
            raise Error(0, f"no response from {dest} within {timeout} s") from None
        finally:
            del self.calls[msg_id]
        if response.get("type") == "error":
            raise Error(response.get("code", 13), response.get("text", ""))
        return response

    def state(self, **fields):
        """Reports the changed values to the test: node.state(role="leader", term=3). See `messenger logs --at`."""
        texts = {key: as_json(value) for key, value in fields.items()}
        if changed := [f"{key}={text}" for key, text in texts.items() if self.reported.get(key) != text]:
            log("state! " + " ".join(changed))
        self.reported.update(texts)

    def agree(self, key, value):
        """Fails the test if any node reports another value for the key. See `messenger help agree`."""
        log(f"agree! {str(key).replace(': ', ' ')}: {canonical(value)}")

    def spawn(self, function, *args):
        """Runs a `def` or an `async def` in the background."""
        task = self.loop.create_task(attempt(function, *args))
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    def every(self, seconds, function):
        """Spawns the function at this interval, once the node has its id."""
        self.loop.call_later(seconds, self.tick, seconds, function)

    def tick(self, seconds, function):
        self.every(seconds, function)
        if self.id is not None:
            self.spawn(function)

    def run(self):
        """Handles messages until stdin ends."""
        self.loop.add_reader(sys.stdin, self.read, bytearray())
        self.loop.run_forever()
        for task in self.tasks:
            task.cancel()
        self.loop.run_until_complete(asyncio.gather(*self.tasks, return_exceptions=True))

    def read(self, buffer):
        data = os.read(sys.stdin.fileno(), 65536)
        *lines, buffer[:] = (buffer + (data or b"\n")).split(b"\n")
        for line in filter(None, lines):
            self.spawn(self.receive, line)
        if not data:
            self.loop.remove_reader(sys.stdin)
            self.loop.call_soon(self.loop.stop)

    async def receive(self, line):
        try:
            message = json.loads(line)
            request = {"src": message["src"], "dest": message["dest"], "body": Body(message["body"])}
        except (ValueError, KeyError, TypeError) as error:
            log("not a message:", repr(error))
            return
        if self.id not in (None, request["dest"]):
            return
        if "in_reply_to" in request["body"]:
            call = self.calls.get(request["body"]["in_reply_to"])
            if call and not call.done():  # a response can arrive late, or twice
                call.set_result(message["body"])
            return
        error = await attempt(self.dispatch, request)
        if error and "has_response" not in request:
            self.reply(request, {"type": "error", "code": error.code, "text": error.text})

    def dispatch(self, request):
        """Calls the function on_TYPE."""
        kind = request["body"]["type"]
        if self.id is None and kind != "init":
            raise Error(11, "no init yet")
        if f"on_{kind}" not in globals():
            raise Error(10, f"{kind} is not supported")
        return globals()[f"on_{kind}"](request)


async def attempt(function, *args):
    """Runs a `def` or an `async def`. Logs its exception, and returns it as an Error."""
    try:
        result = function(*args)
        if inspect.isawaitable(result):
            await result
    except Error as error:
        log(error)
        return error
    except Exception as bug:
        traceback.print_exc()
        return Error(13, f"{type(bug).__name__}: {bug}")


class Kv:
    """A client of lin-kv, seq-kv or lww-kv (`messenger help services`)."""

    def __init__(self, service):
        self.service = service

    async def read(self, key, default=None):
        """Returns the value, or the default if the key does not exist."""
        try:
            return (await node.call(self.service, {"type": "read", "key": key}))["value"]
        except Error as error:
            if error.code != 20:
                raise
            return default

    async def write(self, key, value):
        await node.call(self.service, {"type": "write", "key": key, "value": value})

    async def cas(self, key, old, new, create=False):
        """Replaces old by new, or returns False if the value is not old. A missing key is error 20 unless create is set."""
        body = {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": create}
        try:
            await node.call(self.service, body)
            return True
        except Error as error:
            if error.code != 22:
                raise
            return False


node = Node()


def on_init(request):
    name, names = request["body"]["node_id"], request["body"]["node_ids"]
    if node.id is not None and (node.id, node.ids) != (name, names):
        raise Error(22, f"this node is {node.id} already")
    node.id, node.ids, node.peers = name, names, [other for other in names if other != name]
    node.reply(request, {"type": "init_ok"})


# ---- Your code ----
# The function on_TYPE handles the requests of that type. To wait for a call, make it an `async def`.

# Seconds between a failed call and its retry. With None each message is sent once, and a partition can drop it.
RETRY_EVERY = None

messages = set()


def on_echo(request):
    node.reply(request, {"type": "echo_ok", "echo": request["body"]["echo"]})


def on_topology(request):
    """The test suggests neighbours. This node sends to all others instead."""
    node.reply(request, {"type": "topology_ok"})


def on_broadcast(request):
    """A client adds a message."""
    message = request["body"]["message"]
    messages.add(message)
    for peer in node.peers:
        node.spawn(gossip, peer, message)
    node.reply(request, {"type": "broadcast_ok"})


async def gossip(peer, message):
    while True:
        try:
            return await node.call(peer, {"type": "gossip", "message": message})
        except Error:
            if RETRY_EVERY is None:
                raise
            await asyncio.sleep(RETRY_EVERY)


def on_gossip(request):
    """Another node forwards a message. This type is not part of Maelstrom's protocol: you can change it."""
    messages.add(request["body"]["message"])
    node.reply(request, {"type": "gossip_ok"})


def on_read(request):
    node.reply(request, {"type": "read_ok", "messages": list(messages)})


node.run()
