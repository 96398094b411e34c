"""What the gateway's objects take of the master's memory, in a cluster with credentials."""

import base64
import hashlib
import zlib

import pytest

from test_http import HTTP, metrics

OBJECTS = 50


@pytest.mark.parametrize("versioned, most", [(False, 240), (True, 256)])
def test_an_object_takes_the_documented_bytes(make_cluster, make_site, versioned, most):
    site = make_site(make_cluster(master_options=HTTP)).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="bucket")
    if versioned:
        s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    bodies = {f"{number:032}": b"x" * (20000 + number) for number in range(1 + OBJECTS)}

    def used():
        return metrics(site.cluster.master)["gfs_master_limit_used"]['limit="metadata_memory"']

    def put_all():
        """Returns the bytes for each object after the first, which brings the template."""
        first = None
        for key, body in bodies.items():
            crc = base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()
            s3.put_object(Bucket="bucket", Key=key, Body=body, ChecksumCRC32=crc,
                          ContentType="application/octet-stream")
            first = first or used()
        return (used() - first) / OBJECTS

    each = put_all()
    print(f"bytes: {each} new, {put_all()} replaced once, {put_all()} replaced again")
    assert each <= most
    site.cluster.master.restart()
    listed = s3.list_objects_v2(Bucket="bucket")["Contents"]
    assert {item["Key"]: item["ETag"].strip('"') for item in listed} == {
        key: hashlib.md5(body).hexdigest() for key, body in bodies.items()}
