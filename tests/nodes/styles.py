#!/usr/bin/env python3
"""An echo node. The first argument is the way of a request from n0 to n1. The response is wrong, or with `mute` absent."""

import itertools
import json
import sys

STYLE, IS_MUTE = sys.argv[1], "mute" in sys.argv
ids, waiting, seen = itertools.count(1), {}, set()


def send(src, dest, **body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def respond(me, request):
    if not IS_MUTE:
        send(me, request["src"], type="echo_ok", echo="wrong", in_reply_to=request["body"]["msg_id"])


def pass_on(me, peer, request):
    msg_id = next(ids)
    waiting[msg_id] = request
    if STYLE == "direct" or (STYLE == "forwarded" and me == "n1"):
        respond(me, request)
    elif STYLE == "forwarded":
        send(request["src"], peer, **request["body"])
    elif STYLE == "one-way":
        send(me, peer, type="work", msg_id=msg_id, number=msg_id)
    else:
        for _ in range(2 if STYLE == "retries" else 1):
            send(me, peer, type="work", msg_id=msg_id)


for line in sys.stdin:
    message = json.loads(line)
    me, src, body = message["dest"], message["src"], message["body"]
    if body["type"] == "init":
        send(me, src, type="init_ok", in_reply_to=body["msg_id"])
    elif body["type"] == "echo":
        pass_on(me, "n1" if me == "n0" else "n0", message)
    elif body["type"] != "work":
        respond(me, waiting[body.get("in_reply_to") or body["number"]])
    elif STYLE == "one-way":
        send(me, src, type="done", msg_id=next(ids), number=body["number"])
    elif STYLE == "relayed" or body["msg_id"] in seen:
        send(me, src, type="work_ok", in_reply_to=body["msg_id"])
    else:
        seen.add(body["msg_id"])
