"""The versions that replacements and moves leave behind count against quotas."""

import ctypes
import errno

import pytest

from gateways import error_of
from test_s3_versions_mount import mounted  # noqa: F401
from turns_model import AT_FDCWD, LIBC, RENAME_EXCHANGE
from versions import history, set_versioning


@pytest.fixture
def top(site, s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    site.cluster.put_bytes(bytes(1000), f"/buckets/{bucket}/k")
    return f"/buckets/{bucket}"


def used(cluster, path, unit="bytes"):
    return cluster.json("policy", "explain", path)["used_" + unit]


def replace(cluster, command, path, size):
    if command == "put":
        return cluster.ctl("put", "--force", "-", path, stdin=bytes(size))
    cluster.put_bytes(bytes(size), "/source", "--force")
    return cluster.ctl(command, "/source", path)


@pytest.mark.parametrize("size", [600, 1000, 1400])
@pytest.mark.parametrize("command", ["put", "cp", "mv"])
def test_a_replacement_needs_room_for_the_whole_new_file(site, s3, bucket, top, command, size):
    cluster = site.cluster
    cluster.ok("policy", "set", top, f"quota_bytes={1000 + size - 1}")
    assert "over quota" in replace(cluster, command, f"{top}/k", size).err
    assert used(cluster, top) == 1000
    cluster.ok("policy", "set", top, f"quota_bytes={1000 + size}")
    assert not replace(cluster, command, f"{top}/k", size).err
    assert [len(body) for _, body in history(s3, bucket, "k")] == [size, 1000]


def test_a_replacement_needs_room_for_one_more_file(site, top):
    cluster = site.cluster
    cluster.ok("policy", "set", top, f"quota_files={used(cluster, top, 'files') + 1}")
    assert not replace(cluster, "put", f"{top}/k", 1).err
    assert "over quota" in replace(cluster, "put", f"{top}/k", 1).err


def test_an_upload_over_a_plain_file_needs_room_once(site, s3, bucket, top):
    at = {"Bucket": bucket, "Key": "k"}
    site.cluster.ok("policy", "set", top, "quota_bytes=1500")
    assert error_of(s3.put_object, Body=bytes(501), **at) == (403, "QuotaExceeded")
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    etag = s3.upload_part(PartNumber=1, Body=bytes(500), **at)["ETag"]
    s3.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}, **at)
    assert used(site.cluster, top) == 1500


def test_a_temporary_file_replaces_an_object_in_a_full_bucket(site, top):
    site.cluster.put_bytes(bytes(1000), f"{top}/temporary")
    site.cluster.ok("policy", "set", top, "quota_bytes=2000")
    site.cluster.ok("mv", f"{top}/temporary", f"{top}/k")
    assert used(site.cluster, top) == 2000


@pytest.mark.parametrize("name", ["k", "dir"])
def test_a_move_out_of_a_bucket_needs_room_only_above_both_places(site, bucket, top, name):
    cluster, team = site.cluster, f"/{bucket}"
    cluster.ok("mkdir", team, f"{top}/dir")
    cluster.put_bytes(bytes(1000), f"{top}/dir/k")
    cluster.ok("mv", top, f"{team}/b")
    cluster.ok("policy", "set", f"{team}/b", "quota_bytes=2000")
    cluster.ok("policy", "set", team, "quota_bytes=2999")
    assert "over quota" in cluster.ctl("mv", f"{team}/b/{name}", team).err
    cluster.ok("policy", "set", team, "quota_bytes=3000")
    cluster.ok("mv", f"{team}/b/{name}", team)
    assert used(cluster, team) == 3000


@pytest.mark.root
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("name", ["k", "dir"])
def test_an_exchange_needs_room_for_what_comes_in(site, mounted, top, name, order):  # noqa: F811
    cluster, outside = site.cluster, top.removeprefix("/buckets")
    cluster.ok("mkdir", outside, f"{outside}/dir", f"{top}/dir")
    for path in f"{outside}/k", f"{outside}/dir/k", f"{top}/dir/k":
        cluster.put_bytes(bytes(1000), path)
    one, another = [(mounted / f"{each[1:]}/{name}").encode() for each in (top, outside)][::order]

    def exchange():
        failed = LIBC.renameat2(AT_FDCWD, one, AT_FDCWD, another, RENAME_EXCHANGE)
        return ctypes.get_errno() if failed else 0
    cluster.ok("policy", "set", top, "quota_bytes=2999")
    assert exchange() == errno.EDQUOT and used(cluster, top) == 2000
    cluster.ok("policy", "set", top, "quota_bytes=3000")
    assert exchange() == 0 and used(cluster, top) == 3000
