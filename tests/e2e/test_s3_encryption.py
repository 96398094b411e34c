"""Server-side encryption, on a cluster in which two of five chunkservers encrypt their disks."""

import base64
import hashlib
import hmac
import http.client
import itertools
import os
import re
import subprocess
import zlib
from pathlib import Path

import pytest

from authority import credentials
from cluster import MIB, random_bytes
from gateways import error_of
from test_encryption import new_key
from test_s3_forms import post, signed
from test_s3_lifecycle import expire, rule, set_rules
from test_s3_multipart import Upload
from test_s3_versions_mount import mounted  # noqa: F401

GATEWAY_OPTIONS = ("--log-level", "debug", "--part-wait-ms", "0", "--lifecycle-interval-ms", "0")
HEADER = "x-amz-server-side-encryption"
SECRET = b"thirty-two bytes of a secret key"
SSE_S3 = {"ServerSideEncryption": "AES256"}
DEFAULT = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
SEGMENT = 65536
DATA = random_bytes(5 * SEGMENT + 7)
PART = random_bytes(5 * MIB + 1000, 2)
ALTERED = (403, "InvalidObjectState")


def b64(data):
    return base64.b64encode(data).decode()


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


SSE_C, OTHER = ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": b64(secret),
                 "SSECustomerKeyMD5": b64(hashlib.md5(secret).digest())}
                for secret in (SECRET, SECRET[::-1]))
KEY_MD5 = SSE_C["SSECustomerKeyMD5"]
KEY_HEADERS = {f"{HEADER}-customer-algorithm": "AES256", f"{HEADER}-customer-key": b64(SECRET),
               f"{HEADER}-customer-key-md5": KEY_MD5}


@pytest.fixture(scope="module", autouse=True)
def encrypting(site):
    key = new_key(os.path.join(site.cluster.folder, "data.key"))
    servers = {site.cluster.add_server("--data-key", key, "--host", host) for host in "ab"}
    site.cluster.wait_servers_up(5)
    site.cluster.ok("policy", "set", "/", "goal=2", "chunk_size=4M")
    return servers


def holders(site, path):
    return set(itertools.chain(*site.cluster.replicas(path)))


def key_of(mode, prefix=""):
    return {prefix + name: value for name, value in mode.items() if "Customer" in name}


def mode_of(reply):
    return reply.get("ServerSideEncryption"), reply.get("SSECustomerAlgorithm")


def attribute(site, path, name="user.s3.object"):
    return site.cluster.ok("getfattr", "--only-values", "-n", name, path).out


# ---- SSE-C ----

@pytest.mark.parametrize("size", [0, 1, SEGMENT, len(DATA)])
def test_only_the_key_reads_an_object(s3, bucket, size):
    names, data = {"Bucket": bucket, "Key": "k"}, DATA[:size]
    put = s3.put_object(**names, Body=data, ChecksumCRC32=b64(crc32(data)), **SSE_C)
    got = s3.get_object(**names, ChecksumMode="ENABLED", **SSE_C)
    assert got["Body"].read() == data
    for reply in (put, got):
        assert (reply["SSECustomerKeyMD5"], reply["ChecksumCRC32"]) == (KEY_MD5, b64(crc32(data)))
    listed = s3.list_objects_v2(Bucket=bucket)["Contents"][0]
    assert (listed["Size"], listed["ETag"]) == (size, put["ETag"])
    assert s3.head_object(**names, **SSE_C)["ContentLength"] == size
    described = {**names, "ObjectAttributes": ["ObjectSize"]}
    assert s3.get_object_attributes(**described, **SSE_C)["ObjectSize"] == size
    for call, arguments in ((s3.get_object, names), (s3.head_object, names),
                            (s3.get_object, {**names, "IfNoneMatch": put["ETag"]}),
                            (s3.get_object_attributes, described)):
        assert error_of(call, **arguments)[0] == 400
        assert error_of(call, **arguments, **OTHER)[0] == 403


def test_the_stored_format_and_what_it_hides(site, s3, bucket):
    names, path, data = {"Bucket": bucket, "Key": "k"}, f"/buckets/{bucket}/k", DATA[:SEGMENT + 40]
    sha256, md5 = hashlib.sha256(data).digest(), hashlib.md5(data)
    etags = {s3.put_object(**names, Body=data, ChecksumSHA256=b64(sha256), **SSE_C)["ETag"]
             for _ in range(2)}
    assert len(etags) == 2
    error_of(s3.get_object, **names, **OTHER)
    record, stored = attribute(site, path), site.cluster.get_bytes(path)
    everything = record + stored + Path(site.gateway.log_path).read_bytes()
    for secret in (SECRET, SECRET[::-1], hashlib.md5(SECRET).digest(), sha256, md5.digest()):
        for form in (secret, secret.hex().encode(), b64(secret).encode()):
            assert form not in everything

    salt = re.search(b"\xa2\x01.\x0a\x20(.{32})", record, re.DOTALL)[1]  # field 1 of field 20
    object_key = hmac.digest(salt, SECRET, "sha256")
    second = stored[SEGMENT + 32:]
    key = hmac.digest(object_key, b"data\0" + bytes(4) + second[:16] + b"\1", "sha256")
    nonce = (1).to_bytes(8, "little") + b"\1\0\0\0"
    as_ctr = ["openssl", "enc", "-aes-256-ctr", "-K", key.hex(), "-iv", nonce.hex() + "00000002"]
    assert subprocess.check_output(as_ctr, input=second[16:-16]) == data[SEGMENT:]


def test_refused_requests(site, s3, bucket):
    def status(method, headers, key="k"):
        return site.gateway.send(site.key, method, f"/{bucket}/{key}", headers=headers)[0]

    wrong = [{**KEY_HEADERS, name: b64(bytes(16))} for name in KEY_HEADERS]
    wrong += [dict(some) for some in itertools.combinations(KEY_HEADERS.items(), 2)]
    wrong += [{**KEY_HEADERS, HEADER: "AES256"}, {HEADER: "AES128"},
              {HEADER: "AES256", f"{HEADER}-aws-kms-key-id": "id"}]
    assert {status("PUT", headers) for headers in wrong} == {400}
    assert status("PUT", {HEADER: "aws:kms"}) == 501
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)

    remote = {**KEY_HEADERS, "X-Forwarded-For": "192.0.2.1"}
    assert status("PUT", {**remote, "X-Forwarded-Proto": "https"}) == 200
    assert (status("PUT", remote), status("GET", remote)) == (400, 400)

    assert status("PUT", {}, "plain") == 200
    assert status("GET", KEY_HEADERS, "plain") == status("GET", {HEADER: "AES256"}, "plain") == 400
    upload = Upload(site, s3, bucket)
    assert error_of(upload.put, number=1, data=b"data", **SSE_C) == (400, "InvalidRequest")


def test_forms(site, s3, bucket, encrypting):
    _, headers, _ = post(site, bucket, signed(s3, bucket, **KEY_HEADERS), DATA)
    got = s3.get_object(Bucket=bucket, Key="key", **SSE_C)
    assert (got["ETag"], got["Body"].read()) == (headers["ETag"], DATA)
    assert post(site, bucket, signed(s3, bucket, **{HEADER: "AES256"}))[1][HEADER] == "AES256"
    assert holders(site, f"/buckets/{bucket}/key") == encrypting


def test_regular_parts_are_not_copied_and_complete_without_the_key(site, s3, bucket):
    upload = Upload(site, s3, bucket, **SSE_C)
    assert error_of(upload.put, number=1, data=b"data") == (400, "InvalidRequest")
    assert error_of(upload.put, number=1, data=b"data", **OTHER) == (400, "InvalidRequest")
    upload.put(1, PART, **SSE_C)
    upload.put(2, DATA, **SSE_C)
    assert [part["Size"] for part in s3.list_parts(**upload.names)["Parts"]] == [
        len(PART), len(DATA)]
    assert hashlib.md5(DATA).hexdigest() not in upload.etags[2]
    assert error_of(upload.complete, **OTHER) == (400, "InvalidRequest")
    assert upload.copies() == 0
    assert error_of(s3.get_object, **upload.object, PartNumber=3) == (400, "InvalidPart")
    site.cluster.ok("touch", f"/buckets/{bucket}/dir/object")  # the master outdates the record
    whole = PART + DATA
    assert s3.get_object(**upload.object, **SSE_C)["Body"].read() == whole
    for first, last in ((SEGMENT - 1, SEGMENT), (len(PART) - 1, len(PART)),
                        (len(PART) - 2 * MIB, len(whole) - 1), (len(whole) - 1, len(whole) - 1)):
        got = s3.get_object(**upload.object, Range=f"bytes={first}-{last}", **SSE_C)
        assert got["ContentRange"] == f"bytes {first}-{last}/{len(whole)}"
        assert got["Body"].read() == whole[first:last + 1]
    assert error_of(s3.get_object, **upload.object, Range=f"bytes={len(whole)}-", **SSE_C)[0] == 416


def test_irregular_parts_with_checksums(site, s3, bucket):
    upload = Upload(site, s3, bucket, ChecksumAlgorithm="SHA256", **SSE_C)
    digests = [hashlib.sha256(data).digest() for data in (PART, DATA)]
    first = upload.put(9, DATA, **SSE_C)["ETag"]
    assert upload.put(9, DATA, **SSE_C)["ETag"] == first  # a late duplicate spoils no completion
    upload.put(3, PART, **SSE_C)
    record = "/buckets/{Bucket}/.s3/uploads/\1\1{UploadId}/part-00009".format(**upload.names)
    assert digests[1] not in attribute(site, record, "user.s3.part")
    assert "ChecksumSHA256" not in s3.list_parts(**upload.names)["Parts"][1]
    assert s3.list_parts(**upload.names, **SSE_C)["Parts"][1]["ChecksumSHA256"] == b64(digests[1])
    assert error_of(upload.complete) == (400, "InvalidRequest")
    composite = b64(hashlib.sha256(b"".join(digests)).digest()) + "-2"
    assert [upload.complete(**SSE_C)["ChecksumSHA256"] for _ in range(2)] == [composite] * 2
    assert digests[1] not in attribute(site, f"/buckets/{bucket}/dir/object", "user.s3.parts")
    got = s3.get_object(**upload.object, PartNumber=2, ChecksumMode="ENABLED", **SSE_C)
    assert (got["ChecksumSHA256"], got["Body"].read()) == (b64(digests[1]), DATA)
    s3.copy_object(Bucket=bucket, Key="plain", CopySource=upload.object,
                   **key_of(SSE_C, "CopySource"))
    got = s3.head_object(Bucket=bucket, Key="plain", ChecksumMode="ENABLED")
    assert got["ChecksumSHA256"] == b64(hashlib.sha256(PART + DATA).digest())
    assert got["ETag"] == f'"{hashlib.md5(PART + DATA).hexdigest()}"'


def test_versions_tags_and_sizes(site, s3, bucket):
    names = {"Bucket": bucket, "Key": "k"}
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(**names, Body=DATA, **SSE_C)["VersionId"]
    s3.put_object_tagging(**names, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.copy_object(**names, CopySource=names, **key_of(SSE_C, "CopySource"), **OTHER)
    assert s3.get_object(**names, VersionId=old, **SSE_C)["Body"].read() == DATA
    assert s3.get_object(**names, **OTHER)["Body"].read() == DATA
    assert [each["Size"] for each in s3.list_object_versions(Bucket=bucket)["Versions"]] == [
        len(DATA)] * 2
    assert site.gateway.send(site.key, "DELETE", f"/{bucket}/k",
                             headers={"x-amz-if-match-size": str(len(DATA))})[0] == 204

    set_rules(s3, bucket, rule(Filter={"ObjectSizeLessThan": 11}, Expiration={"Days": 1}))
    assert "Expiration" in s3.put_object(Bucket=bucket, Key="small", Body=bytes(10), **SSE_C)
    assert "Expiration" not in s3.put_object(Bucket=bucket, Key="large", Body=bytes(11), **SSE_C)
    expire(site)
    assert [each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["large"]


def test_a_file_that_is_changed_by_other_means_is_not_served(site, s3, bucket):
    names, path, cluster = {"Bucket": bucket, "Key": "k"}, f"/buckets/{bucket}/k", site.cluster

    def forge(data):
        cluster.put_bytes(data, path, "--force")
        cluster.ok("setfattr", "-n", "user.s3.object", "-v", "0x" + record.hex(), path)

    s3.put_object(**names, Body=DATA, **SSE_C)
    record, stored = attribute(site, path), cluster.get_bytes(path)
    cluster.ok("touch", path)
    assert s3.get_object(**names, **SSE_C)["Body"].read() == DATA
    for change in (lambda: cluster.ok("truncate", SEGMENT + 32, path),
                   lambda: cluster.ok("truncate", len(stored) + 1, path),
                   lambda: cluster.ok("truncate", 0, path),
                   lambda: forge(bytes(len(stored)))):
        change()
        assert error_of(s3.get_object, **names) == (400, "InvalidRequest")
        assert error_of(s3.get_object, **names, **SSE_C) == ALTERED
        assert error_of(s3.copy_object, Bucket=bucket, Key="copy", CopySource=names,
                        **key_of(SSE_C, "CopySource")) == ALTERED
    forge(stored[:-20] + bytes(20))
    assert error_of(s3.get_object, **names, Range="bytes=-100000", **SSE_C) == ALTERED
    with pytest.raises(http.client.IncompleteRead) as caught:
        site.gateway.send(site.key, "GET", f"/{bucket}/k", headers=KEY_HEADERS)
    assert DATA.startswith(caught.value.partial)


# ---- SSE-S3 ----

def test_an_object_stays_on_encrypted_disks(site, s3, bucket, encrypting):
    path = f"/buckets/{bucket}/k"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    put = s3.put_object(Bucket=bucket, Key="k", Body=DATA, **SSE_S3)
    assert (put["ServerSideEncryption"], put["ETag"]) == (
        "AES256", f'"{hashlib.md5(DATA).hexdigest()}"')
    assert site.cluster.get_bytes(path) == DATA
    site.cluster.ok("snapshot", path, path + "2")
    site.cluster.ok("truncate", 1000, path + "2")
    for key in ("k", "k2"):
        assert holders(site, f"/buckets/{bucket}/{key}") == encrypting
        assert s3.head_object(Bucket=bucket, Key=key)["ServerSideEncryption"] == "AES256"
    site.cluster.ok("truncate", 1000, path)
    kept = s3.get_object(Bucket=bucket, Key="k", VersionId=put["VersionId"])
    assert (kept["ServerSideEncryption"], kept["Body"].read()) == ("AES256", DATA)
    # The attributes of the object do not carry the claim to another file.
    site.cluster.put_bytes(DATA, path + "3")
    site.cluster.ok("setfattr", "-n", "user.s3.object", "-v", "0x" + attribute(site, path).hex(),
                    path + "3")
    assert mode_of(s3.head_object(Bucket=bucket, Key="k3")) == (None, None)


def test_coding_uses_no_plain_disk(site, s3, bucket, encrypting):
    """The code needs three machines, so only an object that may be anywhere gets it."""
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "code=2+1", "code_after_s=0")
    for key, mode in (("plain", {}), ("k", SSE_S3)):
        s3.put_object(Bucket=bucket, Key=key, Body=PART, **mode)
    assert holders(site, f"/buckets/{bucket}/plain") == set()
    assert [set(each) for each in site.cluster.replicas(f"/buckets/{bucket}/k")] == [encrypting] * 2


@pytest.mark.root
def test_the_default_of_a_bucket_covers_mknod(site, s3, bucket, encrypting, mounted):  # noqa: F811
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=DEFAULT)
    path = f"/buckets/{bucket}/k"
    os.mknod(mounted / path[1:], 0o644)
    Path(mounted / path[1:]).write_bytes(b"secret")
    assert mode_of(s3.head_object(Bucket=bucket, Key="k")) == ("AES256", None)
    assert holders(site, path) == encrypting


def test_a_copy_shares_no_chunk_that_only_a_label_covers(site, s3, bucket, encrypting):
    def handle(key):
        return site.cluster.json("stat", f"/buckets/{bucket}/{key}")["chunks"][0]["handle"]

    s3.put_object(Bucket=bucket, Key="old", Body=DATA)
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "label=encrypted")
    assert mode_of(s3.head_object(Bucket=bucket, Key="old")) == (None, None)
    for source, key in (("old", "new"), ("new", "newer")):
        copied = s3.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/{source}")
        assert copied["ServerSideEncryption"] == "AES256"
    assert handle("old") != handle("new") == handle("newer")
    assert holders(site, f"/buckets/{bucket}/new") == encrypting


def test_the_default_of_a_bucket(site, s3, bucket, encrypting):
    kms = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}]}
    for wrong, status in ((kms, 501), ({"Rules": []}, 400), ({"Rules": DEFAULT["Rules"] * 2}, 400)):
        assert error_of(s3.put_bucket_encryption, Bucket=bucket,
                        ServerSideEncryptionConfiguration=wrong)[0] == status
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=DEFAULT)
    assert s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"] == DEFAULT
    assert mode_of(s3.put_object(Bucket=bucket, Key="k", Body=b"x")) == ("AES256", None)
    assert mode_of(s3.put_object(Bucket=bucket, Key="c", Body=b"x", **SSE_C)) == (None, "AES256")
    upload = Upload(site, s3, bucket)
    site.cluster.ok("mkdir", f"/buckets/{bucket}/files")
    site.cluster.ok("put", __file__, f"/buckets/{bucket}/files/put")
    site.cluster.ok("append", f"/buckets/{bucket}/files/appended", stdin=b"x")
    for key in ("files/put", "files/appended"):
        assert mode_of(s3.head_object(Bucket=bucket, Key=key)) == ("AES256", None)
        assert holders(site, f"/buckets/{bucket}/{key}") == encrypting
    s3.delete_bucket_encryption(Bucket=bucket)
    assert error_of(s3.get_bucket_encryption, Bucket=bucket)[0] == 404
    assert mode_of(s3.put_object(Bucket=bucket, Key="plain", Body=b"x")) == (None, None)

    assert {mode_of(upload.put(1, DATA)) for _ in range(2)} == {("AES256", None)}
    parts = "/buckets/{Bucket}/.s3/uploads/\1\1{UploadId}/".format(**upload.names)
    files = [entry["name"] for entry in site.cluster.json("ls", parts)]
    assert [holders(site, parts + name) for name in files if not name.startswith("part-")] == [
        encrypting] * 2
    assert mode_of(upload.complete()) == ("AES256", None) and upload.holds(DATA)
    for key in ("k", "dir/object"):
        assert holders(site, f"/buckets/{bucket}/{key}") == encrypting


# ---- both ----

def test_copies_in_every_combination(site, s3, bucket, encrypting):
    source = {"Bucket": bucket, "Key": "source"}
    for old in ({}, SSE_S3, SSE_C):
        s3.put_object(**source, Body=DATA, Metadata={"colour": "red"}, **old)
        for new in ({}, SSE_S3, OTHER):
            arguments = {"CopySource": source, **key_of(old, "CopySource")}
            copied = s3.copy_object(Bucket=bucket, Key="whole", **arguments, **new)
            upload = Upload(site, s3, bucket, "part", Metadata={"colour": "red"}, **new)
            part = s3.upload_part_copy(**upload.names, PartNumber=1, **arguments, **key_of(new),
                                       CopySourceRange=f"bytes=70000-{len(DATA) - 2}")
            upload.etags[1] = part["CopyPartResult"]["ETag"]
            upload.complete()
            for key, data in (("whole", DATA), ("part", DATA[70000:-1])):
                got = s3.get_object(Bucket=bucket, Key=key, **key_of(new))
                assert (got["Body"].read(), got["Metadata"]) == (data, {"colour": "red"})
                assert mode_of(got) == mode_of(copied) == mode_of(part) == mode_of(new)
                assert new != SSE_S3 or holders(site, f"/buckets/{bucket}/{key}") == encrypting
    for wrong, status in (({}, 400), (key_of(OTHER, "CopySource"), 403)):
        assert error_of(s3.copy_object, Bucket=bucket, Key="k", CopySource=source,
                        **wrong)[0] == status
        assert error_of(s3.upload_part_copy, **Upload(site, s3, bucket).names, PartNumber=1,
                        CopySource=source, **wrong)[0] == status


def test_with_credentials(site, authority, make_cluster, make_site):
    options = credentials(authority)
    options["server_options"] += ["--data-key", os.path.join(site.cluster.folder, "data.key")]
    cluster = make_cluster(servers=2, **options)
    cluster.ok("mkdir", "/buckets")
    cluster.ok("chmod", "1777", "/buckets")
    gateway = make_site(cluster, "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets")).add_gateway()
    ann, bob = (
        gateway.client(cluster.json("s3", "key", "add", name, "--uid", uid, "--gids", uid))
        for name, uid in (("ann", "1000"), ("bob", "1001")))
    ann.create_bucket(Bucket="anns")
    default = {"Bucket": "anns", "ServerSideEncryptionConfiguration": DEFAULT}
    assert error_of(bob.put_bucket_encryption, **default) == (403, "AccessDenied")
    ann.put_bucket_encryption(**default)
    for mode in (SSE_S3, SSE_C):
        upload = Upload(None, ann, "anns", **key_of(mode))
        upload.put(1, DATA, **key_of(mode))
        upload.complete()
        got = ann.get_object(**upload.object, **key_of(mode))
        assert (mode_of(got), got["Body"].read()) == (mode_of(mode), DATA)
        assert error_of(bob.get_object, **upload.object, **key_of(mode)) == (403, "AccessDenied")
