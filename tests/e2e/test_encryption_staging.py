"""Data on its way to a place that requires encrypted disks never touches another disk."""

import os
from pathlib import Path

import pytest

from cluster import MIB
from test_encryption import found, new_key
from test_s3_encryption import SSE_C
from test_s3_forms import post, signed
from test_s3_multipart import Upload
from waiting import wait_until

GATEWAY_OPTIONS = ("--part-wait-ms", "0")


@pytest.fixture(scope="module", autouse=True)
def plain(site):
    """The servers without a key. Two have one, so an unrestricted chunk has a replica here."""
    servers = list(site.cluster.servers)
    key = new_key(os.path.join(site.cluster.folder, "data.key"))
    for _ in range(2):
        site.cluster.add_server("--data-key", key)
    site.cluster.wait_servers_up(len(servers) + 2)
    site.cluster.ok("policy", "set", "/", "goal=3", "chunk_size=4M")
    return servers


@pytest.fixture
def secret():
    return os.urandom(16).hex().encode()


@pytest.fixture
def leaks(site, plain, secret):
    return lambda: bool(found(site.cluster, plain, [secret]))


def require_encryption(cluster, path):
    cluster.ok("mkdir", "-p", path)
    cluster.ok("policy", "set", "--force", path, "label=encrypted")


@pytest.mark.parametrize("directory, key", [
    ("e", "e/k"), ("e", "e/not/there/yet"), ("e", "e//../" + "long" * 80), ("e", "e/"),
    ("a/.s3d-/e", "a//e/k"), (".s3d-.s3", ".s3/k"), ("", "d/k")],
    ids=["plain", "new", "escaped", "folder", "escaped-directory", "reserved", "bucket"])
def test_the_parts_of_an_upload(site, s3, bucket, secret, leaks, directory, key):
    require_encryption(site.cluster, f"/buckets/{bucket}/{directory}")
    s3.put_object(Bucket=bucket, Key="source", Body=secret, ServerSideEncryption="AES256")
    upload, first = Upload(site, s3, bucket, key), secret * (5 * MIB // len(secret))
    upload.put(1, first)
    upload.put(2, secret)
    copied = s3.upload_part_copy(**upload.names, PartNumber=2, CopySource=f"{bucket}/source")
    upload.etags[2] = copied["CopyPartResult"]["ETag"]  # a second attempt has a file of its own
    assert not leaks()
    assert upload.copies() == len(secret) and upload.holds(first, secret)
    assert not leaks()


def test_an_upload_with_a_customers_key(site, s3, bucket, plain, secret):
    require_encryption(site.cluster, f"/buckets/{bucket}/dir")
    upload = Upload(site, s3, bucket, **SSE_C)
    upload.put(1, secret, **SSE_C)
    staging = "/buckets/{Bucket}/.s3/uploads/\1\1{UploadId}/staging".format(**upload.names)
    assert not set(site.cluster.replicas(staging)[0]) & set(plain)
    upload.complete(**SSE_C)
    assert s3.get_object(**upload.object, **SSE_C)["Body"].read() == secret


def test_an_upload_beside_the_directory_needs_no_encryption(site, s3, bucket, secret, leaks):
    require_encryption(site.cluster, f"/buckets/{bucket}/e")
    upload = Upload(site, s3, bucket, "e2/k")
    upload.put(1, secret)
    assert not site.cluster.exists(f"/buckets/{bucket}/e2")
    assert "ServerSideEncryption" not in upload.complete() and leaks()


def test_an_upload_over_a_locked_object(site, s3, secret, leaks):
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    require_encryption(site.cluster, "/buckets/locked/dir")
    s3.put_object(Bucket="locked", Key="dir/object", Body=b"old", ObjectLockLegalHoldStatus="ON")
    upload = Upload(site, s3, "locked")
    upload.put(1, secret)
    assert len(s3.list_object_versions(Bucket="locked")["Versions"]) == 1
    upload.complete()
    assert upload.holds(secret) and not leaks()


def test_a_form(site, s3, bucket, secret, leaks):
    require_encryption(site.cluster, f"/buckets/{bucket}/e")
    assert post(site, bucket, signed(s3, bucket, "e/new/k"), secret)[0] == 204
    assert not leaks()


@pytest.mark.parametrize("has_older_file", [False, True])
def test_a_restore(site, bucket, folder, make_cluster, secret, leaks, has_older_file):
    cluster, top, data = site.cluster, f"/{bucket}", bytes(range(256)) * (MIB // 32)
    source, archive = make_cluster(servers=1, master_options=["--goal", "1"]), Path(folder, "a")
    source.put_bytes(data + secret, "/f", "--chunk-size", "4M")
    source.ok("mirror", "-a", "gfs:/", archive)
    cluster.ok("mkdir", "-p", f"{top}/new")
    if has_older_file:  # large enough for the restore to share its chunks
        cluster.put_bytes(data, f"{top}/new/f")
    require_encryption(cluster, top)
    cluster.ok("mirror", "-a", "--force", archive, f"gfs:{top}/new")
    assert cluster.get_bytes(f"{top}/new/f") == data + secret
    assert not leaks()


def test_a_rollback_to_before_the_label(site, bucket, plain, secret):
    cluster, top = site.cluster, f"/{bucket}"
    cluster.ok("mkdir", top)
    cluster.ok("set", "repair_grace_s", "0")
    cluster.ok("policy", "set", top, "goal=2")  # migration gives up no replica
    cluster.put_bytes(secret, f"{top}/f")
    cluster.ok("snapshots", "create", top, "s")
    cluster.ok("rm", f"{top}/f")
    require_encryption(cluster, top)
    cluster.ok("snapshots", "rollback", top, "s")
    wait_until(lambda: not set(cluster.replicas(f"{top}/f")[0]) & set(plain),
               "the replicas that the snapshot had have left the plain disks")


def test_a_resumed_put_that_replaces_an_encrypted_file(site, s3, bucket, folder, secret, leaks):
    local, path = Path(folder, "f"), f"/buckets/{bucket}/f"
    local.write_bytes(b"begun" + secret)
    site.cluster.put_bytes(b"begun", f"/buckets/{bucket}/.f.gfspart")
    s3.put_object(Bucket=bucket, Key="f", Body=b"old", ServerSideEncryption="AES256")
    site.cluster.ok("put", "--resume", "--force", local, path)
    assert site.cluster.get_bytes(path) == local.read_bytes()
    assert not leaks()
