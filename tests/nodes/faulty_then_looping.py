#!/usr/bin/env python3
"""Gives wrong echoes, equal offsets, error 11 and empty reads.

Then it creates the file `looping`, and loops without a system call.
The argument says when: `late` is at the 20th request, and `alone` is as the only node.
"""
import json
import sys

FIELDS = {
    "echo": {"echo": "wrong"},
    "read": {"messages": []},
    "send": {"offset": 0},
    "poll": {"msgs": {}},
    "list_committed_offsets": {"offsets": {}},
}

for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    request = message["body"]
    kind = request["type"]
    is_alone = kind == "init" and len(request["node_ids"]) == 1
    if {"late": count == 20, "alone": is_alone}[sys.argv[1]]:
        open("looping", "w").close()
        while True:
            pass

    response = {"type": kind + "_ok", **FIELDS.get(kind, {})}
    if count == 5:
        response = {"type": "error", "code": 11}
    response["in_reply_to"] = request["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
