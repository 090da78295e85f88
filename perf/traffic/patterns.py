"""Acts as the clients, the peers and `lin-kv` for `pattern_node` and `counter_node`."""

import random
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import count

from pipes import Send

PEERS = 4
# The receiver, the type and the `msg_id` of a message that is not for a client.
CALL = re.compile(rb'"dest":"([^c][^"]*)","body":\{"type":"(\w+)".*"msg_id":(\d+)')
LOG = b"[1,2,3,5,8,13,14,17,19,22,31,40,41,47,52,60,101,103,107,112]"
ADD = b'"delta":3,"type":"add"'
READ = b'"type":"read"'
CAS_OK = b'"type":"cas_ok"'
CAS_REFUSED = b'"type":"error","code":22,"text":"current value 1237 is not 1234"'
PEER_RESPONSES = {
    b"get": b'"type":"get_ok","value":1234',
    b"vote": b'"type":"vote_ok","granted":true',
    b"gossip": b'"type":"gossip_ok"',
}


def line(id: int, src: bytes, fields: bytes) -> bytes:
    return b'{"id":%d,"src":"%s","dest":"n0","body":{%s}}\n' % (id, src, fields)


def request_line(id: int, fields: bytes) -> bytes:
    return line(id, b"c%d" % (4 + id % 5), b'%s,"msg_id":%d' % (fields, id))


def response_line(id: int, src: bytes, fields: bytes, call: int) -> bytes:
    return line(id, src, b'%s,"in_reply_to":%d' % (fields, call))


def init_line(nodes: int) -> bytes:
    names = b",".join(b'"n%d"' % index for index in range(nodes))
    return line(0, b"c0", b'"type":"init","node_id":"n0","node_ids":[%s],"msg_id":1' % names)


def one_in(choices: int, number: int) -> bool:
    """Select numbers irregularly, but the same ones for each node (Knuth's multiplicative hash)."""
    return (number * 2654435761 >> 16) % choices == 0


def counter_request(number: int) -> bytes:
    return READ if one_in(2, number) else ADD


def log_request(number: int) -> bytes:
    fields = b'"offsets":{"%d":15},"type":"poll"' if one_in(2, number) else b'"key":"%d","msg":77,"type":"send"'
    return fields % (number % 13)


def growing_sum(batch: int) -> bytes:
    """Return a sum that includes the last `add`, so a node that caches its sum responds like the others."""
    return b"%d" % (1234 + 3 * batch)


@dataclass(frozen=True)
class Pattern:
    """Requests of one kind, and the responses to the calls that they cause."""

    # Returns the fields of the request with this number.
    request: Callable[[int], bytes]
    # Returns the value that `lin-kv` holds during the batch with this number.
    stored: Callable[[int], bytes] = growing_sum
    # Whether `lin-kv` refuses a third of the `cas` calls.
    is_contended: bool = False
    messages_per_request: int = 1
    messages_per_response: float = 1
    init: bytes = init_line(1 + PEERS)

    def send_batch(self, send: Send, units: range) -> None:
        requests = b"".join(request_line(number, self.request(number)) for number in units)
        output = send(requests, len(units) * self.messages_per_request)
        value, cas_numbers = self.stored(units.start // len(units)), count(units.start)
        while calls := CALL.findall(output):
            responses = b"".join(
                response_line(units.stop, dest, self.response(kind, value, cas_numbers), int(msg_id))
                for dest, kind, msg_id in calls
            )
            output = send(responses, round(len(calls) * self.messages_per_response))

    def response(self, kind: bytes, value: bytes, cas_numbers: Iterator[int]) -> bytes:
        if kind == b"read":
            return b'"type":"read_ok","value":' + value
        if kind == b"cas":
            return CAS_REFUSED if self.is_contended and one_in(3, next(cas_numbers)) else CAS_OK
        return PEER_RESPONSES[kind]


def fan_out(request: Callable[[int], bytes]) -> Pattern:
    """The node calls each peer, and then responds."""
    return Pattern(request, messages_per_request=PEERS, messages_per_response=1 / PEERS)


ECHO = Pattern(lambda number: b'"echo":"Please echo %d","type":"echo"' % (number % 128))
COUNTER = Pattern(counter_request)
CONTENDED = Pattern(counter_request, is_contended=True)
LOGS = Pattern(log_request, stored=lambda _: LOG, is_contended=True)
JOIN = fan_out(lambda _: b'"type":"total"')
QUORUM = fan_out(lambda number: b'"value":%d,"type":"write"' % (number % 1000))
GOSSIP = Pattern(
    lambda number: b'"message":%d,"type":"broadcast"' % (number % 1000),
    messages_per_request=PEERS + 1,
    messages_per_response=0,
)


def counter_input(requests: int) -> Iterator[bytes]:
    """Yield the lines for `counter_node`, without running it. Half of the requests add, and no `cas` fails."""
    draw = random.Random(1)
    # Each line causes one message, whose `msg_id` is the line's `id` plus `id_base`.
    ids, id_base = count(1), 10**15
    yield init_line(1)
    for _ in range(requests):
        id, adds = next(ids), draw.random() < 0.5
        yield request_line(id, ADD if adds else READ)
        yield response_line(next(ids), b"lin-kv", b'"type":"read_ok","value":1234', id_base + id)
        if adds:
            yield response_line(next(ids), b"lin-kv", CAS_OK, id_base + id + 1)
