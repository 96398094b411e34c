"""The checks of the whole cluster: its health, the placement of its data, and its resources."""

import contextlib
import json
import os
import re
import shlex
import time
from collections import defaultdict
from pathlib import Path

import model
from model import Wrong
from waiting import pause

HEAL_S = 180
PATIENCE_S = 15  # before the operator follows the advice of status
NOTICE_S = 30  # for status to notice a change
FILES_SAMPLED = 60
ALWAYS_SAMPLED = re.compile(r"/(table|log|bank.db|regions\d)$|^/(strong|coded)")
DAEMONS = "gfs-master", "gfs-chunkserver", "gfs-s3", "gfs-mount"
CONNECTIONS_PER_PEER = 2  # one in each direction
KEPT_MAX = {"descriptors": 40, "memory": 96 << 20, "disk": 48 << 20}  # by one idle daemon


def status(cluster):
    done = cluster.ctl("--json", "status")
    report = json.loads(done.stdout or "{}")
    if report and report["healthy"] != (done.returncode == 0):
        raise Wrong(4, f"the exit status is {done.returncode}, and the report {report}")
    unanswered = [{"check": "no_report", "summary": done.stderr, "next": ""}]
    return [problem for problem in report.get("problems", unanswered) if not problem.get("cause")]


def logged(machine, word):
    return [line for path in machine.folder.glob("*.log") for line in
            path.read_text(errors="replace").splitlines() if word in line]


def check_audit(cluster):
    for machine in cluster.machines():
        if found := logged(machine, "event=audit_found_work"):
            raise Wrong(5, "\n".join([f"on {machine}, a worklist has missed chunks", *found[:5]]))


def check_daemons(cluster):
    for machine in cluster.machines():
        for crash in machine.crashes():
            raise Wrong(5, "\n".join([f"on {machine}, {crash}", *logged(machine, "Assertion")]))


def follow_advice(cluster, problem):
    """Commands with a placeholder are left out."""
    for command in (problem["next"] or "").split(", then "):
        if re.fullmatch(r"gfsctl [a-z][^A-Z]*", command):
            done = cluster.ctl(*shlex.split(command)[1:])
            cluster.say(f"advice: {problem['summary']}; {command}: {done.returncode}")


def wait_healthy(cluster):
    began = advised = time.monotonic()
    while problems := status(cluster):
        check_daemons(cluster)
        with cluster.lock:
            for machine in cluster.servers:
                machine.revive()
        if time.monotonic() > began + HEAL_S:
            promise = 1 if any(each["check"] == "chunks_lost" for each in problems) else 5
            raise Wrong(promise, f"{HEAL_S} s after the last fault:\n{cluster.ctl('status').stdout}"
                        f"{cluster.ctl('fsck').stdout[-1500:]}{problems}")
        if time.monotonic() > advised + PATIENCE_S:
            for problem in problems:
                follow_advice(cluster, problem)
            advised = time.monotonic()
        pause(1)


def addresses(machine):
    return {machine.addr(number + 1) for number in range(len(machine.data_disks))}


def weaknesses(cluster):
    """What is wrong in the model's eyes: daemons that are not up, and data that is not safe."""
    machines = {machine.name: addresses(machine) for machine in cluster.servers}
    racks = defaultdict(set)
    for machine in cluster.servers:
        racks[f"rack {machine.rack}"] |= machines[machine.name]
    up = {row["addr"] for command in ("servers", "masters") for row in cluster.json(command)
          if row["state"] == "up"}
    wanted = set().union(*machines.values(), (machine.addr() for machine in cluster.masters()))
    found = [f"{addr} is not up" for addr in wanted - up]
    paths = cluster.insist("find", "/", "--type", "f").splitlines()
    sample = list(filter(ALWAYS_SAMPLED.search, paths))
    sample += cluster.random.sample(paths, min(len(paths), FILES_SAMPLED))
    for line in cluster.ctl("--json", "stat", *sample).stdout.splitlines():
        file = json.loads(line)
        count = 3 if file["path"].startswith("/strong/") else 2
        found += model.fatal_losses(file, machines, count, racks)
    return found


def check_health(cluster):
    """Waits until status reports no problem, and holds it to that."""
    ends = None
    while True:
        wait_healthy(cluster)
        found = weaknesses(cluster)
        if not found:
            return
        ends = ends or time.monotonic() + NOTICE_S
        if time.monotonic() > ends and not status(cluster):
            raise Wrong(2, "status reports no problem, but\n" + "\n".join(found[:3]))
        pause(2)


def check_noticed(cluster, what):
    ends = time.monotonic() + NOTICE_S
    while not status(cluster):
        if time.monotonic() > ends:
            raise Wrong(4, f"status reports no problem, although {what}")
        pause(1)


def check_replicas(cluster):
    """Only one disk rots. Its damage is repaired before another one may be lost."""
    rotten = cluster.servers[0]
    for machine in cluster.servers:
        for addr in addresses(machine):
            done = cluster.ctl("scrub", addr)
            if done.returncode != 0 and addr != rotten.addr(1) and not done.stderr:
                raise Wrong(1, f"the disk of {addr} has not rotted, but: {done.stdout}")
    wait_healthy(cluster)
    compared = cluster.insist("scrub", "--compare", "/")
    if re.search(r"\b[1-9]\d* repaired", compared):
        raise Wrong(1, f"replicas were not identical: {compared}")


# ---- resources ----

def usage_of(pid):
    """Connections are counted apart: daemons open them when they first need each other."""
    rows = [line.split() for line in Path(f"/proc/{pid}/net/tcp").read_text().splitlines()]
    established = {f"socket:[{row[9]}]" for row in rows if row[3] == "01"}
    targets = []
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(path))
    connections = sum(target in established for target in targets)
    memory = re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return {"connections": connections, "descriptors": len(targets) - connections,
            "memory": int(memory[1]) << 10}


def usage(cluster):
    """The most that one daemon of each kind uses."""
    found = defaultdict(int)
    for machine in cluster.machines():
        for program in DAEMONS:
            for pid in machine.pids(program):
                for what, amount in usage_of(pid).items():
                    found[what, program] = max(found[what, program], amount)
        for disk in machine.data_disks:
            used = sum(path.stat().st_blocks * 512 for path in
                       Path(disk.path, "chunkserver").rglob("*") if path.is_file())
            found["disk", "gfs-chunkserver"] = max(found["disk", "gfs-chunkserver"], used)
    return found


def excess(cluster, before):
    found = [f"{row['addr']} has {row['chunks']} chunks" for row in cluster.json("servers")
             if row["chunks"] > 0]
    try:
        now = usage(cluster)
    except FileNotFoundError as failure:  # a compaction is at work
        return [str(failure)]
    peers = sum(len(machine.pids(*DAEMONS, "gfsctl")) for machine in cluster.machines())
    for (what, program), amount in now.items():
        limit = (CONNECTIONS_PER_PEER * peers if what == "connections"
                 else before[what, program] + KEPT_MAX[what])
        if amount > limit:
            found.append(f"{what} of {program}: {amount}, and {before[what, program]} at first")
    return found


def check_resources_return(cluster, before):
    cluster.remove_tree(*(f"/{name}" for name in cluster.insist("ls", "/").split()))
    ends = time.monotonic() + HEAL_S
    while found := excess(cluster, before):
        if time.monotonic() > ends:
            raise Wrong(6, "\n".join(found) + "\n" + cluster.ctl("df").stdout)
        pause(2)
