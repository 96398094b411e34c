"""Permissions and owners: kept, shown, changed as coreutils do, for whole trees too."""

import os
import subprocess

import pytest


def attributes(cluster, path):
    stat = cluster.json("stat", path)
    return stat["mode"], stat["uid"], stat["gid"]


MODES = [
    (0o644, "600"), (0o644, "u+x"), (0o644, "+x"), (0o755, "go="), (0o755, "a-w,u+w"),
    (0o640, "a+rX"), (0o740, "a+rX"), (0o666, "u=rwX,go=rX"), (0o777, "o=t"), (0o755, "ug+s"),
    (0o777, "u-x+s"), (0o600, "g+w-w+r"), (0o1777, "=r"), (0o777, "u=s,g=x"),
    (0o755, "go-rwX"), (0o644, "a-X"), (0o750, "o+rX,g-X"),
]


def test_permissions_change_as_chmod_would(cluster, tmp_path):
    """Of a file and of a directory, beside chmod itself."""
    (tmp_path / "file").touch()
    (tmp_path / "dir").mkdir()
    cluster.ok("touch", "/file")
    cluster.ok("mkdir", "/dir")
    for name in ("file", "dir"):
        for before, mode in MODES:
            os.chmod(tmp_path / name, before)
            subprocess.run(["chmod", mode, tmp_path / name], check=True)
            cluster.ok("chmod", f"{before:o}", f"/{name}")
            cluster.ok("chmod", mode, f"/{name}")
            wanted = f"{os.stat(tmp_path / name).st_mode & 0o7777:04o}"
            assert attributes(cluster, f"/{name}")[0] == wanted, (name, before, mode)


def test_what_is_made_obeys_the_umask(cluster):
    before = os.umask(0o027)
    try:
        cluster.ok("mkdir", "/d")
        cluster.ok("touch", "/d/f")
        cluster.put_bytes(b"1", "/d/g")
    finally:
        os.umask(before)
    assert [attributes(cluster, path)[0] for path in ("/d", "/d/f", "/d/g")] == [
        "0750", "0640", "0640"]


@pytest.mark.usefixtures("no_credentials")
def test_a_tree_changes_hands_and_keeps_it_over_a_restart(cluster):
    cluster.ok("mkdir", "-p", "/d/e")
    for path in ("/d/f", "/d/e/g", "/other"):
        cluster.ok("touch", path)
    ours = os.geteuid(), os.getegid()
    assert attributes(cluster, "/d/f") == ("0644", *ours)
    cluster.ok("chown", "-R", "4000000000:17", "/d")
    cluster.ok("chown", ":18", "/d/f")
    cluster.ok("chmod", "-R", "u=rwX,go=", "/d")
    cluster.ok("chown", "nobody:", "/d/e/g", "/other")
    cluster.master.restart()
    nobody = [int(word) for word in subprocess.run(
        ["getent", "passwd", "nobody"], check=True, capture_output=True, text=True
    ).stdout.split(":")[2:4]]
    assert attributes(cluster, "/d") == ("0700", 4000000000, 17)
    assert attributes(cluster, "/d/e") == ("0700", 4000000000, 17)
    assert attributes(cluster, "/d/f") == ("0600", 4000000000, 18)
    assert attributes(cluster, "/d/e/g") == ("0600", *nobody)
    assert attributes(cluster, "/other") == ("0644", *nobody)
    assert attributes(cluster, "/") == ("0755", 0, 0)
    line = cluster.ok("ls", "-l", "/other").text.split()
    assert line[:3] == ["-rw-r--r--", "3", "nobody"] and line[4] == "0"
    assert cluster.ok("ls", "-l", "/").text.startswith("drwx------  3 4000000000 17 ")


@pytest.mark.usefixtures("no_credentials")
def test_a_snapshot_and_a_copy_have_an_owner(cluster):
    cluster.put_bytes(b"1", "/f")
    cluster.ok("chown", "5:6", "/f")
    cluster.ok("snapshot", "/f", "/shot")
    cluster.ok("cp", "/f", "/copy")
    assert attributes(cluster, "/shot")[1:] == (5, 6)
    assert attributes(cluster, "/copy")[1:] == (os.geteuid(), os.getegid())
    assert "/nowhere" in cluster.fails("chown", "5", "/nowhere", "/copy").err
    assert attributes(cluster, "/copy")[1] == 5


def test_removing_an_acl_widens_nothing(cluster):
    cluster.ok("touch", "/f")
    for before, masked, after in ("660", "600", "0600"), ("660", "640", "0640"), ("640", "660", "0640"):
        cluster.ok("chmod", before, "/f")
        cluster.ok("setfacl", "u:7:rw", "/f")
        cluster.ok("chmod", masked, "/f")
        cluster.ok("setfacl", "none", "/f")
        assert attributes(cluster, "/f")[0] == after


def test_the_mask_and_others_have_no_name(cluster):
    cluster.ok("touch", "/f")
    cluster.ok("setfacl", "u:7:rw,m:r,o:-", "/f")
    for entry in "o:nobody:r", "m:nobody:rw", "m:nobody":
        assert cluster.ctl("setfacl", entry, "/f").code == 2
    assert attributes(cluster, "/f")[0] == "0640"
    cluster.ok("setfacl", "m:", "/f")
    assert attributes(cluster, "/f")[0] == "0660"


def test_permissions_change_behind_a_link(cluster):
    cluster.ok("mkdir", "/d")
    cluster.ok("touch", "/d/f", "/outside")
    for target, link in ("d", "/link"), ("/outside", "/d/out"), ("nowhere", "/dangling"):
        cluster.ok("ln", "-s", target, link)
    cluster.ok("chmod", "-R", "go=", "/link", "/dangling")
    assert [attributes(cluster, path)[0] for path in ("/d", "/d/f", "/outside", "/link")] == [
        "0700", "0600", "0644", "0777"]
    cluster.ok("setfacl", "u:4321:r", "/link")
    for path in "/d", "/link":
        assert "user:4321:r--" in cluster.ok("getfacl", path).lines
    assert "not its target" in cluster.ok("chown", ":4321", "/link").err
    assert [attributes(cluster, path)[2] == 4321 for path in ("/link", "/d")] == [True, False]


def test_only_a_directory_keeps_setgid_unless_it_is_named(cluster):
    cluster.ok("mkdir", "/d")
    cluster.ok("touch", "/d/f")
    for mode, after in ("g=rX", ["2750", "0750"]), ("g=rx,g-s", ["0750", "0750"]):
        cluster.ok("chmod", "-R", "2770", "/d")
        cluster.ok("chmod", "-R", mode, "/d")
        assert [attributes(cluster, path)[0] for path in ("/d", "/d/f")] == after
