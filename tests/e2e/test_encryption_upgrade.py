"""Server-side encryption beside the programs of the last release that lacks it.

`make test-upgrade` builds the releases into BUILD/releases.
"""

import pytest

from daemon import BIN
from gateways import Gateway, Site, error_of
from released import LAST_OF_FORMAT_3
from test_downgrade import restart_all
from test_rolling_upgrade import built, running
from test_s3_encryption import DATA, HEADER, SSE_C
from test_s3_multipart import Upload

OLD = "fe6a8277"


@pytest.fixture
def unfinished(folder):
    """A site whose upgrade is not finished, so that it still serves the old gateway."""
    with running(folder, LAST_OF_FORMAT_3, servers=3, group=False) as cluster:
        restart_all(cluster, BIN)
        site = Site(cluster)
        try:
            yield site.start()
        finally:
            site.finish()


def test_an_old_gateway_cannot_take_ciphertext_for_plain_text(unfinished):
    site, s3, bucket = unfinished, unfinished.gateway.client(unfinished.key), "bucket"
    s3.create_bucket(Bucket=bucket)
    gateway = Gateway(site.cluster, "old", ())
    gateway.bin = built(OLD, "bin")
    site.gateways.append(gateway)
    old, names = gateway.start().client(site.key), {"Bucket": bucket, "Key": "k"}
    s3.put_object(**names, Body=DATA, **SSE_C)
    s3.put_object_tagging(**names, Tagging={"TagSet": []})
    upload = Upload(site, s3, bucket, **SSE_C)
    upload.put(1, DATA, **SSE_C)
    assert {error_of(old.get_object, **names),
            error_of(old.copy_object, Bucket=bucket, Key="copy", CopySource=names),
            error_of(upload.put, number=1, data=b"plain", s3=old),
            error_of(upload.complete, s3=old)} == {(500, "InternalError")}
    upload.complete()
    assert s3.get_object(**upload.object, **SSE_C)["Body"].read() == DATA
    old.put_object(**names, Body=b"plain")
    assert old.get_object(**names)["Body"].read() == b"plain"


def test_sse_s3_needs_a_newer_master(folder):
    with running(folder, OLD, servers=3, group=False) as cluster:
        site = Site(cluster)
        try:
            s3 = site.start().gateway.client(site.key)
            s3.create_bucket(Bucket="bucket")
            status, _, body = site.gateway.send(site.key, "PUT", "/bucket/k", b"",
                                                {HEADER: "AES256"})
            assert status == 501 and b"runs an older release; upgrade it" in body
            s3.put_object(Bucket="bucket", Key="k", Body=DATA, **SSE_C)
            assert s3.get_object(Bucket="bucket", Key="k", **SSE_C)["Body"].read() == DATA
        finally:
            site.finish()
