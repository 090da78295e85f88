#!/usr/bin/env python3
"""A workload program for etcd_node.py: registers stay linearizable while a fourth member joins and leaves."""

import json
import random
import sys
from typing import Any


def generate(call: Any) -> Any:
    rng, key = random.Random(call["seed"]), call["index"] // 16
    if rng.random() < 0.1:
        return {"requests": [{"type": rng.choice(["add_member", "remove_member"])}]}
    # An error gets no step, so the read of a lost key has to succeed, with its default.
    write, read = {"type": "write", "key": key, "value": call["index"]}, {"type": "read", "key": key, "default": None}
    return {"requests": [rng.choice([write, read])]}


def step(call: Any) -> Any:
    state, request, response = call["state"], call["request"], call["response"]
    if request["type"] == "read" and response and response["value"] != state:
        return {"wrong": f"expected {state}"}
    return {"state": request["value"] if request["type"] == "write" else state}


for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps(generate(call) if call["type"] == "generate" else step(call)), flush=True)
