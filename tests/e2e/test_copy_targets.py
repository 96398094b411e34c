"""Where put, get, cp, mv, snapshot and mirror place their sources."""

import os


def test_a_target_with_a_slash_is_created_with_its_parents(cluster, tmp_path):
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree/f").write_bytes(b"x")
    for command, made in ((["put", "tree/f", "/put/a/"], "/put/a/f"),
                          (["put", "-r", "tree", "/tree/a/"], "/tree/a/tree/f"),
                          (["put", "-r", "tree/.", "/dot/a/"], "/dot/a/f"),
                          (["cp", "/put/a/f", "/cp/a/"], "/cp/a/f"),
                          (["mv", "/cp/a/f", "/mv/a/"], "/mv/a/f"),
                          (["snapshot", "/put/a/", "/snapshot/b/"], "/snapshot/b/a/f"),
                          (["mirror", "tree", "gfs:/mirror/a/"], "/mirror/a/f")):
        cluster.ok(*command, cwd=tmp_path)
        assert cluster.get_bytes(made) == b"x"
    for command, made in ((["get", "/put/a/f", "get/a/"], "get/a/f"),
                          (["get", "--resume", "/put/a/f", "resume/a/"], "resume/a/f"),
                          (["get", "-r", "/put/a", "trees/b/"], "trees/b/a/f"),
                          (["mirror", "gfs:/put/a", "mirror/b/"], "mirror/b/f"),
                          (["get", "/put/a/f"], "f"), (["get", "-r", "/put/a"], "a/f")):
        cluster.ok(*command, cwd=tmp_path)
        assert (tmp_path / made).read_bytes() == b"x"
    cluster.ok("append", "/events", stdin=b"first")
    assert cluster.ok("cat", "--records", "/events").out == b"first\n"


def test_a_command_that_cannot_start_creates_no_directory(cluster, tmp_path):
    cluster.ok("touch", "/a", "/b")
    for command in (["put", "none", "/new/"], ["put", "-r", "none", "/new/"], ["put", "-", "/new/"],
                    ["cp", "/none", "/new/"], ["mv", "/none", "/new/"], ["cp", "/a", "/b/"],
                    ["snapshot", "/none", "/new/"], ["mirror", "none", "gfs:/new/a/"],
                    ["get", "/none", "new/"], ["get", "-r", "/none", "new/"],
                    ["mirror", "gfs:/none", "new/a/"], ["mv", "/a", "/b", "/new"],
                    ["get", "/a", "/b", "new"], ["get", "/a", "/b", "-"]):
        cluster.fails(*command, cwd=tmp_path)
    cluster.ok("mirror", "--dry-run", "gfs:/", "new/a/", cwd=tmp_path)
    assert cluster.ok("ls", "/").lines == ["a", "b"] and os.listdir(tmp_path) == []


def test_a_slash_on_a_source_changes_nothing(cluster, tmp_path):
    cluster.put_bytes(b"cluster", "/notes")
    cluster.ok("mv", "/notes/", "/photos/")
    home = tmp_path / "home"
    home.mkdir(0o700)
    (home / "notes").write_bytes(b"local")
    cluster.ok("get", "-r", "/photos//", home)
    assert (home / "notes").read_bytes() == b"local" and home.stat().st_mode & 0o777 == 0o700
    assert (home / "photos/notes").read_bytes() == b"cluster"
    cluster.ok("mv", "/photos/", "/archive/")
    cluster.ok("cp", "/archive/photos/notes/", "/")
    cluster.ok("get", "/notes/", tmp_path)
    assert (tmp_path / "notes").read_bytes() == b"cluster"


def test_the_second_source_of_a_name_is_refused(cluster, tmp_path):
    for side in "ab":
        (tmp_path / side / "d").mkdir(parents=True)
        (tmp_path / side / "d/f").write_text(side)
    cluster.ok("put", "-r", "a", "b", "/", cwd=tmp_path)
    for command in (["put", "--force", "a/d/f", "b/d/f", "/put/"],
                    ["put", "--force", "-r", "a/d", "b/d/", "/tree/"], ["get", "/[ab]/d/f", "get/"],
                    ["get", "-r", "/a/d", "/b/d", "trees/"], ["cp", "/a/d/f", "/b/d/f", "/cp/"],
                    ["mv", "/a/d/f", "/b/d/f", "/mv/"]):
        assert "skipped, because it would replace" in cluster.fails(*command, cwd=tmp_path).err
    assert cluster.ok("cat", "/put/f", "/tree/d/f", "/cp/f", "/mv/f", "/b/d/f").out == b"aaaab"
    assert (tmp_path / "get/f").read_text() == (tmp_path / "trees/d/f").read_text() == "a"
    cluster.ok("cp", "/mv/f", "/mv/f", "/twice/")
    cluster.fails("cp", "/none/f", "/b/d/f", "/second/")
    assert cluster.get_bytes("/second/f") == b"b"
