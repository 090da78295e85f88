#!/usr/bin/env python3
"""A workload program: see `messenger help workload`. This one checks that each client reads its own last broadcast."""

import json
import random
import sys
from typing import Any


def generate(call: Any) -> Any:
    """Returns the next requests of one client. Random numbers have to come from the seed."""
    rng = random.Random(call["seed"])
    if rng.random() < 0.3:
        return {"requests": [{"type": "read"}]}
    return {"requests": [{"type": "broadcast", "message": call["index"]}, {"type": "read"}]}


def step(call: Any) -> Any:
    """Returns the state after one operation, or why its response is wrong. After a timeout, the response is None."""
    last, client, request, response = call["state"] or {}, call["client"], call["request"], call["response"]
    if request["type"] == "broadcast" and response:
        last[client] = request["message"]
    if request["type"] == "read" and response and client in last and last[client] not in (response.get("messages") or []):
        return {"wrong": f"{client} does not read its own message {last[client]}"}
    return {"state": last}


for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps(generate(call) if call["type"] == "generate" else step(call), sort_keys=True), flush=True)
