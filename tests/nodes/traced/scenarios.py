"""Runs scenarios that hold on Linux in real time, then acts as an echo node. A scenario is a function `test_NAME`."""

import json
import sys
import threading
import time
from contextlib import contextmanager


def later(seconds, action, *args):
    threading.Timer(seconds, action, args).start()


@contextmanager
def takes(least, most=None):
    start = time.monotonic()
    yield
    elapsed = time.monotonic() - start
    assert least - 0.005 <= elapsed < (most or least + 0.1), elapsed


@contextmanager
def raises(kind):
    try:
        yield
    except kind:
        return
    raise AssertionError(f"no {kind}")


def main(scenarios):
    """Runs the scenario that the first argument names, after `init` has arrived."""
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "init":
            scenarios["test_" + sys.argv[1]]()
        reply = dict(body, type=body["type"] + "_ok", in_reply_to=body["msg_id"])
        print(json.dumps(dict(src=message["dest"], dest=message["src"], body=reply)), flush=True)
