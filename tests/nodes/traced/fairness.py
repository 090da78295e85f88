"""Nodes whose verdict can depend on what only Messenger does. The first argument names the behaviour."""

import json
import os
import select
import sys
import time

BEHAVIOUR = sys.argv[1]
me, callbacks, timers, output, values, registers = {"calls": 0}, {}, [], [], [], {}


def send(dest, **body):
    output.append(json.dumps({"src": me["node_id"], "dest": dest, "body": body}) + "\n")


def flush():
    print("".join(output), end="", flush=True)
    output.clear()


def call(dest, callback, **body):
    me["calls"] += 1
    callbacks[me["calls"]] = callback
    send(dest, **{**body, "msg_id": me["calls"]})


def after(seconds, action):
    timers.append((time.monotonic() + seconds, action))
    timers.sort(key=lambda timer: timer[0])


def peers():
    return [node for node in me["node_ids"] if node != me["node_id"]]


def reply(request, **fields):
    """Responds as a single node would. Only the first call for a request has an effect."""
    body = request.pop("body", None)
    if not body:
        return
    values.extend(body[name] for name in ("message", "element") if name in body)
    me["has_topology"] = me.get("has_topology") or body["type"] == "topology"
    for step in body.get("txn", []):
        if step[0] == "w":
            registers[step[1]] = step[2]
        else:
            step[2] = registers.get(step[1])
    read = {"messages" if me["has_topology"] else "value": values}
    results = {"read": read, "generate": {"id": time.monotonic()}}.get(body["type"], {})
    fields = fields or {**results, **{name: body[name] for name in ("echo", "txn") if name in body}}
    send(request["src"], **{"type": body["type"] + "_ok", **fields, "in_reply_to": body["msg_id"]})


def on_alone(request):
    reply(request)


def on_many_reads(request):
    for key in range(200):
        call("lin-kv", lambda _, key=key: key == 199 and reply(request), type="read", key=key)


def on_endless(request):
    call("lin-kv", lambda _: on_endless(request), type="read", key=0)


def on_deadline(request, calls=0):
    """Gives up unless 150 calls in a row take less than half a second."""
    if calls == 0:
        after(0.5, lambda: reply(request, type="error", code=0))
    if calls == 150:
        reply(request)
    else:
        call("lin-kv", lambda _: on_deadline(request, calls + 1), type="read", key=0)


def on_circle(request):
    """Each request starts 500 messages, which two nodes pass back and forth."""
    is_request = request["body"]["type"] != "ball"
    for _ in range(500 if is_request else 1):
        send(peers()[0], type="ball")
    if is_request:
        reply(request)


def on_bursts(request):
    """From its first request on, a timer sends 2,000 messages at a time."""
    def burst():
        for _ in range(2000):
            send(peers()[0], type="gossip")
        after(0.05, burst)

    if me.setdefault("first", request) is request:
        burst()
    reply(request)


def on_slow_adds(request):
    """Its first add succeeds, and the others can miss their deadline. It has no handler for reads."""
    if request["body"]["type"] == "read":
        reply(request, type="error", code=10)
    else:
        (on_deadline if values else reply)(request)


def on_impatient(request):
    call("lin-kv", lambda _: reply(request), type="read", key=0)
    after(0.01, lambda: reply(request, echo="late"))


def on_rivals(request):
    """A request is lost if a peer gets one at about the same time, or if it arrives in the first seconds."""
    if request["body"]["type"] == "claim":
        me["claimed"] = time.monotonic()
    elif time.monotonic() > me["started"] + 3:
        for peer in peers():
            send(peer, type="claim")
        after(0.05, lambda: time.monotonic() > me.get("claimed", 0) + 0.1 and reply(request))


def on_late(request):
    """The first request of the type in the second argument gets its response after 5.5 s."""
    if request["body"]["type"] == sys.argv[2] and me.setdefault("late", request) is request:
        after(5.5, lambda: reply(request))
    else:
        reply(request)


def on_twice(request):
    """The first read gets the error of the second argument, and then a success."""
    if request["body"]["type"] == "read" and me.setdefault("first", request) is request:
        reply(dict(request), type="error", code=int(sys.argv[2]))
    reply(request)


def on_stale_then_endless(request):
    """Each node has its own register. After half a second, each request starts an exchange without end."""
    body = request["body"]
    if body["type"] == "ball" or time.monotonic() > me["started"] + 0.5:
        send(peers()[0], type="ball")
        send(peers()[0], type="ball")
    elif body["type"] == "write":
        registers[body["key"]] = body["value"]
        reply(request)
    else:
        reply(request, value=registers.get(body["key"]))


def on_refuses_after_a_rest(request):
    is_rested = time.monotonic() > me.get("used", me["started"]) + 5
    me["used"] = time.monotonic()
    reply(request, **({"type": "error", "code": 11} if is_rested else {}))


def on_forgets(request):
    """It stores nothing while the file of the second argument has lines. Each start removes one."""
    if "forgets" not in me:
        with open(sys.argv[2], "r+") as file:
            me["forgets"] = len(file.read())
            file.truncate(max(me["forgets"] - 1, 0))
    if me["forgets"]:
        registers.clear()
    reply(request)


def on_race(request):
    if len(values) > 10:
        print("WARNING: DATA RACE\n==================", file=sys.stderr, flush=True)
    reply(request)


def gossip_without_reading():
    for _ in range(80):
        send(peers()[0], type="gossip")
        flush()
        time.sleep(0.1)


def handle(message):
    body = message["body"]
    if "in_reply_to" in body:
        callbacks.pop(body["in_reply_to"])(body)
    elif body["type"] == "init":
        me.update(body, started=time.monotonic())
        if BEHAVIOUR == "slow_init":
            gossip_without_reading()
        if BEHAVIOUR == "two-inits":
            reply(dict(message))
        reply(message)
    elif body["type"] != "gossip":
        globals().get("on_" + BEHAVIOUR, on_alone)(message)


rest = b""
while True:
    if select.select([0], [], [], max(timers[0][0] - time.monotonic(), 0) if timers else None)[0]:
        *lines, rest = (rest + (os.read(0, 1 << 16) or sys.exit())).split(b"\n")
        for line in lines:
            handle(json.loads(line))
    else:
        timers.pop(0)[1]()
    flush()
