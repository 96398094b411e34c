"""Uploads from HTML forms, and the policies that limit them."""

import base64
import hashlib
import json

import pytest

from cluster import random_bytes
from gateways import error_of


def post(site, bucket, fields, data=b"data", filename="name.txt", end=b"\r\n--XyZ--\r\n"):
    """The status, the headers, and the body or the code of its error."""
    head = '--XyZ\r\nContent-Disposition: form-data; name="{}"{}\r\n\r\n'
    body = "".join(head.format(name, "") + value + "\r\n" for name, value in fields.items())
    body += head.format("file", f'; filename="{filename}"')
    status, headers, text = site.gateway.send(None, "POST", f"/{bucket}",
                                              body.encode() + data + end,
                                              {"Content-Type": "multipart/form-data; boundary=XyZ"})
    text = text.decode()
    return status, headers, text.split("Code>")[1][:-2] if status >= 400 else text


def signed(s3, bucket, key="key", conditions=(), expires=3600, **fields):
    conditions = [*conditions, *({name: value} for name, value in fields.items())]
    return s3.generate_presigned_post(bucket, key, fields, conditions, expires)["fields"]


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_a_signed_form_stores_the_file_with_its_metadata(site, s3, bucket, version):
    tagging = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    fields = signed(site.gateway.client(site.key, signature_version=version), bucket,
                    "in/${filename}", tagging=tagging,
                    **{"Content-Type": "image/png", "x-amz-meta-colour": "red"})
    data = random_bytes(300000) + b"\r\n--Xy"
    status, headers, _ = post(site, bucket, fields, data, "C:\\pictures\\a é.png")
    assert (status, headers["ETag"]) == (204, f'"{hashlib.md5(data).hexdigest()}"')
    assert headers["Location"] == f"{site.gateway.url}/{bucket}/in/a%20%C3%A9.png"
    got = s3.get_object(Bucket=bucket, Key="in/a é.png")
    assert (got["ContentType"], got["Metadata"], got["TagCount"]) == (
        "image/png", {"colour": "red"}, 1)
    assert got["Body"].read() == data


def test_the_form_chooses_the_response(site, s3, bucket):
    status, _, body = post(site, bucket, signed(s3, bucket, success_action_status="201"))
    assert status == 201 and "<PostResponse>" in body and "<Key>key</Key>" in body
    url = "https://example.invalid/done?a=b"
    status, headers, _ = post(site, bucket, signed(s3, bucket, "a&b", success_action_redirect=url))
    etag = hashlib.md5(b"data").hexdigest()
    assert (status, headers["Location"]) == (
        303, f"{url}&bucket={bucket}&key=a%26b&etag=%22{etag}%22")


def test_a_refused_form_stores_nothing(site, s3, bucket):
    def outcome(fields, to=bucket, **options):
        status, _, code = post(site, to, fields, **options)
        return status, code

    denied = (403, "AccessDenied")
    good = signed(s3, bucket)
    loose = json.loads(base64.b64decode(good["policy"]))
    loose["conditions"].append(["starts-with", "$x-amz-meta-a", ""])
    images = signed(s3, bucket, conditions=[["starts-with", "$Content-Type", "image/"]])
    sized = signed(s3, bucket, conditions=[["content-length-range", 2, 3]])
    s3.create_bucket(Bucket=bucket + "-other")

    assert outcome({"key": "key"}) == denied
    assert outcome({**good, "key": "another"}) == denied
    assert outcome({**good, "x-amz-meta-a": "b"}) == denied
    assert outcome(good, to=bucket + "-other") == denied
    assert outcome(signed(s3, bucket, expires=-10)) == denied
    assert outcome({**images, "Content-Type": "image/png, text/html"}) == denied
    assert outcome({**good, "policy": base64.b64encode(json.dumps(loose).encode()).decode()}) == (
        403, "SignatureDoesNotMatch")
    assert outcome({**good, "KEY": "another"}) == (400, "InvalidArgument")
    assert outcome(sized, data=b"1234") == (400, "EntityTooLarge")
    assert outcome(sized, data=b"1") == (400, "EntityTooSmall")
    assert outcome(signed(s3, bucket, conditions=[["like", "$key", "k"]])) == (
        400, "InvalidPolicyDocument")
    assert outcome({**good, "x-amz-checksum-crc32": "AAAAAA=="}) == (400, "BadDigest")
    assert outcome({**good, "": "no name"}) == (400, "MalformedPOSTRequest")
    assert outcome(good, end=b"\r\n--Xy") == (400, "MalformedPOSTRequest")
    assert outcome(signed(s3, bucket, **{"x-amz-server-side-encryption": "AES256"})) == (
        501, "NotImplemented")
    assert error_of(s3.head_object, Bucket=bucket, Key="key")[0] == 404
    assert outcome(sized, data=b"123") == (204, "")


def test_only_a_public_bucket_takes_unsigned_forms(site, s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    assert post(site, bucket, {"key": "key"})[0] == 403
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    assert post(site, bucket, {"key": "key"})[0] == 204
