"""S3, a mount and gfsctl change a versioned bucket at random, while every kind of process is killed.

Each version that was acknowledged keeps its id, its bytes and its place in the order. No
interface can remove or change a locked one.
GFS_VERSIONS_ROUNDS=50 kills each process that often, and GFS_VERSIONS_SEED picks other changes.
"""
# flake8: noqa: F811

import contextlib
import datetime
import os
import random
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
import pytest

from cluster import MIB
from mounts import make_mount  # noqa: F401
from test_mount_restart import crash
from versions import history, set_versioning
from waiting import wait_until

pytestmark = pytest.mark.root

ROUNDS = int(os.environ.get("GFS_VERSIONS_ROUNDS", "1"))
SEED = int(os.environ.get("GFS_VERSIONS_SEED", "1"))
WORKERS = 3
CHANGES_BETWEEN_KILLS = 20
BUCKET = "mixed"
TOP = f"/buckets/{BUCKET}"
GROUPS = [[f"g{number}/{name}" for name in ("a", "b", "dir/c")] for number in range(4)]


class Refused(Exception):
    """gfsctl or dd has failed."""

FAILURES = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError, OSError, Refused)


def write(path, data, *operands):
    """In another process. The child that restarts the master closes this one's descriptors first,
    and closing one with unsynced data waits for the master."""
    argv = ["dd", f"of={path}", "bs=2M", "iflag=fullblock", *operands]
    if subprocess.run(argv, input=data, capture_output=True).returncode != 0:
        raise Refused


class Bucket:
    """The three interfaces, and what they have acknowledged."""

    def __init__(self, site, mount):
        self.cluster = site.cluster
        self.s3 = site.gateway.client(site.key)
        self.dir = mount / TOP[1:]
        self.kept = {key: {} for group in GROUPS for key in group}  # id -> body, oldest first
        self.locked = set()  # ids
        self.done = []  # the names of the changes that have succeeded
        self.s3.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
        for key in self.kept:  # a rename need not keep a key's only version
            self.put(key, b"first")

    def put(self, key, body, **options):
        version = self.s3.put_object(Bucket=BUCKET, Key=key, Body=body, **options)["VersionId"]
        self.kept[key][version] = body
        return version

    def ctl(self, *args, stdin=b""):
        if self.cluster.ctl(*args, stdin=stdin).code != 0:
            raise Refused

    def get(self, key):
        found = self.s3.get_object(Bucket=BUCKET, Key=key)
        return found["VersionId"], found["Body"].read()

    def note(self, key, expected):
        """After a change by other means, whose version only S3 can name."""
        version, body = self.get(key)
        assert body == expected, f"{key} differs from what was written"
        self.kept[key][version] = body

    def check(self):
        for key, kept in self.kept.items():
            found = history(self.s3, BUCKET, key)
            bodies = dict(found)
            for version, body in kept.items():
                assert version in bodies, f"version {version} of {key} is lost"
                assert bodies[version] == body, f"version {version} of {key} has other bytes"
            assert [version for version, _ in reversed(found) if version in kept] == list(kept), key


class Change:
    """One of its public methods is called, while nobody else changes the keys of its group."""

    def __init__(self, bucket, rng, group):
        self.bucket, self.s3, self.rng = bucket, bucket.s3, rng
        self.key, self.other = rng.sample(group, 2)
        self.path, self.remote = f"{bucket.dir}/{self.key}", f"{TOP}/{self.key}"
        self.body = rng.randbytes(MIB + 1 if rng.random() < 0.02 else rng.randint(1, 5000))

    def s3_put(self):
        self.bucket.put(self.key, self.body)

    def s3_delete(self):
        marker = self.s3.delete_object(Bucket=BUCKET, Key=self.key)["VersionId"]
        self.bucket.kept[self.key][marker] = None

    def s3_delete_version(self):
        kept = self.bucket.kept[self.key]
        if len(kept) > 1:
            version = self.rng.choice(list(kept)[1:][-2:])
            if version not in self.bucket.locked:
                del kept[version]
            self.s3.delete_object(Bucket=BUCKET, Key=self.key, VersionId=version)

    def _try_to_destroy(self, version, name):
        path, remote = f"{self.bucket.dir}/{name}", f"{TOP}/{name}"
        ways = {
            "delete": lambda: self.s3.delete_object(Bucket=BUCKET, Key=self.key, VersionId=version,
                                                    BypassGovernanceRetention=True),
            "write": lambda: write(path, b"other"),
            "truncate": lambda: os.truncate(path, 0),
            "unlink": lambda: os.unlink(path),
            "rename": lambda: os.rename(path, f"{self.bucket.dir}/moved"),
            "put": lambda: self.bucket.ctl("put", "--force", "-", remote, stdin=b"other"),
            "rm -r": lambda: self.bucket.ctl("rm", "-r", os.path.dirname(remote)),
        }
        for way in self.rng.sample(list(ways), 3):
            with contextlib.suppress(*FAILURES):
                ways[way]()
                raise AssertionError(f"{way} of the locked {name!r} has succeeded")

    def _lock(self, version):
        self.bucket.locked.add(version)
        self._try_to_destroy(version, self.key)
        self.bucket.put(self.key, self.body[::-1])
        self._try_to_destroy(version, f".s3/versions/{self.key}\x01\x01{version}")

    def s3_put_locked(self):
        until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
        self._lock(self.bucket.put(self.key, self.body, ObjectLockMode="COMPLIANCE",
                                   ObjectLockRetainUntilDate=until))

    def mount_write_and_hold(self):
        self.mount_write()
        version = list(self.bucket.kept[self.key])[-1]
        self.s3.put_object_legal_hold(Bucket=BUCKET, Key=self.key, VersionId=version,
                                      LegalHold={"Status": "ON"})
        self._lock(version)

    def mount_write(self):
        os.makedirs(os.path.dirname(self.path), exist_ok=True)
        write(self.path, self.body)
        self.bucket.note(self.key, self.body)

    def mount_edit(self):
        """Another open file keeps what the mount has cached of the first edit."""
        with open(self.path, "rb"):
            for body in self.body, self.body[::-1]:
                _, before = self.bucket.get(self.key)
                write(self.path, body, "conv=nocreat,notrunc")
                self.bucket.note(self.key, body + before[len(body):])

    def mount_append(self):
        _, before = self.bucket.get(self.key)
        write(self.path, self.body, "conv=notrunc", "oflag=append")
        self.bucket.note(self.key, before + self.body)

    def mount_truncate(self):
        _, before = self.bucket.get(self.key)
        os.truncate(self.path, len(before) // 2 + 1)
        self.bucket.note(self.key, (before + b"\0")[:len(before) // 2 + 1])

    def mount_rename(self):
        _, before = self.bucket.get(self.other)
        os.rename(f"{self.bucket.dir}/{self.other}", self.path)
        self.bucket.note(self.key, before)

    def mount_remove(self):
        os.unlink(self.path)

    def gfsctl_put(self):
        self.bucket.ctl("put", "--force", "-", self.remote, stdin=self.body)
        self.bucket.note(self.key, self.body)

    def gfsctl_truncate(self):
        _, before = self.bucket.get(self.key)
        self.bucket.ctl("truncate", len(before) + 1, self.remote)
        self.bucket.note(self.key, before + b"\0")

    def gfsctl_remove_tree(self):
        self.bucket.ctl("rm", "-r", os.path.dirname(self.remote))


CHANGES = [name for name in vars(Change) if not name.startswith("_")]


def work(bucket, locks, seed, is_over):
    rng = random.Random(seed)
    while not is_over.is_set():
        number = rng.randrange(len(GROUPS))
        name = rng.choice(CHANGES + ["s3_put"] * 2)
        with locks[number], contextlib.suppress(*FAILURES):
            getattr(Change(bucket, rng, GROUPS[number]), name)()
            bucket.done.append(name)


def test_acknowledged_versions_survive_kills(make_cluster, make_site, make_mount):
    # After a crash of the mount's daemon, some calls wait as long as this.
    cluster = make_cluster(master_options=["--session-timeout-ms", "4000"])
    site = make_site(cluster).start()
    mount = make_mount(cluster)
    bucket = Bucket(site, mount)
    rng = random.Random(SEED)
    locks = [threading.Lock() for _ in GROUPS]
    is_over = threading.Event()

    def restart(daemon):
        daemon.kill()
        daemon.start()

    kills = [lambda: restart(site.gateway), lambda: restart(cluster.master),
             lambda: restart(rng.choice(cluster.servers)), lambda: crash(mount)]
    with ThreadPoolExecutor(WORKERS) as pool:
        runs = [pool.submit(work, bucket, locks, rng.random(), is_over) for _ in range(WORKERS)]

        def wait_for(condition, what):
            wait_until(lambda: condition() or any(run.done() for run in runs), what, 60)

        try:
            for _ in range(ROUNDS):
                for kill in rng.sample(kills, len(kills)):
                    kill()
                    enough = len(bucket.done) + CHANGES_BETWEEN_KILLS
                    wait_for(lambda: len(bucket.done) >= enough, "changes succeed again")
            wait_for(lambda: set(bucket.done) == set(CHANGES), "each kind of change has succeeded")
        finally:
            is_over.set()
    for run in runs:
        run.result()
    cluster.wait_servers_up(len(cluster.servers))
    bucket.check()


def test_a_version_keeps_its_id_when_its_mount_is_lost(make_cluster, make_site, make_mount):
    cluster = make_cluster(master_options=["--session-timeout-ms", "4000"])
    site = make_site(cluster).start()
    mount = make_mount(cluster)
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="logs")
    set_versioning(s3, "logs", "Enabled")

    def head():
        return s3.head_object(Bucket="logs", Key="log")

    with open(mount / "buckets/logs/log", "wb") as writer:
        writer.write(b"line")
        second = open(writer.name, "r+b")  # so the session still has the file open for writing
    with second:
        before = head()
        daemon = mount.daemon_pid()
        os.kill(daemon, signal.SIGSTOP)
        try:
            wait_until(lambda: head()["ETag"] != before["ETag"], "the session has expired")
        finally:
            os.kill(daemon, signal.SIGCONT)
    assert history(s3, "logs", "log") == [(before["VersionId"], b"line")]
