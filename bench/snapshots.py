"""What read-only snapshots cost a master with many files. See bench/README.md."""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "e2e"))

import growth_curves  # noqa: E402
from authority import Authority  # noqa: E402
from cluster import Cluster  # noqa: E402
from probes import metric  # noqa: E402

NAMES = [str(number) for number in range(35)]
CHANGED_DIRS, FILES_PER_DIR = 10, 1000


def command_ms(cluster: Cluster, *words: str) -> float:
    began = time.monotonic()
    cluster.ok("snapshots", *words)
    return 1000 * (time.monotonic() - began)


def rates(args: argparse.Namespace, cluster: Cluster) -> dict[str, float]:
    rounds = {kind: growth_curves.load_round(args, cluster, kind, clients=16, files=args.files)
              for kind in ("stat", "create")}
    return {kind: one["calls"] / one["seconds"] for kind, one in rounds.items()}


def measure_changes(cluster: Cluster) -> dict[str, float]:
    cluster.ok("snapshots", "create", "/", "s")
    cluster.ok("touch", *(f"/d{number}/f{number:07}" for number in range(CHANGED_DIRS)))
    diff_ms = statistics.median(command_ms(cluster, "diff", "/", "s") for _ in range(9))
    rollbacks_ms = []
    for _ in range(9):
        cluster.ok("rm", "--now", *(f"/d{number}/f{number:07}" for number in range(CHANGED_DIRS)))
        rollbacks_ms.append(command_ms(cluster, "rollback", "/", "s"))
    cluster.ok("snapshots", "remove", "/", *(one["name"] for one in cluster.json(
        "snapshots", "list", "/") if one["name"] != "s"))
    before = metric(cluster.master, "gfs_master_metadata_bytes")
    cluster.ok("chmod", "-R", "700", *(f"/d{number}" for number in range(CHANGED_DIRS)))
    grown = metric(cluster.master, "gfs_master_metadata_bytes") - before
    large_ms = command_ms(cluster, "rollback", "/", "s")
    cluster.ok("snapshots", "remove", "/",
               *(one["name"] for one in cluster.json("snapshots", "list", "/")))
    return {"diff_ms": diff_ms, "rollback_ms": statistics.median(rollbacks_ms),
            "large_rollback_ms": large_ms,
            "bytes_per_change": grown / CHANGED_DIRS / FILES_PER_DIR}


def measure_round(args: argparse.Namespace, cluster: Cluster) -> dict[str, float]:
    without = rates(args, cluster)
    take_ms = statistics.median(command_ms(cluster, "create", "/", name) for name in NAMES)
    ratios = {f"{kind}_ratio": rate / without[kind] for kind, rate in rates(args, cluster).items()}
    cluster.ok("snapshots", "remove", "/", *NAMES)
    time.sleep(1)  # the master frees them
    return {"take_ms": take_ms, **ratios}


def main(folder: str) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.set_defaults(dir=folder, data_log="leveldb", seconds=1)
    args = parser.parse_args()
    authority = Authority(f"{folder}/authority")
    os.environ["GFS_CREDENTIAL"] = authority.user("bench", "--groups", "admin")
    with growth_curves.new_cluster(args, 0, "--startup-wait-ms", "0",
                                   "--credential", authority.issue("master")) as cluster:
        growth_curves.grow("names", data=cluster.master.data, files=args.files)
        growth_curves.start_s(cluster.master)
        cluster.ok("upgrade", "finish")
        cluster.ok("mkdir", "/new")
        found = measure_changes(cluster)
        rounds = [measure_round(args, cluster) for _ in range(args.rounds)]
    found |= {key: statistics.median(one[key] for one in rounds) for key in rounds[0]}
    print(json.dumps({key: round(value, 2) for key, value in found.items()}))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(temporary)
