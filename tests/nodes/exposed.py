"""Small nodes on which a fault has a visible effect. The first argument names a node, and the others are its options."""

import ctypes
import errno
import json
import os
import signal
import socket
import sys
import threading
import time


def send(src, dest, body):
    os.write(1, (json.dumps({"src": src, "dest": dest, "body": body}) + "\n").encode())


def reply(request, **fields):
    body = request["body"]
    send(request["dest"], request["src"], dict(fields, type=body["type"] + "_ok", in_reply_to=body["msg_id"]))


def log(*words):
    os.write(2, (" ".join(map(str, words)) + "\n").encode())


def messages():
    for line in sys.stdin:
        message = json.loads(line)
        if message["body"]["type"] == "init":
            reply(message)
        else:
            yield message


def echoes():
    """Yield each request, and then respond to it."""
    for request in messages():
        yield request
        reply(request, echo=request["body"]["echo"])


def serve_set(elements, save):
    for request in messages():
        if request["body"]["type"] == "add":
            elements.append(request["body"]["element"])
            save(elements)
            reply(request)
        else:
            reply(request, value=elements)


def load():
    return json.load(open("set.json")) if os.path.exists("set.json") else []


def sqlite(synchronous):
    import sqlite3

    db = sqlite3.connect("set.db", isolation_level=None)
    db.execute(f"PRAGMA synchronous={synchronous}")
    db.execute("PRAGMA journal_mode=WAL")
    db.execute("CREATE TABLE IF NOT EXISTS elements (element)")
    stored = [element for (element,) in db.execute("SELECT element FROM elements")]
    serve_set(stored, lambda elements: db.execute("INSERT INTO elements VALUES (?)", elements[-1:]))


def rename(synced):
    def save(elements):
        with open("new.json", "w") as file:
            json.dump(elements, file)
            file.flush()
            os.fsync(file.fileno())
        os.rename("new.json", "set.json")
        if synced == "folder":
            os.fsync(folder)

    folder = os.open(".", os.O_RDONLY)
    serve_set(load(), save)


def overwrite():
    file = os.open("state", os.O_RDWR | os.O_CREAT)
    log("found", os.pread(file, 100, 0))
    for _ in echoes():
        os.ftruncate(file, 0)
        os.pwrite(file, b"state", 0)


def clocks():
    for _ in echoes():
        before = time.monotonic()
        time.sleep(0.1)
        log(time.time(), time.monotonic(), time.monotonic() - before)


def jumps():
    """Logs the date whenever a `timerfd` reports that it has jumped."""
    libc = ctypes.CDLL(None)
    timer = libc.timerfd_create(time.CLOCK_REALTIME, 0)
    absolute_and_cancel_on_set = 3
    libc.timerfd_settime(timer, absolute_and_cancel_on_set, (ctypes.c_long * 4)(0, 0, 2**40, 0), None)

    def watch():
        while True:
            try:
                log("expired", os.read(timer, 8))
            except OSError as error:
                log(errno.errorcode[error.errno])

    threading.Thread(target=watch, daemon=True).start()
    for _ in echoes():
        pass


def random_bytes():
    for path in ("/dev/urandom", "/proc/sys/kernel/random/uuid"):
        for read in (os.readv, lambda file, parts: os.preadv(file, parts, 0)):
            parts = [bytearray(8), bytearray(8)]
            read(os.open(path, os.O_RDONLY), parts)
            log(b"".join(parts).hex())
        log(os.pread(os.open(path, os.O_RDONLY), 16, 0).hex())
    for _ in echoes():
        pass


def spins():
    for _ in echoes():
        assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
        end = time.monotonic() + 0.005
        while time.monotonic() < end:
            sum(range(3_000_000))


def race():
    last = 0

    def generate(request):
        nonlocal last
        number = last + 1
        log("generated", number)
        last = number
        reply(request, id=number)

    for request in messages():
        threading.Thread(target=generate, args=[request]).start()


def service():
    for message in messages():
        body = message["body"]
        if message["src"] == "lin-kv":
            log((time.monotonic_ns() // 1000 - body["in_reply_to"]) / 1e6)
        else:
            write = {"type": "write", "key": 0, "value": 0, "msg_id": time.monotonic_ns() // 1000}
            send(message["dest"], "lin-kv", write)
            reply(message, echo=body["echo"])


def connected(target):
    """Listens on a port of its own. Connects to the port of n0, or with the option `itself` to its own port."""
    server = socket.create_server(("127.0.0.1", 0))
    port = server.getsockname()[1]
    connections = []
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "port":
            connections.append(socket.create_connection(("127.0.0.1", port if target == "itself" else body["port"])))
        elif body["type"] == "init":
            reply(message)
            if body["node_id"] == "n0":
                send("n0", "n1", {"type": "port", "port": port})
        else:
            reply(message, echo=body["echo"])


def leader(name):
    for request in echoes():
        log("agree! leader of term 7:", request["dest"] if name == "itself" else name)


def starts():
    with open("starts", "a") as file:
        file.write("x")
    log("agree! starts:", os.path.getsize("starts"))
    for _ in echoes():
        pass


def unfinished():
    log("started")
    log("agree! leader: n12")
    os.write(2, b"agree! leader: n1")
    for _ in echoes():
        pass


def crash():
    for _ in echoes():
        log("dividing")
        log(1 // 0)


os.chdir(os.environ["MESSENGER_DATA"])
globals()[sys.argv[1]](*sys.argv[2:])
