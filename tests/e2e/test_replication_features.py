"""Replication together with objects, locks, codes, recovery, and machines that fail."""

import datetime
import json
import os
import random
import sqlite3
import stat
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
from botocore.exceptions import ClientError

from archives import gfs
from cluster import MIB, random_bytes
from pairs import WAIT_S, Pair, Side, assert_equal, two_sides
from test_replication import pair  # noqa: F401
from test_snapshots import overwrite
from waiting import pause, wait_until

pytestmark = pytest.mark.fuse
# flake8: noqa: F811
INSERT = """import sqlite3, sys
with sqlite3.connect(sys.argv[1]) as db: db.execute("insert into t values (randomblob(20000))")"""


@pytest.fixture(scope="module")
def sides():
    with two_sides(servers=2) as both:
        yield both


def gateways(pair):
    pair.a.ok("chmod", "1777", pair.top)
    key = pair.a.json("s3", "key", "add", "ann", "--uid", "1000", "--directory", pair.top)
    pair.start()
    return {side: side.s3(pair.top, key) for side in (pair.a, pair.b)}, key


def versions(s3):
    pages = s3.get_paginator("list_object_versions").paginate(Bucket="bucket")
    return [(one["Key"], one["VersionId"], one.get("ETag"), one["IsLatest"])
            for page in pages for one in page.get("Versions", []) + page.get("DeleteMarkers", [])]


def lock_of(mode):
    return {"ObjectLockMode": mode,
            "ObjectLockRetainUntilDate": datetime.datetime.now() + datetime.timedelta(2)}


def change_object(rng, s3, **lock):
    key, known = rng.choice(["k", "a/k", "a/b/k"]), versions(s3)
    if known and rng.random() < 0.4:
        key, version, *_ = rng.choice(known)
        with suppress(*[ClientError] if lock else []):
            s3.delete_object(Bucket="bucket", Key=key, VersionId=version,
                             **{"BypassGovernanceRetention": True} if lock else {})
    elif rng.random() < 0.3:
        s3.delete_object(Bucket="bucket", Key=key)
    else:
        s3.put_object(Bucket="bucket", Key=key, Body=rng.randbytes(99), **rng.choice([lock, {}]))


@pytest.mark.parametrize("mode", ["GOVERNANCE", "COMPLIANCE"])
def test_versions_locks_and_keys_come_along(pair, mode):
    s3, key = gateways(pair)
    rng = random.Random(mode + os.environ.get("SEED", ""))
    lock = lock_of(mode)
    s3[pair.a].create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    s3[pair.a].put_object(Bucket="bucket", Key="locked", Body=b"data", **lock)
    pair.a.put_bytes(b"a plain file", pair / "bucket/plain")
    marker = pair.sync() and s3[pair.a].delete_object(Bucket="bucket", Key="locked")["VersionId"]
    pair.sync()
    s3[pair.a].delete_object(Bucket="bucket", Key="locked", VersionId=marker)
    pair.sync()
    assert s3[pair.b].get_object(Bucket="bucket", Key="locked")["ObjectLockMode"] == mode
    for turn in range(int(os.environ.get("TURNS", "8"))):
        for _ in range(rng.randrange(1, 9)):
            change_object(rng, s3[pair.a], **lock)
        if turn % 8 == 4:
            pair.switch(is_planned=True)
        pair.sync()
        assert versions(s3[pair.b]) == versions(s3[pair.a])
        assert pair.b.pair(pair.top)["locked_names"] == 0
    for change in s3[pair.b].put_object, s3[pair.b].delete_object:
        with pytest.raises(ClientError, match="read-only standby"):
            change(Bucket="bucket", Key="k")
    with pytest.raises(ClientError, match="read-only standby"):
        s3[pair.b].delete_object(Bucket="bucket", Key=versions(s3[pair.b])[0][0],
                                 VersionId=versions(s3[pair.b])[0][1])
    pair.a.ok("s3", "key", "rm", key["access_key"])
    assert key["access_key"] not in pair.sync().b.ok("s3", "key", "ls").text


@pytest.mark.parametrize("name", ["bucket", "bucket/a"])
def test_a_standby_can_be_a_versioned_bucket_or_a_folder_in_one(sides, name):
    pair = Pair(sides)
    clients = []
    for side in sides:
        side.ok("mkdir", "-p", pair.top)
        side.ok("chmod", "1777", pair.top)
        key = side.json("s3", "key", "add", "ann", "--uid", "1000", "--directory", pair.top)
        clients.append(side.s3(pair.top, key))
        clients[-1].create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    pair.top = pair / name
    try:
        clients[0].put_object(Bucket="bucket", Key="a/k", Body=b"first")
        pair.a.ok("chmod", "755", os.path.dirname(pair.top))
        pair.start("--force")
        clients[0].put_object(Bucket="bucket", Key="a/k", Body=b"second")
        pair.sync()
        assert clients[1].get_object(Bucket="bucket", Key="a/k")["Body"].read() == b"second"
    finally:
        pair.end()


def test_locked_files_follow_what_the_primary_allows(pair):
    def hold(name, state):
        pair.a.ok("retention", "set", pair / name, f"legal_hold={state}")

    def locks(side):
        return [side.ok("retention", "get", pair / name).text for name in ("a", "worm/f")]

    top = pair.a.files(pair.top)
    (top / "worm").mkdir()
    pair.a.ok("policy", "set", "--force", pair / "worm", "retain_s=1h", "retain_mode=compliance")
    for name in "z", "one":
        (top / name).write_text(name)
    os.link(top / "one", top / "two")
    hold("z", "on"), hold("one", "on")
    pair.start()
    with open(top / "worm/f.tmp", "wb", 0) as file:
        file.write(b"data")
        pair.sync()
    wait_until(lambda: "until" in pair.b.ok("retention", "get", pair / "worm/f.tmp").text,
               "it is locked", WAIT_S)
    pair.b.kill_services()
    os.utime(top / "worm/f.tmp", (1, 1))
    (top / "worm/f.tmp").rename(top / "worm/f")
    hold("z", "off"), hold("one", "off")
    pair.a.ok("mv", pair / "z", pair / "a")
    pair.a.ok("rm", pair / "one", pair / "two")
    hold("a", "on")
    pair.b.serve()
    pair.check()
    assert locks(pair.a) == locks(pair.b)


def test_a_link_without_a_target_holds_nothing_up(pair):
    with gfs.connect(pair.a.master.addr, credential=pair.a.admin) as fs:
        fs.write(pair / "link", b"", permissions=stat.S_IFLNK | 0o777)
    pair.a.put_bytes(b"data", pair / "file")
    pair.start()
    pair.a.ok("mv", pair / "link", pair / "moved")
    assert os.listdir(pair.sync().b.files(pair.top)) == ["file"]


def test_lifecycle_rules_apply_only_after_a_promotion(pair):
    s3, key = gateways(pair)
    s3[pair.a].create_bucket(Bucket="bucket")
    s3[pair.a].put_object(Bucket="bucket", Key="k", Body=b"data")
    s3[pair.a].put_bucket_lifecycle_configuration(Bucket="bucket", LifecycleConfiguration={
        "Rules": [{"Status": "Enabled", "Prefix": "", "Expiration": {"Days": 1}}]})
    b = pair.sync().b
    b.gateways.pop().kill()
    b.s3(pair.top, key, "--lifecycle-interval-ms", "200", "--lifecycle-day-ms", "1")
    wait_until(lambda: b.gateways[-1].metric("gfs_s3_lifecycle_scans_total") > 1, "a scan", WAIT_S)
    assert b.exists(pair / "bucket/k")
    pair.switch(is_planned=True)
    wait_until(lambda: not b.exists(pair / "bucket/k"), "it expires", WAIT_S)


def test_an_unsent_locked_file_stays_and_does_not_stop_the_rest(pair):
    pair.start().switch(is_planned=False)
    for name in "both", "only":
        pair.b.put_bytes(b"unsent", pair / name)
        pair.b.ok("retention", "set", pair / name, "mode=compliance", "for=1h")
    pair.b.ok("replication", "demote", pair.top)
    for name in "both", "other":
        pair.a.put_bytes(b"new", pair / name)
    assert pair.sync().b.ok("cat", pair / "both", pair / "other").text == "unsentnew"
    assert "2 names kept by a retention" in pair.sync().b.ok("replication").text
    wait_until(lambda: pair / "both" in pair.a.pair(pair.top)["error"], "it is named", WAIT_S)
    assert all("without some files" in side.ctl("status").text for side in (pair.a, pair.b))
    pair.a.ok("replication", "demote", pair.top)
    assert "give them up" in pair.b.ctl("replication", "promote", pair.top).err
    pair.switch(is_planned=False)
    wait_until(lambda: pair.b.exists(pair / "only"), "the locked file is sent too", WAIT_S)
    pair.check()


@pytest.mark.parametrize("is_locked", [False, True])
def test_a_version_stays_readable_while_the_next_one_arrives(pair, is_locked):
    s3, _ = gateways(pair)
    where = {"Bucket": "bucket", "Key": "a/k"}
    s3[pair.a].create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    first = s3[pair.a].put_object(**where, Body=b"1", **lock_of("COMPLIANCE") if is_locked else {})
    pair.sync().b.kill_services()
    pair.b.ok("set", "replication_bytes_per_s", "1K")
    s3[pair.a].put_object(**where, Body=b"2")
    s3[pair.a].put_object(Bucket="bucket", Key="z", Body=bytes(MIB))
    pair.b.serve()
    wait_until(lambda: pair.b.ctl("cat", pair / "bucket/a/k").out == b"2", "it is new", WAIT_S)
    assert s3[pair.b].get_object(**where, VersionId=first["VersionId"])["Body"].read() == b"1"
    assert "standby" in pair.b.fails("s3", "key", "add", "bob", "--uid", "1001", "--directory",
                                     pair.top).err
    pair.b.ok("unset", "replication_bytes_per_s")
    assert versions(s3[pair.sync().b]) == versions(s3[pair.a])


def test_a_whole_cluster_with_a_code_of_its_own_and_a_lost_file():
    with two_sides(servers=3) as (a, b):
        a.token("ann", "--uid", "4321")
        a.ok("policy", "set", "/", "quota_bytes=5M", "goal=1")
        a.put_bytes(random_bytes(3 * MIB), "/f")
        whole = Pair((a, b), "/").start()
        b.ok("policy", "set", "--force", "/", "code=2+1")
        overwrite(a.files("/f"), MIB, b"new")
        a.ok("chown", "ann", "/f")
        whole.check()
        assert "ann" in b.ok("ls", "-l", "/").text
        assert all(word in b.ok("policy", "get", "/").text for word in ("2+1", "quota_bytes"))

        b.ok("policy", "set", "--force", "/", "code=none")
        b.kill_services()
        a.put_bytes(b"data", "/lost")
        a.ok("snapshots", "create", "/")  # ends its lease
        [[holder]] = a.replicas("/lost")
        holder.kill()
        b.serve("--timeout", "3")
        wait_until(lambda: "/lost" in a.pair("/")["error"], "the primary hears why", WAIT_S)
        a.ok("rm", "/lost")
        assert whole.sync().b.ok("ls", "/").lines == ["f"]

        a.put_bytes(b"again", "/g")
        [[holder]] = whole.sync().b.replicas("/g")
        a.ok("rm", "/f")
        whole.sync()
        holder.kill()
        wait_until(lambda: set(b.replicas("/g")[0]) - {holder}, "it is copied again", WAIT_S)
        assert b.get_bytes("/g") == b"again"

        whole.end()
        a.token("carl", "--uid", "5000")
        b.token("dora", "--uid", "5000")
        refused = a.ctl("replication", "start", "/", b.json("replication", "token", "/d")["token"])
        assert "dora of the standby would get the files of carl" in refused.err and not a.pair("/")


def git(top, *args):
    return subprocess.check_output(["git", "-C", top / "git", "-c", "core.fsync=all", "-c",
                                    "user.name=t", "-c", "user.email=t@example.org", "-c",
                                    "gc.auto=0", *args], text=True)


def counts(top, s3):
    """Of rows, commits and versions, which `work` raises in this order."""
    for lock in top.glob("git/.git/**/*.lock"):
        lock.unlink()
    git(top, "fsck", "--strict", "--no-dangling")
    with closing(sqlite3.connect(top / "db")) as db:
        assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
        [(rows,)] = db.execute("select count(*) from t")
    return [rows, int(git(top, "rev-list", "--count", "--all")), len(versions(s3))]


def work(top, s3, have, stop):
    """In other processes: with a file open here, no master could be started while it is down."""
    while not stop.is_set():
        turn = have.index(min(have))
        if turn == 0:
            subprocess.check_call([sys.executable, "-Sc", INSERT, top / "db"])
        elif turn == 1:
            subprocess.check_call(["sh", "-c", f'echo {have[1]} >"$0"', top / "git/file"])
            git(top, "add", "file")
            git(top, "commit", "-qm", "more")
        else:
            s3.put_object(Bucket="bucket", Key=f"k{have[2] % 3}", Body=str(have))
        have[turn] += 1


@pytest.mark.parametrize("seed", range(int(os.environ.get("KILLS", "4")) // 4))
def test_a_promoted_standby_shows_one_moment_after_any_kill(pair, seed):
    s3, _ = gateways(pair)
    rng, top = random.Random(seed), pair.a.files(pair.top)
    s3[pair.a].create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    (top / "git").mkdir()
    git(top, "init", "-q")
    with closing(sqlite3.connect(top / "db")) as db:
        db.execute("create table t (x)")
    have = [0, 0, 0]
    for _ in range(4):
        pair.sync()
        least, stop = list(have), threading.Event()
        with ThreadPoolExecutor(1) as pool:
            job = pool.submit(work, pair.a.files(pair.top), s3[pair.a], have, stop)
            try:
                pause(rng.uniform(0, 1))
                rng.choice([pair.b.masters[0], pair.b.servers[0], pair.a.masters[0]]).restart()
                pause(rng.uniform(0, 1))
                pair.b.kill_services()
                pair.switch(is_planned=False)
            finally:
                stop.set()
            job.result()
        common, = pair.a.snapshots(pair.top, "replication-")
        top = pair.a.files(pair.top)
        with pair.b.private_files(common) as shown:
            assert_equal(shown, top)
        assert {one[:3] for one in versions(s3[pair.a])} <= {one[:3] for one in versions(s3[pair.b])}
        have = counts(top, s3[pair.a])
        assert have >= least and have[0] >= have[1] >= have[2] >= have[0] - 1
        pair.a.serve()
        pair.b.ok("replication", "demote", pair.top)
    pair.check()
    assert versions(s3[pair.a]) == versions(s3[pair.b])


def test_promote_refuses_to_drop_the_last_changes_of_a_demoted_primary():
    with two_sides() as (a, b):
        pair = Pair((a, b)).start()
        b.kill_services()
        a.put_bytes(b"synced", pair / "f")
        a.ok("replication", "demote", pair.top)
        wait_until(lambda: "both sides" in a.pair(pair.top)["error"], "it has called", WAIT_S)
        a.masters[0].kill()
        refusal = b.ctl("replication", "promote", pair.top)
        assert refusal.code == 1 and "have not arrived" in refusal.err
        a.masters[0].start()
        a.wait_servers_up(1)
        b.ok("replication", "promote", pair.top)
        assert b.get_bytes(pair / "f") == b"synced"


def test_fsck_names_the_snapshot_or_the_trash_that_has_a_lost_chunk(tmp_path):
    side = Side(str(tmp_path))
    try:
        side.start().ok("upgrade", "finish")
        side.ok("mkdir", "/d")
        side.ok("policy", "set", "/", "trash_s=1d")
        for path in "/d/f", "/g":
            side.put_bytes(b"data", path)
        side.ok("snapshots", "create", "/d", "old")
        side.ok("rm", "/d/f", "/g")
        side.servers[0].kill()
        wait_until(lambda: "2 chunks without" in side.ctl("status").text, "they are lost", WAIT_S)
        found = json.loads(side.fails("--json", "fsck").text)
        assert found["files"] == 0
        assert sorted(sorted(chunk["paths"]) for chunk in found["lost"]) == [
            ["(trash)"], ["(trash)", "/d/.snapshots/old"]]
    finally:
        side.kill_all()
