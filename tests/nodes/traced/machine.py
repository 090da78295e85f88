"""Calls that would change or reveal the machine. These scenarios hold only in virtual time."""

import ctypes
import os
import time
from contextlib import suppress

from scenarios import main, raises


def test_clock_cannot_be_set():
    # The kernel never sets this clock, and reports another error.
    with raises(PermissionError):
        time.clock_settime(time.CLOCK_MONOTONIC, 0)


def test_processor_is_always_the_first():
    for processor in range(os.cpu_count()):
        # The machine may not offer this processor.
        with suppress(OSError):
            os.sched_setaffinity(0, [processor])
        assert ctypes.CDLL(None).sched_getcpu() == 0


if __name__ == "__main__":
    main(globals())
