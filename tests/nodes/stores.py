"""Nodes for g-set that store their elements in different ways. The first argument names a way, and the others are its options.

A way returns the stored elements, and a function that stores one more.
"""

import ctypes
import json
import mmap
import os
import platform
import shutil
import socket
import struct
import subprocess
import sys
import time

PAGE = mmap.PAGESIZE
LIBC = ctypes.CDLL(None, use_errno=True)


def log(*words):
    os.write(2, (" ".join(map(str, words)) + "\n").encode())


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def record(element):
    """A record that a part of another one does not damage."""
    return b"\n<%d>\n" % element


def slot(element):
    """The elements of a test are consecutive numbers."""
    return element % 256


def parse(data):
    lines = data.split(b"\n")
    return [int(line[1:-1]) for line in lines if line[:1] + line[-1:] == b"<>" and line[1:-1].isdigit()]


def load(path):
    return parse(open(path, "rb").read(1 << 20)) if os.path.exists(path) else []


def retry(step):
    while True:
        try:
            return step()
        except OSError as error:
            log(error)
            time.sleep(0.001)


def open_log(flags=0):
    descriptor = os.open("log", os.O_RDWR | os.O_CREAT | flags)
    retry(lambda: sync("."))
    return descriptor


def append(call, synced):
    """Appends by one of the calls that write."""
    descriptor = open_log(os.O_DSYNC if synced == "flag" else 0)
    os.lseek(descriptor, 0, os.SEEK_END)

    def save(element):
        data = record(element)
        with open("source", "wb") as file:
            file.write(data)
        source = os.open("source", os.O_RDONLY)
        if call == "writev":
            os.writev(descriptor, [data[:2], data[2:]])
        elif call == "sendfile":
            os.sendfile(descriptor, source, 0, 1 << 30)
        elif call == "copy_file_range":
            os.copy_file_range(source, descriptor, 1 << 30)
        elif call == "splice":
            reader, writer = os.pipe()
            os.write(writer, data)
            os.splice(reader, descriptor, len(data))
        elif call == "stdout":
            stdout = os.dup(1)
            os.dup2(descriptor, 1)
            os.write(1, data)
            os.dup2(stdout, 1)
        os.close(source)

    return load("log"), save


def asynchronous(synced, place="inside"):
    """Overwrites zeros by Linux AIO. With the place `outside`, it writes a new log there, and moves it in."""
    setup, submit, wait = (206, 209, 208) if platform.machine() == "x86_64" else (0, 2, 4)
    context = ctypes.c_ulong()
    assert LIBC.syscall(setup, 1, ctypes.byref(context)) == 0
    descriptor = open_log(os.O_DSYNC if synced == "flag" else 0)
    os.ftruncate(descriptor, 1 << 16)
    os.fsync(descriptor)

    def run(operation, addr=0, length=0, offset=0):
        request = ctypes.create_string_buffer(struct.pack("QQHhIQQq16x", 0, 0, operation, 0, descriptor, addr, length, offset))
        assert LIBC.syscall(submit, context, 1, (ctypes.c_void_p * 1)(ctypes.addressof(request))) == 1
        # The request ends in real time, so a wait would let virtual time pass.
        while LIBC.syscall(wait, context, 0, 1, ctypes.create_string_buffer(32), bytes(16)) != 1:
            pass

    def save(element):
        nonlocal descriptor
        if place == "outside":
            os.close(descriptor)
            descriptor = os.open("../new", os.O_RDWR | os.O_CREAT | (os.O_DSYNC if synced == "flag" else 0))
            data = ctypes.create_string_buffer(b"".join(map(record, load("log") + [element])))
        else:
            data = ctypes.create_string_buffer(record(element))
        run(1, ctypes.addressof(data), len(data), slot(element) * 16)
        if synced == "file":
            os.fsync(descriptor)
        elif synced == "request":
            run(3)
        if place == "outside":
            os.rename("../new", "log")

    return load("log"), save


def mapped(synced_page, access="write"):
    """Stores in the third page of a file, through a mapping that begins with its second page."""
    descriptor = open_log()
    os.ftruncate(descriptor, 1 << 30)
    os.fsync(descriptor)
    LIBC.mmap.restype = ctypes.c_void_p
    writable = mmap.PROT_READ | mmap.PROT_WRITE
    protection = writable if access == "write" else mmap.PROT_READ
    start = LIBC.mmap(None, 2 * PAGE, protection, mmap.MAP_SHARED, descriptor, ctypes.c_long(PAGE))
    if access == "mprotect":
        assert LIBC.mprotect(ctypes.c_void_p(start), 2 * PAGE, writable) == 0

    def save(element):
        ctypes.memmove(start + PAGE + slot(element) * 16, record(element), len(record(element)))
        assert LIBC.msync(ctypes.c_void_p(start + int(synced_page) * PAGE), 1, 4) == 0

    return load("log"), save


def pages():
    """Extends its file by whole pages."""
    descriptor = open_log()
    assert os.fstat(descriptor).st_size % PAGE == 0

    def save(element):
        end = os.fstat(descriptor).st_size
        os.ftruncate(descriptor, end + PAGE) if element % 2 else os.posix_fallocate(descriptor, end, PAGE)
        os.pwrite(descriptor, record(element), end)
        os.fsync(descriptor)

    return load("log"), save


def copy():
    """Overwrites its state with a copy."""
    elements = load("state")

    def save(element):
        with open("next", "wb") as file:
            file.write(b"".join(map(record, elements + [element])))
        shutil.copyfile("next", "state")

    return elements, save


def subfolder(synced):
    os.makedirs("wal", exist_ok=True)
    descriptor = os.open("wal/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
    sync("wal")
    if synced == "parent":
        sync(".")
    return load("wal/log"), lambda element: os.write(descriptor, record(element))


def moving():
    """Moves its log between two folders."""
    for folder in "ab":
        os.makedirs(folder, exist_ok=True)
    sync(".")
    places = ["b", "a"] if os.path.exists("b/log") else ["a", "b"]
    descriptor = os.open(places[0] + "/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
    sync(places[0])

    def save(element):
        os.rename(places[0] + "/log", places[1] + "/log")
        for folder in places:
            sync(folder)
        places.reverse()
        os.write(descriptor, record(element))

    return load(places[0] + "/log"), save


def linked(synced):
    """Writes each element to a read-only file without a name, and then links it."""
    folder = os.open(".", os.O_RDONLY)

    def save(element):
        descriptor = os.open(".", os.O_TMPFILE | os.O_RDWR, 0o600)
        with open(f"/dev/fd/{descriptor}", "wb") as file:
            file.write(record(element))
        os.fchmod(descriptor, 0o400)
        if synced == "file":
            os.fsync(descriptor)
        elif synced == "msync":
            mmap.mmap(descriptor, 0).flush()
        elif synced == "syncfs":
            assert LIBC.syncfs(descriptor) == 0
        os.link(f"/proc/self/fd/{descriptor}", str(element), dst_dir_fd=folder)
        os.fsync(folder)
        os.close(descriptor)

    for name in os.listdir():
        assert os.stat(name).st_mode & 0o777 == 0o400 and os.stat(name).st_nlink == 1
        assert 0 <= time.time() - os.stat(name).st_mtime < 60
    return [element for name in sorted(os.listdir()) for element in load(name)], save


def replacing(folder, synced):
    """Replaces its state by a new file from a folder. It also uses temporary files, whose inodes are reused."""
    elements = load("state")

    def save(element):
        os.close(os.open(".", os.O_TMPFILE | os.O_WRONLY))
        descriptor = os.open(folder + "/new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC | (os.O_SYNC if synced == "flag" else 0))
        os.write(descriptor, b"".join(map(record, elements + [element])))
        if synced == "file":
            os.fsync(descriptor)
        os.close(descriptor)
        os.rename(folder + "/new", "state")
        sync(".")

    return elements, save


def path_descriptor():
    assert LIBC.fsync(-100) == -1 and LIBC.syncfs(-100) == -1, "AT_FDCWD is no descriptor"
    descriptor = os.open(".", os.O_PATH)
    return [], lambda element: os.fsync(descriptor)


def failing(after_error):
    """Writes each element to its own page. After a failed sync, it repeats the `sync`, or the `write` as well."""
    is_first_start = not os.path.exists("log")
    descriptor = open_log()
    if is_first_start and after_error == "sync-after-mapping":
        os.ftruncate(descriptor, PAGE)
        mmap.mmap(descriptor, PAGE).close()

    def save(element):
        def write():
            while os.pwrite(descriptor, record(element), slot(element) * PAGE) < len(record(element)):
                pass

        if after_error == "write":
            retry(lambda: (write(), os.fsync(descriptor)))
        else:
            retry(write)
            retry(lambda: os.fsync(descriptor))

    return load("log"), save


def short_writes(call):
    """Logs the result of each write."""
    descriptor = open_log(os.O_APPEND)

    def save(element):
        size = os.fstat(descriptor).st_size
        try:
            count = os.write(descriptor, bytes(10)) if call == "write" else os.writev(descriptor, [bytes(5)] * 2)
            assert os.fstat(descriptor).st_size == size + count
            log("whole" if count == 10 else "short")
        except OSError as error:
            log(error.strerror)

    return [], save


def other_errors():
    """Logs the errors of calls that do not write."""
    descriptor = open_log()

    def save(element):
        log(os.strerror(LIBC.posix_fallocate(descriptor, ctypes.c_long(0), ctypes.c_long(PAGE))))
        log(os.strerror(ctypes.get_errno() if LIBC.syncfs(descriptor) else 0))

    return [], save


def elsewhere():
    """Changes only names outside its data folder."""
    os.chdir("..")
    elements = load("log")
    descriptor = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def save(element):
        os.write(descriptor, record(element))
        os.rename("log", "log")
        log(element)

    return elements, save


def large():
    """Never syncs its log. Beside it are many files and a sparse file."""
    if not os.path.exists("log"):
        for number in range(300):
            open(f"small{number}", "w").close()
        with open("sparse", "w") as file:
            file.truncate(1 << 36)
        os.sync()
    descriptor = open_log(os.O_APPEND)
    return load("log"), lambda element: os.write(descriptor, record(element))


def obstructing():
    """Removes a synced file, and leaves no place at which the test could keep it."""
    open(os.getcwd() + ".removed", "w").close()
    open("file", "w").close()
    sync(".")
    os.unlink("file")
    return large()


def preallocated():
    """Logs how many bytes the tracer has read."""
    descriptor = open_log()
    os.pwrite(descriptor, b"x" * (8 << 20), 0)
    os.fsync(descriptor)
    tracer = [line.split()[1] for line in open("/proc/self/status") if line.startswith("TracerPid")][0]

    def save(element):
        os.pwrite(descriptor, record(element), slot(element) * 16)
        os.fsync(descriptor)
        log(open(f"/proc/{tracer}/io").read().split()[1])

    return [], save


def boots():
    """Logs the boot in which it starts. A wait until a time of the monotonic clock has to end then."""
    descriptor = os.open("/proc/sys/kernel/random/boot_id", os.O_RDONLY)
    parts = [bytearray(4), bytearray(60)]
    start = os.read(descriptor, 10)
    length = os.readv(descriptor, parts)
    boot_id = (start + b"".join(parts)[:length]).decode()
    assert boot_id == open("/proc/sys/kernel/random/boot_id").read()

    before = time.monotonic()
    time.sleep(0.1)
    assert 0.1 <= time.monotonic() - before < 0.11
    log(boot_id.strip(), before, time.time())
    descriptor = open_log(os.O_APPEND | os.O_DSYNC)
    return load("log"), lambda element: os.write(descriptor, record(element))


def lmdb(settings):
    import lmdb

    options = settings.split(",")
    database = lmdb.open(".", map_size=1 << 30, sync="sync" in options, writemap="writemap" in options)

    def save(element):
        with database.begin(write=True) as transaction:
            transaction.put(b"%d" % element, b"")

    with database.begin() as transaction:
        return [int(key) for key, _ in transaction.cursor()], save


def leveldb(settings):
    import plyvel

    database = plyvel.DB(".", create_if_missing=True)
    return [int(key) for key, _ in database], lambda element: database.put(b"%d" % element, b"", sync=settings == "sync")


def redis(appendfsync):
    options = {"port": "0", "unixsocket": "socket", "save": "", "appendonly": "yes", "appendfsync": appendfsync}
    subprocess.Popen(["redis-server", *(word for name in options for word in ("--" + name, options[name]))], stdout=2)
    connection = socket.socket(socket.AF_UNIX)
    retry(lambda: connection.connect("socket"))
    responses = connection.makefile("rb")

    def call(command):
        connection.sendall(command + b"\r\n")
        return responses.readline()

    while (header := call(b"SMEMBERS set")).startswith(b"-LOADING"):
        time.sleep(0.01)
    lines = [responses.readline() for _ in range(2 * int(header[1:]))]

    def save(element):
        assert call(b"SADD set %d" % element).startswith(b":")

    return [int(line) for line in lines[1::2]], save


def serve(elements, save):
    for line in sys.stdin:
        request = json.loads(line)
        body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
        if body["type"] == "add_ok":
            save(request["body"]["element"])
            elements.append(request["body"]["element"])
        elif body["type"] == "read_ok":
            body["value"] = sorted(set(elements))
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


os.chdir(os.environ["MESSENGER_DATA"])
serve(*globals()[sys.argv[1]](*sys.argv[2:]))
