"""Starts a server, and passes the requests of a workload to a function."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

Body = dict[str, Any]
Handler = Callable[[Body], Body]

# The server keeps its files here, so that kills and power losses reach them.
DATA = os.environ["MESSENGER_DATA"]

# Only the first of these codes promises that the request had no effect.
UNAVAILABLE, INDETERMINATE = 11, 13

output = threading.Lock()


def host(node: str) -> str:
    """Return the address of a node: 127.77.0.1 for n0."""
    return f"127.77.0.{int(node[1:]) + 1}"


def error(code: int, text: object) -> Body:
    return {"type": "error", "code": code, "text": str(text)}


def start(*command: str) -> None:
    """Start a server, and exit if it does. Stdout is for messages, so all its output goes to stderr."""
    server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)

    def watch() -> None:
        print(f"{command[0]} has exited with status {server.wait()}", file=sys.stderr, flush=True)
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()


def respond(request: Body, body: Body) -> None:
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"], **body}
    with output:
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


def handle(handler: Handler, request: Body) -> None:
    try:
        body = handler(request["body"])
    except ConnectionRefusedError as refusal:
        body = error(UNAVAILABLE, refusal)
    except Exception as failure:
        body = error(INDETERMINATE, repr(failure))
    respond(request, body)


def run(set_up: Callable[[str, list[str]], Handler]) -> None:
    """Call `set_up` with the name of this node and those of all nodes, and its result for each request."""
    init = json.loads(sys.stdin.readline())
    handler = set_up(init["body"]["node_id"], init["body"]["node_ids"])
    respond(init, {})

    with ThreadPoolExecutor(max_workers=64) as threads:
        for line in sys.stdin:
            threads.submit(handle, handler, json.loads(line))
