"""Moves, copies and replacements lower neither a goal nor the requirement of encrypted disks."""

import os

import pytest

from cluster import MIB, random_bytes
from coding import DIR, make_coded, put_coded, wait_coded
from test_python import gfs
from waiting import wait_until

DATA = random_bytes(MIB)
WAIT_S = 120


def goal(cluster, path):
    return cluster.json("stat", path)["goal"]


def survives(cluster, path):
    return int(cluster.json("why", path)["facts"]["survives"].split()[0])


def start(make_cluster):
    cluster = make_cluster(servers=3, master_options=["--repair-grace-s", "0"])
    cluster.ok("mkdir", "-p", "/scratch/tree/deep", "/scratch/tree/own")
    cluster.ok("policy", "set", "/scratch", "goal=1")
    cluster.ok("policy", "set", "/scratch/tree/own", "goal=1")
    for name in ("f", "tree/deep/f", "tree/own/f"):
        cluster.put_bytes(b"x", f"/scratch/{name}")
    return cluster


def test_a_file_that_is_undeleted_elsewhere_gets_the_goal_there(make_cluster):
    cluster = start(make_cluster)
    cluster.ok("rm", "/scratch/f")
    cluster.ok("undelete", "/scratch/f", "--to", "/f")
    assert goal(cluster, "/f") == 3


@pytest.mark.parametrize("command", ["mv", "cp", "ln", "snapshot"])
def test_a_file_gets_the_goal_of_its_new_directory(make_cluster, command):
    cluster = start(make_cluster)
    cluster.ok(command, "/scratch/f", "/f")
    assert goal(cluster, "/f") == 3
    wait_until(lambda: survives(cluster, "/f") == 2, "it has its replicas", WAIT_S)
    cluster.ok("setgoal", "2", "/f")
    cluster.ok("mkdir", "/same")
    cluster.ok("mv", "/f", "/same/")
    assert goal(cluster, "/same/f") == 2


@pytest.mark.parametrize("command", ["mv", "snapshot"])
def test_a_tree_gets_it_too_though_the_master_is_killed(make_cluster, command):
    cluster = start(make_cluster)
    cluster.ok(command, "/scratch/tree", "/tree")
    cluster.master.kill()
    cluster.master.start()
    wait_until(lambda: goal(cluster, "/tree/deep/f") == 3, "its goal has risen", WAIT_S)
    assert goal(cluster, "/tree/own/f") == 1


def upload(fs, path):
    with fs.atomic(path, "wb") as file:
        file.write(b"new")


def edit(fs, path):
    upload(fs, "/temporary")
    fs.rename("/temporary", path)


def encrypting(make_cluster, tmp_path):
    key = tmp_path / "key"
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    for _ in range(2):
        cluster.add_server("--data-key", key)
    cluster.wait_servers_up(3)
    cluster.ok("mkdir", "/secret")
    cluster.put_bytes(b"older", "/secret/older")
    cluster.ok("policy", "set", "/secret", "label=encrypted")
    cluster.put_bytes(b"old", "/secret/f", "--goal", "2")
    return cluster


def is_encrypted(cluster, path):
    """A copy of such a file is announced to lose the requirement."""
    cluster.ok("mkdir", "/probe")
    cluster.ok("snapshot", path, "/probe/f")
    said = cluster.ok("mirror", "gfs:/probe", os.path.join(cluster.folder, "probe")).err
    cluster.ok("rm", "-r", "/probe")
    return "encrypted disks" in said


@pytest.mark.parametrize("replace", [upload, edit])
def test_a_replacement_keeps_goal_and_encryption(make_cluster, tmp_path, replace):
    cluster = encrypting(make_cluster, tmp_path)
    cluster.ok("mv", "/secret/f", "/f")
    with gfs.connect(cluster.master.addr) as fs:
        replace(fs, "/f")
        upload(fs, "/other")
    assert cluster.get_bytes("/f") == b"new" and goal(cluster, "/f") == 2
    assert is_encrypted(cluster, "/f") and not is_encrypted(cluster, "/other")


def test_copies_keep_the_requirement_of_encrypted_disks(make_cluster, tmp_path):
    cluster = encrypting(make_cluster, tmp_path)
    cluster.ok("cp", "/secret/f", "/f")
    cluster.ok("cp", "-r", "/secret", "/tree")
    assert goal(cluster, "/f") == goal(cluster, "/tree/f") == 2
    (tmp_path / "new").write_bytes(b"new")
    cluster.ok("put", "-f", "--resume", tmp_path / "new", "/tree/f")
    assert all(is_encrypted(cluster, path) for path in ("/f", "/tree/f", "/tree/older"))
    plain = make_cluster(servers=2, master_options=["--goal", "1"])
    mirror = ["mirror", "gfs:/secret", f"gfs://{plain.master.addr}/secret"]
    refused = cluster.ctl(*mirror)
    assert refused.code == 1 and refused.err.count("too few chunkservers encrypt") == 2
    assert "add --unencrypted" in refused.err
    cluster.ok(*mirror, "--unencrypted")
    assert plain.get_bytes("/secret/f") == b"old"
    cluster.ok("mv", "/secret/older", "/older")
    cluster.ok("mkdir", "-p", "/secret/dir/below")
    cluster.ok("mv", "/secret/dir", "/dir")
    assert is_encrypted(cluster, "/older")
    assert "encrypted" in cluster.ok("policy", "get", "/dir").text


def test_archives_keep_and_respect_encryption(make_cluster, tmp_path):
    cluster = encrypting(make_cluster, tmp_path)
    cluster.ok("mirror", "--archive", "--unencrypted", "gfs:/secret", tmp_path / "plain")
    cluster.ok("rm", "/secret/f")
    assert "--unencrypted" in cluster.fails("mirror", "--archive", "gfs:/secret",
                                            tmp_path / "refused").err

    cluster.ok("mkdir", "/live")
    cluster.put_bytes(b"x", "/live/f")
    cluster.ok("mirror", "--archive", "gfs:/live", tmp_path / "live")
    cluster.ok("setgoal", "-R", "2", "/live")
    cluster.ok("policy", "set", "/live", "label=encrypted")
    for options in (["--dry-run"], []):
        done = cluster.ok("mirror", "--archive", "--force", *options, tmp_path / "live",
                          "gfs:/live")
        assert "keeps its present goal" in done.err
    assert goal(cluster, "/live/f") == 2
    assert "encrypted" in cluster.ok("policy", "get", "/live").text


def test_a_restore_in_place_opens_nothing_and_shortens_no_retention(cluster, tmp_path):
    def state():
        return ([cluster.json("stat", path)[key] for path in paths for key in ("mode", "uid")],
                cluster.ok("policy", "get", "/live/kept").text)

    paths = "/live", "/live/closed", "/live/closed/f", "/live/given"
    cluster.ok("mkdir", "-p", "/live/closed", "/live/given/sub", "/live/kept")
    cluster.put_bytes(b"x", "/live/closed/f")
    cluster.ok("chmod", "644", "/live/closed/f")
    cluster.ok("policy", "set", "/live/kept", "retain_s=1d")
    cluster.ok("mirror", "--archive", "gfs:/live", tmp_path / "live")
    archived = state()
    cluster.ok("chmod", "700", *paths[:3])
    cluster.ok("chown", "2001", "/live/given")
    cluster.ok("policy", "set", "/live/kept", "retain_s=9d", "retain_mode=compliance", "trash_s=9d")
    changed = state()
    restore = "mirror", "--archive", "--force", tmp_path / "live", "gfs:/live"
    assert cluster.ok(*restore).err.count("keeps its present owner") == len(paths)
    assert state() == changed
    cluster.ok(*restore, "--delete")
    assert state() == (archived[0], changed[1])


def test_copies_of_a_coded_file_do_not_get_its_single_replica(make_cluster, tmp_path):
    cluster = make_coded(make_cluster, "2+2", servers=4)
    cluster.ok("policy", "set", DIR, "goal=1")
    cluster.ok("mkdir", f"{DIR}/p")
    put_coded(cluster, DATA, f"{DIR}/p/f", "2+2")
    cluster.ok("cp", f"{DIR}/p/f", "/copy")
    cluster.ok("mirror", "--archive", f"gfs:{DIR}/p", tmp_path / "archive")
    cluster.ok("mirror", "--archive", tmp_path / "archive", "gfs:/restored")
    assert survives(cluster, "/copy") == survives(cluster, "/restored/f") == 2


def test_no_code_replaces_a_goal_that_is_set_on_the_file(make_cluster, tmp_path):
    cluster = make_coded(make_cluster, "2+1", servers=3)
    paths = [f"{DIR}/by_setgoal", f"{DIR}/by_put"]
    put_coded(cluster, DATA, paths[0], "2+1")
    cluster.ok("mirror", "--archive", f"gfs:{DIR}", "gfs:/standby")
    cluster.ok("setgoal", "3", paths[0])
    cluster.put_bytes(DATA, paths[1], "--goal", "3")
    put_coded(cluster, DATA, f"{DIR}/inherited", "2+1")
    for source, target in ((f"gfs:{DIR}", "gfs:/standby"), (f"gfs:{DIR}", tmp_path),
                           (tmp_path, "gfs:/restored")):
        cluster.ok("mirror", "--archive", source, target)
    for top in "/standby", "/restored":
        wait_coded(cluster, f"{top}/inherited", "2+1")
        paths += [f"{top}/by_setgoal", f"{top}/by_put"]
    cluster.ok("cp", paths[1], f"{DIR}/copy")
    paths.append(f"{DIR}/copy")
    assert cluster.json("why", paths[-1])["facts"]["must_survive"].startswith("2 ")
    cluster.master.restart()
    cluster.wait_servers_up(3)
    wait_until(lambda: [survives(cluster, path) for path in paths] == [2] * 7, "replicas", WAIT_S)
    cluster.ok("setgoal", "-R", "3", DIR)
    wait_coded(cluster, paths[0], "2+1")
