"""The targets of bench/peers: each is the median ratio of the paired rounds of two figures."""

import dataclasses
from collections.abc import Iterator

from peers_machine import MIB, REPLICAS, Figures
from peers_turns import ratio

BACKENDS = ("leveldb", "segment")
PEERS = ("moosefs", "ceph")
ROWS = ("bytes", "write", "read", "tls", "small", "single", "append")
OUR_MOUNTS = ("gfs", "writeback", "async", "insecure")
PEER_MOUNTS = ("moosefs", "cephfs", "fuse")
MOUNTS = OUR_MOUNTS + PEER_MOUNTS
SMALL_FILE_ROWS = ("untar", "cat", "commit", "rm", "sqlite")
# Row, label, figure, and how many times as fast as MooseFS: by default, and with -o async.
MOUNT_TARGETS = (
    ("untar", "untar", "untar_s", 1.6, 2.5),
    ("ls", "ls -lR", "ls_s", 3.3, None),
    ("cat", "read all files, cold", "cat_cold_s", 2, None),
    ("cat", "read all files again", "cat_again_s", 3, None),
    ("commit", "git add and commit", "git_commit_s", 1.4, 2),
    ("status", "git status", "git_status_s", 3.5, None),
    ("rm", "rm -rf", "rm_s", 0.6, 1.3),
    ("write", "sequential write", "write_mb_per_s", 1.1, None),
    ("randwrite", "random write with fsync", "random_writes_per_s", 1.6, None),
    ("randread", "random direct read", "random_reads_per_s", 1.3, None),
    ("sqlite", "SQLite", "sqlite_s", 1.1, 1.3),
    ("threads", "16 threads create files", "thread_files_per_s", 3, None),
    ("alternate", "two mounts, one file", "turns_per_s", None, None),
    ("create", "two mounts, one directory", "creates_per_s", None, None),
)
WRITEBACK_FIGURES = ("untar_s", "git_commit_s", "rm_s")
GOALS_ROUND_TRIP_US = 500
# By figure, system and the other system: times as fast, or for fuse a multiple of its time.
ROUND_TRIP_GOALS = {
    ("cat_again_s", "gfs", "fuse"): 1.2,
    ("cat_cold_s", "gfs", "fuse"): 3.5,
    ("untar_s", "gfs", "moosefs"): 2,
    ("sqlite_s", "gfs", "moosefs"): 2.5,
    **{(name, "writeback", "fuse"): 2 for name in WRITEBACK_FIGURES},
    **{(name, "async", "old-async"): 0.8 for name in WRITEBACK_FIGURES},
}
MOUNT_ROWS = (*dict.fromkeys(target[0] for target in MOUNT_TARGETS), "read")
GATEWAYS = ("gfs", "coded", "seaweedfs", "minio")
GATEWAY_ROWS = ("large", "small", "memory")
CODERS = ("coded", "replicas", "ceph", "minio")
CODING_ROWS = ("put", "s3", "read", "overwrite", "memory")
STREAM_BYTES_MIN = 64 * MIB


@dataclasses.dataclass(frozen=True)
class Target:
    row: str
    what: str
    ratio: float | None  # None: a figure was not measured
    target: float | None  # None: the ratio is shown for information
    at_most: bool = False
    has_met_alternative: bool = False

    @property
    def verdict(self) -> str:
        if self.ratio is None:
            return "not measured"
        if self.target is None:
            return "no target"
        if self.ratio <= self.target if self.at_most else self.ratio >= self.target:
            return "met"
        return "not needed" if self.has_met_alternative else "missed"


def best_peer(figures: dict[str, Figures], name: str,
              peers: tuple[str, ...] = PEERS) -> tuple[str, float | None]:
    """A label that names the best of the peers that were measured, and its figure."""
    measured = {peer: figures[peer][name] for peer in peers if name in figures.get(peer, {})}
    if not measured:
        return "best peer", None
    best = max(measured, key=lambda peer: measured[peer])
    return f"{'best' if len(measured) == len(peers) else 'only'} peer ({best})", measured[best]


def tls_targets(backend: str, ours: Figures, cipher: float | None) -> Iterator[Target]:
    """One of the first two has to be met."""
    tls, clear = ours.get("tls_read_mb_per_s"), ours.get("read_mb_per_s")
    either = [Target("tls", f"TLS read, {backend} / without TLS", ratio(tls, clear), 0.7),
              Target("tls", f"or TLS read, {backend} / cipher alone", ratio(tls, cipher), 0.9)]
    is_met = any(target.verdict == "met" for target in either)
    yield from (dataclasses.replace(target, has_met_alternative=is_met) for target in either)
    both = 1 / (1 / clear + 1 / cipher) if clear and cipher else None
    yield Target("tls", f"TLS read, {backend} / clear read plus cipher", ratio(tls, both), None)
    yield Target("tls", f"local read, {backend} / without credentials",
                 ratio(ours.get("local_read_mb_per_s"), clear), 0.7)


def backend_targets(figures: dict[str, Figures], backend: str) -> Iterator[Target]:
    ours, machine = figures[backend], figures.get("machine", {})
    is_default = backend == "leveldb"

    def if_default(target: float) -> float | None:
        return target if is_default else None

    yield Target("bytes", f"bytes to disk per byte and replica, {backend}",
                 ours.get("disk_bytes_per_byte"), if_default(1.1), at_most=True)
    write = ours.get("write_mb_per_s")
    peer, rate = best_peer(figures, "write_mb_per_s")
    yield Target("write", f"durable write, {backend} / {peer}", ratio(write, rate),
                 1.1 if is_default else 1.3)
    for other, target in (("ceph", 1.7), ("segment", 0.9)) if is_default else ():
        yield Target("write", f"durable write, {backend} / {other}",
                     ratio(write, figures.get(other, {}).get("write_mb_per_s")), target)
    yield Target("write", f"durable write, {backend} / a third of the disk",
                 ratio(write, ratio(machine.get("disk_mb_per_s"), REPLICAS)), if_default(0.85))
    read = ours.get("read_mb_per_s")
    for what, name, peer in (("library", "read_mb_per_s", "ceph"),
                             ("mount", "mount_read_mb_per_s", "moosefs")):
        yield Target("read", f"sequential read, {what}, {backend} / {peer}",
                     ratio(ours.get(name), figures.get(peer, {}).get(name)), 2)
    yield Target("read", f"TLS read, library, {backend} / ceph",
                 ratio(ours.get("tls_read_mb_per_s"), figures.get("ceph", {}).get("read_mb_per_s")),
                 None)
    yield Target("read", f"sequential read, {backend} / TCP stream with CRCs",
                 ratio(read, ours.get("tcp_stream_mb_per_s")), 0.8)
    yield from tls_targets(backend, ours, machine.get("cipher_mb_per_s"))
    for row, what, name, other, target in (
            ("small", "4 KiB files, 16 clients", "small_files_per_s", "ceph", 3),
            ("single", "4 KiB files, one client", "single_files_per_s", "old", 1.5),
            ("append", "appends, one producer", "appends_per_s", "old", 1.5)):
        yield Target(row, f"{what}, {backend} / {other}",
                     ratio(ours.get(name), figures.get(other, {}).get(name)), if_default(target))


def targets(figures: dict[str, Figures], rows: list[str]) -> list[Target]:
    found = [target for backend in BACKENDS if backend in figures
             for target in backend_targets(figures, backend) if target.row in rows]
    return sorted(found, key=lambda target: ROWS.index(target.row))


def mount_pairs(figures: dict[str, Figures]) -> Iterator[tuple[str, str]]:
    """Each of this build's mounts with credentials, and what it is compared with."""
    for system in figures:
        if system not in ("insecure", *PEER_MOUNTS, "old", "old-async", "machine"):
            own = {"gfs": ("insecure", "old"), "async": ("old-async",)}.get(system, ("gfs", "old"))
            yield system, "moosefs"
            yield from ((system, other) for other in ("cephfs", "fuse", *own) if other in figures)


def mount_goals(round_trip_us: int) -> dict[tuple[str, str, str], float | None]:
    goals: dict[tuple[str, str, str], float | None] = {
        (name, "gfs", "old"): 0.9 for name in ("turns_per_s", "creates_per_s")}
    if round_trip_us:
        return goals | (ROUND_TRIP_GOALS if round_trip_us == GOALS_ROUND_TRIP_US else {})
    goals |= {(name, "writeback", "moosefs"): 1.5 for name in WRITEBACK_FIGURES}
    for row, _, name, target, async_target in MOUNT_TARGETS:
        goals[name, "gfs", "moosefs"], goals[name, "async", "moosefs"] = target, async_target
        goals[name, "gfs", "insecure"] = 0.9 if row in SMALL_FILE_ROWS else None
    return goals


def mount_targets(figures: dict[str, Figures], rows: list[str],
                  round_trip_us: int = 0) -> list[Target]:
    found, peer, goals = [], figures.get("moosefs", {}), mount_goals(round_trip_us)
    for row, what, name, *_ in MOUNT_TARGETS:
        for system, other in mount_pairs(figures):
            pair = figures[system].get(name), figures.get(other, {}).get(name)
            is_time = other == "fuse"  # nothing is faster, so a multiple of its time says more
            value = ratio(*pair) if name.endswith("_per_s") != is_time else ratio(*reversed(pair))
            found.append(Target(row, f"{what}, {'time of ' * is_time}{system} / {other}", value,
                                goals.get((name, system, other)), at_most=is_time))
    if "gfs" in figures:
        ours = figures["gfs"]
        speed = ratio(ours.get("write_mb_per_s"), ours.get("libgfs_write_mb_per_s"))
        found.append(Target("write", "sequential write, gfs / libgfs", speed, 0.9))
        speed = ratio(ours.get("read_mb_per_s"), ours.get("libgfs_read_mb_per_s"))
        found.append(Target("read", "sequential read, gfs / libgfs", speed, 0.7))
        speed = ratio(ours.get("read_mb_per_s"), peer.get("read_mb_per_s"))
        found.append(Target("read", "sequential read, gfs / moosefs", speed, None))
    return [target for target in found if target.row in rows]


def memory_target(ours: Figures) -> Target:
    return Target("memory", "peak memory of gfs-s3 / 256 MiB", ratio(ours.get("peak_mib"), 256), 1,
                  at_most=True)


def gateway_targets(figures: dict[str, Figures], rows: list[str]) -> list[Target]:
    ours = figures.get("gfs", {})
    put = ours.get("put_mb_per_s")
    found = [Target("large", "large PUT / seaweedfs",
                    ratio(put, figures.get("seaweedfs", {}).get("put_mb_per_s")), 1.5),
             Target("large", "large PUT / minio",
                    ratio(put, figures.get("minio", {}).get("put_mb_per_s")), 0.8),
             Target("large", "large PUT / gfsctl put",
                    ratio(put, ours.get("gfsctl_put_mb_per_s")), 0.9),
             Target("large", "first large GET / minio",
                    ratio(ours.get("first_get_mb_per_s"),
                          figures.get("minio", {}).get("first_get_mb_per_s")), 1)]
    for row, what, name, target in (("large", "large GET", "get_mb_per_s", 1.1),
                                    ("small", "4 KiB PUT", "puts_per_s", 2),
                                    ("small", "4 KiB GET", "gets_per_s", 2),
                                    ("small", "LIST", "listed_per_s", 1.5)):
        peer, rate = best_peer(figures, name, GATEWAYS[2:])
        found.append(Target(row, f"{what} / {peer}", ratio(ours.get(name), rate), target))
    found += [Target("large", f"large {what}, coded / minio",
                     ratio(figures.get("coded", {}).get(name), figures.get("minio", {}).get(name)),
                     target)
              for what, name, target in (("PUT", "put_mb_per_s", 1.1), ("GET", "get_mb_per_s", 1))]
    if "old" in figures:
        found += [Target("small", f"4 KiB {what} / fe6a8277",
                         ratio(ours.get(name), figures["old"].get(name)), 1)
                  for what, name in (("PUT", "puts_per_s"), ("GET", "gets_per_s"))]
    found.append(memory_target(ours))
    return [target for target in found if target.row in rows]


def coding_targets(figures: dict[str, Figures], rows: list[str]) -> list[Target]:
    ours = figures.get("coded", {})
    found = [Target(row, what, ours.get(name), target, at_most=True)
             for row, what, name, target in (
                 ("put", "raw space per byte", "raw_space", 1.55),
                 ("put", "bytes to disk per byte, put", "put_disk_bytes", 1.7),
                 ("s3", "bytes to disk per byte, S3 parts of 8 MiB", "s3_disk_bytes", 1.9))]
    for row, what, name, peer, its_name, target in (
            ("put", "durable put", "put_mb_per_s", "replicas", "put_mb_per_s", 1.5),
            ("put", "durable put", "put_mb_per_s", "ceph", "put_mb_per_s", 1.2),
            ("s3", "S3 PUT", "s3_mb_per_s", "minio", "s3_mb_per_s", 1.1),
            ("read", "sequential read", "read_mb_per_s", "replicas", "read_mb_per_s", 0.9),
            ("read", "read with two servers down", "degraded_mb_per_s", "replicas", "read_mb_per_s",
             0.6),
            ("overwrite", "time of the first overwrite", "overwrite_ms", "replicas", "overwrite_ms",
             4)):
        found.append(Target(row, f"{what} / {peer}",
                            ratio(ours.get(name), figures.get(peer, {}).get(its_name)), target,
                            at_most=name.endswith("_ms")))
    found.append(memory_target(ours))
    return [target for target in found if target.row in rows]


def warnings(figures: dict[str, Figures], size: int, disk_mbs: int | None) -> Iterator[str]:
    """Signs that a figure is misleading."""
    if size < STREAM_BYTES_MIN and "disk_bytes_per_byte" in figures.get("leveldb", {}):
        yield "leveldb: below --size 64M, tables may be written after the bytes were counted"
    for system, found in figures.items():
        if (share := found.get("read_share_from_disk", 0)) > 0.05:
            yield f"{system}: the disk read {share:.0%} as much as the client; its cache was cold"
        if disk_mbs and (stored := REPLICAS * found.get("write_mb_per_s", 0)) > 1.1 * disk_mbs:
            yield (f"{system}: {stored:.0f} MB/s were stored on a disk limited to {disk_mbs}; "
                   "the size is too small, or kernel threads wrote past the limit")
