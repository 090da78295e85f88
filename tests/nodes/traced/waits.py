"""Calls that wait, and loops that do not."""

import asyncio
import ctypes
import fcntl
import multiprocessing
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time

from scenarios import later, main, raises, takes

libc = ctypes.CDLL(None, use_errno=True)
LARGE = bytes(range(256)) * 20_000


def data_file(name):
    return open(os.path.join(os.environ["MESSENGER_DATA"], name), "a+")


def interrupt(*_):
    raise InterruptedError


def receive_slowly(read, received):
    while len(received) < len(LARGE):
        time.sleep(0.001)
        received += read(1 << 20)


def assert_sends_all(send, read):
    received = bytearray()
    reader = threading.Thread(target=receive_slowly, args=(read, received))
    reader.start()
    assert send() == len(LARGE)
    reader.join()
    assert received == LARGE


def tcp_pair():
    listener = socket.create_server(("127.0.0.1", 0))
    return socket.create_connection(listener.getsockname()), listener.accept()[0]


def test_large_write():
    read, write = os.pipe()
    assert_sends_all(lambda: os.write(write, LARGE), lambda count: os.read(read, count))
    parts = [LARGE[:70_000], b"", LARGE[70_000:]]
    assert_sends_all(lambda: os.writev(write, parts), lambda count: os.read(read, count))


def test_sendfile():
    data = bytes(range(256)) * 4096
    for timeout in (None, 5):
        sender, receiver = socket.socketpair()
        sender.settimeout(timeout)
        received = []
        reader = threading.Thread(target=lambda: received.append(receiver.makefile("rb").read()))
        reader.start()
        with tempfile.TemporaryFile() as file:
            file.write(data)
            file.seek(0)
            sender.sendfile(file)
        sender.close()
        reader.join()
        assert received == [data]


def test_splice():
    source, sink = os.pipe()
    sender, receiver = socket.socketpair()
    later(0.1, os.write, sink, b"late")
    assert os.splice(source, sender.fileno(), 100) == 4
    assert receiver.recv(100) == b"late"


def test_large_send():
    for ours, theirs in [socket.socketpair(), tcp_pair()]:
        assert_sends_all(lambda: ours.send(LARGE), theirs.recv)
        assert_sends_all(lambda: ours.sendmsg([LARGE[:9], LARGE[9:]]), theirs.recv)


def test_wait_for_all_bytes():
    ours, theirs = socket.socketpair()
    theirs.send(b"ab")
    later(0.2, theirs.send, b"cd")
    assert ours.recv(4, socket.MSG_WAITALL) == b"abcd"
    with raises(BlockingIOError):
        ours.recv(1, socket.MSG_DONTWAIT)


def test_socket_timeout():
    ours, _theirs = socket.socketpair()
    for option in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
        ours.setsockopt(socket.SOL_SOCKET, option, struct.pack("2q", 0, 300_000))
    with takes(0.3), raises(BlockingIOError):
        ours.recv(1)
    with takes(0.3, 0.7):
        assert 0 < ours.send(LARGE) < len(LARGE)


def test_small_writes_to_tcp():
    ours, theirs = tcp_pair()
    threading.Thread(target=lambda: [theirs.send(b"k") for _ in theirs.makefile("rb")], daemon=True).start()
    for _ in range(5):
        ours.send(b"a")
        ours.send(b"\n")
        assert ours.recv(1) == b"k"


def test_small_writes_fill_a_pipe():
    cat = subprocess.Popen(["sh", "-c", "sleep 0.1; wc -c"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert subprocess.call(["sh", "-c", "for i in $(seq 20000); do echo 1234567; done"], stdout=cat.stdin) == 0
    assert int(cat.communicate()[0]) == 160_000


def test_writes_fill_a_terminal():
    controller, terminal = os.openpty()
    received = bytearray()

    def receive():
        while len(received) < 100_000:
            received.extend(os.read(controller, 1 << 20))

    later(0.1, receive)
    with open(terminal, "wb") as file:
        file.write(b"x" * 100_000)
        file.flush()
        while len(received) < 100_000:
            time.sleep(0.01)


def test_ends_of_a_fifo_meet():
    os.chdir(os.environ["MESSENGER_DATA"])
    os.mkfifo("fifo")
    for script in ["cat fifo & sleep 0.1; echo a > fifo; wait", "echo a > fifo & sleep 0.1; cat $PWD/fifo"]:
        assert subprocess.check_output(script, shell=True) == b"a\n"
    assert subprocess.check_output("cat fifo & sleep 0.1; : > fifo; wait", shell=True) == b""

    later(0.2, os.open, "fifo", os.O_RDONLY)
    with takes(0.2):
        os.open("fifo", os.O_WRONLY)


def test_file_locks():
    first, second = data_file("lock"), data_file("lock")
    fcntl.flock(first, fcntl.LOCK_EX)
    later(0.2, first.close)
    with takes(0.2):
        fcntl.flock(second, fcntl.LOCK_EX)

    fcntl.lockf(second, fcntl.LOCK_EX)
    if os.fork() == 0:
        fcntl.lockf(second, fcntl.LOCK_EX)
        os._exit(0)
    later(0.2, fcntl.lockf, second, fcntl.LOCK_UN)
    with takes(0.2):
        os.wait()


def test_longest_waiter_gets_a_lock():
    lock, order = threading.Lock(), []

    def take(number):
        time.sleep(0.1 - number * 0.02)
        with lock:
            order.append(number)

    threads = [threading.Thread(target=take, args=(number,)) for number in range(3)]
    with lock:
        for thread in threads:
            thread.start()
        time.sleep(0.2)
    for thread in threads:
        thread.join()
    assert order == [2, 1, 0], order


def test_processes_share_a_queue():
    with multiprocessing.get_context("spawn").Pool(2) as pool:
        assert pool.map(abs, range(-20, 0), 1) == list(range(20, 0, -1))


def test_timerfd():
    timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    libc.timerfd_settime(timer, 1, struct.pack("4q", 0, 0, 0, 1), None)
    assert os.read(timer, 8) == struct.pack("q", 1)

    libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 10**8, 0, 10**8), None)
    assert select.select([timer], [], [], 0.1)[0]
    time.sleep(0.25)
    assert os.read(timer, 8) == struct.pack("q", 3)


def test_timerfd_after_the_first_thread_has_exited():
    script = """if True:
        import ctypes, os, struct, threading, time
        libc = ctypes.CDLL(None)
        def wait():
            time.sleep(0.05)
            timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
            libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 0, 0, 10**6), None)
            os._exit(len(os.read(timer, 8)))
        threading.Thread(target=wait).start()
        libc.pthread_exit(None)"""
    assert subprocess.run([sys.executable, "-c", script], timeout=5, check=False).returncode == 8


def test_time_left_of_timers():
    signal.alarm(30)
    assert signal.alarm(0) == 30
    signal.setitimer(signal.ITIMER_REAL, 5, 2)
    time.sleep(0.2)
    left, period = signal.setitimer(signal.ITIMER_REAL, 0)
    assert 4.7 < left <= 4.8 and period == 2, left


def test_processor_time_passes_in_a_loop():
    signal.signal(signal.SIGPROF, interrupt)
    signal.setitimer(signal.ITIMER_PROF, 0.05)
    time.sleep(0.2)
    start = time.process_time()
    with raises(InterruptedError):
        while True:
            os.sched_yield()
    assert time.process_time() - start > 0.02


def test_interrupted_sleep():
    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    with takes(0.2):
        with raises(InterruptedError):
            time.sleep(60)
        time.sleep(0.1)

    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    left = (ctypes.c_long * 2)()
    assert libc.nanosleep((ctypes.c_long * 2)(3, 0), left) == -1 and left[0] == 2


def test_ignored_signal_keeps_a_timeout():
    subprocess.Popen(["sleep", "0.1"])
    with takes(0.3):
        assert libc.poll(None, 0, 300) == 0


def test_mask_of_a_poll():
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    assert libc.ppoll(None, 0, None, bytes(128)) == -1
    signal.raise_signal(signal.SIGALRM)
    assert libc.ppoll(None, 0, None, bytes(128)) == -1
    assert signal.SIGALRM in signal.pthread_sigmask(signal.SIG_BLOCK, [])


def test_signal_goes_to_the_main_thread():
    signal.signal(signal.SIGUSR1, interrupt)
    later(0.1, os.kill, os.getpid(), signal.SIGUSR1)
    with takes(0.1), raises(InterruptedError):
        time.sleep(3)


def test_finite_loops_are_quick():
    async def take_turns():
        for _ in range(2000):
            await asyncio.sleep(0)

    with takes(0, 2):
        asyncio.run(take_turns())
        for _ in range(2000):
            time.sleep(0)


def test_a_second_of_computing_is_no_timeout():
    # The processor clock of a node stands still, but `/proc` has the real one.
    def used():
        with open("/proc/thread-self/schedstat") as file:
            return int(file.read().split()[0]) / 1e9

    start = used()
    sum(range(10**7))
    steps = int(10**7 / (used() - start))
    with takes(0, 5):
        sum(range(steps))


def loop_in_a_process(body):
    child = subprocess.Popen([sys.executable, "-c", f"import os\nwhile True: {body}"])
    time.sleep(0.03)
    child.kill()


def test_endless_reads():
    loop_in_a_process("open(os.devnull).read()")


def test_endless_log():
    loop_in_a_process("os.write(2, b'.' * 4000 + b'\\n')")


def test_calibration():
    for _ in range(300):
        steps, elapsed = 1, 0
        while elapsed <= 1000:
            steps *= 2
            start = time.monotonic_ns()
            sum(range(steps))
            elapsed = time.monotonic_ns() - start


if __name__ == "__main__":
    main(globals())
