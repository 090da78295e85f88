"""etcd as a node for the workload lin-kv. Unknown arguments are passed to etcd."""

import argparse
import json
import time
from base64 import b64decode, b64encode
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

from adapter import DATA, Body, Handler, error, host, run, start

CLIENT_PORT, PEER_PORT = 23790, 23800
NO_SUCH_KEY, OTHER_VALUE = 20, 22

parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
parser.add_argument("--serializable", action="store_true", help="a member reads its own state")
parser.add_argument("--old", default="etcd", help="the program of the first start")
parser.add_argument("--new", help="the program after each restart, if it differs")
OPTIONS, ETCD_ARGUMENTS = parser.parse_known_args()


def set_up(node: str, nodes: list[str]) -> Handler:
    is_first_start = not Path(DATA, "etcd").exists()
    program = OPTIONS.old if is_first_start else OPTIONS.new or OPTIONS.old
    client_url, peer_url = (f"http://{host(node)}:{port}" for port in (CLIENT_PORT, PEER_PORT))
    members = ",".join(f"{member}=http://{host(member)}:{PEER_PORT}" for member in nodes)
    start(
        *(program, "--name", node, "--data-dir", f"{DATA}/etcd", "--initial-cluster", members),
        *("--listen-client-urls", client_url, "--advertise-client-urls", client_url),
        *("--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url),
        *ETCD_ARGUMENTS,
    )
    # After a restart, the other members can be down for longer than `init` may take.
    if is_first_start:
        wait_for_leader(host(node))
    return lambda request: translate(host(node), request)


def wait_for_leader(address: str) -> None:
    deadline = time.monotonic() + 8
    while time.monotonic() < deadline:
        with suppress(OSError, RuntimeError):
            call(address, "kv/range", {"key": encode("any")})
            return
        time.sleep(0.2)


def translate(address: str, request: Body) -> Body:
    if request["type"] in ("add_member", "remove_member"):
        return change_members(address, request["type"] == "add_member")

    key = encode(request["key"])
    if request["type"] == "write":
        call(address, "kv/put", {"key": key, "value": encode(request["value"])})
        return {}

    if request["type"] == "cas":
        compare = {"key": key, "target": "VALUE", "value": encode(request["from"])}
        put = {"request_put": {"key": key, "value": encode(request["to"])}}
        result = call(address, "kv/txn", {"compare": [compare], "success": [put]})
        return {} if result.get("succeeded") else error(OTHER_VALUE, "the key has another value")

    found = call(address, "kv/range", {"key": key, "serializable": OPTIONS.serializable}).get("kvs")
    if found:
        return {"value": json.loads(b64decode(found[0]["value"]))}
    return {"value": request["default"]} if "default" in request else error(NO_SUCH_KEY, "no such key")


def change_members(address: str, is_added: bool) -> Body:
    """Add or remove a member that never starts. With it, a quorum of three nodes needs all of them."""
    urls = [f"http://{host('n0')}:{PEER_PORT + 1}"]
    spares = [member for member in call(address, "cluster/member/list", {})["members"] if member["peerURLs"] == urls]
    if is_added == bool(spares):
        return error(OTHER_VALUE, "the members need no change")
    if is_added:
        call(address, "cluster/member/add", {"peerURLs": urls})
    else:
        call(address, "cluster/member/remove", {"ID": spares[0]["ID"]})
    return {}


def encode(value: object) -> str:
    return b64encode(json.dumps(value).encode()).decode()


def call(address: str, method: str, body: Body, api: str = "v3") -> Body:
    with closing(HTTPConnection(address, CLIENT_PORT, timeout=0.9)) as server:
        server.request("POST", f"/{api}/{method}", json.dumps(body).encode())
        response = server.getresponse()
        # etcd 3.3 has the same API under another path.
        if response.status == 404 and api == "v3":
            return call(address, method, body, "v3beta")
        result: Body = json.load(response)
    if response.status != 200:
        raise RuntimeError(result)
    return result


run(set_up)
