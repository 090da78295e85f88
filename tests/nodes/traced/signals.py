"""Real-time signals, and stopped processes."""

import ctypes
import os
import select
import signal
import threading
import time

from scenarios import later, main, takes

libc = ctypes.CDLL(None, use_errno=True)
REALTIME = signal.SIGRTMIN + 2


def blocked_signals():
    return signal.pthread_sigmask(signal.SIG_BLOCK, [])


def received_signals():
    """Returns a descriptor with a byte for each call of a handler."""
    reader, writer = os.pipe2(os.O_NONBLOCK)
    signal.set_wakeup_fd(writer)
    return reader


def start_child(action):
    child = os.fork()
    if child == 0:
        action()
        os._exit(0)
    return child


def test_realtime_signal_interrupts_a_sleep():
    received = received_signals()
    signal.signal(REALTIME, lambda *_: None)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGSTKFLT])
    later(0.1, signal.pthread_kill, threading.get_ident(), REALTIME)
    with takes(0.1):
        assert libc.usleep(900_000) == -1
    assert os.read(received, 9) == bytes([REALTIME])
    assert blocked_signals() == {signal.SIGUSR1, signal.SIGSTKFLT}


def test_realtime_signals_are_queued():
    received = received_signals()
    numbers = [signal.SIGSTKFLT, REALTIME, REALTIME, REALTIME + 1]
    signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
    for number in numbers:
        signal.signal(number, lambda *_: None)
        os.kill(os.getpid(), number)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, numbers)
    assert sorted(os.read(received, 9)) == numbers
    assert not blocked_signals()


def test_ignored_realtime_signal():
    signal.signal(REALTIME, signal.SIG_IGN)
    signal.raise_signal(REALTIME)


def test_setuid_reaches_all_threads():
    def sleep():
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        time.sleep(0.2)

    thread = threading.Thread(target=sleep)
    with takes(0.2):
        thread.start()
        time.sleep(0.1)
        os.setuid(os.getuid())
        thread.join()


def test_cancelled_thread():
    thread = ctypes.c_ulong()
    assert libc.pthread_create(ctypes.byref(thread), None, libc.pause, None) == 0
    time.sleep(0.1)
    assert libc.pthread_cancel(thread) == 0
    assert libc.pthread_join(thread, None) == 0


def test_busy_thread_gets_a_realtime_signal_at_once():
    lock = ctypes.c_int()
    libc.pthread_spin_init(ctypes.byref(lock), 0)
    libc.pthread_spin_lock(ctypes.byref(lock))
    thread = threading.Thread(target=libc.pthread_spin_lock, args=[ctypes.byref(lock)])
    thread.start()
    with takes(0):
        for _ in range(30):
            os.setuid(os.getuid())
    libc.pthread_spin_unlock(ctypes.byref(lock))
    thread.join()


def test_stopped_child_does_not_run():
    reader, writer = os.pipe()

    def write_later():
        later(0.2, os.write, writer, b"x")
        time.sleep(0.6)

    with takes(0.6):
        child = start_child(write_later)
        time.sleep(0.1)
        os.kill(child, signal.SIGSTOP)
        assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
        assert not select.select([reader], [], [], 0.3)[0]

        os.kill(child, signal.SIGCONT)
        assert os.WIFCONTINUED(os.waitpid(child, os.WCONTINUED)[1])
        assert select.select([reader], [], [], 0.05)[0]
        assert os.waitpid(child, 0)[1] == 0


def test_stopped_child_is_killed():
    child = start_child(lambda: signal.raise_signal(signal.SIGSTOP))
    assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
    os.kill(child, signal.SIGKILL)
    assert os.waitpid(child, 0)[1] == signal.SIGKILL


if __name__ == "__main__":
    main(globals())
