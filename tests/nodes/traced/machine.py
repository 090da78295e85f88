"""Calls that would change or reveal the machine. These scenarios hold only in virtual time."""

import ctypes
import os
import struct
import time
from contextlib import suppress

from scenarios import main, raises


def test_clock_cannot_be_set():
    # The kernel never sets this clock, and reports another error.
    with raises(PermissionError):
        time.clock_settime(time.CLOCK_MONOTONIC, 0)


def test_adjtimex_does_not_reach_the_real_clock():
    # With `modes` 0, these calls only read. The kernel would report the real date.
    libc = ctypes.CDLL(None)
    number = 159 if os.uname().machine == "x86_64" else 171
    for call in (lambda timex: libc.syscall(number, timex), lambda timex: libc.clock_adjtime(time.CLOCK_REALTIME, timex)):
        timex = ctypes.create_string_buffer(208)
        assert call(timex) == 0
        seconds, microseconds = struct.unpack_from("qq", timex, 72)
        assert abs(seconds + microseconds / 1e6 - time.time()) < 0.001


def test_processor_is_always_the_first():
    for processor in range(os.cpu_count()):
        # The machine may not offer this processor.
        with suppress(OSError):
            os.sched_setaffinity(0, [processor])
        assert ctypes.CDLL(None).sched_getcpu() == 0


if __name__ == "__main__":
    main(globals())
