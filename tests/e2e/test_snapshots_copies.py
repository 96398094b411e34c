"""Writable clones of read-only snapshots, and cp out of them."""

import os
import random
import subprocess
from pathlib import Path

import pytest

from cluster import MIB, random_bytes
from coding import chunks
from test_encryption import new_key
from test_encryption_shared import DATA, WAIT_S, holders, require_encryption, start
from test_snapshots import change_at_random, fill, overwrite, rsync
from waiting import wait_until

OLD = "/d/.snapshots/s"


def handles(cluster, path):
    return [chunk["handle"] for chunk in chunks(cluster, path)]


@pytest.mark.fuse
def test_clones_equal_their_snapshots_and_outlive_them(cluster, make_mount, folder):
    rng, top = random.Random(3), Path(make_mount(cluster).path)
    for name in "d", "outside":
        (top / name).mkdir()
    for name in "abc":
        for _ in range(80):
            change_at_random(rng, top)
        rsync(top / "d", f"{folder}/{name}", "-aHX")
        cluster.ok("snapshots", "create", "/d", name)
    for name in "abc":
        cluster.ok("snapshot", f"/d/.snapshots/{name}", f"/{name}")
    cluster.ok("snapshots", "remove", "/d", *"abc")
    cluster.ok("rm", "-r", "--now", "/d")
    cluster.master.restart()
    top = Path(make_mount(cluster).path)
    for name in "abc":
        assert rsync(top / name, f"{folder}/{name}") == ""
    cluster.ok("fsck", "/")


@pytest.mark.fuse
def test_a_clone_shares_chunks_until_either_side_is_written(cluster, mount):
    fill(cluster, "sub/gone", "sub/stays")
    cluster.ok("policy", "set", "/d", "chunk_size=1M")
    with open(mount / "d/sub/long", "wb") as file:
        for index in 0, 255, 256, 700:
            os.pwrite(file.fileno(), b"data", index * MIB)
    for number in range(600):
        os.symlink("gone", mount / f"d/sub/{number}")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "--now", "/d/sub/gone")
    cluster.ok("snapshot", f"{OLD}/sub", "/d/new")
    cluster.ok("snapshot", f"{OLD}/sub/long", "/d/")
    assert len(os.listdir(mount / "d/new")) == 603
    for name in "gone", "stays", "long":
        assert handles(cluster, f"/d/new/{name}") == handles(cluster, f"{OLD}/sub/{name}")
    assert handles(cluster, "/d/long") == handles(cluster, "/d/sub/long")
    overwrite(mount / "d/new/stays", 0, b"NEW")
    overwrite(mount / "d/sub/stays", 0, b"OWN")
    assert [cluster.get_bytes(f"{path}/stays") for path in ("/d/new", "/d/sub", f"{OLD}/sub")] == [
        b"NEW/stays", b"OWN/stays", b"sub/stays"]


def test_mistakes_leave_no_clone(cluster):
    fill(cluster, "f", "sub/g")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("mkdir", "/small")
    cluster.ok("policy", "set", "/small", "quota_files=2")
    for cause, source, target in (("read-only", "/d/f", f"{OLD}/new"),
                                  ("read-only", f"{OLD}/f", f"{OLD}/new"),
                                  ("read-only", f"{OLD}/f", "/d/.snapshots"),
                                  ("one snapshot", "/d/.snapshots", "/new"),
                                  ("no such", f"{OLD}/none", "/new"),
                                  ("exists", f"{OLD}/f", "/d/f"),
                                  ("quota", OLD, "/small/new")):
        result = cluster.ctl("snapshot", source, target)
        assert result.code != 0 and cause in result.err, result
    assert cluster.ok("ls", "/").lines == ["d", "small"] and cluster.ok("ls", "/small").lines == []


def test_a_clone_needs_the_permissions_of_the_snapshot(secure, authority):
    bob = ("--credential", authority.user("bob", "--uid", "100001"))
    secure.ok("mkdir", "-p", "/d/open", "/d/sub/deep", "/bob")
    fill(secure, "open/f", "sub/deep/secret")
    secure.ok("chown", "100001", "/bob", "/d/open", "/d/sub", "/d/sub/deep")
    secure.ok("chmod", "600", "/d/sub/deep/secret")
    secure.ok("snapshots", "create", "/d", "s")
    secure.ok("chmod", "644", "/d/sub/deep/secret")
    secure.ok(*bob, "snapshot", "/d/sub", "/bob/live")
    secure.ok(*bob, "snapshot", f"{OLD}/open", "/bob/open")
    secure.fails(*bob, "snapshot", f"{OLD}/open", "/open")
    secure.fails(*bob, "snapshot", f"{OLD}/sub/deep/secret", "/bob/secret")
    assert "may not read" in secure.ctl(*bob, "snapshot", f"{OLD}/sub", "/bob/sub").err
    secure.ok("chmod", "700", "/d")
    secure.fails(*bob, "snapshot", f"{OLD}/open", "/bob/later")
    assert secure.ok("ls", "/bob").lines == ["live", "open"]
    secure.ok("snapshot", OLD, "/whole")
    secure.fails(*bob, "cat", "/whole/open/f")


def test_a_clone_has_the_goals_of_today(cluster):
    cluster.ok("mkdir", "-p", "/d/raised", "/d/gone", "/d/plain", "/safe")
    for path in "/d", "/d/raised":
        cluster.ok("policy", "set", "--force", path, "goal=1")
    cluster.ok("policy", "set", "/d/gone", "trash_s=77")
    fill(cluster, "own", "raised/f", "plain/f")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "-r", "--now", "/d/gone", "/d/raised/f")
    cluster.ok("policy", "set", "/d/raised", "goal=2")
    cluster.ok("setgoal", "3", "/d/own")
    cluster.ok("snapshot", OLD, "/new")
    cluster.ok("snapshot", f"{OLD}/plain", "/safe/plain")
    goals = {"/new/own": 3, "/new/raised": 2, "/new/raised/f": 2, "/new/plain/f": 1,
             "/safe/plain/f": 3}
    assert {path: cluster.json("stat", path)["goal"] for path in goals} == goals
    assert "77" in cluster.ok("--json", "policy", "explain", "/new/gone").text
    cluster.wait_replicas_ok("/new/raised/f", 2)


@pytest.mark.parametrize("encrypted", ["/plain", "/secret"])
def test_a_clone_is_encrypted_if_its_source_or_target_is_today(make_cluster, folder, encrypted):
    cluster = start(make_cluster)
    cluster.ok("mkdir", "/plain/sub")
    cluster.ok("mv", "/plain/f", "/plain/sub/f")
    cluster.ok("snapshots", "create", "/plain", "s")
    cluster.ok("rm", "--now", "/plain/sub/f")
    encrypting = require_encryption(cluster, new_key(f"{folder}/key"), 2)
    if encrypted == "/plain":
        cluster.ok("policy", "set", "--force", "/plain", "label=encrypted")
    else:
        cluster.ok("policy", "set", "--force", "/plain/sub", "label=ssd")
    target = "/new" if encrypted == "/plain" else "/secret/new"
    cluster.ok("snapshot", "/plain/.snapshots/s/sub", target)
    wait_until(lambda: holders(cluster, f"{target}/f") == encrypting, "it has migrated", WAIT_S)
    assert cluster.get_bytes(f"{target}/f") == DATA


def test_the_clone_of_a_bucket_that_was_public_is_not(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"old")
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    site.cluster.ok("snapshots", "create", f"/buckets/{bucket}", "s")
    s3.put_bucket_acl(Bucket=bucket, ACL="private")
    site.cluster.ok("snapshot", f"/buckets/{bucket}/.snapshots/s", f"/buckets/{bucket}-old")
    assert s3.get_object(Bucket=f"{bucket}-old", Key="key")["Body"].read() == b"old"
    block = s3.get_public_access_block(Bucket=f"{bucket}-old")["PublicAccessBlockConfiguration"]
    assert all(block.values())


@pytest.mark.fuse
def test_cp_out_of_a_snapshot_shares_chunks(cluster, mount):
    fill(cluster)
    cluster.ok("policy", "set", "/d", "chunk_size=1M")
    data = random_bytes(3 * MIB + 5)
    for name in "same", "changed", "gone", "in place":
        cluster.put_bytes(data, f"/d/{name}")
    cluster.ok("snapshots", "create", "/d", "s")
    overwrite(mount / "d/changed", MIB, b"new")
    cluster.ok("rm", "--now", "/d/gone")
    for name, copy in ("same", "a"), ("changed", "b"), ("gone", "gone"), ("in place", "in place"):
        subprocess.run(["cp", mount / f"d/.snapshots/s/{name}", mount / f"d/{copy}"], check=True)
        assert handles(cluster, f"/d/{copy}") == handles(cluster, f"{OLD}/{name}"), name
        overwrite(mount / f"d/{copy}", 0, b"x")
        assert cluster.get_bytes(f"/d/{copy}") == b"x" + data[1:]
        assert cluster.get_bytes(f"{OLD}/{name}") == data
    assert cluster.get_bytes("/d/same") == data
