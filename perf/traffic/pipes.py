"""Sends traffic to nodes through pipes, and compares their CPU time. Needs Linux.

An untimed rehearsal stores the input and output of each node. A timed run only replays these bytes, so the driver does
almost no work between two writes.
"""

import fcntl
import io
import json
import re
import statistics
import subprocess
import sys
import termios
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import pairwise
from typing import NamedTuple, Protocol

from timing import copy_lines

Command = list[str]
# Writes lines to a node, and returns the given number of messages from it.
Send = Callable[[bytes, int], bytes]
# Time in which a node goes to sleep after its last message.
PAUSE_SECONDS = 0.0002
# Time between a line and its newline, if they are two writes.
NEWLINE_SECONDS = 0.00002


class Traffic(Protocol):
    """The input of a node, in numbered units: lines of a recording, or requests."""

    @property
    def init(self) -> bytes:
        """The line with the `init` request."""

    def send_batch(self, send: Send, units: range) -> None:
        """Send the units at once, and then the responses to the calls that they cause."""


class Pace(NamedTuple):
    """How a run divides its units. A slice is the part that one node gets before the next node."""

    batch_units: int
    slice_units: int
    slices: int
    # Whether the newline of each line is a write of its own, as in Maelstrom.
    splits_lines: bool = False

    def batches(self, slice_index: int) -> list[range]:
        starts = range(slice_index * self.slice_units, (slice_index + 1) * self.slice_units, self.batch_units)
        return [range(start, start + self.batch_units) for start in starts]


IN_BATCHES = Pace(batch_units=100, slice_units=1000, slices=41)
ONE_AT_A_TIME = Pace(batch_units=1, slice_units=30, slices=21)
IN_TWO_WRITES = ONE_AT_A_TIME._replace(splits_lines=True)
PACES = {"in batches": IN_BATCHES, "one at a time": ONE_AT_A_TIME, "in two writes": IN_TWO_WRITES}


class Exchange(NamedTuple):
    """One write to a node, and the messages that it causes."""

    lines: bytes
    messages: int
    output: bytes


class Result(NamedTuple):
    """Medians of all slices: the baseline's microseconds per unit, and the ratios of the other nodes to it."""

    micros: float
    ratios: list[float]


# The exchanges of one node in each slice.
Script = list[list[Exchange]]


class Node:
    """A running node."""

    def __init__(self, process: subprocess.Popen[bytes], name: str) -> None:
        assert process.stdin and process.stdout
        self.name = name
        self.process, self.stdin, self.stdout = process, process.stdin, process.stdout

    def send(self, lines: bytes, messages: int) -> bytes:
        """Write the lines, and return the messages that they cause. Return only after the node has read the lines."""
        # A longer write could wait for ever, because the output is read only afterwards.
        assert len(lines) <= fcntl.fcntl(self.stdin, fcntl.F_GETPIPE_SZ), "the pipe is too small for a batch"
        self.stdin.write(lines)
        self.stdin.flush()
        output = io.BytesIO()
        copy_lines(self.stdout, messages, output)
        while messages == 0 and self.has_unread_input() and self.process.poll() is None:
            time.sleep(0)
        return output.getvalue()

    def has_unread_input(self) -> bool:
        return any(fcntl.ioctl(self.stdin, termios.FIONREAD, bytes(4)))

    def send_at(self, pace: Pace, lines: bytes, messages: int) -> bytes:
        """Like `send`, with the pauses and the writes of a pace."""
        if pace.batch_units == 1:
            time.sleep(PAUSE_SECONDS)
        if not pace.splits_lines:
            return self.send(lines, messages)

        for index, line in enumerate(lines.splitlines()):
            for part in (b"\n", line) if index > 0 else (line,):
                self.stdin.write(part)
                self.stdin.flush()
                time.sleep(NEWLINE_SECONDS)
        return self.send(b"\n", messages)

    def replay(self, exchanges: list[Exchange], pace: Pace) -> None:
        for lines, messages, output in exchanges:
            if self.send_at(pace, lines, messages) != output:
                sys.exit(f"{self.name}: the messages differ between two runs")

    def cpu_nanos(self) -> int:
        """Read the CPU clock of the process. It is exact only while the node sleeps."""
        # The result of `clock_getcpuclockid`, which Python lacks.
        return time.clock_gettime_ns(~self.process.pid << 3 | 2)

    def stop(self) -> None:
        self.stdin.close()
        if self.stdout.read() or self.process.wait() != 0:
            sys.exit(f"{self.name}: the node failed, or wrote too many messages")


def name_of(command: Command) -> str:
    """Return the command without its long arguments."""
    return " ".join(word for word in command if " " not in word)


@contextmanager
def running(command: Command, init: bytes) -> Iterator[Node]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        node = Node(process, name_of(command))
        node.send(init, 1)
        yield node
        node.stop()


def rehearse(command: Command, traffic: Traffic, pace: Pace) -> Script:
    """Run one node without a measurement, and return its exchanges."""
    script: Script = []
    with running(command, traffic.init) as node:

        def send(lines: bytes, messages: int) -> bytes:
            output = node.send(lines, messages)
            script[-1].append(Exchange(lines, messages, output))
            return output

        for index in range(pace.slices):
            script.append([])
            for units in pace.batches(index):
                traffic.send_batch(send, units)
    return script


def comparable(script: Script) -> list[list[bytes]]:
    """Return the messages of each exchange, sorted and without `msg_id`. A spawned task sends after its handler."""
    outputs = (exchange.output for exchanges in script for exchange in exchanges)
    return [sorted(re.sub(rb'"msg_id":\d+', b"", output).splitlines()) for output in outputs]


def check_outputs(commands: list[Command], scripts: list[Script]) -> None:
    expected = comparable(scripts[0])
    if any(b'"error"' in exchange.output for exchanges in scripts[0] for exchange in exchanges):
        sys.exit(f"{name_of(commands[0])}: the node responds with an error")
    for command, script in zip(commands[1:], scripts[1:]):
        if comparable(script) != expected:
            sys.exit(f"{name_of(command)}: the messages differ from those of {name_of(commands[0])}")


def timed_run(commands: list[Command], init: bytes, scripts: list[Script], pace: Pace) -> list[list[int]]:
    """Return the nanoseconds of each node in each slice. The nodes alternate, so all see the same changes of speed."""
    clocks = []
    with ExitStack() as stack:
        nodes = [stack.enter_context(running(command, init)) for command in commands]
        for slices in zip(*scripts):
            for node, exchanges in zip(nodes, slices):
                node.replay(exchanges, pace)
            time.sleep(PAUSE_SECONDS)
            clocks.append([node.cpu_nanos() for node in nodes])
    return slice_times(clocks)


def slice_times(clocks: list[list[int]]) -> list[list[int]]:
    """Return the differences of the clocks after each slice. So the first slice is a warm-up."""
    return [[end - start for start, end in zip(starts, ends)] for starts, ends in pairwise(clocks)]


def medians(slices: list[list[int]], pace: Pace) -> Result:
    micros = statistics.median(nanos[0] for nanos in slices) / pace.slice_units / 1000
    ratios = [statistics.median(nanos[index] / nanos[0] for nanos in slices) for index in range(1, len(slices[0]))]
    return Result(micros, ratios)


def compare(commands: list[Command], traffic: Traffic, pace: Pace, runs: int) -> Result:
    """Check that the nodes write the same messages, and measure them. The first command is the baseline."""
    scripts = [rehearse(command, traffic, pace) for command in commands]
    check_outputs(commands, scripts)
    return medians([nanos for _ in range(runs) for nanos in timed_run(commands, traffic.init, scripts, pace)], pace)


def canonical(line: bytes) -> bytes:
    """Return a message with `type` first, `msg_id` last, and the other fields of its body sorted."""
    message = json.loads(line)
    kind, msg_id = message["body"].pop("type"), message["body"].pop("msg_id", 0)
    body = {"type": kind, **dict(sorted(message["body"].items())), "msg_id": msg_id}
    ordered = {"src": message["src"], "dest": message["dest"], "body": body}
    return json.dumps(ordered, separators=(",", ":")).encode() + b"\n"


def compare_live(commands: list[Command], traffic: Traffic, pace: Pace) -> Result:
    """Like `compare`, without a rehearsal. It suits nodes with threads, whose messages have another order in each run."""

    def send(node: Node, exchanges: list[Exchange], lines: bytes, messages: int) -> bytes:
        output = b"".join(map(canonical, node.send_at(pace, lines, messages).splitlines()))
        exchanges.append(Exchange(lines, messages, output))
        return output

    clocks = []
    with ExitStack() as stack:
        nodes = [stack.enter_context(running(command, traffic.init)) for command in commands]
        # The first slice would have a request with the id 0, which `maelstrom-node` takes for no id.
        for index in range(1, 1 + pace.slices):
            scripts: list[Script] = [[[]] for _ in nodes]
            for node, (exchanges,) in zip(nodes, scripts):
                for units in pace.batches(index):
                    traffic.send_batch(partial(send, node, exchanges), units)
            check_outputs(commands, scripts)
            time.sleep(PAUSE_SECONDS)
            clocks.append([node.cpu_nanos() for node in nodes])
    return medians(slice_times(clocks), pace)
