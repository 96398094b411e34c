"""Commands that are given several paths, or patterns of them; find; what ls, head, test, du, stat can do."""

import os
import pty
import subprocess

from cluster import random_bytes
from waiting import SLOW


def test_each_of_several_is_done_though_one_fails(cluster, tmp_path):
    cluster.ok("mkdir", "/a", "/b")
    assert "/a" in cluster.fails("mkdir", "/a", "/c").err
    for name in ("one", "two"):
        (tmp_path / name).write_bytes(random_bytes(100, len(name)))
    cluster.ok("put", str(tmp_path / "one"), str(tmp_path / "two"), "/a")
    cluster.ok("cp", "/a/one", "/a/two", "/b")
    cluster.ok("mv", "/b/one", "/b/two", "/c/")
    assert cluster.ok("ls", "/b").lines == [] and cluster.ok("ls", "/c").lines == ["one", "two"]
    os.mkdir(tmp_path / "got")
    cluster.ok("get", "/c/one", "/a/two", str(tmp_path / "got"))
    assert (tmp_path / "got" / "two").read_bytes() == random_bytes(100, 3)
    result = cluster.ctl("mv", "/c/one", "/c/two", "/a/one")
    assert result.code == 1 and "not a directory" in result.err
    assert "/none" in cluster.fails("rm", "/none", "/c/one").err
    cluster.ok("rm", "-f", "/none", "/c/two")
    assert cluster.ok("ls", "/c").lines == []


def test_find_prints_what_is_wanted(cluster):
    cluster.ok("mkdir", "-p", "/logs/old")
    cluster.put_bytes(random_bytes(5000), "/logs/a.log")
    cluster.put_bytes(random_bytes(10), "/logs/old/b.log")
    cluster.put_bytes(random_bytes(5000), "/logs/old/new\nline")
    assert cluster.ok("find", "--name", "*.log", "/").lines == ["/logs/a.log", "/logs/old/b.log"]
    assert cluster.ok("find", "--name", "*.log", "--size", "+1k").lines == ["/logs/a.log"]
    assert cluster.ok("find", "--type", "f", "--size", "-11", "/logs").lines == ["/logs/old/b.log"]
    for word in "d", "dir", "directory":
        assert cluster.ok("find", "--type", word, "/logs").lines == ["/logs", "/logs/old"]
    assert cluster.ok("find", "-0", "--name", "new*").out == b"/logs/old/new\nline\0"
    assert cluster.ok("find", "--newer", "1 hour ago", "--name", "a*").lines == ["/logs/a.log"]
    assert [entry["path"] for entry in cluster.json("find", "/logs/old")] == [
        "/logs/old", "/logs/old/b.log", "/logs/old/new\nline"]
    assert "none" in cluster.fails("find", "/none").err
    for wrong in (["--size", "5"], ["--type", "x"], ["--type", "fifo"], ["--newer", "soon"]):
        assert cluster.ctl("find", *wrong).code == 2


def test_ls_sorts_as_it_is_asked(cluster):
    cluster.ok("mkdir", "/d")
    for name, size in (("b", 2000), ("a", 30), ("c", 100)):
        cluster.put_bytes(random_bytes(size), "/d/" + name)
    assert cluster.ok("ls", "/d").lines == ["a", "b", "c"]
    assert cluster.ok("ls", "-t", "/d").lines == ["c", "a", "b"]
    assert cluster.ok("ls", "-S", "/d").lines == ["b", "c", "a"]
    assert cluster.ok("ls", "-Sr", "/d").lines == ["a", "c", "b"]
    assert cluster.ok("ls", "-r", "/d").lines == ["c", "b", "a"]
    assert cluster.ok("ls", "-d", "/d").lines == ["/d"]
    assert [entry["name"] for entry in cluster.json("ls", "-S", "/d")] == ["b", "c", "a"]
    assert "2.0 KiB" in cluster.ok("ls", "-lh", "/d").text


def test_patterns_in_commands_that_read(cluster, tmp_path):
    cluster.ok("mkdir", "-p", "/logs/2026-01", "/logs/2026-02", "/logs/2025-12", "/logs/.2026")
    for path in ("/logs/2026-01/a", "/logs/2026-01/b", "/logs/2026-02/a", "/logs/2025-12/a", "/logs/2026-x"):
        cluster.put_bytes(path.encode() + b"\n", path)
    assert cluster.ok("ls", "-d", "/logs/2026-*").lines == ["/logs/2026-01", "/logs/2026-02", "/logs/2026-x"]
    assert cluster.ok("ls", "/logs/2026-*").lines == [
        "/logs/2026-x", "", "/logs/2026-01:", "a", "b", "", "/logs/2026-02:", "a"]
    assert cluster.ok("ls", "/logs/*-01").lines == ["a", "b"]
    assert cluster.ok("ls", "-d", "/logs/2026-*/").lines == ["/logs/2026-01", "/logs/2026-02"]
    assert len(cluster.json("ls", "/logs/2026-*")) == 4
    assert cluster.ok("cat", "/logs/202?-*/a").lines == ["/logs/2025-12/a", "/logs/2026-01/a", "/logs/2026-02/a"]
    assert cluster.ok("find", "--type", "f", "/logs/*-0[12]").lines == [
        "/logs/2026-01/a", "/logs/2026-01/b", "/logs/2026-02/a"]
    assert cluster.ok("du", "-s", "/logs/2026-0*").lines == ["32\t/logs/2026-01", "16\t/logs/2026-02"]
    assert len(cluster.ok("checksum", "/logs/*/a").lines) == 3
    (tmp_path / "got").mkdir()
    cluster.ok("get", "/logs/2026-01/*", str(tmp_path / "got"))
    assert sorted(os.listdir(tmp_path / "got")) == ["a", "b"]
    cluster.ok("get", "/logs/2025-*/a", str(tmp_path / "one"))
    assert (tmp_path / "one").read_bytes() == b"/logs/2025-12/a\n"
    assert "no name matches" in cluster.fails("ls", "/logs/1999-*").err
    assert "no name matches" in cluster.fails("cat", "/none/*").err


def test_a_name_that_exists_is_no_pattern(cluster):
    cluster.put_bytes(b"star", "/a*")
    cluster.put_bytes(b"other", "/ab")
    assert cluster.ok("cat", "/a*").out == b"star"
    cluster.ok("rm", "/a*")
    assert cluster.ok("cat", "/a*").out == b"other"
    assert "/a*" in cluster.fails("rm", "/a*").err, "what changes something takes no patterns"
    assert cluster.exists("/ab")


def test_head_and_tail_by_lines_and_bytes(cluster):
    lines = "".join(f"line {number}\n" for number in range(30_000)).encode()
    cluster.put_bytes(lines, "/long")
    cluster.put_bytes(b"one\ntwo", "/short")
    assert cluster.ok("head", "/long").out == lines[:70]
    assert cluster.ok("head", "-n", "20000", "/long").lines == lines.decode().splitlines()[:20000]
    assert cluster.ok("head", "-n", "0", "/long").out == b""
    assert cluster.ok("head", "-c", "100K", "/long").out == lines[:102400]
    assert cluster.ok("head", "-n", "5", "/short").out == b"one\ntwo"
    assert cluster.ok("tail", "-c", "11", "/long").out == lines[-11:]
    assert cluster.ok("tail", "-c", "1G", "/short").out == b"one\ntwo"
    assert cluster.ok("head", "-n1", "/short", "/long").text == "==> /short <==\none\n\n==> /long <==\nline 0\n"
    assert cluster.ok("tail", "-n1", "/s*", "/long").text == \
        "==> /short <==\ntwo\n==> /long <==\nline 29999\n"
    for wrong in (["tail", "-f", "/a", "/b"], ["tail", "-c", "5", "-n", "5", "/a"], ["head", "-c", "x", "/a"]):
        assert cluster.ctl(*wrong).code == 2


def test_test_answers_by_its_exit_status(cluster):
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(b"", "/d/empty")
    cluster.put_bytes(b"x", "/d/full")
    yes = [("-e", "/d"), ("-d", "/d"), ("-f", "/d/empty"), ("-z", "/d/empty"), ("-e", "/d/f*"), ("-z", "/d/*")]
    no = [("-e", "/none"), ("-f", "/d"), ("-z", "/d/full"), ("-d", "/d/full"), ("-e", "/d/x*"), ("-e", "/d/full/x")]
    for expected, questions in ((0, yes), (1, no)):
        for question in questions:
            result = cluster.ctl("test", *question)
            assert (result.code, result.out, result.err) == (expected, b"", ""), result
    assert cluster.ctl("test", "/d").code == 2 and cluster.ctl("test", "-e", "-d", "/d").code == 2
    cluster.master.kill()
    assert cluster.ctl("--timeout", "1", "test", "-e", "/d").code == 2, "neither yes nor no"
    cluster.master.start()


def test_du_and_df_and_stat_in_lines(cluster):
    cluster.ok("mkdir", "-p", "/d/a/b", "/d/c")
    for path, size in (("/d/a/b/f", 3000), ("/d/c/f", 500), ("/d/f", 48)):
        cluster.put_bytes(bytes(size), path)
    assert cluster.ok("du", "-s", "/d").lines == ["3548\t/d"]
    assert cluster.ok("du", "-sh", "/d", "/d/f").lines == ["3.5 KiB\t/d", "48 B\t/d/f"]
    assert cluster.ok("du", "--max-depth", "1", "/d").lines == ["3000\t/d/a", "500\t/d/c", "3548\t/d"]
    assert len(cluster.ok("du", "-d9", "/d").lines) == 4
    assert cluster.ctl("du", "-s", "-d2", "/d").code == 2
    assert "space" in cluster.ok("df", "-h").text
    assert cluster.ok("stat", "--format", "%s %F %n 100%%", "/d/*").lines == [
        "0 directory /d/a 100%", "0 directory /d/c 100%", "48 file /d/f 100%"]
    cluster.ok("put", "--force", "/etc/hostname", "/d/f")
    about = cluster.json("stat", "/d/f")
    assert cluster.ok("stat", "--format=%i %r %a %Y %B", "/d/f").text.split() == [
        str(about["inode"]), str(about["goal"]), about["mode"].lstrip("0"), str(int(about["mtime"])),
        str(about["chunk_size"])]
    for wrong in ("%q", "50%"):
        assert cluster.ctl("stat", "--format", wrong, "/d/f").code == 2


def on_terminal(cluster, *args, typed=b""):
    """gfsctl with all its ends at a terminal: exit status, what was shown."""
    ours, theirs = pty.openpty()
    proc = subprocess.Popen(cluster.ctl_argv(*args), stdin=theirs, stdout=theirs, stderr=theirs,
                            env=dict(os.environ, TERM="xterm"))
    os.close(theirs)
    os.write(ours, typed)
    seen = b""
    try:
        while piece := os.read(ours, 4096):
            seen += piece
    except OSError:  # EIO: the other end is closed
        pass
    os.close(ours)
    return proc.wait(60 * SLOW), seen.decode()


def test_rm_asks_once_at_a_terminal(cluster):
    cluster.ok("mkdir", "-p", "/d/e")
    code, seen = on_terminal(cluster, "rm", "-rI", "/d", typed=b"n\n")
    assert code == 1 and "remove 1 name with everything below?" in seen and cluster.exists("/d/e")
    code, seen = on_terminal(cluster, "rm", "-rI", "/d", typed=b"y\n")
    assert code == 0 and not cluster.exists("/d")
    for name in "abcde":
        cluster.put_bytes(b"", "/" + name)
    assert "remove" not in on_terminal(cluster, "rm", "-I", "/a")[1]
    cluster.ok("rm", "-I", "/b", "/c", "/d", "/e")
    assert cluster.ok("ls", "/").lines == []


def test_ls_is_in_color_where_somebody_looks(cluster):
    cluster.ok("mkdir", "/d")
    assert "\x1b[1;34md\x1b[0m" in on_terminal(cluster, "ls")[1]
    assert "\x1b" not in on_terminal(cluster, "ls", "--color=never")[1]
    assert cluster.ok("ls", "-1").lines == ["d"]
    assert "\x1b[1;34md" in cluster.ok("ls", "--color").text
    assert cluster.ctl("ls", "--color=perhaps").code == 2


def test_options_as_people_know_them_from_other_tools(cluster):
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(b"".join(b"%d\n" % number for number in range(20)), "/d/.a")
    assert ".a" in cluster.ok("ls", "-la", "/d").text
    assert cluster.ok("head", "-2", "/d/.a").out == b"0\n1\n"
    assert cluster.ok("tail", "-2", "/d/.a").out == b"18\n19\n"
    assert cluster.ok("stat", "-c", "%n", "/d/.a").lines == ["/d/.a"]
    assert cluster.ok("find", "/d", "-name", ".*", "-type", "f", "-print0").out == b"/d/.a\0"
    assert cluster.ok("du", "-sh").lines == ["50 B\t/"]
    cluster.ok("put", "-f", "/etc/hostname", "/d/.a")
    cluster.ok("cp", "-f", "/d/.a", "/d/b")
    cluster.ok("mv", "-f", "/d/b", "/d/c")
    for wrong, hint in ((["cp", "-a", "/d", "/e"], "-r keeps"),
                        (["find", "/d", "-delete"], "xargs -0"), (["ls", "-x"], "ls has no option -x; see")):
        refused = cluster.ctl(*wrong)
        assert refused.code == 2 and hint in refused.err and refused.err.count("\n") == 1
    assert "gfsctl snapshot" in cluster.fails("cp", "/d", "/e").err
    cluster.ok("rm", "-R", "/d")
    assert not cluster.exists("/d")


def test_a_directory_that_is_missing_is_told_once(cluster, tmp_path):
    for name in "abcd":
        cluster.put_bytes(b"x", "/" + name)
    for command in (["get", "/?", str(tmp_path / "none")], ["cp", "/?", "/none"], ["mv", "/a", "/b", "/c", "/none"],
                    ["put", "/etc/hostname", "/etc/passwd", "/etc/group", "/none"]):
        refused = cluster.fails(*command)
        assert "directory" in refused.err and refused.err.count("\n") == 1, refused


def test_several_operands_end_at_a_master_that_is_gone(cluster, tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    put = cluster.popen("--timeout", "1", "put", "/etc/hostname", pipe, *["/etc/passwd"] * 30, "/",
                        stderr=subprocess.PIPE)
    with open(pipe, "wb"):  # put has come to it
        cluster.master.kill()
    _, said = put.communicate(timeout=20 * SLOW)
    cluster.master.start()
    assert put.returncode == 1 and said.count(b"\n") == 1 and b", continue from this name" in said
