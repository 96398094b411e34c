"""fsspec's copy and mv lose no file, and give no access."""
# flake8: noqa: F811

import pytest

from test_python_fsspec_files import fs  # noqa: F401


def fill(fs, **files):
    for name, text in files.items():
        path = "/" + name.replace("_", "/")
        fs.makedirs(path.rpartition("/")[0] or "/", exist_ok=True)
        fs.pipe_file(path, text.encode())
    return fs.cat("/**/f")


@pytest.mark.parametrize("call, source, target", [("mv", "/a/*", "/a/a/"), ("mv", "/a/*", "/"),
                                                  ("copy", "/a/", "/a/a/")])
def test_no_file_replaces_another_source(fs, call, source, target):
    before = fill(fs, a_f="outer", a_a_f="inner")
    with pytest.raises(ValueError, match="is a source too"):
        getattr(fs, call)(source, target, recursive=True)
    assert fs.cat("/**/f") == before


def test_a_move_onto_itself_keeps_empty_directories(fs):
    fs.makedirs("/a/empty")
    fs.mv("/a/", "/a/", recursive=True)
    assert fs.isdir("/a/empty")


@pytest.mark.parametrize("source", ["/in/*", "/in/"])
def test_a_moved_directory_stays_the_same(fs, source):
    fill(fs, in_hr_f="pay", in_old_f="new", out_old_g="old")
    inode = fs.info("/in/hr")["ino"]
    fs.mv(source, "/out/", recursive=True)
    assert fs.info("/out/hr")["ino"] == inode
    assert fs.find("/") == ["/out/hr/f", "/out/old/f", "/out/old/g"]


def test_a_copy_without_the_acl_admits_nobody_whom_that_denied(cluster, fs):
    fill(fs, hr_f="pay")
    cluster.ok("chown", "4321", "/hr/f")
    cluster.ok("setfacl", "-R", "u:1002:---", "/hr")
    fs.copy("/hr", "/copy", recursive=True)
    assert [fs.info(path)["mode"] & 0o077 for path in ("/copy", "/copy/f")] == [0, 0]


def test_a_copy_has_the_chunk_size_on_which_its_records_rely(cluster, fs):
    fs.client.write("/f", b"data", chunk_size=2 << 20)
    cluster.ok("chown", "4321", "/f")
    fs.copy("/f", "/copy")
    assert fs.info("/copy")["blocksize"] == 2 << 20
