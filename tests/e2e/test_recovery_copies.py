"""A side that knows less never overwrites one that knows more."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from archives import gfs
from pairs import WAIT_S, Pair, two_sides
from test_backup import GFS_MASTER, backup_file
from test_rebuild import REBUILD, wait_told
from waiting import wait_until


@pytest.fixture
def sides(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("pass").write_text("correct horse")
    with two_sides() as both:
        yield both


def remember(side, way):
    """Returns the function that makes the side lose what follows; a rebuild loses only keys."""
    master, old = side.masters[0], side.path("old-master")

    def lose():
        wait_told(side)
        master.kill()
        shutil.rmtree(master.data)
        if way == "rebuild":
            master.args += [*REBUILD, "1"]
            master.start()
            wait_until(lambda: side.ctl("--timeout", "2", "df").code == 0, "it serves", WAIT_S)
        elif way == "restore":
            subprocess.run([GFS_MASTER, "--data", master.data, "--restore", backup,
                            "--credential", master.credential], check=True)
            master.start()
        else:
            os.rename(old, master.data)
            master.start()
            wait_until(lambda: "outdated" in side.ctl("rollback").text, "it is outdated", WAIT_S)
            assert "outdated" in side.fails("rollback", "finish").err
            side.ok("rollback", "accept")
        side.wait_servers_up(1)

    if way == "restore":
        backup = backup_file(side)
    elif way == "rollback":
        master.kill()
        shutil.copytree(master.data, old)
        master.start()
        side.wait_servers_up(1)
    return lose


def put(side, **files):
    for name, text in files.items():
        side.put_bytes(text.encode(), f"/d/{name}", "--force")


def files(side):
    return {name: side.get_bytes(f"/d/{name}").decode() for name in side.ok("ls", "/d").lines}


def local_files(path):
    return {file.name: file.read_text() for file in Path(path).iterdir()}


def add_key(side, user):
    side.token(user)
    return side.json("s3", "key", "add", user, "--uid", 5000 + len(user))["access_key"]


def keys(side):
    return {key["access_key"] for key in side.json("s3", "key", "ls")}


def advice(side, check):
    status = side.ctl("--json", "status").json()
    return next((one["next"] for one in status["problems"] + status["hints"]
                 if one["check"] == check), None)


@pytest.mark.parametrize("way", ["restore", "rollback"])
def test_archives_and_mirrors_keep_what_the_cluster_has_lost(sides, way):
    a, b = sides
    archive = ["mirror", "--archive", "--passphrase-file", "pass"]
    jobs = [[*archive, "--delete", "gfs:/", "full"],
            [*archive, "--delete", "--incremental", "gfs:/", "incremental"],
            [*archive, "--delete", "--target-credential", b.admin,
             "gfs:/", f"gfs://{b.master.addr}/"],
            ["mirror", "--delete", "gfs:/d", "plain"]]

    def copies():
        return [files(b), *map(local_files, ["full/d", "incremental/d", "plain"])]

    a.ok("mkdir", "/d")
    put(a, same="same", changed="monday", later="monday")
    lose = remember(a, way)
    put(a, changed="on tuesday", lost="tuesday")
    a.ok("chmod", "700", "/d")
    lost_key = add_key(a, "bob")
    for job in jobs:
        a.ok(*job)
    lose()
    put(a, new="wednesday", later="on wednesday")
    new_key = add_key(a, "carla")
    a.ok("orphans", "give-up")
    for job in jobs * 2:
        result = a.ctl(*job)
        assert result.code == 1 and "rollback finish" in result.err, result.err
        assert "lost: kept" in result.err and "changed: kept" in result.err
        assert "same: kept" not in result.err
    kept = dict(same="same", changed="on tuesday", later="monday", lost="tuesday", new="wednesday")
    assert copies() == [kept] * 4 and keys(b) == {lost_key, new_key}
    assert b.ok("stat", "-c", "%a", "/d").lines == ["700"]

    for _ in range(2):  # a new archive knows no more than the cluster
        a.ok(*archive, "--delete", "gfs:/", "fresh")
        a.ctl("rm", "/d/new")
    assert "new" not in local_files("fresh/d")

    fetch, finish = advice(a, "recovery_unfinished").split(", then ")
    a.ok(*fetch.replace("FILE", "pass").replace("ARCHIVE", "full").split()[1:])
    kept["later"] = "on wednesday"
    assert files(a) == kept and keys(a) == {lost_key, new_key}
    assert a.ok("stat", "-c", "%a", "/d").lines == ["700"]
    a.ok(*finish.split()[1:])
    a.ok("rm", "/d/same")
    del kept["same"]
    for job in jobs:
        a.ok(*job)
    assert copies() == [kept] * 4 and advice(a, "recovery_unfinished") is None


def test_a_restore_brings_no_removed_key_and_no_disabled_user_back(sides):
    a, _ = sides
    kept, removed = add_key(a, "bob"), add_key(a, "carla")
    lose = remember(a, "restore")
    a.ok("s3", "key", "rm", removed)
    a.ok("user", "disable", "bob")
    lose()
    wait_until(lambda: keys(a) == {kept} and "disabled" in a.ok("user", "ls").text,
               "the later records are back", WAIT_S)


def test_an_archive_keeps_the_keys_that_a_rebuild_has_lost(sides):
    a, _ = sides
    daily = ["mirror", "--archive", "--delete", "--passphrase-file", "pass", "gfs:/", "archive"]
    a.put_bytes(b"data", "/f")
    key = add_key(a, "bob")
    a.ok(*daily)
    remember(a, "rebuild")()
    assert "rollback finish" in a.ok(*daily).err and not keys(a)
    a.ok("mirror", "--archive", "--update", "--passphrase-file", "pass", "archive", "gfs:/")
    assert keys(a) == {key}


@pytest.mark.parametrize("way", ["restore", "rebuild", "rollback"])
def test_a_standby_keeps_what_its_primary_has_lost(sides, way):
    pair = Pair(sides, "/")
    a, b = sides
    a.ok("mkdir", "/d")
    put(a, old="old")
    pair.start()
    lose = remember(a, way)
    put(a, lost="lost")
    key = add_key(a, "bob")
    pair.sync()
    lose()
    put(a, new="new")
    wait_until(lambda: "lost metadata" in b.pair("/")["error"], "it is refused", WAIT_S)
    assert keys(b) == {key} and files(b) == dict(old="old", lost="lost")

    fetch, finish = advice(a, "standby_paused").split(", then ")
    for word, value in (("STANDBY.cred", b.admin), ("OWN.cred", a.admin), ("/DIR", "/"),
                        ("STANDBY", b.master.addr)):
        fetch = fetch.replace(word, value)
    a.ok(*fetch.split()[1:])
    a.ok(*finish.split()[1:])
    pair.sync()
    assert keys(a) == keys(b) == {key}
    assert files(a) == files(b) == dict(old="old", lost="lost", new="new")


def test_a_standby_keeps_a_snapshot_if_the_recovery_is_finished_too_early(sides):
    pair = Pair(sides, "/d").start()
    a, b = sides
    lose = remember(a, "restore")
    put(a, lost="lost")
    pair.sync()
    lose()
    a.ok("rollback", "finish")
    pair.sync().sync()
    kept = [one["path"] for one in b.json("snapshots", "list", "/d")
            if "/before-recovery-" in one["path"]]
    assert files(b) == {} and [b.get_bytes(f"{path}/lost") for path in kept] == [b"lost"]
    assert "changes up to" in b.ok("replication", "stop", "/d").err


def test_a_restored_primary_does_not_overwrite_the_side_that_took_over(sides):
    pair = Pair(sides, "/d").start()
    a, b = sides
    lose = remember(a, "restore")
    pair.switch(is_planned=True)
    put(b, later="later")
    pair.sync().sync()
    lose()
    a.ok("rollback", "finish")
    b.ok("replication", "demote", "/d")
    wait_until(lambda: "took over later" in b.pair("/d")["error"], "it is refused", WAIT_S)
    assert files(b) == dict(later="later")


def test_a_restored_standby_needs_force_while_the_other_side_is_silent(sides):
    a, b = sides
    Pair(sides, "/d").start()
    lose = remember(b, "restore")
    a.masters[0].kill()
    lose()
    result = b.ctl("--timeout", "2", "replication", "promote", "/d")
    assert result.code == 1 and "lost metadata" in result.err
    b.ok("replication", "promote", "--force", "/d")


def test_a_rebuilt_standby_gets_its_keys_again(sides):
    pair = Pair(sides, "/")
    key = add_key(pair.a, "bob")
    pair.start()
    remember(pair.b, "rebuild")()
    wait_until(lambda: keys(pair.b) == {key}, "the keys are back", WAIT_S)
    pair.switch(is_planned=True)
    assert keys(pair.sync().b) == {key}


@pytest.mark.fuse
def test_a_lost_directory_is_stale_and_not_empty(sides):
    a, _ = sides
    top = a.files("/")
    lose = remember(a, "restore")
    a.ok("mkdir", "/d")
    put(a, lost="lost")
    directory = os.open(top / "d", os.O_RDONLY)
    try:
        lose()
        wait_until(lambda: not os.path.exists(top / "d"), "the mount has noticed", WAIT_S)
        with pytest.raises(OSError, match="Stale"):
            os.listdir(directory)
    finally:
        os.close(directory)


def fail_over(sides):
    """The first site is back, but has not followed yet."""
    pair = Pair(sides, "/d")
    put(pair.a, old="old")
    pair.start().a.kill_services()
    pair.a.masters[0].kill()
    pair.b.ok("replication", "promote", "/d")
    put(pair.b, work="work")
    pair.a.masters[0].start()
    pair.a, pair.b = pair.b, pair.a
    return pair


def test_an_early_fail_back_needs_force(sides):
    pair = fail_over(sides)
    for side in sides:
        side.ok("replication", "demote", "/d")
    assert "changes that this one lacks" in pair.b.fails("replication", "promote", "/d").err
    pair.a.ok("replication", "promote", "/d")
    pair.b.serve()
    pair.sync().switch(is_planned=True)
    assert files(pair.a) == dict(old="old", work="work")


def test_demoting_the_later_primary_needs_force(sides):
    first, second = sides
    fail_over(sides)
    second.ok("replication", "demote", "/d")
    wait_until(lambda: "took over later" in second.pair("/d")["error"], "it is refused", WAIT_S)
    assert "work" in files(second)
    second.ok("replication", "demote", "--force", "/d")
    wait_until(lambda: not second.exists("/d/work"), "it follows", WAIT_S)

    Pair(sides, "/d").sync()  # a rehearsal ends as before
    second.ok("replication", "promote", "--force", "/d")
    put(second, trial="trial")
    second.ok("replication", "demote", "/d")
    wait_until(lambda: not second.exists("/d/trial"), "it follows", WAIT_S)


def test_no_copy_of_a_standby_shows_half_a_round(sides):
    pair = Pair(sides, "/above/d")
    pair.start().stall()
    b = pair.b
    copies = [("mirror", "--archive", "gfs:/above/d", "archive"),
              ("mirror", "--archive", "gfs:/", "all"), ("snapshot", "/above", "/clone"),
              ("mirror", "--archive", "--delete", "--incremental", "gfs:/", "incremental"),
              ("snapshots", "create", "/", "s")]
    for args in copies:
        assert "between two states" in b.fails("--timeout", "1", *args).err, args
    b.ok("snapshot", b.snapshots(pair.top, "replication-")[0], "/complete")
    assert b.ok("ls", "/complete").lines == ["a"]
    b.ok("unset", "replication_bytes_per_s")
    for args in copies:
        b.ok(*args)
    assert os.listdir("archive/") and b.ok("ls", "/clone/d").lines == ["z"]


def test_a_kept_file_survives_a_new_name_with_the_same_size_and_time(sides):
    a, _ = sides
    daily = ["mirror", "--archive", "--delete", "gfs:/", "archive"]
    a.ok("mkdir", "/d")
    put(a, log="monday")
    a.ok(*daily)
    a.ok("mv", "/d/log", "/d/rotated")
    wait_until(lambda: a.json("df")["files"] == 1, "no snapshot shares the chunk")
    lose = remember(a, "restore")
    with gfs.connect(a.master.addr, credential=a.admin) as fs, fs.open("/d/rotated", "r+b") as file:
        file.write(b"fri")
    lose()
    assert files(a) == dict(rotated="friday")
    assert "log: kept" in a.ctl(*daily).err
    assert local_files("archive/d") == dict(log="monday", rotated="friday")
    a.ok("mirror", "--archive", "archive/d", "gfs:/restored")
    assert a.get_bytes("/restored/log") == b"monday"
