"""Read-only snapshots together with recovery, codes, retention, versions and archives."""

import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from cluster import MIB, random_bytes
from coding import chunks, part_servers, put_coded
from masters import GroupCluster, in_use
from test_backup import backup_file, ended_well
from test_rebuild import lose_master, rebuild, wait_told
from test_snapshots import change_at_random, fill, names, overwrite, rsync


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group"), servers=3))


def take_and_change(cluster):
    fill(cluster, "gone", "cut", "sub/later")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "--now", "/d/gone")
    cluster.ok("truncate", "1", "/d/cut")
    cluster.ok("mv", "/d/sub", "/outside")


def check_kept(cluster):
    cluster.ok("truncate", "1", "/outside/later")
    assert cluster.ok("ls", "/").lines == ["d", "outside"]
    assert names(cluster) == ["s"]
    for name in "gone", "cut", "sub/later":
        assert cluster.get_bytes(f"/d/.snapshots/s/{name}") == name.encode()


def test_a_new_leader_has_the_snapshots(group):
    take_and_change(group)
    group.wait_leader().kill()
    check_kept(group)


def test_a_backup_has_the_snapshots(cluster):
    take_and_change(cluster)
    name = backup_file(cluster)
    lose_master(cluster)
    ended_well("--data", cluster.master.data, "--restore", name)
    cluster.master.start()
    cluster.wait_servers_up(3)
    check_kept(cluster)


def test_a_rebuild_finds_the_snapshots(cluster):
    take_and_change(cluster)
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    check_kept(cluster)


def test_an_archive_has_the_present_files(cluster, folder):
    take_and_change(cluster)
    cluster.ok("mirror", "--archive", "gfs:/d", f"{folder}/archive")
    assert Path(folder, "archive/cut").read_text() == "c"
    assert not Path(folder, "archive/.snapshots").exists()
    check_kept(cluster)


@pytest.mark.fuse
def test_a_coded_file_is_overwritten_and_loses_two_parts(coded, make_mount):
    data = random_bytes(MIB)
    put_coded(coded, data, "/coded/f")
    servers = part_servers(coded, chunks(coded, "/coded/f")[0])
    coded.ok("snapshots", "create", "/coded", "s")
    overwrite(make_mount(coded) / "coded/f", 0, b"new")
    assert coded.get_bytes("/coded/f") == b"new" + data[3:]
    coded.ok("rm", "--now", "/coded/f")
    for server in servers[:2]:
        server.kill()
    assert coded.get_bytes("/coded/.snapshots/s/f") == data


def test_a_rollback_keeps_locked_files(cluster):
    fill(cluster, "cut", "gone")
    cluster.ok("snapshots", "create", "/d", "s")
    fill(cluster, "new", "unlocked")
    cluster.ok("mkdir", "/d/nested")
    cluster.ok("snapshots", "create", "/d/nested")
    cluster.ok("truncate", "1", "/d/cut")
    cluster.ok("rm", "/d/gone")
    for name in "cut", "new":
        cluster.ok("retention", "set", f"/d/{name}", "mode=governance", "for=1h")
    result = cluster.ctl("snapshots", "rollback", "/d", "s")
    assert result.code == 1 and "retention" in result.err
    assert cluster.ok("cat", "/d/cut", "/d/gone", "/d/new").text == "cgonenew"
    assert "/d/nested: not removed" in result.err and not cluster.exists("/d/unlocked")
    assert cluster.ok("ls", "/").lines == ["d"]


def test_a_rollback_names_each_locked_file_that_it_leaves(cluster):
    fill(cluster, "old")
    cluster.ok("snapshots", "create", "/d", "s")
    fill(cluster, "a", "b", "sub/c")
    cluster.ok("retention", "set", "-R", "/d/sub", "for=1h")
    for name in "ab":
        cluster.ok("retention", "set", f"/d/{name}", "for=1h")
    warnings = cluster.ctl("snapshots", "rollback", "/d", "s").err.splitlines()
    assert sorted(line.split()[-1] for line in warnings if "protected" in line) == [
        "/d/a", "/d/b", "/d/sub/c"]


def test_a_dry_rollback_lists_no_locked_file_as_removed(cluster):
    fill(cluster, "old")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("mkdir", "/d/new")
    fill(cluster, "held", "new/locked", "new/free")
    cluster.ok("retention", "set", "/d/held", "legal_hold=on")
    cluster.ok("retention", "set", "/d/new/locked", "for=1h")
    dry = cluster.ctl("snapshots", "rollback", "--dry-run", "/d", "s")
    assert [line.split()[-1] for line in dry.lines if "/d/" in line] == ["/d/new/free"]
    assert "/d/held" in dry.err and "/d/new/locked" in dry.err


def test_a_bucket_gets_its_versions_back(site, s3, bucket):
    def versions():
        return [(one["Key"], one["VersionId"], one["ETag"], one["IsLatest"])
                for one in s3.list_object_versions(Bucket=bucket)["Versions"]]

    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first, _ = (s3.put_object(Bucket=bucket, Key="a/k", Body=body)["VersionId"] for body in "12")
    before = versions()
    site.cluster.ok("snapshots", "create", "/", "s")
    s3.delete_object(Bucket=bucket, Key="a/k", VersionId=first)
    for key in "a/k", "new":
        s3.put_object(Bucket=bucket, Key=key, Body="3")
    site.cluster.ok("snapshots", "rollback", "/", "s")
    assert versions() == before
    assert s3.get_object(Bucket=bucket, Key="a/k", VersionId=first)["Body"].read() == b"1"


def test_s3_cannot_change_or_remove_snapshots(site, s3, bucket):
    site.cluster.ok("mkdir", f"/buckets/{bucket}/d")
    site.cluster.ok("snapshots", "create", f"/buckets/{bucket}/d", "s")
    for key in "d/.snapshots", "d/.snapshots/s/k":
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.put_object(Bucket=bucket, Key=key)
    with pytest.raises(ClientError, match="BucketNotEmpty.*snapshots"):
        s3.delete_bucket(Bucket=bucket)


@pytest.mark.fuse
def test_busy_writers_among_many_leases_change_no_snapshot(make_cluster, make_mount, tmp_path):
    def write(name):
        with open(mount / f"d/{name}", "r+b", 0) as file:
            while not is_over.is_set():
                os.pwrite(file.fileno(), os.urandom(8), 0)
                os.fsync(file.fileno())

    def read(snapshot):
        return cluster.ok("cat", *(f"/d/.snapshots/{snapshot}/{name}" for name in busy)).out

    cluster = make_cluster(master_options=["--lease-ms", "8000"])
    busy, is_over, first = "abcdefgh", threading.Event(), []
    fill(cluster, *busy)
    mount = make_mount(cluster)
    for number in range(400):
        (tmp_path / str(number)).write_text("it has a lease")
    # A large tree gets a snapshot only once the master relies on its table of leases.
    cluster.ok("touch", "/large")
    cluster.ok("truncate", "65G", "/large")
    cluster.ok("snapshots", "create", "/")
    cluster.ok("put", "-r", tmp_path, "/other")
    with ThreadPoolExecutor(len(busy)) as pool:
        writers = pool.map(write, busy)
        try:
            for snapshot in range(10):
                cluster.ok("snapshots", "create", "/d", snapshot)
                first.append(read(snapshot))
        finally:
            is_over.set()
        list(writers)
    assert [read(snapshot) for snapshot in range(10)] == first


@pytest.mark.fuse
def test_an_incremental_archive_equals_its_source_after_random_changes(cluster, mount, folder):
    rng, top, archive = random.Random(1), Path(mount.path), Path(folder, "archive")
    command = ["mirror", "--archive", "--delete", "--incremental", "gfs:/d", archive]
    fill(cluster, "first")
    (top / "outside").mkdir()
    for turn in range(int(os.environ.get("TURNS", "8"))):
        for _ in range(25):
            change_at_random(rng, top)
        (top / "d/turn").write_text(str(turn))
        cluster.ok(*command)
        cluster.ok("mirror", "--archive", archive, "gfs:/restored")
        assert rsync(top / "d", top / "restored") == ""
        cluster.ok("rm", "-r", "/restored")
        assert rsync(top / "d", archive, "-rlcni").count("\n") == \
            1 + len(list(archive.glob(".gfs-archive/**/*")))
        assert all(data.stat().st_nlink > 1 for data in archive.glob(".gfs-archive/data/*/*"))
    assert cluster.json(*command, "--checksum")["unchanged"] > 0
    cluster.ok(*command, "--dry-run")
    assert cluster.json(*command)["unchanged"] == 0 and len(names(cluster)) == 1
