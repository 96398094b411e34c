"""Reads and copies of an object that is replaced at the same time, in a bucket without a trash."""

import concurrent.futures
import re

import pytest

ROUNDS = 12
READERS = 4


class Requests:
    """Every request must succeed. Each read returns the size of the object `k`."""

    def __init__(self, site, bucket):
        self.site, self.bucket = site, bucket
        self.source = {"x-amz-copy-source": f"{bucket}/k"}

    def send(self, method, target, body=b"", headers=None):
        status, headers, body = self.site.gateway.send(self.site.key, method,
                                                       f"/{self.bucket}/{target}", body, headers)
        assert status in (200, 206), body
        assert len(headers.keys()) == len(set(headers.keys()))
        return headers, body.decode()

    def upload(self, key, body=b"", headers=None):
        """Sends a single part, and returns the function that completes the upload."""
        upload = re.search("<UploadId>(.*?)<", self.send("POST", f"{key}?uploads")[1])[1]
        target = f"{key}?uploadId={upload}"
        headers, reply = self.send("PUT", f"{target}&partNumber=1", body, headers)
        etag = headers["ETag"] or re.search("<ETag>(.*?)<", reply)[1]
        return lambda: self.send("POST", target, (
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
            f"<ETag>{etag}</ETag></Part></CompleteMultipartUpload>").encode())

    def size_of(self, target):
        body = self.send("GET", target)[1].encode()
        assert body == contents(len(body))
        return len(body)

    def get(self, _):
        return self.size_of("k")

    def get_part(self, _):
        return self.size_of("k?partNumber=1")

    def get_attributes(self, _):
        wanted = {"x-amz-object-attributes": "ObjectParts,ObjectSize"}
        reply = self.send("GET", "k?attributes", headers=wanted)[1]
        return int(re.search("<ObjectSize>(.*?)<", reply)[1])

    def copy(self, key):
        self.send("PUT", key, headers=self.source)
        return self.size_of(key)

    def copy_part(self, key):
        self.upload(key, headers=self.source)()
        return self.size_of(key)


def contents(size):
    return bytes([size % 128]) * size


@pytest.mark.parametrize("read, size", [("get", 100), ("get", 1_100_000), ("get_part", 100),
                                        ("get_attributes", 100), ("copy", 100), ("copy_part", 100)])
def test_a_read_gets_the_old_or_the_new_object(site, bucket, read, size):
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "trash_s=0")
    requests = Requests(site, bucket)
    requests.upload("k", contents(size))()
    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        for old in range(size, size + ROUNDS):
            replace = requests.upload("k", contents(old + 1))
            sizes = pool.map(getattr(requests, read), [f"copy{n}" for n in range(2 * READERS)])
            replace()
            assert set(sizes) <= {old, old + 1}
