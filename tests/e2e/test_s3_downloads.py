"""Downloads of files that are written by other means meanwhile."""

import contextlib
import http.client
import os
import socket
import sys

import pytest

from cluster import MIB, random_bytes
from daemon import ROOT
from versions import set_versioning
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

DATA = random_bytes(MIB + 1) * 16  # more than the gateway and its socket buffer


@pytest.fixture
def fs(site):
    with gfs.connect(site.cluster.master.addr) as client:
        yield client


@contextlib.contextmanager
def download(site, bucket, gateway=None, is_stored=False):
    """The response for `k`, which is stalled near its beginning."""
    gateway = gateway or site.gateway
    if not is_stored:
        site.cluster.put_bytes(DATA, f"/buckets/{bucket}/k")
    with contextlib.closing(gateway.connect()) as connection:
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        connection.request("GET", f"/{bucket}/k",
                           headers=gateway.sign(site.key, "GET", f"/{bucket}/k"))
        response = connection.getresponse()
        assert response.status == 200 and response.peek(1)
        yield response


def write(fs, bucket, pieces):
    with fs.open(f"/buckets/{bucket}/k", "r+b") as file:
        for offset, data in pieces.items():
            file.seek(offset)
            file.write(data)


def test_an_append_does_not_disturb_a_download(site, fs, bucket):
    with download(site, bucket) as response:
        write(fs, bucket, {len(DATA): b"a line"})
        assert response.read() == DATA


@pytest.mark.parametrize("offsets, is_removed", [
    ([5], False), ([5], True), ([5, len(DATA)], False), ([len(DATA) - 2], False)])
def test_any_other_write_breaks_it(site, fs, bucket, offsets, is_removed):
    with download(site, bucket) as response:
        write(fs, bucket, dict.fromkeys(offsets, b"changed"))
        if is_removed:
            site.cluster.ok("rm", "--now", f"/buckets/{bucket}/k")
        with pytest.raises(http.client.IncompleteRead):
            response.read()


def test_a_write_that_is_not_committed_yet_breaks_the_download_of_an_upload(site, s3, fs, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=DATA)
    with fs.open(f"/buckets/{bucket}/k", "r+b", buffering=0) as file:
        with download(site, bucket, is_stored=True) as response:
            file.seek(len(DATA) - 4 * MIB)
            file.write(bytes(4 * MIB))  # more than libgfs holds back
            wait_until(lambda: s3.head_object(Bucket=bucket, Key="k")["ETag"].endswith('-1"'),
                       "the write has begun")
            with pytest.raises(http.client.IncompleteRead):
                response.read()


REMOVALS = {
    "upload": lambda s3, name, version: s3.put_object(**name, Body=b"next"),
    "marker": lambda s3, name, version: s3.delete_object(**name),
    "by id": lambda s3, name, version: s3.delete_object(**name, VersionId=version),
}


@pytest.mark.parametrize("removal", REMOVALS)
def test_an_uncommitted_write_to_a_removed_version_breaks_it(site, s3, fs, bucket, removal):
    set_versioning(s3, bucket, "Enabled")
    site.cluster.put_bytes(DATA, f"/buckets/{bucket}/k")
    with fs.open(f"/buckets/{bucket}/k", "r+b", buffering=0, session=True) as file:
        with download(site, bucket, is_stored=True) as response:
            version = response.headers["x-amz-version-id"]
            REMOVALS[removal](s3, {"Bucket": bucket, "Key": "k"}, version)
            file.write(bytes(len(DATA)))  # libgfs holds back only its end
            with pytest.raises(http.client.IncompleteRead):
                response.read()


@pytest.mark.parametrize("removal", ["upload", "marker"])
def test_a_newer_version_does_not_disturb_a_download(site, s3, bucket, removal):
    set_versioning(s3, bucket, "Enabled")
    with download(site, bucket) as response:
        REMOVALS[removal](s3, {"Bucket": bucket, "Key": "k"}, None)
        assert response.read() == DATA


def test_a_restored_mtime_does_not_hide_a_write(site, fs, bucket):
    with download(site, bucket) as response:
        before = fs.lstat(f"/buckets/{bucket}/k").st_mtime_ns
        write(fs, bucket, {5: b"changed"})
        fs.utime(f"/buckets/{bucket}/k", ns=(before, before))
        with pytest.raises(http.client.IncompleteRead):
            response.read()


def test_it_breaks_if_the_master_cannot_say_whether_the_file_was_written(site, fs, bucket):
    with download(site, bucket, site.add_gateway("--timeout-s", "1")) as response:
        write(fs, bucket, {5: b"changed"})
        site.cluster.master.kill()
        try:
            with pytest.raises(http.client.IncompleteRead):
                response.read()
        finally:
            site.cluster.master.start()
