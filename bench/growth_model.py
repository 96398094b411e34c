"""The parts of bench/growth around the model (grow/grow_model.c): its costs, its check, its cases."""

import json
import os
import random
import statistics
import subprocess
import sys
import time

import gfs
import wire
from cluster import MIB
from growth_curves import PATIENCE_S, fill, grow, new_cluster, start_s
from players import Players
from probes import anonymous_bytes, cpu_ms, repair_state
from waiting import wait_until

SERVERS, RACKS, GOAL = 1000, 40, 3
PART_REPLICAS = 10_000  # of a report
PARTS = 20
BEATS = 3  # of each server
WALKED_PER_S = 200_000
QUEUE_MAX, QUEUED_BYTES = 2_000_000, 28  # master/chunks/repair/repair_impl.h
TALLY_BYTES = 16384  # of a server that has replicas: master/chunks/map/tally.h
MODEL_COSTS = ("heartbeat_ns", "replica_ns", "walk_ns", "copy_rate", "join_us")
CHECK_CHUNK_BYTES = 4 * MIB  # as bench/repair has it
CHECK_MIB_PER_RATE = 64  # a repair of about ten seconds
OPTIONS = {"idle": {}, "busy": {"tolerated_rate": "16M"}}


def report_frame(chunks, choose):
    """A part of the report of one server among SERVERS."""
    last = min(chunks, PART_REPLICAS * SERVERS // GOAL)
    handles = sorted(choose.sample(range(1, last + 1), last * GOAL // SERVERS))
    rest = wire.field(2, 1) + wire.field(3, 1024)
    listed = b"".join(wire.field(3, wire.field(1, handle) + rest) for handle in handles)
    return wire.frame(wire.CHUNK_REPORT, wire.field(2, last) + listed), len(handles)


def chunk_costs(args, chunks):
    """Of a master with that many chunks, which waits for its servers and so repairs nothing."""
    choose = random.Random(1)
    parts = [report_frame(chunks, choose) for _ in range(PARTS)]
    with new_cluster(args, 0, "--startup-wait-ms", "600000") as cluster:
        master = cluster.master
        fill(args, master, "names", chunks)
        start_s(master)
        file_bytes = anonymous_bytes(master.pid) / chunks
        before = loop_ns(master)
        time.sleep(1)
        walk_ns = (loop_ns(master) - before) / WALKED_PER_S
        players = Players(master.port, PARTS)
        spent = []
        for number, (frame, replicas) in enumerate(parts):
            before = loop_ns(master)
            players.call(number, frame)
            spent.append((loop_ns(master) - before) / replicas)
        players.close()
    return {"file_bytes": file_bytes, "walk_ns": walk_ns, "replica_ns": statistics.median(spent)}


def loop_ns(master):
    """CPU time without the threads in which LevelDB merges."""
    with open(f"/proc/{master.pid}/schedstat") as stat:
        return int(stat.read().split()[0])


def server_costs(args):
    """Heartbeats of idle servers at their real pace: all that the master does meanwhile counts."""
    beat = wire.frame(wire.HEARTBEAT, wire.field(1, 32 << 40) + wire.field(2, 20 << 40) + wire.field(3, 300_000))
    with new_cluster(args, 0) as cluster:
        master = cluster.start().master
        empty = anonymous_bytes(master.pid)
        players = Players(master.port, SERVERS)
        wait_until(lambda: "namespace_told" in master.log(3 * SERVERS), "namespace told", PATIENCE_S)
        before, began = cpu_ms(master.pid), time.monotonic()
        for number in range(BEATS * SERVERS):
            time.sleep(max(0, began + number / SERVERS - time.monotonic()))
            players.call(number % SERVERS, beat)
        told = {"heartbeat_ns": 1e6 * (cpu_ms(master.pid) - before) / (BEATS * SERVERS),
                "server_bytes": (anonymous_bytes(master.pid) - empty) / SERVERS}
        players.close()
    return told


def copy_s(args, count, size):
    """Of one copy of a chunk of that size, when they go one at a time and without pacing."""
    with new_cluster(args, GOAL, "--repair-copies", "1", "--repair-grace-s", "0", "--repair-source-rate", "0",
                     "--repair-target-rate", "0", "--repair-cluster-rate", "0") as cluster:
        data = os.urandom(size)
        with gfs.connect(cluster.start().master.addr) as fs:
            for number in range(count):
                with fs.open(f"/{number}", "wb") as file:
                    file.write(data)
        cluster.add_server()
        cluster.wait_servers_up(GOAL + 1)
        cluster.servers[0].kill()
        first = wait_until(lambda: repair_state(cluster)["bytes_copied"], "a first copy", PATIENCE_S)
        began = time.monotonic()
        wait_until(lambda: repair_state(cluster)["bytes_copied"] >= count * size, "all copies", PATIENCE_S)
        return (time.monotonic() - began) / (count - first / size)


def costs(args, counts):
    join_s = copy_s(args, 500, 1024)
    copies = {"join_us": 1e6 * join_s, "copy_rate": 16 * MIB / (copy_s(args, 16, 16 * MIB) - join_s)}
    servers = server_costs(args)
    for chunks in counts:
        yield "costs", {"chunks": chunks, **chunk_costs(args, chunks), **servers, **copies}


def play(args, **case):
    measured = args.known["costs"][-1]
    return grow("model", goal=GOAL, played=args.played, **{key: round(measured[key]) for key in MODEL_COSTS},
                **case)


def check(args, rates):
    for rate in rates:
        real = json.loads(subprocess.check_output(
            [sys.executable, os.path.join(os.path.dirname(__file__), "repair"), "--json", "--before-s", "1",
             "--mib", str(CHECK_MIB_PER_RATE * rate), "--rate", f"{rate}M", "--dir", args.dir]))
        count, copies = real["servers"], round(real["copied_bytes"] / CHECK_CHUNK_BYTES)
        played = play(args, servers=count, racks=count, files=-(-copies * count // GOAL),
                      chunk_size=CHECK_CHUNK_BYTES, server_rate=f"{rate}M")
        yield "check", {"rate_mib": rate, "copies": copies, "real_s": real["took_s"],
                        "model_s": played["repair_s"], "model_vs_real": played["repair_s"] / real["took_s"]}


def model(args, counts):
    measured = args.known["costs"][-1]
    cases = [(chunks, size, name, lost) for chunks in counts for size in ("64M", "1M") for name in OPTIONS
             for lost in (1, SERVERS // RACKS)]
    for chunks, size, name, lost in cases:
        played = play(args, servers=SERVERS, racks=RACKS, files=chunks, chunk_size=size, lost=lost, **OPTIONS[name])
        memory = (chunks * measured["file_bytes"] + SERVERS * (measured["server_bytes"] + TALLY_BYTES) +
                  min(played["copies"], QUEUE_MAX) * QUEUED_BYTES)
        yield "model", {"chunks": chunks, "chunk_size": size, "options": name, "lost": lost, **played,
                        "memory_mib": memory / MIB}
