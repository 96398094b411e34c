"""The buckets in a release's recorded data (kept.py): what its gateway wrote, and what it saw."""

import contextlib
import hashlib
import urllib.request

from cluster import MIB
from gateways import Site

PART = b"0123456789abcdef" * (5 * MIB // 16)
TAGS = {"TagSet": [{"Key": "kind", "Value": "test"}]}


@contextlib.contextmanager
def gateway(cluster, key):
    """Yields a client of a gateway that runs meanwhile."""
    site = Site(cluster)
    try:
        yield site.add_gateway().client(key)
    finally:
        site.finish()


def begin_upload(s3, key, parts):
    upload = {"Bucket": "plain", "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, ContentType="text/csv")["UploadId"]
    for number, body in parts.items():
        s3.upload_part(**upload, PartNumber=number, Body=body)
    return upload


def complete(s3, upload):
    parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]}
             for part in s3.list_parts(**upload)["Parts"]]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def fill(cluster, s3):
    """Every record and kind of name of docs/internals/disk-format-s3.md."""
    s3.create_bucket(Bucket="plain")
    s3.put_object(Bucket="plain", Key="a/b", Body=b"described", ContentType="text/plain",
                  Metadata={"colour": "red"}, Tagging="kind=test", ChecksumAlgorithm="SHA256")
    for key in ("a", "dir/", "two//slashes", "../up", "ü \x01", "long" * 100):
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key.endswith("/") else key.encode())
    cluster.put_bytes(b"by other means", "/buckets/plain/foreign")
    complete(s3, begin_upload(s3, "parts", {1: PART, 2: b"end"}))
    begin_upload(s3, "unfinished", {2: b"end", 1: PART})
    s3.put_bucket_tagging(Bucket="plain", Tagging=TAGS)
    s3.put_bucket_acl(Bucket="plain", ACL="public-read")
    s3.put_bucket_cors(Bucket="plain", CORSConfiguration={
        "CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})
    s3.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={"Rules": [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"},
         "Expiration": {"Days": 7}}]})

    s3.create_bucket(Bucket="versioned")
    s3.put_object(Bucket="versioned", Key="live", Body=b"null version")
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    for key in ("live", "live", "deleted"):
        s3.put_object(Bucket="versioned", Key=key, Body=key.encode())
    s3.delete_object(Bucket="versioned", Key="deleted")


def seen(s3):
    def fields(reply, *names):
        return [str(reply.get(name)) for name in names]

    found = {}
    for bucket in ("plain", "versioned"):
        listed = s3.list_object_versions(Bucket=bucket)
        found[bucket] = [fields(marker, "Key", "VersionId", "IsLatest")
                         for marker in listed.get("DeleteMarkers", [])]
        for version in listed["Versions"]:
            name = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
            got = s3.get_object(**name, ChecksumMode="ENABLED")
            # The type of a file without a record is a guess.
            stored = () if version["Key"] == "foreign" else ("ContentType",)
            found[bucket].append([*fields(version, "Key", "VersionId", "IsLatest", "ETag", "Size"),
                                  *fields(got, "Metadata", "ChecksumSHA256", *stored),
                                  got["LastModified"].timestamp(),
                                  s3.get_object_tagging(**name)["TagSet"],
                                  hashlib.sha256(got["Body"].read()).hexdigest()])
    found["part"] = s3.head_object(Bucket="plain", Key="parts", PartNumber=2)["ContentLength"]
    found["settings"] = [s3.get_bucket_tagging(Bucket="plain")["TagSet"],
                         s3.get_bucket_acl(Bucket="plain")["Grants"],
                         s3.get_bucket_cors(Bucket="plain")["CORSRules"],
                         s3.get_bucket_lifecycle_configuration(Bucket="plain")["Rules"],
                         s3.get_bucket_versioning(Bucket="versioned")["Status"]]
    found["uploads"] = [fields(upload, "Key", "UploadId")
                        for upload in s3.list_multipart_uploads(Bucket="plain")["Uploads"]]
    return found


def check(cluster, before):
    """The release's access key works, nothing has changed, and its work can be continued."""
    with gateway(cluster, before["key"]) as s3:
        assert seen(s3) == before["seen"]
        for key, body in (("a/b", b"described"), ("foreign", b"by other means")):
            with urllib.request.urlopen(f"{s3.meta.endpoint_url}/plain/{key}", timeout=60) as got:
                assert got.read() == body, "a public object stays public"
        (key, upload_id), = before["seen"]["uploads"]
        complete(s3, {"Bucket": "plain", "Key": key, "UploadId": upload_id})
        assert s3.get_object(Bucket="plain", Key=key)["Body"].read() == PART + b"end"
        newest = s3.put_object(Bucket="versioned", Key="live", Body=b"newest")["VersionId"]
        versions = s3.list_object_versions(Bucket="versioned", Prefix="live")["Versions"]
        assert [version["VersionId"] for version in versions] == [newest] + [
            old[1] for old in before["seen"]["versioned"] if old[0] == "live"]
