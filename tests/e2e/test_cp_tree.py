"""cp -r does what cp(1) does."""

import os
import subprocess

import pytest

from test_copy_safety import write
from test_trees import contents


@pytest.fixture
def tree(cluster, tmp_path, monkeypatch):
    """/w in the cluster and ./w hold the same."""
    monkeypatch.chdir(tmp_path)
    for path in ("a/f", "a/.hidden", "a/sub/g", "ab/f", "ab/own"):
        write(f"w/{path}", path.encode().ljust(10))
        os.utime(f"w/{path}", (1, 1))
    os.mkdir("w/a/empty")
    os.symlink("nowhere", "w/a/dangling")
    os.link("w/a/sub/g", "w/a/sub/h")
    cluster.ok("put", "-r", "--goal", "2", "--chunk-size", "1M", "w", "/w")
    return cluster


def test_the_result_is_that_of_cp(tree):
    for command in ("-r a new", "-R a new", "--recursive a/. ab", "-r a/f single",
                    "-r a/f a/dangling a/sub new/empty", "-r a/* ab/sub", "-r a/ other"):
        assert tree.ok("--cwd", "/w", "cp", *command.split()).out == b""
        subprocess.run(f"cp --preserve=mode,timestamps,links {command}",
                       shell=True, cwd="w", check=True)
    tree.ok("get", "-r", "/w", "back")
    subprocess.run(["diff", "-r", "--no-dereference", "w", "back"], check=True)
    assert contents("back/other") == contents("w/a")
    assert os.path.samefile("back/new/sub/g", "back/new/sub/h")
    assert [tree.json("stat", "/w/new/f")[key] for key in ("goal", "chunk_size")] == [2, 1 << 20]


def test_what_is_refused_changes_nothing(tree):
    before = tree.ok("ls", "-lR", "/").text
    for operands, why in (("/w/a /w/a/x/y/", "into itself"), ("/w//a /w/a", "into itself"),
                          ("/ /x", "into itself"), ("/w/a /w", "same file"),
                          ("/w/a/f /w/a", "same file"),
                          ("/w/a /w/ab/f", "not a directory"), ("/none /x/", "/none")):
        assert why in tree.fails("cp", "-r", *operands.split()).err
    assert tree.ok("ls", "-lR", "/").text == before


@pytest.mark.parametrize("command", [
    "put -f new/f /d/f", "put -f --resume new/f /d/f", "mirror new gfs:/d",
    "cp /new/f /d/f", "cp -r /new/. /d"])
def test_a_replacement_keeps_a_higher_goal(make_cluster, tmp_path, command):
    cluster = make_cluster(servers=2)
    cluster.ok("setgoal", "1", "/")
    cluster.ok("mkdir", "/d")
    cluster.put_bytes(b"old", "/d/f", "--goal", "2")
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / "f").write_bytes(b"newer")
    cluster.ok("mirror", "new", "gfs:/new", cwd=tmp_path)
    cluster.ok(*command.split(), cwd=tmp_path)
    assert (cluster.get_bytes("/d/f"), cluster.json("stat", "/d/f")["goal"]) == (b"newer", 2)
    cluster.put_bytes(b"last", "/d/f", "-f", "--goal", "1")
    assert cluster.json("stat", "/d/f")["goal"] == 1
