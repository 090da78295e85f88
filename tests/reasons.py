#!/usr/bin/env python3
"""Check the explanations in reports against their journals: reasons.py FOLDER ...

Each folder has the files of one `messenger test`. The script checks each sentence after "why:" against journal.jsonl and
the faults of results.json, without code of the workbench. It also checks that each client in an explanation has that name
in the journal. It prints sentences that are false or have an unknown form, and the number of true ones. Exit status: 1 if
a sentence is false or unknown.
"""

import json
import re
import sys
from collections import namedtuple
from pathlib import Path

ENDS = {"msg_id", "in_reply_to"}
NEVER = float("inf")

# Placeholders in the forms of sentences.
PARTS = {"<time>": r"(\d+\.\d{3} s)", "<node>": r"(n\d+)", "<name>": r"([\w-]+)", "<int>": r"(-?\d+)", "<text>": r"(.+?)"}

# A request and its first response, or None.
Call = namedtuple("Call", "request response")

# A written value, the call that wrote it, and the call whose response lacks it. The key of an element of a set is None.
Miss = namedtuple("Miss", "key value write read")


class UnknownForm(Exception):
    pass


def parse(form, text):
    for placeholder, pattern in PARTS.items():
        form = form.replace(placeholder, pattern)
    match = re.fullmatch(form, text)
    return match and match.groups()


def dispatch(forms, text, *context):
    """Calls the check of the first form that matches."""
    for form, check in forms:
        if (parts := parse(form, text)) is not None:
            return bool(check(*context, *parts))
    raise UnknownForm


def seconds(us):
    return f"{us // 1_000_000}.{us // 1000 % 1000:03} s"


def names(text):
    return set(re.split(", | and ", text))


def is_client(name):
    return re.fullmatch(r"c\d+", name) is not None


def is_cut(links, message):
    """Whether a message uses links such as n0|n1,n2 or n0->n1."""
    sides = [side.split(",") for side in re.split(r"\||->", links)]
    pairs = [sides] if "->" in links else [(one, other) for one in sides for other in sides if one is not other]
    return any(message["src"] in one and message["dest"] in other for one, other in pairs)


def is_node(name):
    return re.fullmatch(r"n\d+", name) is not None


def arrival(message):
    return min(message["received_us"], default=NEVER)


def sent_at(message, time):
    return message is not None and seconds(message["sent_us"]) == time


def arrived_at(message, time):
    return message is not None and time in map(seconds, message["received_us"])


def strings(value):
    """All numbers and strings of a body, without msg_id and in_reply_to."""
    if isinstance(value, dict):
        for name, member in value.items():
            if name not in ENDS:
                yield name
                yield from strings(member)
    elif isinstance(value, list):
        for item in value:
            yield from strings(item)
    elif value is not None:
        yield str(value)


def carries(body, key, value):
    """Whether a body has a value, next to its key if there is a key."""
    if key is None:
        return value in strings(body)
    if isinstance(body, list):
        is_pair = any(str(item) == key and value in strings(body[at + 1:at + 3]) for at, item in enumerate(body))
        return is_pair or any(carries(item, key, value) for item in body)
    if not isinstance(body, dict):
        return False
    others = {name: member for name, member in body.items() if name not in ("key", "k")}
    return (str(body.get("key", body.get("k"))) == key and value in strings(others)
            or value in strings(body.get(key))
            or any(carries(member, key, value) for member in body.values()))


def writes(body, key, value):
    """Whether a request of a client writes a value."""
    if body["type"] == "txn":
        return any(f != "r" and (str(to), str(written)) == (key, value) for f, to, written in body["txn"])
    field = {"write": "value", "cas": "to", "send": "msg", "broadcast": "message", "add": "element"}.get(body["type"])
    return field in body and str(body[field]) == value and (key is None or str(body.get("key")) == key)


def is_ok(call):
    return call.response is not None and call.response["body"]["type"] != "error"


class Run:
    def __init__(self, folder):
        self.results = json.loads((folder / "results.json").read_text())
        self.faults = self.results["faults"]
        self.messages = [json.loads(line) for line in (folder / "journal.jsonl").read_text().splitlines()]
        self.internal = [of for of in self.messages if not is_client(of["src"]) and not is_client(of["dest"])]

        requests, responses = [], {}
        for of in self.messages:
            if "in_reply_to" in of["body"]:
                responses.setdefault((of["dest"], of["src"], of["body"]["in_reply_to"]), []).append(of)
            elif "msg_id" in of["body"]:
                requests.append(of)
        self.calls = []
        for of in requests:
            later = [to for to in responses.get((of["src"], of["dest"], of["body"]["msg_id"]), []) if to["id"] > of["id"]]
            self.calls.append(Call(of, later[0] if later else None))
        self.operations = [call for call in self.calls if is_client(call.request["src"])]

    def requests(self, node, kind):
        return [call for call in self.operations if (call.request["dest"], call.request["body"]["type"]) == (node, kind)]

    def sent(self, start, end, src=None, dest=None):
        """Messages between nodes and services in a span of time."""
        return [of for of in self.internal
                if start <= of["sent_us"] <= end and src in (None, of["src"]) and dest in (None, of["dest"])]

    def reached(self, request, end):
        """For each node and service, the earliest time at which a chain of messages from a request arrived."""
        since = {request["dest"]: arrival(request)}
        for of in self.sent(arrival(request), end):
            if since.get(of["src"], NEVER) <= of["sent_us"] and arrival(of) <= end:
                since[of["dest"]] = min(since.get(of["dest"], NEVER), arrival(of))
        return since

    def was_killed(self, node, time, start=0, end=NEVER):
        return any(fault["fault"] == "kill" and node in re.findall(r"n\d+", fault["target"])
                   and seconds(fault["from_us"]) == time and start <= fault["from_us"] <= end for fault in self.faults)

    def is_delivery(self, message, text):
        """Whether a text says what happened to a message."""
        is_lost = not message["received_us"]
        return dispatch([
            ("it arrived at <time>", lambda time: arrived_at(message, time)),
            (r"(partition|loss) (.*) \((.+)\) dropped it", lambda *fault: is_lost and self.dropped(message, *fault)),
            ("a partition dropped it", lambda: is_lost and message.get("dropped") == "partition"),
            ("the network lost it", lambda: is_lost and message.get("dropped") == "loss"),
            ("<node> was killed at <time>, before it arrived",
             lambda node, time: is_lost and node == message["dest"] and self.was_killed(node, time)),
            ("<node> was killed before it arrived", lambda node: is_lost and node == message["dest"]),
            ("it was still in transit at the end of the test", lambda: is_lost and "dropped" not in message),
        ], text)

    def dropped(self, message, name, target, span):
        """Whether a fault of this name dropped the message while it was active on its link."""
        if "fault" not in message:
            return False
        fault = self.faults[message["fault"]]
        start, end = seconds(fault["from_us"]), fault["to_us"]
        active = f"from {start} on" if end is None else f"{start} to {seconds(end)}"
        cuts = not re.search(r"\||->", target) or any(is_cut(word, message) for word in target.split())
        return (fault["fault"], fault["target"], active) == (name, target, span) and cuts

    def stored(self, read):
        """The last write that a service acknowledged before its response to a read, and the written value."""
        def is_earlier_write(call):
            return (call.request["dest"] == read.request["dest"] and call.request["body"]["type"] in ("write", "cas")
                    and call.request["body"]["key"] == read.request["body"]["key"]
                    and is_ok(call) and call.response["id"] < read.response["id"])
        last = max(filter(is_earlier_write, self.calls), key=lambda call: call.response["id"], default=None)
        body = last.request["body"] if last else {}
        return last, body.get("to", body.get("value"))

    def is_stale(self, read):
        return self.stored(read)[1] != read.response["body"].get("value")

    def unknown_clients(self, sentence):
        """The clients in a sentence that sent no request of the workload, or none to the node that follows their name."""
        pairs = {(call.request["src"], call.request["dest"]) for call in self.operations
                 if call.request["body"]["type"] not in ("init", "topology")}
        return [client for client, node in re.findall(r"\b(c\d+)\b(?:(?:, | \()(n\d+)(?= at|, \d))?", sentence)
                if not any(client == src and node in ("", dest) for src, dest in pairs)]


# Values that a response lacks.

def lacks(run, call, key, value, write):
    """Whether a call requested a value, and its response does not have the value."""
    request, response = call.request["body"], call.response["body"]
    if request["type"] == "txn":
        return any(f == "r" and str(of) == key and value not in strings(seen) for f, of, seen in response.get("txn", []))
    if request["type"] == "poll":
        polled = (response.get("msgs") or {}).get(key, [])
        others = [pair for of in run.operations if of.response for pair in (of.response["body"].get("msgs") or {}).get(key, [])]
        offsets = [offset for offset, message in others if str(message) == value]
        offsets += [write.response["body"]["offset"]] if is_ok(write) else []
        last = max((offset for offset, _ in polled), default=NEVER)
        return (any(request["offsets"].get(key, NEVER) <= offset <= last for offset in offsets)
                and all(str(message) != value for _, message in polled))
    if key is None:
        return is_ok(call) and value not in strings(response)
    seen = response.get("value") if request["type"] == "read" else request["from"]
    return str(request["key"]) == key and (str(seen) != value or not is_ok(call))


def missed_write(run, kind, node, time, what, writer, verb, written, cause):
    client = None
    if parts := parse("the write of <int> to key <int>", what) or parse("message <int> of key <name>", what):
        value, key = parts
    elif parts := parse(r"the change of key <int> from \d+ to <int>", what):
        key, value = parts
    elif parts := parse(r"\w+ <int> <int> of (c\d+)", what):
        key, value, client = parts
    else:
        raise UnknownForm

    def is_write(call):
        is_then = is_ok(call) and arrived_at(call.response, written) if verb == "acknowledged" else arrived_at(call.request, written)
        return (is_then and call.request["dest"] == writer and client in (None, call.request["src"])
                and writes(call.request["body"], key, value))

    return any(dispatch(CAUSES, cause, run, Miss(key, value, write, read))
               for write in filter(is_write, run.operations) for read in run.requests(node, kind)
               if sent_at(read.response, time) and lacks(run, read, key, value, write))


def missed_element(run, sentence):
    """Checks a sentence about an element of a set. It is about the last read of the node that lacks the element."""
    for form, order in [(r"n\d+ sent <int> to <node>\b.*", 1), (r"no message with <int> was sent to <node> .*", 1),
                        ("<int> cannot have reached <node>: .*", 1), ("<node> had acknowledged <int> itself .*", -1)]:
        if parts := parse(form, sentence):
            value, node = parts[::order]
            write = next(call for call in run.operations if writes(call.request["body"], None, value))
            reads = [call for call in run.requests(node, "read") if call.response and lacks(run, call, None, value, write)]
            return reads and dispatch(CAUSES, sentence, run, Miss(None, value, write, reads[-1]))
    raise UnknownForm


def with_value(run, miss, dest=None):
    """The messages with the value from its write to the response without it."""
    def has_value(of):
        return carries(of["body"], miss.key if is_node(of["src"]) else None, miss.value)
    return list(filter(has_value, run.sent(arrival(miss.write.request), miss.read.response["sent_us"], dest=dest)))


def asked(run, miss, node, other, time, got, cause):
    start, end = arrival(miss.read.request), miss.read.response["sent_us"]
    return node == miss.read.request["dest"] and any(
        dispatch(CAUSES, cause, run, miss._replace(read=call)) for call in run.calls
        if (call.request["src"], call.request["dest"]) == (node, other) and sent_at(call.request, time)
        and call.response and start <= call.request["sent_us"] and arrival(call.response) <= end
        and miss.key in strings(call.request["body"]) and re.search(r"-?\d+", got)[0] in strings(call.response["body"]))


def older_in_service(run, miss, src, service, time):
    return run.is_stale(miss.read) and any(
        of["src"] == src and sent_at(of, time) and arrival(of) <= arrival(miss.read.request)
        for of in with_value(run, miss, service))


def late_in_service(run, miss, src, service, time, delivery):
    return any(of["src"] == src and sent_at(of, time) and arrival(of) > miss.read.request["sent_us"]
               and run.is_delivery(of, delivery) for of in with_value(run, miss, service))


def is_loss(run, miss, since, text):
    """Whether a text says how a node responded without a value that it had since a time."""
    node, requested = miss.read.request["dest"], arrival(miss.read.request)
    return since <= requested and dispatch([
        (", but its response at <time> does not include it", lambda time: sent_at(miss.read.response, time)),
        ("; <node> was killed at <time> and restarted without it",
         lambda killed, time: killed == node and run.was_killed(node, time, since, requested)),
    ], text)


def is_in_field(message, field, value):
    return field is None or value in strings(message["body"].get(field.split(".")[0]))


def ignored(run, miss, src, dest, field, time, loss):
    return dest == miss.read.request["dest"] and any(
        of["src"] == src and arrived_at(of, time) and is_in_field(of, field, miss.value) and is_loss(run, miss, arrival(of), loss)
        for of in with_value(run, miss, dest))


def forgotten(run, miss, node, time, loss):
    return (node == miss.write.request["dest"] == miss.read.request["dest"] and is_ok(miss.write)
            and (time is None or arrived_at(miss.write.response, time)) and is_loss(run, miss, arrival(miss.write.response), loss))


def undelivered(run, miss, src, dest, field, count, time, delivery):
    found = with_value(run, miss, dest)
    return (dest == miss.read.request["dest"] and len(found) == int(count or 1)
            and all(arrival(of) > arrival(miss.read.request) for of in found)
            and found[-1]["src"] == src and sent_at(found[-1], time) and is_in_field(found[-1], field, miss.value)
            and run.is_delivery(found[-1], delivery))


def alone(run, miss, cause, node):
    return (not run.sent(arrival(miss.read.request), miss.read.response["sent_us"], src=node)
            and dispatch(CAUSES, cause, run, miss))


def sent_elsewhere(run, miss, node, others):
    receivers = {of["dest"] for of in with_value(run, miss) if is_node(of["src"])}
    # Another write to a register can have the same value.
    is_complete = names(others) == receivers or miss.write.request["body"]["type"] in ("write", "cas")
    return node == miss.read.request["dest"] and not with_value(run, miss, node) and names(others) <= receivers and is_complete


def unreachable(run, miss, node, reason):
    end = miss.read.response["sent_us"]
    since = run.reached(miss.write.request, end)
    sent = [of for of in run.sent(0, end, dest=node) if since.get(of["src"], NEVER) <= of["sent_us"]]
    return node == miss.read.request["dest"] and node not in since and dispatch([
        (r"only <text> could have it, and since then no message was sent from there to n\d+",
         lambda holders: names(holders) == set(since) and not sent),
        ("<text> sent <int> messages? there since then, but no message had arrived; the last message was <text>",
         lambda holders, count, last: names(holders) == set(since) and len(sent) == int(count) and is_message(run, sent[-1], last)),
    ], reason)


def is_message(run, message, text):
    kind, src, time, delivery = parse("<name> from <name> at <time>: <text>", text)
    return (message["body"]["type"], message["src"]) == (kind, src) and sent_at(message, time) and run.is_delivery(message, delivery)


SENT = r"<node> sent (?:it|\d+) to <node>(?: in the field `<text>`)?"
CAUSES = [
    ("<node> asked <name> at <time> and got <text>; <text>", asked),
    (r"<node> had sent it to <name> at <time>, but \2 returned an older value", older_in_service),
    (r"<node> sent it to (\w+-kv) at <time>, but <text>", late_in_service),
    (SENT + ", where it arrived at <time><text>", ignored),
    (r"<node> had acknowledged (?:it|\d+) itself(?: at <time>)?<text>", forgotten),
    (SENT + " (?:once,|<int> times, the last time) at <time>; <text>(?:; no node sent it there again before that read)?", undelivered),
    ("<text>; <node> answered without asking another node", alone),
    (r"no message with (?:key \S+ and )?\d+ was sent to <node> before that read, only to <text>", sent_elsewhere),
    (r"(?:it|\d+) cannot have reached <node>: <text>", unreachable),
]


# Values that occur twice.

def duplicated(run, value, key, src, dest, time, first, second):
    return any(sent_at(of, time) and list(map(seconds, of["received_us"][:2])) == [first, second] and carries(of["body"], key, value)
               for of in run.sent(0, NEVER, src, dest))


def only_duplicates(run, count, kind, src, dest, time):
    twice = [of for of in run.internal if len(of["received_us"]) > 1]
    return (all(fault["fault"] == "duplicate" for fault in run.faults) and len(twice) == int(count)
            and (twice[0]["body"]["type"], twice[0]["src"], twice[0]["dest"]) == (kind, src, dest) and sent_at(twice[0], time))


def delivered_twice(run, kind, src, dest, first, second):
    return [of for of in run.sent(0, NEVER, src, dest)
            if of["body"]["type"] == kind and list(map(seconds, of["received_us"][:2])) == [first, second]]


def duplicate_before_other_faults(run, *message):
    def is_first_effect(duplicate):
        faults = {fault["fault"] for fault in run.faults if fault["from_us"] <= duplicate["received_us"][1]}
        return faults <= {"duplicate", "partition", "loss"} and not any("dropped" in of for of in run.sent(0, duplicate["sent_us"]))

    return any(map(is_first_effect, delivered_twice(run, *message)))


def duplicate_before_failure(run, kind, src, dest, first, second, node):
    last_sent = max(of["sent_us"] for of in run.messages if of["src"] == node)
    return node == dest == run.results["failure"]["node"] and any(
        of["received_us"][1] >= last_sent for of in delivered_twice(run, kind, src, dest, first, second))


def received(run, node, value, key, once, origins):
    """Checks who sent a node a message of a log before its log first had two offsets for the message."""
    offsets, end = set(), NEVER
    for call in run.operations:
        if call.request["dest"] == node and is_ok(call) and end == NEVER:
            body = call.response["body"]
            offsets |= {offset for offset, message in (body.get("msgs") or {}).get(key, []) if str(message) == value}
            offsets |= {body["offset"]} if writes(call.request["body"], key, value) else set()
            end = call.response["sent_us"] if len(offsets) > 1 else NEVER

    found = ["its client" if is_client(of["src"]) else f"{of['src']} at {seconds(of['sent_us'])}" for of in run.messages
             if of["dest"] == node and of["received_us"] and (not once or arrival(of) <= end)
             and (writes if is_client(of["src"]) else carries)(of["body"], key, value)]
    claimed = re.split(",? and from ", origins)
    return all(found.count(origin) >= claimed.count(origin) for origin in claimed) and (not once or len(found) == 1)


def assignments(run, node, what):
    """The calls to a node whose response has an id or an offset."""
    if parts := parse("offset <int> of key <name>", what):
        return [call for call in run.requests(node, "send") if is_ok(call)
                and (str(call.response["body"]["offset"]), call.request["body"]["key"]) == parts]
    return [call for call in run.requests(node, "generate") if is_ok(call) and call.response["body"]["id"] == json.loads(what)]


def assigned_after_kill(run, node, what, time, killed):
    calls = assignments(run, node, what)
    return any(run.was_killed(node, killed, arrival(first.response), arrival(again.response))
               for first in calls if arrived_at(first.response, time) for again in calls)


def assigned_apart(run, one, what, time, other, other_time):
    return any(other not in run.reached(first.request, arrival(again.response))
               for first in assignments(run, one, what) if arrived_at(first.response, time)
               for again in assignments(run, other, what) if arrived_at(again.response, other_time))


def crossed(run, *parts):
    def find(client, node, start, end):
        return [call for call in run.requests(node, "txn") if call.request["src"] == client and is_ok(call)
                and sent_at(call.request, start) and arrived_at(call.response, end)]

    def misses(reader, writer):
        return arrival(reader.request) <= arrival(writer.response) and any(
            lacks(run, reader, str(key), str(value), writer) for f, key, value in writer.request["body"]["txn"] if f != "r")

    return any(misses(one, other) and misses(other, one) for one in find(*parts[:4]) for other in find(*parts[4:]))


# Counters.

def adds(run):
    return [call for call in run.operations if call.request["body"]["type"] == "add" and is_ok(call)]


def total(calls):
    return sum(call.request["body"]["delta"] for call in calls)


def final_reads(run, node=None):
    """The wrong reads after the last add, each with its missing amount."""
    acknowledged = adds(run)
    end = max(arrival(call.response) for call in acknowledged)
    reads = [call for call in run.operations if call.request["body"]["type"] == "read" and is_ok(call)
             and node in (None, call.request["dest"]) and call.request["sent_us"] > end]
    amounts = [(read, total(acknowledged) - read.response["body"]["value"]) for read in reads]
    return [(read, missing) for read, missing in amounts if missing]


def stale_read(run, node, key, service, time, got, newest, writer, written):
    def is_described(call):
        write, value = run.stored(call)
        returned = call.response["body"].get("value")
        descriptions = ("an old value", "the old state, no value" if returned is None else f"the old value {returned}")
        return (got in descriptions and newest in ("a newer value", str(value)) and value != returned
                and write.request["src"] == writer and sent_at(write.request, written))

    return any(sent_at(call.request, time) and call.request["body"]["key"] == json.loads(key) and is_described(call)
               for call in service_reads(run, node, service))


def service_reads(run, node, service):
    return [call for call in run.calls if (call.request["src"], call.request["dest"]) == (node, service)
            and call.request["body"]["type"] == "read" and call.response]


def stale_sum(run, node, key, service, time, got, newest, writer, written, others, difference):
    if not stale_read(run, node, key, service, time, got, newest, writer, written):
        return False

    reads = service_reads(run, node, service)
    for read, missing in final_reads(run, node):
        last = {str(call.request["body"]["key"]): call for call in reads if arrival(call.response) <= arrival(read.response)}
        stale = list(filter(run.is_stale, last.values()))
        lag = difference and sum(run.stored(call)[1] - call.response["body"].get("value", 0) for call in stale)
        if len(stale) > int(others or 0) and (difference is None or lag == missing == int(difference)):
            return True
    return False


def lost_update(run, node, seen, key, service, value, time, lost, writer, written):
    calls = [call for call in run.calls if call.request["dest"] == service and call.response
             and call.request["body"]["key"] == json.loads(key)]

    def is_described(write):
        reads = [call for call in calls if call.request["src"] == node and call.request["body"]["type"] == "read"
                 and call.response["id"] < write.response["id"]]
        last = max(reads, key=lambda call: call.response["id"], default=None)
        replaced, stored = run.stored(write)
        return (last and str(last.response["body"].get("value", "no value")) == seen and str(stored) == lost != seen
                and replaced.request["src"] == writer != node and sent_at(replaced.request, written))

    return any(is_described(call) for call in calls if call.request["src"] == node and sent_at(call.request, time)
               and (call.request["body"]["type"], call.request["body"].get("value")) == ("write", int(value)))


def erased(run, node, key, service, read_time, time, what, writer, stored_time):
    value = re.search(r"\d+" if what.startswith("message") else r"\d+(?= of c\d+$|$)", what)[0]
    calls = [call for call in run.calls if call.request["dest"] == service and call.response
             and call.request["body"]["key"] == json.loads(key)]
    own = [call for call in calls if call.request["src"] == node]
    reads = [call for call in own if call.request["body"]["type"] == "read"]

    def is_erasing(write):
        seen = [read for read in reads if arrival(read.response) <= write.request["sent_us"]]
        return (write.request["body"]["type"] == "write" and sent_at(write.response, time)
                and value in strings(run.stored(write)[1]) and any(sent_at(read.response, read_time) for read in seen)
                and not any(value in strings(read.response["body"].get("value")) for read in seen))

    return any(map(is_erasing, own)) and any(
        call.request["src"] == writer and sent_at(call.response, stored_time) and value in strings(call.request["body"])
        for call in calls)


def duplicated_adds(run, count, dest, src, time, excess):
    def amount(message):
        return next((total([add]) for add in adds(run) if add.request["dest"] == message["src"]
                     and add.request["sent_us"] <= message["sent_us"] <= arrival(add.response)
                     and carries(message["body"], None, str(total([add])))), None)

    twice = [of for of in run.sent(0, NEVER, dest=dest) if len(of["received_us"]) == 2 and amount(of) is not None]
    # An add of 0 changes nothing, so it need not be counted.
    changing = list(filter(amount, twice))
    return (len(changing) <= int(count) <= len(twice) and any(of["src"] == src and sent_at(of, time) for of in twice)
            and sum(map(amount, twice)) == int(excess) and any(missing == -int(excess) for _, missing in final_reads(run)))


def is_own_loss(run, node, read, killed):
    """Whether a node can have lost only its own adds: no message reached it."""
    is_alone = all(arrival(of) > arrival(read.response) for of in run.sent(0, NEVER, dest=node))
    return is_alone and (killed is None or run.was_killed(node, killed))


def lost_own_adds(run, node, amount, killed):
    return any(missing == int(amount) and is_own_loss(run, node, read, killed) for read, missing in final_reads(run, node))


def unreachable_adds(run, count, nodes, start, node, last, amounts):
    for read, missing in final_reads(run, node):
        end = arrival(read.response)
        missed = [add for add in adds(run) if total([add]) and node not in run.reached(add.request, end)]
        sent = [of for of in run.sent(0, end, dest=node) if of["src"] in names(nodes) and arrival(of) > end]
        if (len(missed) == int(count) and {add.request["dest"] for add in missed} == names(nodes)
                and arrived_at(missed[0].request, start) and (last is None or is_message(run, sent[-1], last))
                and dispatch([
                    ("their sum, <int>, is the missing amount", lambda amount: int(amount) == total(missed) == missing),
                    ("their sum is <int>, and <int> is missing", lambda *sums: tuple(map(int, sums)) == (total(missed), missing)),
                    ("their sum is <int>, and <int> more is missing" + OWN_ADDS,
                     lambda amount, rest, killed: int(amount) == total(missed) == missing - int(rest)
                     and is_own_loss(run, node, read, killed)),
                ], amounts)):
            return True
    return False


# Unresponsive nodes.

def unanswered(run, node, kind, client, time):
    return [call.request for call in run.operations if node in (None, call.request["dest"]) and call.request["src"] == client
            and call.request["body"]["type"] == kind and sent_at(call.request, time)
            and (call.response is None or not call.response["received_us"])]


def request_dropped(run, kind, client, time, delivery):
    return any(run.is_delivery(request, delivery) for request in unanswered(run, None, kind, client, time))


def waiting(run, node, kind, dest, time, reason, *request):
    def is_reason(call):
        if parts := parse("the response was sent at <time>, but <text>", reason):
            return sent_at(call.response, parts[0]) and run.is_delivery(call.response, parts[1])
        if parts := parse(r"it arrived at <time>, and \S+ sent no response", reason):
            return arrived_at(call.request, parts[0]) and call.response is None
        return run.is_delivery(call.request, reason)

    return unanswered(run, node, *request) and any(
        is_reason(call) for call in run.calls if sent_at(call.request, time)
        and (call.request["src"], call.request["dest"], call.request["body"]["type"]) == (node, dest, kind)
        and (call.response is None or not call.response["received_us"]))


def idle(run, node, kind, client, time, activity):
    for request in unanswered(run, node, kind, client, time):
        internal = run.sent(arrival(request), NEVER, src=node)
        later = [of for of in run.messages if of["src"] == node and of["sent_us"] > arrival(request)]
        return dispatch([
            ("no message after that", lambda: not internal and not later),
            ("messages only to clients after that", lambda: not internal and later),
            ("<int> messages? to other nodes after that, the last at <time>",
             lambda count, last: len(internal) == int(count) and sent_at(internal[-1], last)),
        ], activity)
    return False


def denied(run, node, operation, code, refused, kind, dest, time, response_kind, delivery):
    errors = [call.response for call in run.operations if call.response is not None and call.request["dest"] == node
              and call.request["body"]["type"] == operation and call.response["body"].get("code") == int(code)
              and sent_at(call.response, refused)]
    responses = [call.response for call in run.calls if call.response is not None and sent_at(call.request, time)
                 and (call.request["src"], call.request["dest"], call.request["body"]["type"]) == (node, dest, kind)
                 and call.response["body"]["type"] == response_kind and run.is_delivery(call.response, delivery)]
    return any(all(arrived > error["sent_us"] for arrived in response["received_us"])
               for error in errors for response in responses)


OWN_ADDS = r", from adds that n\d+ itself acknowledged(?:; it was killed at <time>)?"
REQUEST = r"<name> of (c\d+) at <time>"
TRANSACTION = r"(c\d+) \(<node>, <time> to <time>\)"
STALE_READ = r"<node> read key <text> from <name> at <time> and got <text>, although \3 had stored <text>, which <node> sent at <time>"
TWICE = "possibly the fault `duplicate`: the network delivered <name> from <name> to <name> twice, at <time> and at <time>"
REASONS = [
    ("possibly a lost update: <node> read <text> from key <text> of <name>, and wrote <int> at <time> without compare-and-set; "
     "this replaced <int>, which <node> sent at <time>", lost_update),
    ("possibly a lost update: <node> read key <text> of <name> at <time>, and wrote it at <time> without compare-and-set; "
     "this removed <text>, which <node> had stored there at <time>", erased),
    (f"possibly a stale read: {STALE_READ}", stale_read),
    (f"{TWICE}, and no other fault had an effect before the wrong result", duplicate_before_other_faults),
    (f"{TWICE}, just before <node> failed", duplicate_before_failure),
    ("<name> of <node> at <time> misses <text>, which <node> (acknowledged|received) at <time>: <text>", missed_write),
    ("the network duplicated the message with message <int> of key <name> that <node> sent to <name> at <time>: "
     "it arrived at <time> and at <time>", duplicated),
    ("possibly the fault `duplicate`: the network delivered <int> messages? twice, first <name> from <name> to <name> at <time>",
     only_duplicates),
    ("<node> received message <int> of key <name> (only once, )?from <text>", received),
    ("<node> assigned <text> at <time>, was killed at <time>, and assigned it again after its restart", assigned_after_kill),
    (r"<node> assigned <text> at <time>, and <node> assigned \2 at <time>: no message from \1 had reached \4 in between, "
     "directly or through others", assigned_apart),
    (f"{TRANSACTION} and {TRANSACTION} overlapped and were both acknowledged, though each had read before the other wrote", crossed),
    (STALE_READ + "(?:; it also got old values of <int> other keys?)?(?:; the difference, <int>, is the missing amount)?", stale_sum),
    ("the network duplicated <int> messages? with an add to <name>, first one that <node> sent at <time>; their sum, <int>, "
     "is the excess", duplicated_adds),
    ("no message of another node reached <node>, so <int> is missing" + OWN_ADDS, lost_own_adds),
    ("<int> adds? that <text> acknowledged from <time> on cannot have reached <node>: no message that could include them "
     "arrived there before the read(?:; the last message sent was <text>)?; (their sum.+)", unreachable_adds),
    (f"the first request without a response is {REQUEST}; <text>", request_dropped),
    (rf"<node> sent <name> to <name> at <time> and got no response: <text>; the first request that \1 did not answer is {REQUEST}",
     waiting),
    (f"<node> received {REQUEST}, its first request without a response, and sent <text>", idle),
    ("<node> responded to <name> with the definite error <int> at <time>, while its <name> to <name> at <time> with a value of "
     r"that operation had no response; \6 responded <name>, and <text>\. Without a response, the result is indeterminate: "
     "use code 0", denied),
    ("(.+)", missed_element),
]


def problem(run, sentence):
    """Returns "false", "unknown" or None."""
    try:
        is_true = not sentence.startswith("why: ") or dispatch(REASONS, sentence.removeprefix("why: "), run)
    except UnknownForm:
        return "unknown"
    return None if is_true and not run.unknown_clients(sentence) else "false"


def main():
    true = wrong = runs = 0
    for folder in map(Path, sys.argv[1:]):
        run = Run(folder)
        runs += run.results["verdict"] == "invalid"
        for sentence in run.results["explanations"]:
            if found := problem(run, sentence):
                wrong += 1
                print(found, folder, sentence, sep=": ")
            else:
                true += sentence.startswith("why: ")
    print(f"{runs} invalid runs, {true} reasons are true, {wrong} are false or unknown")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
