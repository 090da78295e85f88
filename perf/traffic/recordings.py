"""Repeats the lines that one node received in a Maelstrom test."""

import json
import re
from collections.abc import Iterator
from itertools import count, cycle, islice
from pathlib import Path

from pipes import Send

NO_CALL = "-"


def call_of(line: bytes) -> str:
    """Return the receiver and the type of the call that a line responds to, or `NO_CALL`."""
    message = json.loads(line)
    if "in_reply_to" not in message["body"]:
        return NO_CALL
    return f"{message['src']}:{re.sub('_(ok|res)$', '', message['body']['type'])}"


def repeated(lines: list[bytes], plan: list[str]) -> Iterator[tuple[bytes, int]]:
    """Yield each line and the number of messages that it causes. A response gets the `msg_id` of the last call."""
    msg_ids = count(1)
    last_call = 0
    steps = [(line, "msg_id" in json.loads(line)["body"], call != NO_CALL) for line, call in zip(lines, plan)]
    for line, gets_response, causes_call in cycle(steps):
        yield re.sub(rb'"in_reply_to":\d+', b'"in_reply_to":%d' % last_call, line), gets_response + causes_call
        if gets_response:
            next(msg_ids)
        if causes_call:
            last_call = next(msg_ids)


class Recording:
    """A recording of `length` lines. Each response in it gets a real call, which the line before it causes."""

    def __init__(self, path: Path, length: int) -> None:
        self.workload = path.name.split(".")[0]
        self.init, *lines = path.read_bytes().splitlines(keepends=True)
        # The call that each line causes.
        self.plan = [*map(call_of, lines[1:]), NO_CALL]
        self.steps = list(islice(repeated(lines, self.plan), length))

    def send_batch(self, send: Send, units: range) -> None:
        lines, messages = zip(*self.steps[units.start : units.stop])
        send(b"".join(lines), sum(messages))
