"""What users may see, given what they have done. It shares no code with the product.

The workers keep a history of events. Each has a `kind`, a `key`, a `value`, and the times `begin`
and `end` of one monotonic clock. A write that was not acknowledged has no `end`: it may take
effect at any later time, or never.
"""

import itertools
import random
from collections import Counter, defaultdict

PROMISES = {
    1: "what was acknowledged is there, and nobody reads what was not written",
    2: "each file survives what its policies promise",
    3: "no user can do more than was granted",
    4: "status exits with 0 exactly when the cluster is healthy",
    5: "faults only delay, and the cluster heals in bounded time",
    6: "space, memory and descriptors return",
}
NEVER = float("inf")


class Wrong(Exception):
    def __init__(self, promise, text):
        super().__init__(f"check {promise}, {PROMISES[promise]}:\n{text}")


# ---- contents that name their own value ----

def new_value(source, size_bytes):
    return f"{source.getrandbits(48):012x}-{size_bytes}"


def contents(value):
    head = value.encode() + b"\n"
    return head + random.Random(value).randbytes(max(0, int(value.split("-")[1]) - len(head)))


def value_of(data):
    """Bytes that no value has get a description, which matches no write."""
    head = data[:40].partition(b"\n")[0].decode("latin-1")
    size = head.partition("-")[2]
    if size.isascii() and size.isdigit() and int(size) <= len(data) and contents(head) == data:
        return head
    return f"{len(data)} bytes that were never written, from {data[:30]!r}, {data.count(0)} zeros"


# ---- histories ----

def by_key(events, kind):
    found = defaultdict(list)
    for event in events:
        if event["kind"] == kind:
            found[event["key"]].append(event)
    return found


def end_of(event):
    return event.get("end", NEVER)


def wrong_reads(events):
    """A read returns the last write before it, or one that it overlaps. None is the first value."""
    writes = by_key(events, "write")
    for key, reads in by_key(events, "read").items():
        candidates = writes[key] + [{"value": None, "begin": -NEVER, "end": -NEVER}]
        for read in reads:
            last = max((write for write in candidates if end_of(write) < read["begin"]),
                       key=lambda write: write["begin"])
            if not any(write["value"] == read["value"] and write["begin"] < read["end"] and
                       end_of(write) >= last["begin"] for write in candidates):
                same = [write for write in candidates if write["value"] == read["value"]]
                yield f"{key}: {read}\n  the last write: {last}\n  of that value: {same[-2:]}"


def wrong_sets(events):
    """A listing has every item that was added before it, each once, and nothing else. The versions
    of a key are such a set, but one write may give several."""
    additions = by_key(events, "add")
    for key, listings in by_key(events, "list").items():
        for listing in listings:
            found = Counter(listing["value"])
            due = {add["value"] for add in additions[key] if end_of(add) < listing["begin"]}
            possible = {add["value"] for add in additions[key] if add["begin"] < listing["end"]}
            repeated = {item for item, count in found.items() if count > 1}
            for what, items in (("lacks", due - set(found)), ("repeats", repeated),
                                ("has invented", set(found) - possible)):
                if items:
                    yield f"{key} {what} {sorted(items)[:5]} through {listing['by']}"


def wrong_versions(events):
    values = defaultdict(set)
    for event in events:
        if event.get("version"):
            values[event["key"].removeprefix("versions of "), event["version"]].add(event["value"])
    return [f"{name} has the bodies {found}" for name, found in values.items() if len(found) > 1]


def check_history(events, excused):
    """excused: the times during which calls on a mount may fail, as (begin, end)."""
    for event in events:
        if event["kind"] == "wrong":
            raise Wrong(event["promise"], f"{event['value']} ({event['by']})")
    wrong = [*wrong_reads(events), *wrong_sets(events), *wrong_versions(events)]
    if wrong:
        raise Wrong(1, "\n".join(wrong[:5]))
    for event in events:
        if event["kind"] == "error" and not any(
                begin < event["end"] and event["begin"] < end for begin, end in excused):
            raise Wrong(5, f"a call has failed: {event}")


# ---- placement ----

def is_readable(chunk, lost):
    """chunk: as `gfsctl --json stat` shows it. lost: addresses of chunkservers."""
    def left(places):
        return [each for each in places if each["state"] == "ok" and each["addr"] not in lost]

    if chunk["code"] == "none":
        return bool(left(chunk["replicas"]))
    parts = sum(part["length"] == 0 or bool(left(part["replicas"])) for part in chunk["parts"])
    has_overlay = not chunk["overlay"] or left(chunk["replicas"])
    return parts >= int(chunk["code"].split("+")[0]) and bool(has_overlay)


def fatal_losses(file, machines, count, racks):
    """machines and racks map names to addresses. It must survive `count` machines, or a rack."""
    losses = {" and ".join(names): set().union(*(machines[name] for name in names))
              for names in itertools.combinations(machines, count)}
    losses.update(racks if len(racks) > 1 else {})
    for chunk in file["chunks"]:
        for name, lost in losses.items():
            if chunk["length"] > 0 and int(chunk["handle"], 16) and not is_readable(chunk, lost):
                yield f"{file['path']} would not survive the loss of {name}: {chunk}"
