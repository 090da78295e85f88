"""Echo nodes that set something up in their start, before they read stdin. The first argument names the behaviour."""

import ctypes
import json
import mmap
import os
import queue
import random
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

STARTED = time.monotonic()
DRAWN = random.getrandbits(32)
DATA = Path(os.environ["MESSENGER_DATA"])
# The test in which a search compares copies with new starts ends before this time.
LATE = 4


def is_late():
    return time.monotonic() > STARTED + LATE


def with_files():
    reader, writer = os.pipe()
    os.write(writer, b"early")
    duplicate = os.dup(reader)
    left, right = socket.socketpair()
    counter = os.eventfd(3, os.EFD_NONBLOCK | os.EFD_SEMAPHORE)
    source = os.open(__file__, os.O_RDONLY)
    os.read(source, 3)
    epoll = select.epoll()
    epoll.register(counter, select.EPOLLIN | select.EPOLLET)
    epoll.register(right, select.EPOLLIN)
    epoll.poll()
    inodes = [os.fstat(fd).st_ino for fd in (0, reader)]

    def on_init():
        assert not any(DATA.iterdir())
        (DATA / "file").touch()
        assert [os.fstat(fd).st_ino for fd in (0, writer)] == inodes
        assert os.read(duplicate, 9) == b"early"
        os.set_blocking(reader, False)
        assert not os.get_blocking(duplicate)
        assert os.read(source, 4) == b"Echo"
        assert not os.get_inheritable(source)

        assert epoll.poll(0) == []
        left.send(b"x")
        assert epoll.poll(0) == [(right.fileno(), select.EPOLLIN)]
        assert [os.eventfd_read(counter) for _ in range(3)] == [1, 1, 1]

    return {"init": on_init, "echo": lambda: inodes}


def with_threads():
    libm = ctypes.CDLL("libm.so.6")
    upward = 0x800 if os.uname().machine == "x86_64" else 0x400000
    questions, answers = queue.Queue(), queue.Queue()
    reader, writer = os.pipe()

    def calculate():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2, signal.SIGSEGV])
        libm.fesetround(upward)
        own_id = threading.get_native_id()
        while questions.get():
            mask = signal.pthread_sigmask(signal.SIG_BLOCK, [])
            answers.put((libm.fegetround(), mask, threading.get_native_id() == own_id))

    def await_signals():
        while True:
            answers.put(signal.sigwait([signal.SIGUSR1]))

    def relay():
        while select.select([reader], [], [], 1000):
            answers.put(os.read(reader, 1))

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    signal.alarm(1000)
    threads = [threading.Thread(target=target, daemon=True) for target in (calculate, await_signals, relay)]
    sleeper = threading.Timer(0.5, lambda: None)
    for thread in [*threads, sleeper]:
        thread.start()

    def on_echo():
        questions.put(True)
        assert answers.get() == (upward, {signal.SIGUSR1, signal.SIGUSR2, signal.SIGSEGV}, True)
        assert libm.fegetround() == 0
        signal.pthread_kill(threads[1].ident, signal.SIGUSR1)
        assert answers.get() == signal.SIGUSR1
        os.write(writer, b"x")
        assert answers.get() == b"x"
        sleeper.join()
        assert 990 < signal.getitimer(signal.ITIMER_REAL)[0] < 1000
        return [os.getpid(), os.getppid(), os.getpgrp(), time.time_ns(), random.random(), os.urandom(4).hex()]

    return {"echo": on_echo}


def with_open_files(count):
    """It has this number of open files, with stdin, stdout and stderr."""
    return {"files": [os.eventfd(0) for _ in range(int(count) - 3)]}


def with_unread_bytes(count):
    os.write(os.pipe()[1], bytes(int(count)))
    return {}


def with_child():
    return {"child": subprocess.Popen(["sleep", "1000"])}


def with_shared_memory():
    return {"memory": mmap.mmap(-1, 4096)}


def with_socket_option():
    pair = socket.socketpair()
    pair[0].setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 2)
    return {"pair": pair}


def with_resolved_folder():
    resolved = DATA.resolve()
    os.chdir(DATA)

    def on_init():
        Path("relative").touch()
        (resolved / "resolved").touch()
        assert len(list(DATA.iterdir())) == 2

    return {"init": on_init}


def with_early_file():
    (DATA / "file").touch()
    return {}


def with_server():
    server = socket.socket(type=socket.SOCK_DGRAM)
    return {"init": lambda: server.bind(("127.0.0.1", 0))}


def with_late_name():
    """Late in a test, it creates a file that no earlier test may have created."""
    created = []

    def on_echo():
        if is_late() and not created:
            created.append(Path(f"lock-{DRAWN}").touch(exist_ok=False))

    return {"echo": on_echo}


def with_real_id():
    """Only a copy crashes, late in a test."""
    real_ids = os.listdir("/proc/self/task")

    def on_echo():
        assert not is_late() or os.listdir("/proc/self/task") == real_ids

    return {"echo": on_echo}


def with_bug():
    def on_echo():
        assert not is_late()
        return DRAWN

    return {"echo": on_echo}


def with_crash_log():
    """Only the first test that gets so far crashes, and it leaves a file."""

    def on_echo():
        if is_late() and not Path("crashed").exists():
            Path("crashed").touch()
            sys.exit(1)

    return {"echo": on_echo}


def with_rare_start():
    """One of eight starts leads to a crash."""

    def on_echo():
        assert not is_late() or DRAWN % 8 > 0

    return {"echo": on_echo}


def send(request, dest, body):
    print(json.dumps({"src": request["dest"], "dest": dest, "body": body}), flush=True)


handlers = globals()["with_" + sys.argv[1]](*sys.argv[2:])
print("started", file=sys.stderr, flush=True)
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "seen":
        continue
    # What the node has seen goes into the journal, where runs are compared.
    send(message, message["dest"], {"type": "seen", "value": handlers.get(body["type"], lambda: None)()})
    send(message, message["src"], dict(body, type=body["type"] + "_ok", in_reply_to=body["msg_id"]))
