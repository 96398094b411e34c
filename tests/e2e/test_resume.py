"""put --resume and get --resume: what was copied when they were stopped is not copied again."""

import os
import signal

import pytest

from cluster import MIB, random_bytes
from waiting import SLOW, wait_until

SIZE = 48 * MIB


@pytest.fixture
def large(tmp_path):
    path = tmp_path / "disk.img"
    path.write_bytes(random_bytes(SIZE))
    return path


def stop_in_the_middle(cluster, command, is_under_way):
    """Ctrl-C, once it is under way. Until then the servers are frozen, so that it cannot finish."""
    for server in cluster.servers:
        server.signal(signal.SIGSTOP)
    process = cluster.popen(*command)
    wait_until(lambda: is_under_way() or process.poll() is not None, "it is under way")
    process.send_signal(signal.SIGINT)
    for server in cluster.servers:
        server.signal(signal.SIGCONT)
    assert process.wait(20 * SLOW) == -signal.SIGINT


def test_put_goes_on_where_it_was_stopped(cluster, large):
    argv = ["put", "--resume", "--chunk-size", "1M", str(large), "/"]
    cluster.put_bytes(large.read_bytes()[:20 * MIB], "/.disk.img.gfspart", "--chunk-size", "1M")
    begun = cluster.json("stat", "/.disk.img.gfspart")["chunks"][0]["handle"]
    assert not cluster.exists("/disk.img")
    told = cluster.json(*argv, "--print-crc")
    assert told["size"] == SIZE
    assert told["crc32c"] == cluster.json("checksum", "/disk.img")["crc32c"]
    assert cluster.json("stat", "/disk.img")["chunks"][0]["handle"] == begun
    assert cluster.ok("ls", "/").lines == ["disk.img"]
    assert cluster.get_bytes("/disk.img") == large.read_bytes()
    assert "already exists" in cluster.fails(*argv).err


def test_a_put_that_is_interrupted_leaves_its_part(cluster, large):
    argv = ["put", "--resume", "--chunk-size", "1M", str(large), "/"]
    stop_in_the_middle(cluster, argv, lambda: cluster.exists("/.disk.img.gfspart"))
    assert not cluster.exists("/disk.img")
    cluster.ok(*argv)
    assert cluster.get_bytes("/disk.img") == large.read_bytes()


def test_a_part_of_another_file_is_of_no_use(cluster, large, tmp_path):
    cluster.put_bytes(random_bytes(5 * MIB, 7), "/.disk.img.gfspart")
    cluster.ok("put", "--resume", str(large), "/")
    assert cluster.get_bytes("/disk.img") == large.read_bytes()
    back = tmp_path / "back"
    back.mkdir()
    (back / ".disk.img.gfspart").write_bytes(random_bytes(5 * MIB, 7))
    cluster.ok("get", "--resume", "/disk.img", str(back))
    assert os.listdir(back) == ["disk.img"]
    assert (back / "disk.img").read_bytes() == large.read_bytes()


def test_put_adopts_no_part_of_another_user_or_with_other_options(cluster, tmp_path):
    source = tmp_path / "f"
    source.write_bytes(b"secret")
    cluster.put_bytes(b"", "/other")
    for prepare, options in ((["chown", "4242", "/.f.gfspart"], []), (["ln", "/.f.gfspart", "/link"], []),
                             (["stat", "/"], ["--goal", "1"]), (["stat", "/"], ["--chunk-size", "1M"])):
        cluster.put_bytes(b"", "/.f.gfspart")
        cluster.ok(*prepare)
        planted = cluster.json("stat", "/.f.gfspart")["inode"]
        cluster.ok("put", "--force", "--resume", *options, source, "/")
        assert cluster.json("stat", "/f")["inode"] != planted, prepare
        assert cluster.get_bytes("/f") == b"secret"
    assert cluster.get_bytes("/link") == b""


def test_put_leaves_no_part_where_files_are_write_once(cluster, tmp_path):
    source = tmp_path / "f"
    source.write_bytes(b"kept")
    cluster.ok("mkdir", "/worm")
    cluster.ok("policy", "set", "/worm", "retain_s=1h")
    assert "write-once" in cluster.ctl("put", "--resume", source, "/worm").err
    assert "retention" in cluster.fails("truncate", "0", "/worm/f").err


def test_get_goes_on_where_it_was_stopped(cluster, large, tmp_path):
    back = tmp_path / "back"
    back.mkdir()
    cluster.ok("put", "--chunk-size", "1M", str(large), "/")
    part = back / ".disk.img.gfspart"
    get = ["get", "--resume", "/disk.img", str(back)]
    for server in cluster.servers:
        server.signal(signal.SIGSTOP)
    stopped = cluster.popen(*get)
    wait_until(part.exists, "get began its part")
    stopped.send_signal(signal.SIGINT)
    assert stopped.wait(20 * SLOW) == -signal.SIGINT
    for server in cluster.servers:
        server.signal(signal.SIGCONT)
    assert os.listdir(back) == [part.name]
    part.write_bytes(large.read_bytes()[:30 * MIB])
    inode = part.stat().st_ino
    cluster.ok(*get)
    assert os.listdir(back) == ["disk.img"] and (back / "disk.img").stat().st_ino == inode
    assert (back / "disk.img").read_bytes() == large.read_bytes()


def test_wrong_usage(cluster, large, tmp_path):
    for wrong in (["put", "--resume", "-", "/x"], ["put", "-r", "--resume", str(tmp_path), "/x"],
                  ["get", "--resume", "/x", "-"], ["get", "-r", "--resume", "/x", str(tmp_path)]):
        assert cluster.ctl(*wrong).code == 2
    cluster.fails("get", "--resume", "/none", str(tmp_path))
    cluster.fails("put", "--resume", str(large), "/none/x")
