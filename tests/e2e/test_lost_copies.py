"""A file whose chunks have no replica is never up to date, and never replaces a good copy."""

import os
import shutil

import pytest

from test_backup import backup_file, ended_well, lose_master
from test_copy_safety import read, write
from test_trees import contents
from waiting import wait_until

FILES = 40


@pytest.fixture
def restored(make_cluster, tmp_path, monkeypatch):
    """The metadata of /t on new machines; ./copy is a mirror of it."""
    monkeypatch.chdir(tmp_path)
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    for number in range(FILES):
        write(f"copy/d/{number}", b"data %d" % number)
    write("copy/empty", b"")
    os.link("copy/d/0", "copy/hard")
    os.symlink("d/0", "copy/link")
    cluster.ok("mirror", "copy", "gfs:/t")
    cluster.ok("chown", "5001:5002", "/t/d/1")
    cluster.ok("setgoal", "1", "/t/d/1")
    return lose_site(cluster)


def lose_site(cluster):
    backup = backup_file(cluster)
    lose_master(cluster)
    old = cluster.servers.pop()
    old.kill()
    shutil.rmtree(old.data)
    ended_well("--data", cluster.master.data, "--restore", backup)
    cluster.master.start()
    cluster.add_server()
    cluster.wait_servers_up(1)
    return cluster


def test_lost_targets_are_copied_again(restored):
    dry = restored.ok("mirror", "--dry-run", "copy", "gfs:/t").lines
    assert "copy /t/d/7" in dry and "copy /t/empty" not in dry
    refused = restored.ctl("put", "-r", "copy/.", "/t")
    assert refused.code == 1 and "/t/d/7: already exists, and cannot be read" in refused.err

    os.utime("copy/d/2", (1, 1))
    told = restored.json("mirror", "copy", "gfs:/t")
    assert (told["files"], told["unchanged"]) == (FILES + 2, 1)
    restored.ok("mirror", "gfs:/t", "back")
    assert contents("back") == contents("copy") and os.path.samefile("back/hard", "back/d/0")
    stat = restored.json("stat", "/t/d/1")
    assert (stat["uid"], stat["gid"], stat["goal"]) == (5001, 5002, 1)
    assert restored.json("mirror", "copy", "gfs:/t")["files"] == 0


def test_the_manual_restores_a_healthy_site(restored):
    os.remove("copy/d/9")
    restored.add_server()
    restored.add_server()
    restored.wait_servers_up(3)
    for server in restored.json("servers"):
        if server["state"] == "down":
            restored.ok("forget", "--force", server["id"])
    restored.ok("mirror", "copy", "gfs:/t")
    assert "/t/d/9" in restored.ctl("fsck").text
    restored.ok("rm", "/t/d/9")
    restored.ok("trash", "purge")
    wait_until(lambda: " 0 lost" in restored.ok("df").text, "no chunk is lost")
    assert "servers  3 up, 0 down" in restored.ok("df").text and restored.json("trash", "ls") == []
    restored.ok("fsck")


@pytest.mark.root
@pytest.mark.usefixtures("no_credentials")
def test_lost_set_id_files_keep_their_owners(make_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    write("data", b"a program")
    cluster.ok("mkdir", "/t")
    kept = {mode: f"{mode} 1234:2345" for mode in ("4750", "2755", "6755", "644")}
    for name in (*kept, "ours", "foreign", "gained"):
        cluster.ok("put", "--chunk-size", "1M", "data", f"/t/{name}")
        cluster.ok("chown", "1234:2345", f"/t/{name}")
        cluster.ok("chmod", {"ours": "6755", "foreign": "6755", "gained": "755"}.get(name, name),
                   f"/t/{name}")
    cluster.ok("setfattr", "-n", "user.a", "-v", "b", "/t/4750")
    cluster.ok("mirror", "gfs:/t", "copy")
    for name, owner in (("ours", 0), ("foreign", 77), ("gained", 0)):
        os.chown(f"copy/{name}", owner, owner)
        os.chmod(f"copy/{name}", 0o6755)
    wanted = {**kept, "ours": "6755 1234:2345", "foreign": "6755 77:77", "gained": "6755 0:0"}

    lose_site(cluster)
    for _ in range(2):
        cluster.ok("mirror", "copy", "gfs:/t")
        for name, text in wanted.items():
            stat = cluster.ok("stat", "-c", "%a %u:%g %B", f"/t/{name}")
            assert stat.lines == [f"{text} {1 << 20}"], name


def test_lost_sources_are_errors_and_destroy_nothing(restored):
    os.rename("copy/d/3", "copy/renamed")
    os.remove("copy/d/4")
    write("copy/d/4/below", b"a directory where the source has a file")
    before = contents("copy")
    restored.ok("mirror", "copy/d/4", "gfs:/good")
    restored.ok("mv", "/good/below", "/good/5")
    os.symlink("copy/d/5", "through")

    for options in (["--dry-run"], ["--delete"], ["--checksum"]):
        result = restored.ctl("--timeout", "0.5", "mirror", *options, "gfs:/t", "copy")
        assert result.code == 1 and "/t/d/7" in result.err
        assert f"{FILES + 1} not copied" in result.text
        assert ("--delete was skipped" in result.err) == ("--delete" in options)
    restored.fails("--timeout", "0.5", "get", "/t/d/5", "through")
    restored.fails("--timeout", "0.5", "get", "--resume", "/t/d/5", "other")
    assert restored.ctl("--timeout", "0.5", "cp", "-r", "/t/d/.", "/good").code == 1
    assert {**contents("copy"), "d": before["d"]} == before  # the directory gets its time back
    assert restored.get_bytes("/good/5") == read("copy/d/4/below")
