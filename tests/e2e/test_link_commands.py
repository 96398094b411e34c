"""gfsctl ln, readlink, getfattr and setfattr, and the other commands on links and special files."""

import os
import shutil
import stat
import subprocess

import pytest

from cluster import random_bytes
from daemon import BIN


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster(servers=1)
    made.ok("setgoal", "1", "/")
    made.ok("mkdir", "-p", "/d/sub")
    made.put_bytes(b"bytes", "/d/f")
    return made


def test_hard_links(cluster):
    cluster.ok("ln", "/d/f", "/d/g")
    cluster.ok("ln", "/d/f", "/d/g", "/d/sub")
    names = ["/d/f", "/d/g", "/d/sub/f", "/d/sub/g"]
    inode = cluster.json("stat", "/d/f")["inode"]
    assert cluster.ok("stat", "--format", "%i %h", *names).lines == [f"{inode} 4"] * 4
    assert "4 hard links" in cluster.ok("stat", "/d/g").text
    total = cluster.json("du", "/d")
    assert (total["size"], total["files"]) == (5, 1)
    cluster.put_bytes(b"other", "/other")
    for command, said in ((["ln", "/other", "/d/g"], "use --force"),
                          (["ln", "/d/sub", "/x"], "directory cannot have hard links"),
                          (["ln", "/none", "/new/"], "no such file"),
                          (["ln", "/d/f", "/d/g", "/other"], "not a directory"),
                          (["ln", "-f", "/d/f", "/d/f"], "the same file"),
                          (["mv", "/d/f", "/d/g"], "the same file"),
                          (["cp", "/d/f", "/d/g"], "the same file")):
        assert said in cluster.fails(*command).err
    cluster.ok("ln", "-f", "/d/f", "/d/g")
    cluster.ok("ln", "-f", "/other", "/d/g")
    cluster.ok("rm", "/d/f")
    assert cluster.ok("cat", "/d/g", "/d/sub/g").out == b"otherbytes"
    assert cluster.json("stat", "/d/sub/g")["nlink"] == 2
    assert cluster.ok("ls", "/d").lines == ["g", "sub"] and not cluster.exists("/new")


def test_symbolic_links(cluster):
    cluster.ok("--cwd", "/d", "ln", "-s", "../f", "sub/")
    cluster.ok("ln", "-s", "d/sub/", "/dir")
    cluster.ok("ln", "-s", "/round", "/none", "/dir")
    cluster.ok("ln", "-s", "/dir/round", "/round")
    assert cluster.ok("readlink", "/dir", "/d/sub/f", "/dir/none").lines == [
        "d/sub/", "../f", "/none"]
    assert cluster.json("readlink", "/dir") == {"path": "/dir", "target": "d/sub/"}
    assert cluster.ok("readlink", "-f", "/dir/f", "/dir/none", "/dir/new", "/").lines == [
        "/d/f", "/none", "/d/sub/new", "/"]
    assert cluster.ok("cat", "/dir/f").out == b"bytes"
    assert "f -> ../f" in cluster.ok("ls", "-l", "/d/sub").text
    assert "f -> ../f" in cluster.ok("tree", "/d").text
    assert cluster.json("stat", "/dir")["type"] == "link"
    assert [cluster.ctl("test", "-L", path).code for path in ("/dir", "/d/f")] == [0, 1]
    for command, said in ((["readlink", "/d/f"], "not a symbolic link"),
                          (["readlink", "-f", "/round"], "too many levels"),
                          (["readlink", "-f", "/dir/none/x"], "not in the cluster"),
                          (["ln", "-sf", "f", "/d/f"], "the same file")):
        assert said in cluster.fails(*command).err
    cluster.ok("ln", "-sfn", "d", "/dir")
    assert cluster.ok("readlink", "/dir").lines == ["d"]
    cluster.ok("rm", "/dir")
    assert cluster.ok("ls", "/").lines == ["d", "round"]
    assert cluster.ctl("ln", "-s", "", "/x").code == 2


def test_extended_attributes(cluster):
    for name, value in (("text", 'a "b"\\012'), ("hex", "0x00FF10"), ("base64", "0sAAECAw=="),
                        ("a=b", '"0xü"'), ("\x1b[2J", "\x1b[2J \x9b and many more words")):
        cluster.ok("setfattr", "-n", f"user.{name}", "-v", value, "/d/f")
    cluster.ok("setfattr", "-n", "user.empty", "/d/f")
    cluster.ok("setfacl", "u:4242:r", "/d/f")
    assert cluster.ok("getfattr", "-d", "/d/f", "/d").lines == [
        "# file: /d/f", r'user.\033[2J="\033[2J \302\233 and many more words"',
        r'user.a\075b="0xü"', "user.base64=0sAAECAw==", 'user.empty=""', "user.hex=0sAP8Q",
        "user.text=0sYSAiYiIK", ""]
    for encoding, printed in (("text", r'"a \"b\"\012"'), ("hex", "0x61202262220a")):
        assert cluster.ok("getfattr", "-n", "user.text", "-e", encoding, "/d/f").lines[1] == \
            f"user.text={printed}"
    assert cluster.ok("getfattr", "-m", "^sys", "/d/f").lines[1:] == [
        "system.posix_acl_access", ""]
    assert cluster.json("getfattr", "-d", "-m", "hex|text", "/d/f") == {
        "path": "/d/f", "attributes": [{"name": "user.hex", "value": None, "value_hex": "00ff10"},
                                       {"name": "user.text", "value": 'a "b"\n'}]}
    cluster.ok("ln", "-s", "f", "/d/link")
    cluster.ok("setfattr", "-x", r"user.a\075b", "/d/link")
    assert cluster.ok("getfattr", "-h", "-d", "/d/link").out == b""
    for command, said in ((["getfattr", "-n", "user.a=b", "/d/f"], "no such attribute"),
                          (["setfattr", "-x", "user.a=b", "/d/f"], "no such attribute"),
                          (["setfattr", "-n", "plain", "/d/f"], "begins with user."),
                          (["setfattr", "-n", "user.x", "-v", "x" * 65537, "/d/f"], "too large")):
        assert said in cluster.fails(*command).err
    for wrong in (["setfattr"], ["setfattr", "-n", "user.a", "-x", "user.a"],
                  ["setfattr", "-n", "user.a", "-v", "0x1"], ["getfattr", "-e", "rot13"],
                  ["setfattr", "-n", "user.a", "-v", "0sA*"], ["getfattr", "-m", "("]):
        assert cluster.ctl(*wrong, "/d/f").code == 2, wrong


@pytest.mark.parametrize("encoding", ["text", "hex", "base64"])
def test_setfattr_reads_what_getfattr_prints(cluster, encoding):
    value = random_bytes(700) + b'\\123"\0'
    cluster.ok("setfattr", "-n", "user.a", "-v", "0x" + value.hex(), "/d/f")
    printed = cluster.ok("getfattr", "-n", "user.a", "-e", encoding, "/d/f").lines[1]
    cluster.ok("setfattr", "-n", "user.b", "-v", printed.removeprefix("user.a="), "/d/f")
    assert cluster.ok("getfattr", "--only-values", "-n", "user.b", "/d/f").out == value


@pytest.mark.root
def test_special_files(cluster, tmp_path):
    kinds = {"block_device": stat.S_IFBLK, "char_device": stat.S_IFCHR, "fifo": stat.S_IFIFO,
             "socket": stat.S_IFSOCK}
    (tmp_path / "s").mkdir()
    for name, kind in kinds.items():
        os.mknod(tmp_path / "s" / name, kind | 0o600, os.makedev(4000, 7))
    cluster.ok("put", "-r", tmp_path / "s", "/s")
    assert [entry["type"] for entry in cluster.json("ls", "/s")] == list(kinds)
    lines = cluster.ok("ls", "-l", "/s").lines
    assert [line[0] for line in lines] == list("bcps") and " 4000,7 " in lines[0]
    device = cluster.json("stat", "/s/char_device")
    assert (device["major"], device["minor"], device["chunks"]) == (4000, 7, [])
    assert cluster.ok("find", "--type", "p", "/").lines == ["/s/fifo"]
    assert cluster.ok("find", "--type", "f", "/").lines == ["/d/f"]
    assert [cluster.ctl("test", flag, "/s/fifo").code for flag in ("-e", "-f", "-z")] == [0, 1, 1]
    for command in (["cat", "/s/fifo"], ["get", "/s/fifo", tmp_path], ["cp", "/s/fifo", "/copy"]):
        assert "/s/fifo" in cluster.fails(*command).err
    cluster.ok("mv", "/s/fifo", "/s/socket")
    cluster.ok("rm", "/s/socket")
    assert os.listdir(tmp_path) == ["s"] and not cluster.exists("/copy")


def test_a_backup_keeps_links_and_attributes(cluster, tmp_path):
    cluster.ok("ln", "/d/f", "/g")
    cluster.ok("ln", "/d/f", "/d/sub/h")
    cluster.ok("ln", "-s", "d/f", "/link")
    cluster.ok("setfattr", "-n", "user.long", "-v", "v" * 65536, "/g")
    cluster.ok("rm", "-r", "/d/sub")

    def described():
        return (cluster.ok("stat", "--format", "%i %h", "/d/f", "/g", "/link").lines +
                cluster.ok("getfattr", "-d", "/g").lines + cluster.ok("readlink", "/link").lines)
    before = described()
    cluster.ok("backup", str(tmp_path))
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", cluster.master.data, "--restore",
                    str(tmp_path)], check=True, capture_output=True)
    cluster.master.start()
    cluster.wait_servers_up(1)
    assert described() == before
    cluster.ok("undelete", "/d/sub/h", "--to", "/h")
    assert cluster.ok("stat", "--format", "%h", "/h").lines == ["3"]
