"""Redis with Sentinel as a node for the workload g-set. Arguments are passed to Redis."""

import os
import socket
import sys
from pathlib import Path

from adapter import DATA, INDETERMINATE, UNAVAILABLE, Body, Handler, error, host, run, start

PORT, SENTINEL_PORT = 16390, 16391


def set_up(node: str, nodes: list[str]) -> Handler:
    own, primary = host(node), host(nodes[0])
    role = [] if own == primary else ["--replicaof", primary, str(PORT)]
    start(
        *("redis-server", "--bind", own, "--port", str(PORT), "--replica-announce-ip", own, "--dir", DATA),
        *("--save", "", "--appendonly", "yes", "--repl-diskless-sync-delay", "0", "--protected-mode", "no"),
        *role,
        *sys.argv[1:],
    )

    # Sentinel keeps its state in this file.
    config = Path(DATA, "sentinel.conf")
    if not config.exists():
        config.write_text(
            f"bind {own}\nport {SENTINEL_PORT}\nsentinel announce-ip {own}\n"
            f"sentinel monitor main {primary} {PORT} {len(nodes) // 2 + 1}\n"
            "sentinel down-after-milliseconds main 1000\nsentinel failover-timeout main 3000\n"
        )
        os.sync()
    start("redis-server", str(config), "--sentinel")
    return lambda request: translate(own, request)


def translate(address: str, request: Body) -> Body:
    command = f"SADD set {request['element']}" if request["type"] == "add" else "SMEMBERS set"
    with socket.create_connection((address, PORT), timeout=4) as server, server.makefile() as lines:
        server.sendall(f"{command}\r\n".encode())
        first = lines.readline().strip()
        if first.startswith(("-READONLY", "-LOADING")):
            return error(UNAVAILABLE, first)
        if not first.startswith((":", "*")):
            return error(INDETERMINATE, first)
        if request["type"] == "add":
            return {}

        # A line with the length comes before each element.
        rest = [lines.readline() for _ in range(2 * int(first[1:]))]
        return {"value": [int(line) for line in rest[1::2]]}


run(set_up)
