"""Builds nodes, and measures their CPU time."""

import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import IO

EXAMPLES = "target/starter/examples"
# Maximum wait for a message of a node.
RESPONSE_SECONDS = 600
# Time for which one node runs before the next one.
SLICE_SECONDS = 0.002


def build_examples(names: list[str], flags: Sequence[str] = (), env: dict[str, str] | None = None) -> None:
    """Build with the release profile of the starter, and without the workbench.

    The packages and features are always the same, so all scripts share one build of the library.
    """
    cargo = "cargo build --quiet --locked --profile starter --package traffic --package example-nodes".split()
    features = ["--no-default-features", "--features", "traffic/recorded-peer"]
    subprocess.run([*cargo, *features, *(f"--example={name}" for name in names), *flags], env=env, check=True)


def copy_lines(pipe: IO[bytes], count: int, output: IO[bytes]) -> None:
    while count > 0:
        is_ready = select.select([pipe], [], [], RESPONSE_SECONDS)[0]
        data = os.read(pipe.fileno(), 1 << 16) if is_ready else b""
        if not data:
            sys.exit(f"the node exited or is unresponsive: expected {count} more messages")
        output.write(data)
        count -= data.count(b"\n")


def cpu_seconds(process: subprocess.Popen[bytes], options: int = 0) -> float:
    """Wait for the end of a process, and return its CPU time. With `os.WUNTRACED`, return 0 if it only stops."""
    _, status, usage = os.wait4(process.pid, options)
    if os.WIFSTOPPED(status):
        return 0
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        sys.exit(f"{process.args!r} ended with status {process.returncode}")
    return float(usage.ru_utime + usage.ru_stime)


def start_pinned(node: list[str], requests: IO[bytes]) -> subprocess.Popen[bytes]:
    """Start all nodes on the same core, where the system allows it. The cores of a shared machine differ in speed.

    The node inherits the core. With `preexec_fn`, its CPU time would include a whole copy of this process.
    """
    if sys.platform != "linux":
        return subprocess.Popen(node, stdin=requests, stdout=subprocess.DEVNULL)
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    process = subprocess.Popen(node, stdin=requests, stdout=subprocess.DEVNULL)
    os.sched_setaffinity(0, cores)
    return process


def in_slices(nodes: list[list[str]], requests: Path) -> list[float]:
    """Run one node at a time: the one that has read least. So all nodes see the same changes of speed."""
    seconds = [0.0] * len(nodes)
    with ExitStack() as stack:
        inputs = [stack.enter_context(requests.open("rb")) for _ in nodes]
        processes: dict[int, subprocess.Popen[bytes]] = {}
        while running := [index for index, spent in enumerate(seconds) if not spent]:
            index = min(running, key=lambda index: os.lseek(inputs[index].fileno(), 0, os.SEEK_CUR))
            if index not in processes:
                processes[index] = start_pinned(nodes[index], inputs[index])
                stack.callback(processes[index].kill)
            os.kill(processes[index].pid, signal.SIGCONT)
            time.sleep(SLICE_SECONDS)
            os.kill(processes[index].pid, signal.SIGSTOP)
            seconds[index] = cpu_seconds(processes[index], os.WUNTRACED)
    return seconds
