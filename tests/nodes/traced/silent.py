"""Echo nodes that do not respond in virtual time, or that send very much. The first argument names the behaviour."""

import fcntl
import json
import os
import select
import socket
import subprocess
import sys
import threading
import time

PRINTING = threading.Lock()
me = {}


def send(dest, **body):
    with PRINTING:
        print(json.dumps({"src": me["node_id"], "dest": dest, "body": body}), flush=True)


def connect(address):
    kind, _, place = address.partition(":")
    if kind == "unix":
        client = socket.socket(socket.AF_UNIX)
        client.connect("\0" + place)
    else:
        client = socket.socket(type=socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM)
        client.connect(("127.0.0.1", int(place)))
    client.send(b"?")
    return client


def deadlock():
    lock = threading.Lock()
    with lock, lock:
        pass


def on_echo_ask(address):
    connect(address).recv(1)


on_init_ask_first = on_echo_ask


def on_echo_ask_with_epoll(address):
    with connect(address) as client, select.epoll() as epoll:
        epoll.register(client, select.EPOLLIN)
        epoll.poll()


def on_echo_ask_and_give_up(address):
    with connect(address) as client:
        select.select([client], [], [], 6)


def on_echo_log_and_deadlock(address):
    with connect(address):
        threading.Thread(target=time.sleep, args=[1000]).start()
        deadlock()


def on_echo_ask_itself():
    with socket.create_server(("127.0.0.1", 0)) as server:
        on_echo_ask(f"tcp:{server.getsockname()[1]}")


def on_init_wait_for_child():
    subprocess.run(["sleep", "1000"], check=False)


def on_init_lock(path):
    with open(path) as file:
        fcntl.flock(file, fcntl.LOCK_EX)


def on_init_write_forever():
    line = json.dumps({"src": me["node_id"], "dest": "n1", "body": {"type": "spam"}}) + "\n"
    while True:
        sys.stdout.write(line * 100)


def on_echo_ping(_copies):
    if not me.get("has_pinged"):
        me["has_pinged"] = True
        on_ping_ping(1)


def on_ping_ping(copies):
    for _ in range(int(copies)):
        send("n1" if me["node_id"] == "n0" else "n0", type="ping")


def on_init_multiply():
    send("n0", type="gossip")


def on_gossip_multiply():
    """Sends two messages. The system calls make the tracer preempt the node between two reads of stdin."""
    for _ in range(8):
        os.getpid()
    for _ in range(2):
        send("n0", type="gossip")


def on_echo_chain(calls):
    """Calls a service again and again before the first response."""
    for number in range(0 if me.get("has_chained") else int(calls)):
        send("lin-kv", type="read", key=0, msg_id=number)
        sys.stdin.readline()
    me["has_chained"] = True


on_init_chain_first = on_echo_chain


def on_echo_late_chain(calls):
    if me["node_id"] == "n0" and not me.get("has_chained"):
        time.sleep(2.9)
        on_echo_chain(calls)


def on_echo_planned():
    """Makes as many calls as the request says. With 0, it sleeps instead."""
    me["has_chained"] = False
    on_echo_chain(request["echo"])
    time.sleep(request["echo"] == "0")


def on_echo_ping_and_delay():
    if me["node_id"] == "n2":
        response = {"type": "echo_ok", "in_reply_to": request.pop("msg_id"), "echo": request["echo"]}
        me["delayed"] = me.get("delayed", 0) + 1
        threading.Timer(2 + me["delayed"] % 4 * 0.8, send, [message["src"]], response).start()
    elif me["node_id"] == "n0":
        on_echo_ping(1)


def on_ping_ping_and_delay():
    on_ping_ping(1)


def on_echo_ping_and_be_busy():
    response = {"type": "echo_ok", "in_reply_to": request.pop("msg_id"), "echo": request["echo"]}
    threading.Timer(0.03, send, [message["src"]], response).start()
    on_echo_ping(1)


on_ping_ping_and_be_busy = on_ping_ping_and_delay


def on_echo_retry():
    """Before each response, n0 calls a service again and again until n1 has responded to its request."""
    if me["node_id"] != "n0":
        return
    send("n1", type="question")
    send("lin-kv", type="read", key=0, msg_id=0)
    while (kind := json.loads(sys.stdin.readline())["body"]["type"]) != "answer":
        if kind == "error":
            send("lin-kv", type="read", key=0, msg_id=0)


def on_question_retry():
    send("n0", type="answer")


def on_init_chat():
    def gossip():
        while True:
            time.sleep(0.001)
            for _ in range(50):
                send("n0", type="gossip")

    threading.Thread(target=gossip, daemon=True).start()


for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    if request["type"] == "init":
        me.update(request)
    if handler := globals().get(f"on_{request['type']}_{sys.argv[1]}"):
        handler(*sys.argv[2:])
    if "msg_id" in request:
        echo = {"echo": request["echo"]} if "echo" in request else {}
        if sys.argv[1] == "wrong" and echo:
            if me.get("has_responded"):
                on_echo_ask(sys.argv[2])
            me["has_responded"], echo = True, {"echo": "wrong"}
        send(message["src"], type=request["type"] + "_ok", in_reply_to=request["msg_id"], **echo)
