"""Objects through gfs-s3 in buckets without versions, and the same files through gfsctl."""

import base64
import concurrent.futures
import hashlib
import re
import urllib.parse

import pytest

from cluster import random_bytes
from gateways import error_of

MIB = 1 << 20
FAILED = (412, "PreconditionFailed")
AWKWARD_KEYS = ["a", "a/", "a/b", "a//b", "/", "/a", ".", "..", "../out", "a/./b", "a/../c", ".s3",
                ".s3/versions/x", " ", "+ %2F&?#", "<&>\"'", "line\nbreak", "\x01", "ü/日本/😀",
                "x" * 1024, "y" * 256 + "/z", "/" * 40]


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def keys(s3, bucket):
    return [each["Key"] for each in s3.list_object_versions(Bucket=bucket).get("Versions", [])]


def handles(site, path):
    return [chunk["handle"] for chunk in site.cluster.json("stat", path)["chunks"]]


def test_an_object_keeps_its_bytes_headers_and_checksum(site, s3, bucket):
    headers = {"ContentType": "text/x-<b>", "CacheControl": "max-age=3", "ContentLanguage": "de",
               "ContentDisposition": 'attachment; filename="a b"',
               "Metadata": {"color": "<blue> & green", "empty": ""}}
    digest = base64.b64encode(hashlib.sha256(b"hello").digest()).decode()
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"hello", ChecksumSHA256=digest,
                        ContentEncoding="aws-chunked, gzip", Tagging="b=2&a=1", **headers)
    assert put["ETag"] == f'"{hashlib.md5(b"hello").hexdigest()}"' and "VersionId" not in put
    for call in s3.get_object, s3.head_object:
        got = call(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
        assert {name: got[name] for name in headers} == headers
        assert (got["ETag"], got["ContentLength"]) == (put["ETag"], 5)
        assert (got["ContentEncoding"], got["ChecksumSHA256"]) == ("gzip", digest)
        assert got["ResponseMetadata"]["HTTPHeaders"]["x-amz-tagging-count"] == "2"
    got = s3.get_object(Bucket=bucket, Key="k", ResponseContentType="a/b\r\nX-Injected: 1")
    assert got["ContentType"] == "a/b  X-Injected: 1"
    # Newer versions of boto3 always ask for the checksum.
    assert "x-amz-checksum-sha256" not in site.gateway.send(site.key, "GET", f"/{bucket}/k")[1]
    assert "ChecksumSHA256" not in s3.get_object(Bucket=bucket, Key="k", Range="bytes=0-1",
                                                 ChecksumMode="ENABLED")
    got = s3.get_object_attributes(Bucket=bucket, Key="k",
                                   ObjectAttributes=["Checksum", "ObjectSize", "ObjectParts"])
    assert (got["ObjectSize"], got["Checksum"]["ChecksumSHA256"]) == (5, digest)
    assert "ETag" not in got and "ObjectParts" not in got
    assert site.cluster.get_bytes(f"/buckets/{bucket}/k") == b"hello"

    s3.put_object(Bucket=bucket, Key="k")
    got = s3.get_object(Bucket=bucket, Key="k")
    assert (got["Body"].read(), got["Metadata"]) == (b"", {})


def test_ranges_and_conditions_of_reads(site, s3, bucket):
    data = random_bytes(3 * MIB + 5)
    etag = s3.put_object(Bucket=bucket, Key="k", Body=data)["ETag"]
    response = s3.head_object(Bucket=bucket, Key="k")["ResponseMetadata"]
    date = response["HTTPHeaders"]["last-modified"]
    past = "Sat, 01 Jan 2000 00:00:00 GMT"
    for headers, status, body in [
            ({}, 200, data),
            ({"Range": "bytes=7-"}, 206, data[7:]),
            ({"Range": "bytes=-3"}, 206, data[-3:]),
            ({"Range": f"bytes={MIB - 1}-{MIB}"}, 206, data[MIB - 1:MIB + 1]),
            ({"Range": f"bytes={len(data)}-"}, 416, None),
            ({"Range": "bytes=0-0", "If-Range": '"other"'}, 200, data),
            ({"Range": "bytes=0-0", "If-Match": etag, "If-Unmodified-Since": past}, 206, data[:1]),
            ({"If-Match": '"other"'}, 412, None),
            ({"If-Unmodified-Since": past}, 412, None),
            ({"If-None-Match": etag}, 304, b""),
            ({"If-Modified-Since": date}, 304, b"")]:
        got = site.gateway.send(site.key, "GET", f"/{bucket}/k", headers=headers)
        assert got[0] == status and body in (None, got[2]), headers
    got = s3.head_object(Bucket=bucket, Key="k", Range="bytes=1-2")
    assert got["ResponseMetadata"]["HTTPHeaders"]["content-range"] == f"bytes 1-2/{len(data)}"
    assert error_of(s3.get_object, Bucket=bucket, Key="k", PartNumber=2) == (400, "InvalidPart")
    assert error_of(s3.get_object, Bucket=bucket, Key="k/below") == (404, "NoSuchKey")


def test_awkward_keys_stay_apart_and_inside_the_bucket(site, s3, bucket):
    for key in AWKWARD_KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    assert keys(s3, bucket) == sorted(AWKWARD_KEYS, key=str.encode)
    assert [read(s3, bucket, key).decode() for key in AWKWARD_KEYS] == AWKWARD_KEYS
    assert not site.cluster.exists("/buckets/out")
    s3.delete_object(Bucket=bucket, Key="\x01")  # XML cannot hold it
    rest = [key for key in AWKWARD_KEYS if key != "\x01"] + ["missing"]
    done = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in rest]})
    assert [each["Key"] for each in done["Deleted"]] == rest
    assert site.cluster.ok("ls", f"/buckets/{bucket}").lines == []


@pytest.mark.parametrize("name, value, status", [
    ("x-amz-server-side-encryption", "AES256", 501),
    ("x-amz-server-side-encryption-customer-key", "a2V5", 400),
    ("x-amz-object-lock-mode", "COMPLIANCE", 400),
    ("x-amz-object-lock-legal-hold", "ON", 400),
    ("x-amz-write-offset-bytes", "3", 501),
    ("x-amz-acl", "publik", 400),
    ("x-amz-grant-read", "id=ann", 400),
    ("x-amz-storage-class", "GLACIER", 400),
    ("x-amz-meta-big", "x" * 2046, 400),
    ("x-amz-tagging", "a=1&a=2", 400),
    ("Content-MD5", base64.b64encode(bytes(16)).decode(), 400),
], ids=lambda value: str(value)[:45])
def test_a_refused_put_changes_nothing(site, s3, bucket, name, value, status):
    s3.put_object(Bucket=bucket, Key="k", Body=b"old", ACL="private")
    assert site.gateway.send(site.key, "PUT", f"/{bucket}/k", b"new", {name: value})[0] == status
    assert read(s3, bucket, "k") == b"old"


def test_a_put_gets_the_checksum_that_it_only_names(site, s3, bucket):
    site.gateway.send(site.key, "PUT", f"/{bucket}/k", b"data",
                      {"x-amz-checksum-algorithm": "SHA256"})
    stored = s3.head_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")["ChecksumSHA256"]
    assert base64.b64decode(stored) == hashlib.sha256(b"data").digest()


@pytest.mark.parametrize("name, code", [("SHA512", b"InvalidArgument"), ("X", b"InvalidRequest")])
def test_other_checksums_are_refused(site, s3, bucket, name, code):
    s3.put_object(Bucket=bucket, Key="k")
    asking = {"x-amz-checksum-algorithm": name}
    for method, key, headers in (("PUT", "k", {f"x-amz-checksum-{name}": "AAAA"}),
                                 ("PUT", "copy", {**asking, "x-amz-copy-source": f"{bucket}/k"}),
                                 ("POST", "k?uploads", asking)):
        assert code in site.gateway.send(site.key, method, f"/{bucket}/{key}", headers=headers)[2]


def test_conditional_writes_and_deletes(site, s3, bucket):
    def send(method, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        return site.gateway.send(site.key, method, f"/{bucket}/k", b"", headers)[0]

    assert send("PUT", If_Match="*") == 404
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"one")["ETag"]
    assert send("PUT", If_None_Match="*") == send("PUT", If_Match='"other"') == 412
    assert send("DELETE", If_Match='"other"') == send("DELETE", x_amz_if_match_size="4") == 412
    body = '<Delete><Object><Key>k</Key><ETag>"other"</ETag></Object></Delete>'
    assert b"PreconditionFailed" in site.gateway.send(site.key, "POST", f"/{bucket}?delete",
                                                      body)[2]
    assert read(s3, bucket, "k") == b"one"
    assert [send("PUT", If_Match=etag), send("PUT", If_Match=etag)] == [200, 412]
    assert send("DELETE", If_Match="*", x_amz_if_match_size="0") == 204
    assert send("PUT", If_None_Match="*") == 200


@pytest.mark.parametrize("is_versioned", [False, True])
def test_one_of_32_conditional_writers_on_two_gateways_wins(site, s3, bucket, is_versioned):
    if is_versioned:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    if len(site.gateways) < 2:
        site.add_gateway()

    def race(name, headers):
        def put(number):
            gateway = site.gateways[number % 2]
            return gateway.send(site.key, "PUT", f"/{bucket}/lock", f"{name} {number}", headers)[0]

        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            statuses = list(pool.map(put, range(32)))
        assert sorted(statuses) == [200] + [412] * 31
        assert read(s3, bucket, "lock").decode() == f"{name} {statuses.index(200)}"

    race("first", {"If-None-Match": "*"})
    race("second", {"If-Match": s3.head_object(Bucket=bucket, Key="lock")["ETag"]})
    assert keys(s3, bucket) == ["lock"] * (2 if is_versioned else 1)


def test_a_download_outlives_its_object(site, s3, bucket):
    data = random_bytes(MIB) * 20
    site.cluster.put_bytes(data, f"/buckets/{bucket}/k")
    body = s3.get_object(Bucket=bucket, Key="k")["Body"]
    start = body.read(1000)
    site.cluster.ok("rm", "--now", f"/buckets/{bucket}/k")
    s3.put_object(Bucket=bucket, Key="k", Body=b"new")
    assert start + body.read() == data


def test_files_written_by_other_means(site, s3, bucket):
    path = f"/buckets/{bucket}/k"

    def etag():
        return s3.head_object(Bucket=bucket, Key="k")["ETag"]

    site.cluster.put_bytes(b"first", path)
    first = etag()
    assert re.fullmatch(r'"[0-9a-f]{32}-1"', first) and read(s3, bucket, "k") == b"first"
    tags = [{"Key": "a", "Value": "<1>"}]
    s3.put_object_tagging(Bucket=bucket, Key="k", Tagging={"TagSet": tags})
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == tags
    assert etag() == first == s3.list_object_versions(Bucket=bucket)["Versions"][0]["ETag"]
    site.cluster.put_bytes(b"other", path, "--force")
    assert etag() != first

    s3.put_object(Bucket=bucket, Key="k", Body=b"by S3", ContentType="a/b",
                  ChecksumAlgorithm="CRC32")
    site.cluster.ok("truncate", "2", path)
    got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["ContentType"]) == (b"by", "a/b")
    assert got["ETag"].endswith('-1"') and "ChecksumCRC32" not in got


def test_a_copy_shares_chunks_unless_the_goal_differs(site, s3, bucket):
    data = random_bytes(2 * MIB + 3)
    key = "dir/a b+?ü"
    etag = s3.put_object(Bucket=bucket, Key=key, Body=data, Metadata={"m": "1"},
                         Tagging="t=1")["ETag"]
    source = {"Bucket": bucket, "Key": key}
    other = bucket + "-copy"
    s3.create_bucket(Bucket=other)
    assert s3.copy_object(Bucket=other, Key="k", CopySource=source,
                          Metadata={"m": "2"})["CopyObjectResult"]["ETag"] == etag
    shared = handles(site, f"/buckets/{bucket}/{key}")
    assert handles(site, f"/buckets/{other}/k") == shared
    got = s3.get_object(Bucket=other, Key="k")
    assert (got["Body"].read(), got["ETag"], got["Metadata"]) == (data, etag, {"m": "1"})
    assert got["TagCount"] == 1

    site.cluster.ok("setgoal", "-R", "2", f"/buckets/{other}")
    s3.copy_object(Bucket=other, Key="k", CopySource=source, TaggingDirective="REPLACE",
                   ChecksumAlgorithm="SHA1")
    assert not set(handles(site, f"/buckets/{other}/k")) & set(shared)
    got = s3.get_object(Bucket=other, Key="k", ChecksumMode="ENABLED")
    assert got["ChecksumSHA1"] == base64.b64encode(hashlib.sha1(data).digest()).decode()
    assert got["Body"].read() == data and "TagCount" not in got

    assert error_of(s3.copy_object, CopySource=source, **source) == (400, "InvalidRequest")
    assert error_of(s3.copy_object, Bucket=other, Key="k", CopySource=source,
                    CopySourceIfNoneMatch=etag) == FAILED
    s3.copy_object(CopySource=source, MetadataDirective="REPLACE", Metadata={"m": "3"}, **source)
    got = s3.get_object(**source)
    assert (got["Body"].read(), got["Metadata"]) == (data, {"m": "3"})
    for header in "nokey", f"{bucket}/", "%zz/k":
        assert site.gateway.send(site.key, "PUT", f"/{other}/k",
                                 headers={"x-amz-copy-source": header})[0] == 400
    outside = urllib.parse.quote(f"{other}/../{bucket}/{key}")
    assert site.gateway.send(site.key, "PUT", f"/{other}/k",
                             headers={"x-amz-copy-source": outside})[0] == 404


def test_the_requests_of_hadoops_s3a_connector(site, s3, bucket):
    def probe(path):
        """getFileStatus: HEAD, then a short listing that tells an empty directory from others."""
        assert error_of(s3.head_object, Bucket=bucket, Key=path)[0] == 404
        page = s3.list_objects_v2(Bucket=bucket, Prefix=f"{path}/", Delimiter="/", MaxKeys=2)
        return ([each["Key"] for each in page.get("Contents", [])]
                + [each["Prefix"] for each in page.get("CommonPrefixes", [])])

    assert probe("out") == []
    s3.put_object(Bucket=bucket, Key="out/", ContentType="application/x-directory")
    assert probe("out") == ["out/"]

    # A task of the magic committer leaves an upload pending, and an empty file in its place.
    data = random_bytes(2 * MIB)
    target = {"Bucket": bucket, "Key": "out/part-0"}
    upload = {**target, "UploadId": s3.create_multipart_upload(**target)["UploadId"]}
    part = s3.upload_part(PartNumber=1, Body=data, **upload)["ETag"]
    s3.put_object(Bucket=bucket, Key="out/__magic/job/part-0",
                  Metadata={"x-hadoop-s3a-magic-data-length": str(len(data))})
    assert probe("out") == ["out/", "out/__magic/"] and probe("out/part-0") == []
    pending, = s3.list_multipart_uploads(Bucket=bucket, Prefix="out/")["Uploads"]
    assert (pending["Key"], pending["UploadId"]) == (upload["Key"], upload["UploadId"])
    etag = s3.complete_multipart_upload(
        MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]}, **upload)["ETag"].strip('"')

    # A seek aborts the stream, and opens another with the ETag.
    stream = s3.get_object(Range=f"bytes=0-{len(data) - 1}", IfMatch=etag, **target)["Body"]
    assert stream.read(10) == data[:10]
    stream.close()
    assert read(s3, bucket, "out/part-0", Range=f"bytes=7-{MIB}", IfMatch=etag) == data[7:MIB + 1]

    # A rename is a copy, in one request or in parts, and a bulk delete.
    source = {"CopySource": target, "CopySourceIfMatch": etag}
    s3.copy_object(Bucket=bucket, Key="new/a", MetadataDirective="REPLACE", **source)
    copy = {"Bucket": bucket, "Key": "new/b"}
    copy["UploadId"] = s3.create_multipart_upload(**copy)["UploadId"]
    part = s3.upload_part_copy(PartNumber=1, CopySourceRange=f"bytes=0-{len(data) - 1}", **source,
                               **copy)["CopyPartResult"]["ETag"]
    s3.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]},
                                 **copy)
    for key in "out/", "out/__magic/job/part-0":
        s3.copy_object(Bucket=bucket, Key=key.replace("out", "new"), CopySource=f"{bucket}/{key}")
    old = ["out/part-0", "out/__magic/job/part-0", "out/__magic/job/", "out/", "out"]
    assert "Errors" not in s3.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": key} for key in old], "Quiet": True})
    assert probe("out") == [] and not site.cluster.exists(f"/buckets/{bucket}/out")
    assert keys(s3, bucket) == ["new/", "new/__magic/job/part-0", "new/a", "new/b"]
    assert read(s3, bucket, "new/a") == read(s3, bucket, "new/b") == data
