"""gfsctl snapshots rollback: the master puts the saved records back."""

import json
import os
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from cluster import MIB, random_bytes
from coding import chunks
from pairs import Pair, two_sides
from test_snapshots import fill, names, overwrite
from test_snapshots_features import group  # noqa: F401
from waiting import wait_until


def handles(cluster, path):
    return [chunk["handle"] for chunk in chunks(cluster, path)]


def inode(cluster, path):
    return cluster.json("stat", path)["inode"]


def roll_back(cluster, path="/d", name="s"):
    """Also checks that nothing differs afterwards."""
    done = cluster.json("snapshots", "rollback", path, name)
    assert path + "/" not in cluster.ok("snapshots", "rollback", "--dry-run", path, name).text
    return done


def test_inodes_and_chunks_come_back_while_no_chunkserver_runs(cluster):
    files = "moved", "trashed", "freed", "cut", "sub/inner", "replaced"
    fill(cluster, *files)
    before = {name: (inode(cluster, f"/d/{name}"), handles(cluster, f"/d/{name}"))
              for name in files}
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("mv", "/d/moved", "/d/there")
    cluster.ok("rm", "/d/trashed")
    cluster.ok("rm", "-r", "--now", "/d/freed", "/d/sub")
    cluster.ok("truncate", "0", "/d/cut")
    cluster.put_bytes(b"newer", "/d/replaced", "--force")
    cluster.ok("snapshots", "create", "/d", "settled")
    for server in cluster.servers:
        server.kill()
    assert roll_back(cluster)["files"] == len(files)
    assert cluster.json("snapshots", "diff", "/d", "s") == []
    for server in cluster.servers:
        server.start()
    cluster.wait_servers_up(len(cluster.servers))
    for name in files:
        path = f"/d/{name}"
        assert (inode(cluster, path), handles(cluster, path)) == before[name]
        assert cluster.get_bytes(path) == name.encode()


def test_newer_data_outside_and_in_the_trash_stays(cluster):
    fill(cluster, "linked", "left", "removed", "sub/removed")
    cluster.ok("ln", "/d/linked", "/d/sub/twin")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("ln", "/d/linked", "/link")
    cluster.ok("mv", "/d/left", "/left")
    for path in "/link", "/left", "/d/removed", "/d/sub/removed":
        cluster.ok("truncate", "2", path)
    cluster.ok("rm", "-r", "/d/removed", "/d/sub")
    roll_back(cluster)
    assert cluster.ok("cat", "/d/linked", "/d/left", "/d/removed", "/d/sub/removed").text == (
        "linkedleftremovedsub/removed")
    assert inode(cluster, "/d/linked") == inode(cluster, "/d/sub/twin")
    for number, path in enumerate(("/d/removed", "/d/sub/removed")):
        cluster.ok("undelete", path, "--to", f"/newer{number}")
    assert cluster.ok("cat", "/link", "/left", "/newer0", "/newer1").text == "lileresu"


def test_one_directory_or_file_is_rolled_back_alone(cluster):
    fill(cluster, "f", "other", "sub/g")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "-r", "/d/sub", "/d/other")
    cluster.ok("truncate", "0", "/d/f")
    assert "roll that back" in cluster.fails("snapshots", "rollback", "/d/sub/g", "s").err
    roll_back(cluster, "/d/sub")
    assert cluster.ok("cat", "/d/f", "/d/sub/g").text == "sub/g"
    roll_back(cluster, "/d/f")
    assert cluster.get_bytes("/d/f") == b"f" and not cluster.exists("/d/other")
    assert "does not have it" in cluster.fails("snapshots", "rollback", "/d/never", "s").err
    assert len(names(cluster)) == 3


def test_a_file_does_not_return_to_a_directory_that_was_opened(cluster):
    fill(cluster, "sub/secret")
    cluster.ok("chmod", "700", "/d/sub")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "/d/sub/secret")
    cluster.ok("chmod", "755", "/d/sub")
    command = "snapshots", "rollback", "/d/sub/secret", "s"
    assert "admits more users" in cluster.fails(*command).err
    assert not cluster.exists("/d/sub/secret")
    cluster.ok(*command, "--force")
    assert cluster.exists("/d/sub/secret")


@pytest.mark.parametrize("how", ["--now", "-f"], ids=["freed", "trashed"])
def test_what_comes_back_gets_todays_goal(cluster, how):
    cluster.ok("set", "repair_grace_s", "0")
    cluster.ok("mkdir", "/d")
    cluster.ok("policy", "set", "/d", "goal=1")
    fill(cluster, "f", "cut", "sub/g")
    cluster.ok("mkdir", "/d/remade")
    cluster.put_bytes(b"h", "/d/remade/h")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("rm", "-r", how, "/d/f", "/d/sub", "/d/remade")
    cluster.ok("truncate", "0", "/d/cut")
    cluster.ok("mkdir", "/d/remade")
    cluster.ok("policy", "set", "/d", "goal=2")
    cluster.ok("policy", "set", "/d/remade", "goal=3")
    roll_back(cluster)
    wanted = {"/d/f": 2, "/d/cut": 2, "/d/sub/g": 2, "/d/remade/h": 3}
    wait_until(lambda: {path: cluster.json("stat", path)["goal"] for path in wanted} == wanted,
               "the restored files have today's goals")
    wait_until(lambda: {path: len(cluster.replicas(path)[0]) for path in wanted} == wanted,
               "they have as many replicas")


def test_newer_files_beside_a_directory_with_snapshots_go(cluster):
    fill(cluster, "sub/f")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("mkdir", "-p", "/d/new/kept")
    fill(cluster, "new/junk", "new/kept/own")
    cluster.ok("mv", "/d/sub", "/d/a")
    for path in "/d/new/kept", "/d/a":
        cluster.ok("snapshots", "create", path, "own")
    for flags in ["--dry-run"], []:
        result = cluster.ctl("snapshots", "rollback", *flags, "/d", "s")
        assert result.code == 1 and re.findall(r"(\S+): not ", result.err) == ["/d/new/kept"]
    assert sorted(cluster.ok("find", "--type", "f", "/d").lines) == ["/d/new/kept/own", "/d/sub/f"]
    assert names(cluster, "/d/sub") == ["own"]


def test_a_newer_hold_is_no_difference(cluster):
    fill(cluster, "f")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("retention", "set", "/d/f", "legal_hold=on")
    assert roll_back(cluster)["files"] == 0
    assert "hold" in cluster.fails("rm", "/d/f").err


def test_it_warns_of_what_returns_unreadable(cluster):
    fill(cluster, "good")
    cluster.put_bytes(b"old", "/d/f", "--goal", "1")
    cluster.ok("snapshot", "/d/f", "/d/sub/g")
    cluster.ok("snapshots", "create", "/d", "s")
    holder, = cluster.replicas("/d/f")[0]
    cluster.ok("rm", "-r", "/d/sub")
    fill(cluster, "sub/g")
    for path in "/d/f", "/d/good":
        cluster.put_bytes(b"readable", path, "--force")
    command = "snapshots", "rollback", "/d", "s"
    assert cluster.ok(*command, "--dry-run").err == ""
    holder.kill()
    wait_until(lambda: "/d/sub in the" in cluster.ok(*command, "--dry-run").err, "it is lost")
    for flags in ["--dry-run"], []:
        said = cluster.ok(*command, *flags).err
        assert re.findall(r"(\S+) in the snapshot: .*unreadable", said) == ["/d/f", "/d/sub"]


@pytest.mark.fuse
@pytest.mark.parametrize("is_freed", [False, True], ids=["kept", "freed"])
def test_an_archive_tells_later_bytes_from_undone_ones(cluster, mount, tmp_path, is_freed):
    def deploy(data):
        file = Path(mount.path, "d/f")
        file.write_bytes(data)
        os.utime(file, (1e9, 1e9))
        cluster.ok("mirror", "--archive", "--delete", "gfs:/d", tmp_path / "archive")
        cluster.ok("mirror", "--archive", tmp_path / "archive", f"gfs:/{data.decode()}")
        assert cluster.get_bytes(f"/{data.decode()}/f") == data

    fill(cluster)
    deploy(b"1")
    cluster.ok("snapshots", "create", "/d", "s")
    for data in b"2", b"3", b"4":
        deploy(data)
        if is_freed:
            count = cluster.json("df")["files"]
            cluster.ok("rm", "--now", "/d/f")
            wait_until(lambda count=count: cluster.json("df")["files"] < count, "it is freed")
        roll_back(cluster)
        assert cluster.json("snapshots", "diff", "/d", "s") == []


def test_paired_directories_and_those_above_keep_their_names():
    with two_sides() as sides:
        for side in sides:
            side.ok("mkdir", "-p", "/d/cur", "/d/next")
            side.ok("snapshots", "create", "/d", "s")
            side.ok("mv", "/d/cur", "/d/old")
            side.ok("mv", "/d/next", "/d/cur")
            side.ok("mkdir", "-p", "/d/new/junk")
        pairs = Pair(sides, "/d/cur/data"), Pair(sides, "/d/new/data")
        for pair in pairs:
            pair.a.put_bytes(b"data", pair / "f")
            pair.start()
        sides[1].kill_services()
        for name, value in ("replication_max_held_bytes", "1"), ("replication_max_lag_s", "1"):
            sides[0].ok("set", name, value)
        sides[0].put_bytes(b"newer", "/d/new/data/f", "--force")
        sides[0].ok("trash", "purge")
        wait_until(lambda: not sides[0].snapshots("/d/new/data"), "no snapshot protects it", 60)
        for side in sides:
            for flags in ["--dry-run"], []:
                result = side.ctl("snapshots", "rollback", *flags, "/d", "s")
                assert result.code == 1 and "/d/cur: not replaced: it or a dir" in result.err
            for pair in pairs:
                assert side.pair(pair.top) and side.exists(pair / "f")
            assert side.ok("ls", "/d/new").lines == ["data"]


# ---- buckets ----

def allow_all(bucket):
    return json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/*"}]})


def test_a_bucket_of_the_same_name_is_another_bucket(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="pay", Body=b"secret")
    site.cluster.ok("snapshots", "create", "/buckets", bucket)
    s3.delete_object(Bucket=bucket, Key="pay")
    s3.delete_bucket(Bucket=bucket)
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=allow_all(bucket))
    roll_back(site.cluster, f"/buckets/{bucket}", bucket)
    assert s3.get_object(Bucket=bucket, Key="pay")["Body"].read() == b"secret"
    with pytest.raises(ClientError, match="NoSuchBucketPolicy"):
        s3.get_bucket_policy(Bucket=bucket)


def test_objects_do_not_return_to_a_bucket_that_was_opened(site, s3, bucket):
    cluster, top = site.cluster, f"/buckets/{bucket}"
    s3.put_object(Bucket=bucket, Key="pay", Body=b"secret")
    cluster.ok("snapshots", "create", top, "s")
    s3.delete_object(Bucket=bucket, Key="pay")
    s3.put_bucket_policy(Bucket=bucket, Policy=allow_all(bucket))
    result = cluster.ctl("snapshots", "rollback", top, "s")
    assert result.code == 1 and "admits more users" in result.err
    assert not cluster.exists(f"{top}/pay")
    assert "present settings" in cluster.ok("snapshots", "rollback", "--force", top, "s").err
    assert cluster.exists(f"{top}/pay") and s3.get_bucket_policy(Bucket=bucket)


def test_a_bucket_keeps_its_settings_and_an_object_its_private_acl(site, s3, bucket):
    top, tags = f"/buckets/{bucket}", {"TagSet": [{"Key": "a", "Value": "b"}]}
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"old", ACL="public-read")["ETag"]
    site.cluster.ok("snapshots", "create", top, "s")
    s3.put_object(Bucket=bucket, Key="k", Body=b"newer", ACL="private")
    s3.put_bucket_tagging(Bucket=bucket, Tagging=tags)
    roll_back(site.cluster, top)
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags["TagSet"]
    assert s3.head_object(Bucket=bucket, Key="k")["ETag"] == etag
    assert len(s3.get_object_acl(Bucket=bucket, Key="k")["Grants"]) == 1


def test_one_prefix_of_a_versioned_bucket_keeps_its_newer_versions(site, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="a/k", Body=b"1")
    site.cluster.ok("snapshots", "create", f"/buckets/{bucket}", "s")
    newer = {key: s3.put_object(Bucket=bucket, Key=key, Body=b"2")["VersionId"]
             for key in ("a/k", "a/new")}
    roll_back(site.cluster, f"/buckets/{bucket}/a")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["a/k"]
    assert s3.get_object(Bucket=bucket, Key="a/k")["Body"].read() == b"1"
    for key, version in newer.items():
        assert s3.get_object(Bucket=bucket, Key=key, VersionId=version)["Body"].read() == b"2"


@pytest.mark.parametrize("change", [None, "rm -r TOP/a", "mv TOP/a/b TOP/a/c",
                                    "mv TOP/a/b/old TOP/a/b/moved"])
def test_newer_folders_of_a_prefix_keep_their_versions(site, s3, bucket, change):
    top = f"/buckets/{bucket}"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="a/b/old", Body=b"1")
    site.cluster.ok("snapshots", "create", top, "s")
    if change:
        site.cluster.ok(*change.replace("TOP", top).split())
    for key in "a/c/new", "a/d/e/new":
        s3.put_object(Bucket=bucket, Key=key, Body=b"2")

    def versions():
        return {(one["Key"], one["VersionId"], one["ETag"])
                for one in s3.list_object_versions(Bucket=bucket)["Versions"]}

    before = versions()
    roll_back(site.cluster, f"{top}/a")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["a/b/old"]
    assert before <= versions()


def test_a_file_in_a_versioned_bucket_keeps_its_derived_etag_and_version(site, s3, bucket):
    cluster, top = site.cluster, f"/buckets/{bucket}"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    cluster.put_bytes(b"old", f"{top}/k")
    cluster.ok("snapshots", "create", top, "s")
    before = s3.head_object(Bucket=bucket, Key="k")
    s3.delete_object(Bucket=bucket, Key="k", VersionId=before["VersionId"])
    cluster.ok("trash", "purge")
    roll_back(cluster, top)
    after = s3.head_object(Bucket=bucket, Key="k")
    assert (after["ETag"], after["VersionId"]) == (before["ETag"], before["VersionId"])


# ---- other clients ----

@pytest.mark.fuse
@pytest.mark.parametrize("options", [(), ("-o", "async")])
def test_a_mount_drops_what_it_had_cached(cluster, make_mount, options):
    top, data = Path(make_mount(cluster, *options).path) / "d", random_bytes(MIB)
    (top / "sub").mkdir(parents=True)
    for name in "f", "gone", "sub/g":
        (top / name).write_bytes(data)
    cluster.ok("snapshots", "create", "/d", "s")
    overwrite(top / "f", 5, b"newer")
    (top / "gone").unlink()
    (top / "sub").rename(top / "moved")
    (top / "new").write_bytes(b"x")
    assert (top / "f").read_bytes() != data and not (top / "gone").exists()
    roll_back(cluster)
    assert [(top / name).read_bytes() == data for name in ("f", "gone", "sub/g")] == [True] * 3
    assert sorted(os.listdir(top)) == ["f", "gone", "sub"]
    overwrite(top / "f", 5, b"later")
    assert cluster.get_bytes("/d/.snapshots/s/f") == data != (top / "f").read_bytes()


def make_large(cluster, folder):
    """A rollback of it takes many slices. Returns the number of its files."""
    tree = Path(folder, "tree")
    tree.mkdir()
    for number in range(250):
        (tree / str(number)).touch()
    cluster.ok("mkdir", "/d")
    cluster.ok("put", "-r", tree, "/d/0")
    for doubling in range(7):
        cluster.ok("snapshot", "/d", "/copy")
        cluster.ok("mv", "/copy", f"/d/{doubling + 1}")
    cluster.ok("snapshots", "create", "/d", "s")
    cluster.ok("chmod", "-R", "700", "/d")
    return 250 << 7


def test_others_see_the_tree_before_or_after(cluster, folder):
    count, done, seen = make_large(cluster, folder), threading.Event(), set()

    def watch():
        while not done.is_set():  # the first and the last that it restores
            seen.add(tuple(cluster.json("stat", path)["mode"] for path in ("/d/0/0", "/d")))

    before = cluster.json("stat", "/d")["mode"]
    with ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(watch)
        try:
            assert roll_back(cluster)["files"] == count
        finally:
            done.set()
        watcher.result()
    assert [modes for modes in seen if modes[0] != before and modes[1] == before] == []


def test_a_new_leader_finishes_it_without_its_client(group, folder):  # noqa: F811
    make_large(group, folder)
    client = group.popen("snapshots", "rollback", "/d", "s")
    wait_until(lambda: "before-rollback" in group.ok("events").text, "it has begun")
    client.kill()
    client.wait()
    group.leader().kill()
    assert "/d" not in group.ok("snapshots", "rollback", "--dry-run", "/d", "s").text
    assert len(names(group)) == 2


def test_a_long_dry_run_lists_each_file_once(cluster, folder):
    count = make_large(cluster, folder)
    lines = cluster.ok("snapshots", "rollback", "--dry-run", "/d", "s").lines
    assert len(lines) == len(set(lines)) > count and lines[-1].startswith(f"{count} files")
