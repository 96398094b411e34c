"""put -r and get -r: whole directories."""

import contextlib
import os
import signal
import stat
import subprocess

import pytest

import wire
from cluster import random_bytes
from link import Link
from waiting import SLOW, wait_until

MTIME = 981_158_400
LONG = ["a" * 240 + end for end in "bcdefghijklmnop"]
NAMES = ["plain", "with space", "-dash", "new\nline", os.fsdecode(b"no utf-8 \xff"), "ü", "a" * 200]
LINKS = {"to a file": "f1", "to a directory": "empty", "to nothing": "/none/" + "x" * 3000}
FILES = 41 + len(NAMES) + len(LONG) + len(LINKS)


def make_tree(root, files=40):
    os.makedirs(os.path.join(root, "empty"))
    for index, name in enumerate(NAMES):
        folder = os.path.join(root, name)
        os.makedirs(os.path.join(folder, "deeper"))
        with open(os.path.join(folder, "deeper", name), "wb") as out:
            out.write(random_bytes(1000 * index, index))
    for index in range(files):
        with open(os.path.join(root, f"f{index}"), "wb") as out:
            out.write(random_bytes(index, index))
    large = os.path.join(root, "large")
    with open(large, "wb") as out:
        out.write(random_bytes(9_000_000))
    os.chmod(large, 0o640)
    for name in LONG:
        with open(os.path.join(root, name), "w") as out:
            out.write(name)
    os.chmod(os.path.join(root, "empty"), 0o555)
    for name, target in LINKS.items():
        os.symlink(target, os.path.join(root, name))
    for path in (large, os.path.join(root, "empty"), os.path.join(root, "to a file")):
        os.utime(path, (MTIME, MTIME), follow_symlinks=False)
    return root


def contents(root):
    """{path below root: what there is to compare}"""
    found = {}
    for folder, folders, files in os.walk(root):
        for name in folders + files:
            path = os.path.join(folder, name)
            status = os.lstat(path)
            data = None
            if stat.S_ISLNK(status.st_mode):
                data = os.readlink(path)
            if stat.S_ISREG(status.st_mode):
                with open(path, "rb") as file:
                    data = file.read()
            found[os.path.relpath(path, root)] = (stat.S_IMODE(status.st_mode), data,
                                                  status.st_mtime_ns // 1_000_000)
    return found


def test_a_tree_comes_back_as_it_was(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"))
    told = cluster.json("put", "-r", source, "/copy")
    assert told["files"] == FILES and told["failed"] == 0
    cluster.ok("get", "-r", "/copy", str(tmp_path / "back"))
    assert contents(source) == contents(tmp_path / "back")


def test_what_is_there_already_is_left_alone(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"))
    cluster.ok("mkdir", "/backup")
    cluster.ok("put", "-r", source, "/backup/")
    again = cluster.json("put", "-r", source, "/backup/")
    assert again["files"] == 0 and again["unchanged"] == FILES
    with open(os.path.join(source, "f5"), "wb") as out:
        out.write(b"another")
    refused = cluster.fails("put", "-r", source, "/backup/")
    assert "/backup/source/f5: already exists, and differs" in refused.err
    assert cluster.json("put", "--force", "-r", source, "/backup/")["files"] == 1
    assert cluster.get_bytes("/backup/source/f5") == b"another"
    os.mkdir(tmp_path / "back")
    cluster.ok("get", "-r", "/backup/source", str(tmp_path / "back"))
    assert cluster.json("get", "-r", "/backup/source", str(tmp_path / "back"))["files"] == 0


def test_what_cannot_be_stored_is_named_and_the_rest_is_stored(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"), 3)
    os.mkfifo(os.path.join(source, "pipe"))
    cluster.ok("mkdir", "-p", "/copy/pipe")
    result = cluster.ctl("put", "-r", source + "/.", "/copy")
    assert result.code == 1
    assert "pipe: already exists, and is a directory" in result.err
    assert "1 not copied" in result.text
    assert cluster.get_bytes("/copy/f2") == random_bytes(2, 2)
    for wrong in (["put", "-r", source + "/f1", "/x"], ["put", "-r", source + "/none", "/x"],
                  ["put", "-r", source, "/none/x"], ["get", "-r", "/copy/f1", str(tmp_path)],
                  ["get", "-r", "/none", str(tmp_path)], ["put", "-r", source, "/copy/f1"]):
        cluster.fails(*wrong)


def test_the_current_directory_goes_into_the_one_that_is_named(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"), 3)
    cluster.ok("put", "-r", source + "/.", "/copy")
    assert cluster.get_bytes("/copy/f2") == random_bytes(2, 2)


def is_there(cluster, path):
    """Without starting a program: a link waits for the answer."""
    with contextlib.closing(wire.Peer(cluster.master.port, wire.ROLE_CLIENT)) as peer:
        try:
            return bool(peer.call(wire.LOOKUP, wire.field(1, path)))
        except wire.Refused:
            return False


@contextlib.contextmanager
def held(cluster, is_under_way, *command, **options):
    """(process, link): gfsctl, whose link to the master is cut as soon as it is under way."""
    def look(_):
        if not was_cut and is_under_way():
            link.cut()
            was_cut.append(True)
    was_cut = []
    with contextlib.closing(Link(cluster.master.addr, on_bytes=look)) as link:
        process = cluster.popen("--master", link.addr, *command, **options)
        wait_until(lambda: was_cut or process.poll() is not None, "it is under way", 30)
        yield process, link


def test_an_interrupted_one_leaves_whole_files_only_and_can_go_on(cluster, tmp_path):
    source = str(tmp_path / "source")
    os.mkdir(source)
    for index in range(300):
        with open(os.path.join(source, f"f{index}"), "wb") as out:
            out.write(random_bytes(100_000, index))
    cluster.ok("mkdir", "/backup")
    with held(cluster, lambda: is_there(cluster, b"/backup/source/f1"),
              "put", "-r", source, "/backup/") as (put, link):
        put.send_signal(signal.SIGINT)
        link.mend()
        assert put.wait() == -signal.SIGINT
    stored = cluster.json("ls", "/backup/source")
    assert all(entry["size"] == 100_000 for entry in stored)
    told = cluster.json("put", "--force", "-r", source, "/backup/")
    assert told["files"] + told["unchanged"] == 300 and told["unchanged"] > 0

    back = tmp_path / "back"
    with held(cluster, lambda: back.exists() and len(os.listdir(back)) > 20,
              "get", "-r", "/backup/source", back) as (get, link):
        get.send_signal(signal.SIGTERM)
        link.mend()
        assert get.wait() == -signal.SIGTERM
    assert all(path.stat().st_size == 100_000 for path in back.iterdir())


def test_a_copy_ends_when_the_master_is_gone_and_can_go_on(cluster, tmp_path):
    source = tmp_path / "source"
    source.mkdir()
    for index in range(500):
        (source / f"f{index}").write_bytes(random_bytes(10_000, index))
    with held(cluster, lambda: is_there(cluster, b"/copy/f1"),
              "--timeout", "6", "put", "-r", source, "/copy", stderr=subprocess.PIPE) as (put, _):
        cluster.master.kill()
    _, said = put.communicate(timeout=30 * SLOW)
    cluster.master.start()
    assert put.returncode == 1 and said.count(b"\n") == 1, said
    assert f", resume with gfsctl mirror '{source}' 'gfs:/copy'" in said.decode()
    told = cluster.json("mirror", source, "gfs:/copy")
    assert told["files"] + told["unchanged"] == 500 and told["unchanged"] > 0


def test_a_copy_ends_when_no_chunkserver_is_left(cluster, tmp_path):
    source = tmp_path / "source"
    source.mkdir()
    for index in range(200):
        (source / f"f{index}").write_bytes(random_bytes(10_000, index))
    cluster.ok("put", "-r", source, "/copy")
    for server in cluster.servers:
        server.kill()
    wait_until(lambda: cluster.json("df")["servers_up"] == 0, "all are seen down")
    for command, go_on in ((["get", "-r", "/copy", tmp_path / "back"], f"mirror 'gfs:/copy' '{tmp_path}/back'"),
                           (["put", "-r", source, "/again"], f"mirror '{source}' 'gfs:/again'")):
        failed = cluster.fails("--timeout", "4", *command)
        assert failed.err.count("\n") == 1 and f", resume with gfsctl {go_on}" in failed.err, failed


@pytest.mark.root
def test_get_ends_when_the_local_disk_is_full(cluster, tmp_path, small_disk):
    source = tmp_path / "source"
    source.mkdir()
    for index in range(200):
        (source / f"f{index}").write_bytes(random_bytes(50_000, index))
    cluster.ok("put", "-r", source, "/copy")
    back = os.path.join(small_disk("2m"), "back")
    failed = cluster.fails("get", "-r", "/copy", back)
    assert failed.err.count("\n") == 1 and "No space left on device; when the local disk has free space" in failed.err
    assert all(os.path.getsize(os.path.join(back, name)) == 50_000 for name in os.listdir(back))


def test_progress_of_a_tree_has_a_share_and_a_number_of_files(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"))
    for command in (["put", "-r", source, "/copy"], ["get", "-r", "/copy", str(tmp_path / "back")]):
        said = cluster.ctl("--progress", "always", *command).err
        assert f"{FILES}/{FILES} files 100%" in said.split("\r")[-1]


def test_a_link_that_is_read_alone_is_followed(cluster, tmp_path):
    source = tmp_path / "source"
    (source / "d").mkdir(parents=True)
    (source / "file").write_bytes(b"bytes")
    for name, target in (("d/link", "../again"), ("again", "./file"), ("lost", "/none"), ("round", "round")):
        os.symlink(target, source / name)
    cluster.ok("put", "-r", source, "/copy")
    cluster.ok("get", "/copy/d/link", tmp_path)
    assert not (tmp_path / "link").is_symlink() and (tmp_path / "link").read_bytes() == b"bytes"
    for command in ("cat", "head", "tail"):
        assert cluster.ok(command, "/copy/d/link").out == b"bytes"
    cluster.ok("cp", "/copy/d/link", "/copied")
    assert cluster.json("stat", "/copied")["type"] == "file" and cluster.get_bytes("/copied") == b"bytes"
    assert "/none, which is not in the cluster" in cluster.fails("get", "/copy/lost", tmp_path).err
    assert "too many levels of symbolic links" in cluster.fails("cat", "/copy/round").err
    assert "link -> ../again" in cluster.ok("ls", "-l", "/copy/d").text
    assert "/copy/d/link -> ../again: link" in cluster.ok("stat", "/copy/d/link").text
    assert cluster.json("stat", "/copy/d/link")["target"] == "../again"
    assert cluster.json("ls", "-l", "/copy/d")[0]["target"] == "../again"


def test_get_writes_through_links_and_into_pipes(cluster, tmp_path):
    cluster.put_bytes(b"bytes", "/file")
    real, link, pipe = tmp_path / "real", tmp_path / "link", tmp_path / "pipe"
    real.write_bytes(b"what was there before")
    link.symlink_to("real")
    (tmp_path / "fresh").symlink_to("made")
    os.mkfifo(pipe)
    cluster.fails("get", "/none", link)
    assert real.read_bytes() == b"what was there before"
    inode = real.stat().st_ino
    cluster.ok("get", "/file", link)
    assert link.is_symlink() and real.read_bytes() == b"bytes" and real.stat().st_ino == inode
    cluster.ok("get", "/file", tmp_path / "fresh")
    assert (tmp_path / "made").read_bytes() == b"bytes"
    get = cluster.popen("get", "/file", pipe)
    assert pipe.read_bytes() == b"bytes" and get.wait(20 * SLOW) == 0
    assert pipe.is_fifo()
    assert "--resume" in cluster.fails("get", "--resume", "/file", pipe).err
