"""A node with a thread for each request. Its first argument names its handler, and so its mistake."""

import itertools
import json
import queue
import sys
import threading
import time
import traceback

output, lock, ids, calls = threading.Lock(), threading.Lock(), itertools.count(1), {}
values, peers, locks, registers = [], [], {}, {}
me = None


def send(dest, **body):
    with output:
        print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def call(dest, timeout=None, **body):
    number = next(ids)
    calls[number] = queue.Queue()
    send(dest, msg_id=number, **body)
    return calls[number].get(timeout=timeout)


def leaks(body):
    """The third add at a node keeps the lock. With `slow`, it and all later ones only take long."""
    if body["type"] == "read":
        return {"value": sum(values)}
    values.append(body["delta"])
    if len(values) > 3 and "slow" in sys.argv:
        return time.sleep(5.5)
    lock.acquire()
    if len(values) != 3 or "slow" in sys.argv:
        lock.release()
    return None


def shares(body):
    """Sends each addition once. With `waits`, it holds a lock until the peers have responded."""
    if body["type"] == "read":
        return {"value": sum(values)}
    values.append(body["delta"])
    for peer in peers if body["type"] == "add" else []:
        if "waits" in sys.argv:
            with lock:
                call(peer, type="delta", delta=body["delta"])
        else:
            send(peer, type="delta", msg_id=0, delta=body["delta"])
    return None


def puts(body):
    total = call("seq-kv", type="read", key="sum").get("value", 0)
    return {"value": total} if body["type"] == "read" else call("seq-kv", type="put", key="sum", value=total + body["delta"])


def forwards_with_lock(body):
    if body["type"] == "read":
        return {"messages": values}
    if "message" in body:
        with lock:
            values.append(body["message"])
            for peer in peers:
                call(peer, type="gossip", message=body["message"])
    return None


def invents(body):
    return {"messages": [-7]} if body["type"] == "read" else None


def locks_each_write(body):
    held = [locks.setdefault(key, threading.Lock()) for key in sorted(key for f, key, _ in body["txn"] if f == "w")]
    for one in held:
        one.acquire()
    for one in held:
        one.release()
    return {"txn": body["txn"]}


def throws(body):
    """Calls its peer, and then prints the exception of the second argument."""
    if body["type"] == "echo":
        try:
            call(peers[0], timeout=0.2, type="ping")
        except queue.Empty:
            pass
        log_exception({"value": ValueError("timed out"), "name": NameError("timeout")}[sys.argv[2]])
        return {"echo": body["echo"]}
    return None


def notifies_and_throws(body):
    """Sends its peer a one-way message, and then prints an exception."""
    if body["type"] == "echo":
        send(peers[0], type="notice")
        time.sleep(0.01)
        log_exception(ValueError("no"))
        return {"echo": body["echo"]}
    return None


def logs_refusals(body):
    """Keeps registers, and prints an exception for each request that it refuses. With `catches-all`, the code is 11."""
    with lock:
        if body["type"] == "write":
            registers[body["key"]] = body["value"]
            return None
        old = registers.get(body["key"])
        if old is None or old != body.get("from", old):
            log_exception((KeyError if "key-error" in sys.argv else ValueError)("refused"))
            return {"type": "error", "code": 11 if "catches-all" in sys.argv else 20 if old is None else 22}
        if body["type"] == "cas":
            registers[body["key"]] = body["to"]
            return None
        return {"value": old}


def logs_writes(body):
    """Refuses requests like `logs_refusals`, and prints an exception for each write too."""
    if body["type"] == "write":
        log_exception(ValueError("no"))
    return logs_refusals(body)


def log_exception(exception):
    """With `plain`, it prints no trace."""
    if "plain" in sys.argv:
        sys.stderr.write(f"{type(exception).__name__}: {exception}\n")
        return
    try:
        raise exception
    except type(exception):
        traceback.print_exc()


def serve(request):
    body = request["body"]
    fields = None if body["type"] == "init" else globals()[sys.argv[1]](body)
    if "msg_id" not in body:
        return
    send(request["src"], **{"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **(fields or {})})


for line in sys.stdin:
    message = json.loads(line)
    me = message["dest"]
    peers.extend(name for name in message["body"].get("node_ids", []) if name != me)
    if "in_reply_to" not in message["body"]:
        threading.Thread(target=serve, args=(message,), daemon=True).start()
    elif message["body"]["in_reply_to"] in calls:
        calls[message["body"]["in_reply_to"]].put(message["body"])
