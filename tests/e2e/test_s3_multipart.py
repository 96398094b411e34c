"""Multipart uploads: what is copied, what a failed attempt leaves, and what clients are told."""

import base64
import concurrent.futures
import hashlib
import random
import zlib

import pytest

from cluster import random_bytes
from gateways import error_of
from waiting import wait_until

GATEWAY_OPTIONS = ("--part-wait-ms", "60000", "--client-timeout-s", "600")
MIB = 1 << 20
# Parts begin inside chunks and inside blocks.
A, B, OTHER = (random_bytes(5 * MIB + 1000, seed) for seed in (1, 2, 3))
LAST = b"the last part"
COPIED = "gfs_s3_multipart_copied_bytes_total"


class Upload:
    def __init__(self, site, s3, bucket, key="dir/object", **options):
        self.site, self.s3 = site, s3
        upload_id = s3.create_multipart_upload(Bucket=bucket, Key=key, **options)["UploadId"]
        self.object = {"Bucket": bucket, "Key": key}
        self.names = {**self.object, "UploadId": upload_id}
        self.etags = {}

    def put(self, number, data, s3=None, **options):
        reply = (s3 or self.s3).upload_part(PartNumber=number, Body=data, **self.names, **options)
        self.etags[number] = reply["ETag"]
        return reply

    def target(self, number=None):
        part = f"partNumber={number}&" if number else ""
        return "/{Bucket}/{Key}?{part}uploadId={UploadId}".format(part=part, **self.names)

    def begin(self, gateway, number, data):
        """Sends all but the last byte, and returns once the part has its record file."""
        connection = gateway.connect()
        headers = gateway.sign(self.site.key, "PUT", self.target(number),
                               {"Content-Length": str(len(data))})
        connection.request("PUT", self.target(number), data[:-1], headers)
        record = "/buckets/{Bucket}/.s3/uploads/\1\1{UploadId}/".format(**self.names)
        wait_until(lambda: self.site.cluster.exists(f"{record}part-{number:05}"), "the part begins")
        return connection

    def complete(self, numbers=None, s3=None, **options):
        parts = [{"PartNumber": n, "ETag": self.etags.get(n, "0" * 32)}
                 for n in numbers or sorted(self.etags)]
        return (s3 or self.s3).complete_multipart_upload(MultipartUpload={"Parts": parts},
                                                         **self.names, **options)

    def copies(self, numbers=None):
        """Completes it, and returns how many bytes that copied."""
        before = self.site.gateway.metric(COPIED)
        self.complete(numbers)
        return self.site.gateway.metric(COPIED) - before

    def holds(self, *parts):
        return self.s3.get_object(**self.object)["Body"].read() == b"".join(parts)


@pytest.fixture
def upload(site, s3, bucket):
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "chunk_size=4M")
    return Upload(site, s3, bucket, Metadata={"colour": "red"}, Tagging="a=b")


@pytest.fixture(scope="module")
def second(site):
    return site.add_gateway("--part-wait-ms", "0")


def stored_bytes(site, bucket):
    return int(site.cluster.ok("du", "-s", f"/buckets/{bucket}").text.split()[0])


def test_the_short_last_part_arrives_first_and_nothing_is_copied(site, s3, bucket, upload, second):
    trash = site.cluster.json("trash", "ls")
    last = upload.begin(site.gateway, 3, LAST)
    last.send(LAST[-1:])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        other = pool.submit(upload.put, 2, B)
        upload.etags[3] = last.getresponse().headers["ETag"]
        upload.put(1, A, second.client(site.key))
        other.result()
    last.close()
    assert "Contents" not in s3.list_objects(Bucket=bucket)
    assert upload.copies() == 0
    assert upload.holds(A, B, LAST)

    head = s3.head_object(**upload.object)
    digests = b"".join(hashlib.md5(part).digest() for part in (A, B, LAST))
    assert head["ETag"] == f'"{hashlib.md5(digests).hexdigest()}-3"'
    assert (head["Metadata"], s3.get_object_tagging(**upload.object)["TagSet"]) == (
        {"colour": "red"}, [{"Key": "a", "Value": "b"}])
    assert s3.get_object(PartNumber=3, **upload.object)["Body"].read() == LAST
    assert stored_bytes(site, bucket) == len(A + B + LAST)
    assert site.cluster.json("trash", "ls") == trash


def test_a_failed_retry_spares_the_part_and_a_good_one_replaces_it(upload):
    upload.put(1, A)
    upload.put(2, b"x" * 100)
    wrong = base64.b64encode(bytes(16)).decode()
    assert error_of(upload.put, number=1, data=b"bad", ContentMD5=wrong) == (400, "BadDigest")
    upload.put(2, b"second try")
    upload.put(2, LAST)
    assert upload.copies() == len(LAST)
    assert upload.holds(A, LAST)


def test_unfinished_first_attempts_leave_nothing_in_the_object(site, s3, upload, second):
    killed = upload.begin(second, 1, OTHER)
    late = upload.begin(site.gateway, 2, b"x" * (2 * MIB))
    second.kill()
    killed.close()
    second.start()
    assert "Parts" not in s3.list_parts(**upload.names)
    upload.put(1, A)
    upload.put(2, LAST)
    assert upload.copies() == len(A + LAST)
    late.send(b"x")
    assert late.getresponse().status == 404
    late.close()
    assert upload.holds(A, LAST)


def test_parts_that_are_left_out(upload):
    for number, data in enumerate((A, b"left out, and longer than the last", LAST), 1):
        upload.put(number, data)
    assert upload.copies([1, 3]) == len(LAST)
    assert upload.holds(A, LAST)


def test_a_lone_part_waits_no_longer_than_it_may(site, upload, second):
    upload.put(7, LAST, second.client(site.key))
    assert upload.copies() == len(LAST)
    assert upload.holds(LAST)


def test_a_refused_completion_can_be_repeated_and_so_can_a_good_one(site, s3, upload, second):
    upload.put(1, LAST)
    upload.put(2, b"")
    assert error_of(upload.complete) == (400, "EntityTooSmall")
    assert error_of(upload.complete, numbers=[2, 1]) == (400, "InvalidPartOrder")
    assert error_of(upload.complete, numbers=[3]) == (400, "InvalidPart")
    assert error_of(upload.put, number=10001, data=b"") == (400, "InvalidArgument")
    s3.put_object(Body=b"old", **upload.object)
    body = ("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
            f"<ETag>{upload.etags[1]}</ETag></Part></CompleteMultipartUpload>")

    def complete(gateway):
        return gateway.send(site.key, "POST", upload.target(), body, {"If-None-Match": "*"})

    assert complete(site.gateway)[0] == 412
    s3.delete_object(**upload.object)
    first, again = complete(site.gateway), complete(second)
    assert (first[0], again[0]) == (200, 200) and upload.holds(LAST)

    twin = Upload(site, s3, upload.object["Bucket"])
    twin.put(1, LAST)
    s3.abort_multipart_upload(**twin.names)
    assert error_of(twin.complete) == (404, "NoSuchUpload")
    assert error_of(twin.put, number=1, data=b"") == (404, "NoSuchUpload")
    assert error_of(s3.abort_multipart_upload, **twin.names) == (404, "NoSuchUpload")


def test_an_id_is_good_for_its_own_key_only(s3, upload):
    names = {**upload.names, "Key": "another"}
    assert error_of(s3.abort_multipart_upload, **names) == (404, "NoSuchUpload")
    upload.put(1, b"")
    upload.complete()
    assert upload.holds(b"")


def test_completion_needs_the_quota_only_once(site, bucket, upload):
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "quota_bytes=6M")
    upload.put(1, A)
    assert error_of(upload.put, number=2, data=B) == (403, "QuotaExceeded")
    upload.put(2, LAST)
    upload.put(3000, b"its place is beyond the quota")
    upload.complete([1, 2])
    assert upload.holds(A, LAST)
    assert stored_bytes(site, bucket) == len(A + LAST)


def test_a_completion_that_fails_under_a_tight_quota_loses_nothing(site, bucket, upload):
    upload.put(1, LAST)
    directory = f"/buckets/{bucket}/dir"
    site.cluster.ok("mkdir", directory)
    site.cluster.ok("policy", "set", directory, "quota_bytes=5")
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", f"quota_bytes={len(LAST)}")
    assert error_of(upload.complete) == (403, "QuotaExceeded")
    site.cluster.ok("policy", "set", directory, "quota_bytes=1M")
    upload.complete()
    assert upload.holds(LAST) and stored_bytes(site, bucket) == len(LAST)


def test_parts_that_are_copied_need_the_quota_only_once_too(site, bucket, upload):
    upload.put(1, b"x")
    upload.put(1, LAST)
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", f"quota_bytes={len(LAST) + 1}")
    assert upload.copies() == len(LAST) and upload.holds(LAST)


def test_concurrent_completions_all_succeed_and_make_one_version(site, s3, bucket, upload, second):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    upload.put(1, b"x")
    upload.put(1, LAST)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replies = list(pool.map(lambda client: upload.complete(s3=client),
                                [s3, second.client(site.key)] * 2))
    version, = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert {reply["VersionId"] for reply in replies} == {version["VersionId"]}
    assert upload.holds(LAST) and "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_the_policies_of_the_objects_directory_apply(site, bucket, upload):
    directory = f"/buckets/{bucket}/dir"
    site.cluster.ok("mkdir", directory)
    site.cluster.ok("policy", "set", directory, "quota_bytes=5")
    upload.put(1, LAST)
    assert error_of(upload.complete) == (403, "QuotaExceeded")
    site.cluster.ok("policy", "set", directory, "quota_bytes=1M", "goal=2")
    upload.complete()
    assert upload.holds(LAST)
    assert site.cluster.json("stat", f"{directory}/object")["goal"] == 2


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


@pytest.mark.parametrize("kind", ["COMPOSITE", "FULL_OBJECT"])
def test_checksums(site, s3, bucket, kind):
    def add_kind(request, **_):
        request.headers["x-amz-checksum-type"] = kind

    client = site.gateway.client(site.key)
    client.meta.events.register("before-sign.s3.CreateMultipartUpload", add_kind)
    upload = Upload(site, client, bucket, ChecksumAlgorithm="CRC32")
    assert upload.put(1, A)["ChecksumCRC32"] == crc32(A)
    assert error_of(upload.put, number=2, data=LAST,
                    ChecksumAlgorithm="SHA1")[1] == "InvalidRequest"
    upload.put(2, LAST, ChecksumCRC32=crc32(LAST))
    of_parts = crc32(base64.b64decode(crc32(A)) + base64.b64decode(crc32(LAST))) + "-2"
    expected = of_parts if kind == "COMPOSITE" else crc32(A + LAST)
    assert error_of(upload.complete, ChecksumCRC32=crc32(b"")) == (400, "BadDigest")
    assert upload.complete(ChecksumCRC32=expected)["ChecksumCRC32"] == expected
    assert s3.head_object(ChecksumMode="ENABLED", **upload.object)["ChecksumCRC32"] == expected


def test_a_part_from_another_object(s3, bucket, upload):
    s3.put_object(Bucket=bucket, Key="source", Body=b"0123456789")
    copy = {"CopySource": f"{bucket}/source", "PartNumber": 1, **upload.names}
    assert error_of(s3.upload_part_copy, CopySourceRange="bytes=2-10", **copy)[1] == "InvalidRange"
    assert error_of(s3.upload_part_copy, CopySourceRange="bytes=2-", **copy)[1] == "InvalidArgument"
    etag = s3.upload_part_copy(CopySourceRange="bytes=2-5", **copy)["CopyPartResult"]["ETag"]
    assert etag == f'"{hashlib.md5(b"2345").hexdigest()}"'
    upload.etags[1] = etag
    upload.complete()
    assert upload.holds(b"2345")


def test_parts_are_listed_in_pages(s3, upload):
    for number in (1, 10000, 9, 10):
        upload.put(number, b"xy" if number == 1 else b"")
    pages = s3.get_paginator("list_parts").paginate(MaxParts=3, **upload.names)
    assert [[(part["PartNumber"], part["Size"]) for part in page["Parts"]] for page in pages] == [
        [(1, 2), (9, 0), (10, 0)], [(10000, 0)]]


def test_uploads_are_listed_as_a_sorted_model_says(site, s3, bucket):
    chance = random.Random(1)
    keys = ["".join(chance.choices("ab/-é", k=chance.randint(1, 3))) for _ in range(20)]
    uploads = sorted(((key, Upload(site, s3, bucket, key).names["UploadId"])
                      for key in keys + keys[:3]), key=lambda each: (each[0].encode(), each[1]))
    for prefix, delimiter, size in (("", "", 4), ("", "/", 2), ("a", "b", 1), ("", "a", 1000)):
        matching = [each for each in uploads if each[0].startswith(prefix)]
        common = {key: key[:key.index(delimiter, len(prefix)) + 1] for key, _ in matching
                  if delimiter and delimiter in key[len(prefix):]}
        pages = list(s3.get_paginator("list_multipart_uploads").paginate(
            Bucket=bucket, Prefix=prefix, Delimiter=delimiter, MaxUploads=size))
        assert [(each["Key"], each["UploadId"]) for page in pages
                for each in page.get("Uploads", [])] == [u for u in matching if u[0] not in common]
        assert [each["Prefix"] for page in pages
                for each in page.get("CommonPrefixes", [])] == sorted(set(common.values()))
    s3.delete_bucket(Bucket=bucket)
