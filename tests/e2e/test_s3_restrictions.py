"""Tags that a key's policy uses, ACLs of release 0.4.0, and modes. ann owns the buckets."""

import json
import sys

import pytest

from test_s3_sharing import at, can, shell  # noqa: F401


def test_tags_that_the_policy_of_a_key_uses_are_kept(at, tmp_path):  # noqa: F811
    def replace():
        at.ann.put_object(Bucket="box", Key="t")
        at.cluster.ok("mv", "/buckets/box/t", "/buckets/box/k")

    everything = {"Action": "s3:GetObject", "Resource": "arn:aws:s3:::box/*"}
    (tmp_path / "policy").write_text(json.dumps({"Statement": [
        {"Effect": "Allow", **everything},
        {"Effect": "Deny", **everything,
         "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}}]}))
    at.keys["app"] = at.site.add_key("app", "--uid", "1000", "--policy", tmp_path / "policy")
    at.ann.create_bucket(Bucket="box")
    at.ann.put_object(Bucket="box", Key="k")
    assert can(at, "app", "GET", "box", "/k")
    at.cluster.ok("mirror", "-a", "gfs:/buckets/box", tmp_path / "archive")
    at.ann.put_object(Bucket="box", Key="k", Tagging="class=secret")
    replace()
    assert not can(at, "app", "GET", "box", "/k")
    at.cluster.ok("mirror", "-a", "--force", tmp_path / "archive", "gfs:/buckets/box")
    assert not can(at, "app", "GET", "box", "/k")
    at.cluster.ok("s3", "key", "rm", "app")
    replace()
    assert not at.ann.get_object_tagging(Bucket="box", Key="k")["TagSet"]


def test_the_acls_of_the_previous_release_are_bound_to_their_bucket(at, tmp_path):  # noqa: F811
    def put(key):  # as 0.4.0 does
        version = at.ann.put_object(Bucket="old", Key=key).get("VersionId")
        at.cluster.ok("setfattr", "-n", "system.s3.acl", "-v", "grants AllUsers=READ",
                      "/buckets/old/" + key)
        return version

    for bucket in "old", "new":
        at.ann.create_bucket(Bucket=bucket)
    at.ann.put_bucket_versioning(Bucket="old", VersioningConfiguration={"Status": "Enabled"})
    put("k")
    latest = put("k")
    put("dir/k")
    at.cluster.ok("mirror", "-a", "gfs:/buckets/old", tmp_path)
    at.cluster.ok("upgrade", "finish")
    at.cluster.ok("setfattr", "-n", "system.s3.acl", "-v", "bind", "/buckets/old/dir/k")  # again
    at.ann.delete_object(Bucket="old", Key="k", VersionId=latest)
    at.cluster.ok("snapshot", "/buckets/old/dir", "/buckets/new/copied")
    at.cluster.ok("snapshot", "/buckets/old/k", "/buckets/new/earlier")
    for target in "new/restored", "old/dir":
        at.cluster.ok("mirror", "-a", "--force", tmp_path / "dir", "gfs:/buckets/" + target)
    for key in "/copied/k", "/earlier", "/restored/k":
        assert [can(at, user, "GET", "new", key) for user in ("ann", "bob")] == [True, False], key
    assert can(at, "bob", "GET", "old", "/k") and can(at, "bob", "GET", "old", "/dir/k")


@pytest.mark.root
@pytest.mark.fuse
def test_a_mount_shows_the_mode_of_a_replacement_at_once(at, make_mount):  # noqa: F811
    top = make_mount(at.cluster) / "buckets/box"
    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.ann.put_object(Bucket="box", Key="k", ACL="private")
    replace = """
import ctypes, os, struct
libc, found = ctypes.CDLL(None), ctypes.create_string_buffer(256)
with open("t", "w") as file:
    os.stat("t")
    os.rename("t", "k")
    libc.statx(file.fileno(), b"", 0x1000, 2, found)  # only the mode, as stat -c %a asks
print(oct(struct.unpack_from("H", found, 28)[0]))"""
    done = shell(at, f"{sys.executable} -c '{replace}'", top)
    assert done.stdout == "0o100640\n", done.stderr
