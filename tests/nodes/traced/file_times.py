"""The times of files and folders."""

import ctypes
import os
import platform
import shutil
import struct
import time
from pathlib import Path

from scenarios import later, main

DATA = Path(os.environ["MESSENGER_DATA"])
FILE = DATA / "file"


def assert_modifies(path, action, *args):
    time.sleep(0.05)
    start = time.time()
    action(*args)
    # The kernel's clock for files is coarse.
    assert start - 0.02 <= os.path.getmtime(path) <= time.time(), (action, os.path.getmtime(path) - start)


def test_changes_of_a_file():
    assert_modifies(FILE, FILE.touch)
    fd = os.open(FILE, os.O_WRONLY)
    assert_modifies(FILE, os.write, fd, b"a")
    assert_modifies(FILE, os.pwrite, fd, b"b", 1)
    assert_modifies(FILE, os.ftruncate, fd, 1)
    assert_modifies(FILE, os.truncate, FILE, 5)
    assert_modifies(FILE, os.utime, FILE)
    assert_modifies(FILE, os.utime, fd)
    assert_modifies(FILE, open, FILE, "w")
    assert_modifies(FILE, shutil.copyfile, __file__, FILE)


def test_an_asynchronous_write():
    setup, submit = (206, 209) if platform.machine() == "x86_64" else (0, 2)
    libc, context, data = ctypes.CDLL(None), ctypes.c_ulong(), ctypes.create_string_buffer(b"a")
    assert libc.syscall(setup, 1, ctypes.byref(context)) == 0
    fd = os.open(FILE, os.O_WRONLY | os.O_CREAT)
    write = ctypes.create_string_buffer(struct.pack("QQHhIQQq16x", 0, 0, 1, 0, fd, ctypes.addressof(data), 1, 0))
    assert_modifies(FILE, libc.syscall, submit, context, 1, (ctypes.c_void_p * 1)(ctypes.addressof(write)))


def test_changes_of_a_folder():
    os.chdir(DATA)
    assert_modifies("folder", os.mkdir, "folder")
    assert_modifies(DATA, FILE.touch)
    assert_modifies("folder", os.rename, "file", "folder/file")
    assert_modifies(DATA, os.link, "folder/file", "file")
    assert_modifies("folder", os.unlink, "folder/file")
    assert_modifies(DATA, os.rmdir, "folder")


def test_output_of_a_shell():
    assert_modifies(FILE, os.system, f"echo a > '{FILE}'; true")
    assert_modifies(FILE, os.system, f"env echo b >> '{FILE}'")


def test_times_that_stay():
    FILE.touch()
    os.utime(FILE, (100, 200))
    open(FILE, "a").close()
    FILE.rename(DATA / "other")
    status = os.stat(DATA / "other")
    assert (status.st_atime, status.st_mtime) == (100, 200)


def test_open_that_blocks():
    os.mkfifo(FILE)
    later(0.1, os.open, FILE, os.O_RDWR)
    os.open(FILE, os.O_RDONLY)

    os.mkfifo(DATA / "other")
    later(0.1, os.open, DATA / "other", os.O_RDWR)
    open(DATA / "other", "w").close()


main(globals())
