"""Records a release in tests/upgrade/NAME (make kept-data RELEASE=NAME), and reads its data.

    data.tar.xz      data directories that its daemons wrote, a backup, and what its gfsctl saw in them
    secure.tar.xz    the state directories of machines, and an archive (kept_secure.py)
    teams.tar.xz     two clusters with accounts, events and replication (kept_teams.py)
    interface.json   its options, events, metrics, and the results of tests/upgrade/*commands.txt
    source.tar.xz    its public headers, programs that use them, and its Python package
"""

import fcntl
import hashlib
import json
import os
import sys
import tarfile
import tempfile

import kept_s3
import kept_secure
import kept_teams
import released
from cluster import MIB, Cluster
from daemon import BUILD, FIXED_ADDRESSES_LOCK
from masters import GroupCluster
from pairs import two_sides
from released import FIRST, FORMAT_2, FORMAT_3, FORMAT_4
from waiting import wait_until

SOURCES = ["include/gfs.h", "include/gfs_admin.h", "include/gfs_err.h", "include/gfs_err.tbl",
           "include/gfs_inode.h", "include/gfs_object.h", "include/gfs_coding.h",
           "include/gfs_upgrade.h",
           "include/gfs_tenant.h", "include/gfs_watch.h",
           "tests/e2e/programs/objects.c", "tests/e2e/programs/api.c", "client/examples/copy.c",
           "python/gfs"]
# A group's masters know each other by their addresses, so these have to be free.
MASTERS = [f"127.71.70.{number}:7400" for number in (1, 2, 3)]
REPAIRS = ["--repair-grace-s", "0"]  # a server that starts late misses a version
KEY = ["--data-key-command", "echo " + "0123456789abcdef" * 4]
RECORDS = [f"record {number}" for number in range(50)]
SNAPSHOTS = ["/home/.snapshots/first", "/home/.snapshots/second"]


def kinds(release):
    return ["single"] if release == FIRST else ["single", "group", "encrypted"]


def backups(release):
    """The file of each kind of cluster that has one. From format 4 on, a data key encrypts it."""
    found = {} if release == FIRST else {"single": "backup"}
    return {**found, "encrypted": "encrypted.backup"} if release in FORMAT_4 else found


class KeptGroup(GroupCluster):
    """Test files run side by side, so they take turns with the addresses."""

    def __init__(self, folder, **options):
        self.turn = open(FIXED_ADDRESSES_LOCK)
        fcntl.flock(self.turn, fcntl.LOCK_EX)
        super().__init__(folder, addrs=MASTERS, **options)

    def kill_all(self):
        super().kill_all()
        self.turn.close()


def new_cluster(name, folder):
    """single: a master, and chunkservers on LevelDB; group: three masters, and segments;
    encrypted: a master, two chunkservers on LevelDB and one on segments, all with a data key."""
    path = os.path.join(folder, name)
    if name == "group":
        return KeptGroup(path, master_options=REPAIRS, server_options=["--data-log", "segment"])
    key = KEY if name == "encrypted" else []
    cluster = Cluster(path, master_options=REPAIRS + key, server_options=key)
    cluster.server_options += ["--data-log", "leveldb"]
    return cluster


def as_first_release(cluster):
    """Removes the options that FIRST does not have."""
    for args in (cluster.master.args, cluster.server_options):
        for flag in ("--repair-grace-s", "--data-log"):
            while flag in args:
                del args[args.index(flag):args.index(flag) + 2]


def text_of(size):
    """It packs well, and no two blocks are alike."""
    return b"".join(b"%015d\n" % number for number in range(size // 16 + 1))[:size]


def fill(cluster, release, name):
    """What a cluster has after a while: files of all sizes, holes, records, snapshots, a trash."""
    large = 20_000 if name == "encrypted" else 2 * MIB + 12_345  # ciphertext does not compress
    cluster.ok("mkdir", "-p", "/docs/empty")
    for size in (0, 1, 70_000, large):
        cluster.put_bytes(text_of(size), f"/docs/{size}", "--chunk-size", "1M")
    cluster.ok("snapshot", "/docs", "/before")
    cluster.ok("truncate", large * 2 // 3, f"/docs/{large}")
    cluster.ok("truncate", "3M", f"/docs/{large}")
    cluster.ok("touch", "/records")
    cluster.ok("append", "--lines", "/records", stdin="".join(f"{r}\n" for r in RECORDS).encode())
    if release != FIRST:
        cluster.ok("policy", "set", "/docs", "goal=2", "quota_bytes=1G")
        cluster.ok("set", "collect_delay_s", "77")
        cluster.ok("chown", "54321:54322", "/docs/70000")
        cluster.ok("setfacl", "u:54323:rw", "/docs/70000")
    if release in FORMAT_2:
        cluster.ok("ln", "/docs/70000", "/docs/hard-link")
        cluster.ok("ln", "-s", "docs/70000", "/symlink")
        cluster.ok("setfattr", "-n", "user.comment", "-v", "0x00ff", "/docs/70000", "/docs/empty")
        cluster.ok("snapshot", "/docs", "/after")
    if release in FORMAT_4:
        fill_snapshots(cluster)
    cluster.put_bytes(b"two", "/docs/two")
    cluster.ok("rm", "/docs/1")


def fill_snapshots(cluster):
    """Two read-only snapshots, with each kind of change after each, and a schedule."""
    cluster.ok("mkdir", "-p", "/home/sub", "/scheduled")
    for name in ("same", "truncated", "removed", "sub/moved"):
        cluster.put_bytes(name.encode() * 100, f"/home/{name}")
    cluster.ok("ln", "/home/removed", "/home/sub/link")
    cluster.ok("setfattr", "-n", "user.comment", "-v", "first", "/home/truncated")
    cluster.ok("policy", "set", "/home/sub", "quota_files=100")
    cluster.ok("snapshots", "create", "/home", "first")
    cluster.ok("truncate", "10", "/home/truncated")
    cluster.ok("setfattr", "-n", "user.comment", "-v", "second", "/home/truncated")
    cluster.ok("rm", "--now", "/home/removed")
    cluster.ok("mv", "/home/sub/moved", "/home/moved")
    cluster.ok("snapshots", "create", "/home", "second")
    cluster.ok("rm", "-r", "--now", "/home/sub")
    cluster.ok("chmod", "600", "/home/moved")
    cluster.put_bytes(b"added", "/home/added")
    cluster.ok("policy", "set", "/scheduled", "snapshots=24h,7d,4w")
    wait_until(lambda: cluster.json("snapshots", "list", "/scheduled"), "its first snapshot")


def seen_of_snapshots(cluster):
    return {"list": [[each[key] for key in ("path", "name", "time")]
                     for each in cluster.json("snapshots", "list", "-R", "/")],
            "diffs": [cluster.ok("snapshots", "diff", "/home", *names).lines
                      for names in (["first", "second"], ["second"])],
            "xattrs": cluster.ok("getfattr", "-d",
                                 *(f"{top}/truncated" for top in SNAPSHOTS)).text,
            "schedule": [line for line in cluster.ok("policy", "get", "/scheduled").lines
                         if line.startswith("snapshots")]}


def seen(cluster, release):
    """All that has to be the same in the next release."""
    def below(path):
        for entry in cluster.json("ls", path):
            yield entry
            if entry["type"] == "directory":
                yield from below(entry["path"])
    tops = ["/", *SNAPSHOTS] if release in FORMAT_4 else ["/"]
    files = {entry["path"]: [entry["type"], entry["size"], entry["goal"], round(entry["mtime"], 3)]
             for top in tops for entry in below(top)}
    for path, known in files.items():
        stat = cluster.json("stat", path)
        known += [stat[key] for key in ("mode", "uid", "gid", "inode")]
        if known[0] == "file":
            known.append(hashlib.sha256(cluster.get_bytes(path)).hexdigest())
    found = {"files": files, "records": cluster.ok("cat", "--records", "/records").lines}
    if release != FIRST:
        options = {option["name"]: option["value"] for option in cluster.json("options")}
        found.update(policy=cluster.ok("policy", "get", "/docs").text,
                     acl=cluster.ok("getfacl", "/docs/70000").text, set=options["collect_delay_s"])
    if release in FORMAT_2:
        found.update(symlink=cluster.ok("readlink", "/symlink").text,
                     xattrs=cluster.ok("getfattr", "-d", "/docs/hard-link", "/docs/empty",
                                       "/after/70000").text)
    if release in FORMAT_4:
        found.update(snapshots=seen_of_snapshots(cluster))
    return found


def start(cluster, name):
    """Its chunkservers are found again: they have their directories."""
    if name == "encrypted":
        cluster.first_count = 2
    cluster.start()
    if name == "encrypted":
        cluster.add_server("--data-log", "segment")
        cluster.wait_servers_up(3)
    if isinstance(cluster, GroupCluster):
        cluster.wait_leader()


def pack(release, name, folder, paths):
    def keep(info):
        is_log = info.name.endswith((".log", ".out", ".pid")) and info.name.count("/") == 1
        return None if is_log or "__pycache__" in info.name else info
    with tarfile.open(released.recorded(release, name), "w:xz") as tar:
        for path in paths:
            if os.path.exists(os.path.join(folder, path)):
                tar.add(os.path.join(folder, path), path, filter=keep)


def released_cluster(release, name, folder):
    cluster = new_cluster(name, folder)
    if release == FIRST:
        as_first_release(cluster)
    return cluster


def record_data(release, folder):
    was, s3 = {}, {}
    for name in kinds(release):
        cluster = released_cluster(release, name, folder)
        try:
            start(cluster, name)
            fill(cluster, release, name)
            if name == "single" and release in FORMAT_2:
                s3["key"] = cluster.json("s3", "key", "add", "ann")
                with kept_s3.gateway(cluster, s3["key"]) as client:
                    kept_s3.fill(cluster, client)
                    s3["seen"] = kept_s3.seen(client)
            was[name] = seen(cluster, release)
            if name in backups(release):
                with open(os.path.join(folder, backups(release)[name]), "wb") as file:
                    file.write(cluster.ok("backup", "-").out)
            if name != "single":  # which is killed, so that its logs have to be replayed
                wrong = cluster.finish()
                assert not wrong, wrong
        finally:
            cluster.kill_all()
    with open(os.path.join(folder, "seen.json"), "w") as file:
        json.dump({**was, "s3": s3}, file, indent=1)
    pack(release, "data.tar.xz", folder, ["seen.json", *backups(release).values(), *was])


def record_interface(release, folder):
    cluster = released_cluster(release, "single", folder)
    try:
        commands = {line: outcome for line, outcome
                    in released.run_commands(cluster.start(), released.command_lines())
                    if outcome["status"] == (1 if line.startswith("!") else 0)}
    finally:
        cluster.kill_all()
    more = {}
    if release in FORMAT_4:
        with two_sides() as sides:
            more["ca_commands"] = dict(released.run_ca_commands(
                sides, released.command_lines("ca_commands.txt")))
        for line, outcome in more["ca_commands"].items():
            assert outcome["status"] == ("!" in line.split()[:2]), line
    with open(released.recorded(release, "interface.json"), "w") as file:
        names = released.monitored_names(os.path.dirname(BUILD)) if release in FORMAT_2 else ()
        json.dump({"flags": sorted(released.flags()), "names": sorted(names),
                   "commands": commands, **more}, file, indent=1)
        file.write("\n")


def record_secure(release, folder):
    if release in FORMAT_3:
        pack(release, "secure.tar.xz", folder, kept_secure.record(folder))


def record_teams(release, folder):
    if release in FORMAT_4:
        pack(release, "teams.tar.xz", folder, kept_teams.record(folder))


def record(release):
    """BUILD is the build directory in the release's source tree."""
    os.makedirs(os.path.join(released.UPGRADE, release), exist_ok=True)
    for step in (record_data, record_interface, record_secure, record_teams):
        with tempfile.TemporaryDirectory(prefix="gfs-kept-") as folder:
            step(release, folder)
    pack(release, "source.tar.xz", os.path.dirname(BUILD), SOURCES)


if __name__ == "__main__":
    record(sys.argv[1])
