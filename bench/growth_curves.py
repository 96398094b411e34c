"""The parts of bench/growth that measure real clusters."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time

from cluster import MIB, Cluster
from daemon import BIN
from figure3_warm import Warm
from probes import anonymous_bytes, cpu_ms, metric
from waiting import wait_until

CLIENTS = 16  # where something else grows
SET_FILES = 16  # that `gfs-grow read` reads
WRITTEN_MB_PER_S = 600  # into the page cache, at most
PATIENCE_S = 600
HTTP = ["--http", "127.0.0.1:0"]
# Heartbeats as by default, not as in tests; nothing moves in the background.
MASTER_OPTIONS = HTTP + ["--heartbeat-ms", "1000", "--dead-missed", "1000", "--balance-margin", "100"]
SERVER_OPTIONS = HTTP + ["--scrub-rate", "0"]


def grow_argv(command, **options):
    words = [word for key, value in options.items() for word in ("--" + key.replace("_", "-"), str(value))]
    return [os.path.join(BIN, "gfs-grow"), command, *words]


def grow(command, **options):
    return json.loads(subprocess.check_output(grow_argv(command, **options)))


@contextlib.contextmanager
def new_cluster(args, count, *master_options):
    """Not started yet."""
    with tempfile.TemporaryDirectory(dir=args.dir) as folder:
        cluster = Cluster(folder, count, MASTER_OPTIONS + list(master_options),
                          SERVER_OPTIONS + ["--data-log", args.data_log])
        try:
            yield cluster
        finally:
            cluster.kill_all()


# ---- loads -----------------------------------------------------------------------------------------
def counters(cluster, client):
    with open("/proc/stat") as stat:
        machine = {line.split()[0]: [int(word) for word in line.split()[1:9]] for line in stat}
    return {"client": cpu_ms(client.pid), "master": cpu_ms(cluster.master.pid),
            "servers": sum(cpu_ms(server.pid) for server in cluster.servers),
            "ticks": sum(machine["cpu"]), "idle": sum(machine["cpu"][3:5]), "switches": machine["ctxt"][0]}


def commits(cluster):
    return sum(metric(server, "gfs_chunkserver_commit_seconds_count") for server in cluster.servers)


def load_round(args, cluster, kind, **options):
    """What gfs-grow tells, and how far the counters have moved."""
    argv = grow_argv(kind, master=cluster.master.addr, run_ms=int(1000 * args.seconds), **options)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        assert client.stdout.readline() == b"ready\n", f"{kind} did not begin"
        with Warm(WRITTEN_MB_PER_S, args.seconds) if kind == "write" else contextlib.nullcontext():
            before = {"commits": commits(cluster), **counters(cluster, client)}
            client.stdin.write(b"\n")
            assert client.stdout.readline() == b"done\n", f"{kind} failed"
            after = {**counters(cluster, client), "commits": commits(cluster)}
        told = client.communicate(b"\n")[0]
    assert client.returncode == 0, f"{kind} failed at its end"
    return {**json.loads(told), **{key: after[key] - before[key] for key in after}}


def load(args, cluster, kind, **options):
    """The round with the median rate."""
    rounds = [load_round(args, cluster, kind, **options) for _ in range(args.rounds)]
    run = sorted(rounds, key=lambda one: one["calls"] / one["seconds"])[len(rounds) // 2]
    calls, mb = run["calls"], run["calls"] * run["call_bytes"] / 1e6
    times = {"p50_ms": run["p50_ms"], "p99_ms": run["p99_ms"]}
    if kind in ("read", "write"):
        row = {"mb_per_s": mb / run["seconds"], **times,
               "cpu_s_per_gb": (run["client"] + run["master"] + run["servers"]) / mb,
               "servers_cpu_s_per_gb": run["servers"] / mb}
    else:
        row = {"calls_per_s": calls / run["seconds"], **times, "master_cpu_us": 1000 * run["master"] / calls}
    if kind == "fetch":
        row["server_cpu_us"] = 1000 * run["servers"] / calls
    if kind == "write":
        row["commits_per_call"] = run["commits"] / calls
    return {**row, "switches_per_call": run["switches"] / calls,
            "busy_percent": round(100 - 100 * run["idle"] / max(run["ticks"], 1))}


def start_with_set(cluster, goal):
    cluster.start().ok("setgoal", goal, "/")
    cluster.ok("mkdir", "/new")
    subprocess.check_output([os.path.join(BIN, "gfs-load"), cluster.master.addr, "fill", "0", "/set",
                             str(SET_FILES)])


def clients(args, counts):
    with new_cluster(args, 3) as cluster:
        start_with_set(cluster, 3)
        for kind in ("read", "write"):
            for count in counts:
                yield (f"clients {kind} {args.data_log}",
                       {"clients": count, **load(args, cluster, kind, clients=count, goal=3)})


def servers(args, counts):
    """With one replica, so that a call is the same work in every cluster."""
    for count in counts:
        with new_cluster(args, count) as cluster:
            start_with_set(cluster, 1)
            for kind in ("read", "write"):
                yield (f"servers {kind} {args.data_log}",
                       {"servers": count, **load(args, cluster, kind, clients=CLIENTS, goal=1)})


# ---- starts ----------------------------------------------------------------------------------------
def fill(args, daemon, command, count):
    """Gives the daemon a data directory of that many files. Tables never change: they are shared."""
    kept = os.path.join(args.keep, f"{command if command == 'names' else args.data_log}-{count}")
    if not os.path.exists(kept):
        os.makedirs(args.keep, exist_ok=True)
        shutil.rmtree(kept + ".part", ignore_errors=True)
        grow(command, data=kept + ".part", files=count, data_log=args.data_log)
        os.rename(kept + ".part", kept)
    links = os.stat(kept).st_dev == os.stat(args.dir).st_dev
    shutil.copytree(kept, daemon.data, copy_function=lambda source, to: (
        os.link if links and source.endswith(".ldb") else shutil.copy)(source, to))


def uncache(folder):
    """Takes its files out of the page cache; returns their size."""
    os.sync()
    size = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(parent, name), "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                size += os.fstat(file.fileno()).st_size
    return size


def start_s(daemon):
    """Until it listens; Daemon.start has less patience."""
    began = time.monotonic()
    daemon.spawn()
    wait_until(lambda: daemon.listening() or not daemon.is_alive(), f"{daemon.name} listening", PATIENCE_S)
    daemon.addr = daemon.listening()
    assert daemon.addr, daemon.log()
    return time.monotonic() - began


def files(args, counts):
    with new_cluster(args, 0) as cluster:
        empty = anonymous_bytes(cluster.start().master.pid)
    for count in counts:
        with new_cluster(args, 0, "--startup-wait-ms", "0") as cluster:
            master = cluster.master
            fill(args, master, "names", count)
            row = {"files": count, "disk_mib": uncache(master.data) / MIB, "cold_start_s": start_s(master)}
            master.kill()
            row.update(start_s=start_s(master), start_cpu_s=cpu_ms(master.pid) / 1000)
            memory = anonymous_bytes(master.pid)
            yield "files start", {**row, "memory_mib": memory / MIB, "bytes_per_file": (memory - empty) / count}
            cluster.ok("mkdir", "/new")
            for kind in ("stat", "create"):
                yield f"files {kind}", {"files": count, **load(args, cluster, kind, clients=CLIENTS, files=count)}


def serve(cluster, server):
    """Starts it. The oldest chunk is in a database that no start opens if it need not."""
    def reports():
        return server.log(10_000).count("event=reported")
    before, began = reports(), time.monotonic()
    row = {"listens_s": start_s(server)}
    wait_until(lambda: reports() > before, "all chunks reported", PATIENCE_S)
    assert cluster.get_bytes("/d0/f0000000")
    return {**row, "serves_s": time.monotonic() - began, "memory_mib": anonymous_bytes(server.pid) / MIB,
            "descriptors": len(os.listdir(f"/proc/{server.pid}/fd"))}


def fetches(args, cluster, count):
    row = load(args, cluster, "fetch", clients=CLIENTS, files=count)
    opened = int(metric(cluster.servers[0], "gfs_chunkserver_open_databases"))
    return {"chunks": count, "open_databases": opened, **row}


def chunks(args, counts):
    for count in counts:
        with new_cluster(args, 0, "--startup-wait-ms", "0") as cluster:
            fill(args, cluster.master, "names", count)
            start_s(cluster.master)
            server = cluster.add_server(start=False)
            fill(args, server, "chunks", count)
            databases = sum(name.startswith("data-") for name in os.listdir(os.path.join(server.data, "store")))
            uncache(server.data)
            crashed = serve(cluster, server)
            server.terminate()
            uncache(server.data)
            yield (f"chunks start {args.data_log}", {"chunks": count, "databases": databases,
                   "serves_after_crash_s": crashed["serves_s"], **serve(cluster, server)})
            yield f"chunks fetch {args.data_log}", fetches(args, cluster, count)
