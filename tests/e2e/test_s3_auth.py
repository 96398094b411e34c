"""Who may use the S3 gateway: signatures, access keys and permissions, with cluster credentials."""

import base64
import collections
import datetime
import email.utils
import glob
import hashlib
import hmac
import json
import os
import re
import shutil
import tempfile
import time
import urllib.parse
import zlib

import pytest

from authority import Authority, credentials
from cluster import Cluster, random_bytes
from daemon import ROOT
from gateways import Gateway, Site, error_of
from test_encryption import new_key
from test_rights_walk import ACCESS, User, message
from waiting import wait_until

Row = collections.namedtuple("Row", "name method target selector action")
with open(os.path.join(ROOT, "client", "s3", "request", "operations.tbl")) as table:
    TABLE = table.read()
ALL_ROWS = [Row(*found) for found in
            re.findall(r'^OPERATION\((\w+),\s*\w+,\s*(\w+),\s*(\w+),\s*"(.*)",\s*(\w+)\)',
                       TABLE, re.M)]
# Browsers cannot sign preflights, and test_s3_admin_keys.py covers the actions of STS and IAM.
ROWS = [row for row in ALL_ROWS if row.method != "OPTIONS" and not row.name.endswith("Action")]

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
BODIES = {
    "PutBucketNotificationConfiguration": "<NotificationConfiguration/>",
    "CompleteMultipartUpload": "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                               "<ETag>{etag}</ETag></Part></CompleteMultipartUpload>",
    "DeleteObjects": "<Delete><Object><Key>key</Key></Object></Delete>",
    "PutBucketCors": "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>"
                     "<AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>",
    "PutBucketEncryption":
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"
        "<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>"
        "</ServerSideEncryptionConfiguration>",
    "PutBucketLifecycleConfiguration":
        "<LifecycleConfiguration><Rule><Prefix>a</Prefix><Status>Enabled</Status>"
        "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>",
    "PutBucketOwnershipControls": "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter"
                                  "</ObjectOwnership></Rule></OwnershipControls>",
    "PutBucketPolicy": '{{"Statement": [{{"Effect": "Allow", "Principal": "*", '
                       '"Action": "s3:GetObject", "Resource": "arn:aws:s3:::{bucket}/*"}}]}}',
    "PutBucketQuota": "<BucketQuota/>",
    "PutBucketTagging": TAGS,
    "PutBucketVersioning":
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    "PutObjectLegalHold": "<LegalHold><Status>OFF</Status></LegalHold>",
    "PutObjectLockConfiguration": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled"
                                  "</ObjectLockEnabled></ObjectLockConfiguration>",
    "PutObjectRetention": "<Retention/>",
    "PutObjectTagging": TAGS,
    "PutPublicAccessBlock": "<PublicAccessBlockConfiguration><BlockPublicAcls>true"
                            "</BlockPublicAcls></PublicAccessBlockConfiguration>",
}
HEADERS = {
    "CopyObject": {"x-amz-metadata-directive": "REPLACE"},
    "GetObjectAttributes": {"x-amz-object-attributes": "ETag"},
    "PutBucketAcl": {"x-amz-acl": "private"},
    "PutObjectAcl": {"x-amz-acl": "private"},
}
DATA = random_bytes(100_000)


class SecureSite(Site):
    """The gateway acts for the users 1000 to 1999, of whom only ann may make buckets."""

    def __init__(self, folder, authority):
        options = credentials(authority)
        options["master_options"] += ["--audit", "all", "--log-level", "debug"]
        options["server_options"] += ["--data-key", new_key(os.path.join(folder, "data.key"))]
        self.authority = authority
        self.credential = authority.issue("gateway", "s3", "--caller-uids", "1000-1999",
                                          "--directory", "/buckets")
        super().__init__(Cluster(folder, **options), "--credential", self.credential,
                         "--audit-dir", folder, "--log-level", "debug", "--domain", "s3.test")
        self.secrets = []

    def start(self):
        self.cluster.start()
        self.cluster.ok("mkdir", "/buckets")
        self.cluster.ok("chown", "1000:1000", "/buckets")
        return super().start()

    def add_key(self, user, *options):
        key = self.cluster.json("s3", "key", "add", user, *options)
        self.secrets.append(key["secret_key"])
        return key


@pytest.fixture(scope="module")
def site():
    folder = tempfile.mkdtemp(prefix="gfs-e2e-")
    authority = Authority(os.path.join(folder, "authority"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("GFS_CREDENTIAL", authority.user("boss", "--groups", "admin"))
        patch.setenv("GFS_NAMES", os.path.join(authority.path, "names"))
        authority.user("ann", "--uid", "1000", "--gids", "1000")
        made = SecureSite(folder, authority)
        try:
            yield made.start()
            made.finish()
            wrong = made.cluster.finish()
            assert not wrong, "\n".join(wrong)
        finally:
            for gateway in made.gateways:
                gateway.kill()
            made.cluster.kill_all()
            shutil.rmtree(folder, ignore_errors=True)


# ---- signing, independently of the gateway and of boto ----

def mac(key, text):
    return hmac.digest(key, text.encode(), "sha256")


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def b64(data):
    return base64.b64encode(data).decode()


class Signer:
    """Version 4, in a header."""

    def __init__(self, key, age_s=0):
        self.given, self.time_s = key, int(time.time()) - age_s
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(self.time_s))
        self.scope = f"{self.time[:8]}/moon-1/s3/aws4_request"
        self.credential = f"{key['access_key']}/{self.scope}"
        self.key = ("AWS4" + key["secret_key"]).encode()
        for part in self.scope.split("/"):
            self.key = mac(self.key, part)
        self.last = None

    def sign(self, kind, *lines):
        text = "\n".join(["AWS4-HMAC-SHA256" + kind, self.time, self.scope, *lines])
        self.last = mac(self.key, text).hex()
        return self.last

    def sign_request(self, method, path, query, headers):
        lines = [f"{name}:{headers[name]}" for name in sorted(headers)]
        text = "\n".join([method, path, query, *lines, "", ";".join(sorted(headers)),
                          headers.get("x-amz-content-sha256", "UNSIGNED-PAYLOAD")])
        return self.sign("", sha256(text.encode()))

    def request(self, host, method, path, query, headers):
        """The query and the headers with a signature."""
        return query, self.headers(host, method, path, query, headers)

    def headers(self, host, method, path, query, headers):
        headers = {"host": host, "x-amz-date": self.time,
                   "x-amz-content-sha256": "UNSIGNED-PAYLOAD", **headers}
        names = ";".join(sorted(headers))
        signature = self.sign_request(method, path, query, headers)
        return {**headers, "authorization": f"AWS4-HMAC-SHA256 Credential={self.credential}, "
                                            f"SignedHeaders={names}, Signature={signature}"}

    def policy(self, bucket, fields):
        until = datetime.datetime.strptime(self.time, "%Y%m%dT%H%M%SZ") + datetime.timedelta(0, 900)
        conditions = [{name: value} for name, value in {**fields, "bucket": bucket}.items()]
        return b64(json.dumps({"expiration": f"{until.isoformat()}Z",
                               "conditions": conditions}).encode())

    def form(self, bucket):
        fields = {"key": "key", "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": self.time,
                  "x-amz-credential": self.credential}
        policy = self.policy(bucket, fields)
        return {**fields, "policy": policy, "x-amz-signature": mac(self.key, policy).hex()}


class UrlSigner(Signer):
    def request(self, host, method, path, query, headers):
        headers = {"host": host, **headers}
        query = urllib.parse.urlencode({
            "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": self.credential,
            "X-Amz-Date": self.time, "X-Amz-Expires": 900,
            "X-Amz-SignedHeaders": ";".join(sorted(headers))}) + (query and "&" + query)
        return f"{query}&X-Amz-Signature={self.sign_request(method, path, query, headers)}", headers


class Signer2(Signer):
    """Version 2, as the botocore of Debian 12 signs."""

    def sign(self, text):
        return b64(hmac.digest(self.given["secret_key"].encode(), text.encode(), "sha1"))

    def sign_request(self, method, path, query, headers):
        from botocore.auth import HmacV1Auth
        words = [word.removesuffix("=") for word in query.split("&") if word]
        signed = [word for word in words if word.split("=")[0] in HmacV1Auth.QSAOfInterest]
        path += "".join("?" + word for word in query.split("&")[:1] if words != signed)
        lines = [f"{name}:{headers[name]}" for name in sorted(headers) if name.startswith("x-amz-")]
        return self.sign("\n".join([method, headers["content-md5"], "", headers["date"], *lines,
                                    path + ("?" if signed else "") + "&".join(signed)]))

    def request(self, host, method, path, query, headers):
        headers = {**headers, "date": email.utils.formatdate(self.time_s, usegmt=True)}
        signature = self.sign_request(method, path, query, headers)
        return query, {**headers, "authorization": f"AWS {self.given['access_key']}:{signature}"}

    def form(self, bucket):
        policy = self.policy(bucket, {"key": "key"})
        return {"key": "key", "AWSAccessKeyId": self.given["access_key"], "policy": policy,
                "signature": self.sign(policy)}


class UrlSigner2(Signer2):
    def request(self, host, method, path, query, headers):
        expires = str(self.time_s + 900)
        signature = self.sign_request(method, path, query, {**headers, "date": expires})
        return (query and query + "&") + urllib.parse.urlencode({
            "AWSAccessKeyId": self.given["access_key"], "Expires": expires,
            "Signature": signature}), headers


SIGNERS = [Signer, UrlSigner, Signer2, UrlSigner2]


def form_body(fields):
    parts = [f'--edge\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
             for name, value in {**fields, "file": "posted"}.items()]
    return "".join(parts).encode() + b"--edge--\r\n"


FORM_TYPE = {"content-type": "multipart/form-data; boundary=edge"}


def code_of(body):
    found = re.search(rb"<Code>(\w+)</Code>", body)
    return found and found[1].decode()


# ---- every operation ----

class Target:
    """A bucket of ann's with an object and an unfinished upload, and a request for each row."""

    def __init__(self, site, s3, bucket):
        self.site, self.bucket = site, bucket
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        s3.put_object_lock_configuration(Bucket=bucket,
                                         ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        s3.put_object(Bucket=bucket, Key="key", Body=b"ann's")
        self.upload = s3.create_multipart_upload(Bucket=bucket, Key="key")["UploadId"]
        self.etag = s3.upload_part(Bucket=bucket, Key="key", UploadId=self.upload, PartNumber=1,
                                   Body=b"part")["ETag"]

    def send(self, row, signer):
        """(status, code); the code may be that of an error inside a response of status 200."""
        bucket = self.bucket + ("-new" if row.name == "CreateBucket" else "")
        path = {"SERVICE": "/", "BUCKET": f"/{bucket}", "OBJECT": f"/{bucket}/key"}[row.target]
        values = {"uploadId": self.upload, "partNumber": "1", "list-type": "2", "trashId": "key",
                  "x-amz-copy-source": f"{bucket}/key", "events": "s3:ObjectRemoved:Delete"}
        words = sorted(row.selector.split())
        query = "&".join(f"{word}={urllib.parse.quote(values.get(word, ''), safe='')}"
                         for word in words if not word.startswith("x-amz-"))
        body = BODIES.get(row.name, "").format(bucket=bucket, etag=self.etag).encode()
        headers = {word: values[word] for word in words if word.startswith("x-amz-")}
        headers.update(HEADERS.get(row.name, {}))
        headers["content-md5"] = b64(hashlib.md5(body).digest())
        if row.name == "PostObject":
            body, headers = form_body(signer.form(bucket) if signer else {"key": "key"}), FORM_TYPE
        elif signer:
            query, headers = signer.request(self.site.gateway.addr, row.method, path, query,
                                            headers)
        status, _, body = self.site.gateway.send(None, row.method, f"{path}?{query}", body, headers)
        return status, code_of(body)

    def state(self):
        path, ok = f"/buckets/{self.bucket}", self.site.cluster.ok
        return (ok("ls", "-lR", path).text,
                ok("getfattr", "-d", "-m", "-", path, path + "/key").text)

    def accepted(self, signer, code, rows=ROWS):
        """The rows that are not refused with that code. None of them may change anything."""
        before = self.state()
        answers = {row.name: self.send(row, signer) for row in rows}
        assert self.state() == before
        return {row.name: answers[row.name] for row in rows
                if answers[row.name] != (403, None if row.method == "HEAD" else code)}


@pytest.fixture(scope="module")
def target(site, s3):
    s3.create_bucket(Bucket="target")
    return Target(site, s3, "target")


@pytest.mark.parametrize("kind", SIGNERS)
def test_every_operation_is_allowed_to_the_owner(site, s3, bucket, kind):
    """Otherwise the refusals below might be due to the requests."""
    assert len(ALL_ROWS) == len(re.findall("^OPERATION", TABLE, re.M))
    target = Target(site, s3, bucket)
    answers = {row.name: target.send(row, kind(site.key))
               for row in sorted(ROWS, key=lambda row: row.method == "DELETE")}
    assert {name: answer for name, answer in answers.items()
            if answer[0] in (400, 403) or answer[0] >= 500} == {
                "PutBucketQuota": (403, "AccessDenied")}  # it needs an admin key


def test_every_operation_is_refused_without_a_signature(target):
    assert target.accepted(None, "AccessDenied") == {}


@pytest.mark.parametrize("kind", SIGNERS)
def test_every_operation_is_refused_with_a_wrong_signature(site, target, kind):
    signer = kind({**site.key, "secret_key": "wrong"})
    assert target.accepted(signer, "SignatureDoesNotMatch") == {}


def test_every_operation_is_refused_with_an_expired_signature(site, target):
    for kind in (Signer, Signer2):
        assert target.accepted(kind(site.key, age_s=1000), "RequestTimeTooSkewed") == {
            "PostObject": (403, "AccessDenied")}
    for kind in (UrlSigner, UrlSigner2):
        assert target.accepted(kind(site.key, age_s=1000), "AccessDenied") == {}


def test_every_operation_is_refused_with_a_removed_key(site, s3, target):
    key = site.add_key("ann")
    row = next(row for row in ROWS if row.name == "GetObject")
    assert target.send(row, Signer(key)) == (200, None)
    site.cluster.ok("s3", "key", "rm", key["access_key"])
    wait_until(lambda: target.send(row, Signer(key))[0] == 403, "the key is refused")
    for kind in (Signer, UrlSigner2):
        assert target.accepted(kind(key), "InvalidAccessKeyId") == {}
    s3.head_object(Bucket=target.bucket, Key="key")


def test_every_operation_is_refused_to_a_user_without_permission(site, target):
    key = site.add_key("eve", "--uid", "1001")
    accepted = target.accepted(Signer(key), "AccessDenied")
    assert accepted.pop("DeleteObjects", None) in (None, (200, "AccessDenied"))
    assert accepted == {"ListBuckets": (200, None)}
    assert b"<Name>target<" not in site.gateway.send(key, "GET", "/")[2]


def test_a_group_that_may_read_changes_nothing(site, s3):
    site.cluster.ok("mkdir", "/buckets/shared")
    site.cluster.ok("chown", "1000:1500", "/buckets/shared")
    site.cluster.ok("chmod", "750", "/buckets/shared")
    site.cluster.ok("s3", "share", "/buckets/shared")
    target = Target(site, s3, "shared")
    key = site.add_key("bob", "--uid", "1002", "--gids", "1002,1500")
    assert site.gateway.send(key, "GET", "/shared/key")[::2] == (200, b"ann's")
    changes = [row for row in ROWS if row.method not in ("GET", "HEAD")]
    accepted = target.accepted(Signer(key), "AccessDenied", changes)
    assert accepted in ({}, {"DeleteObjects": (200, "AccessDenied")})


def test_a_copy_needs_permission_for_its_source(site, target):
    site.cluster.ok("mkdir", "/buckets/eves")
    site.cluster.ok("chown", "1001:1001", "/buckets/eves")
    eve = site.gateway.client(site.add_key("eve", "--uid", "1001"))
    where = {"Bucket": "eves", "Key": "key"}
    upload = eve.create_multipart_upload(**where)["UploadId"]
    where["CopySource"] = f"{target.bucket}/key"
    assert error_of(eve.copy_object, **where) == (403, "AccessDenied")
    assert error_of(eve.upload_part_copy, **where, UploadId=upload, PartNumber=1) == (
        403, "AccessDenied")


# ---- the ways to sign ----

@pytest.mark.parametrize("version", ["s3", "s3v4"])
@pytest.mark.parametrize("style", ["path", "virtual"])
def test_what_boto_presigns(site, s3, bucket, version, style):
    import boto3
    import botocore.config
    client = boto3.client(
        "s3", "us-east-1", endpoint_url="http://s3.test",  # only signs: nothing is sent there
        aws_access_key_id=site.key["access_key"], aws_secret_access_key=site.key["secret_key"],
        config=botocore.config.Config(signature_version=version, s3={"addressing_style": style}))
    where = {"Bucket": bucket, "Key": "a b+c/../ü%2F&=?"}

    def send(method, url, body=b"", headers=None):
        host, _, target = url.removeprefix("http://").partition("/")
        headers = {"host": host, **(headers or {})}
        return site.gateway.send(None, method, "/" + target, body, headers)

    url = client.generate_presigned_url("put_object", {**where, "Metadata": {"a": "b c"}})
    headers = {"x-amz-meta-a": "b c"} if version == "s3v4" else {}
    assert send("PUT", url, b"data", {**headers, "x-amz-meta-more": "x"})[0] == 403
    assert send("PUT", url + "&x-amz-meta-more=x", b"data", headers)[0] == 403
    assert send("DELETE", url, b"", headers)[0] == 403
    assert send("PUT", url, b"data", headers)[0] == 200
    assert s3.head_object(**where)["Metadata"] == {"a": "b c"}

    where["ResponseContentType"] = "a/b; c=d"
    assert send("GET", client.generate_presigned_url("get_object", where))[::2] == (200, b"data")
    url = client.generate_presigned_url("list_objects_v2", {"Bucket": bucket})
    assert send("GET", url)[0] == 200

    post = client.generate_presigned_post(bucket, "posted")
    forged = {**post["fields"], "policy": b64(base64.b64decode(post["fields"]["policy"]) + b" ")}
    assert send("POST", post["url"], form_body(forged), FORM_TYPE)[0] == 403
    assert send("POST", post["url"], form_body(post["fields"]), FORM_TYPE)[0] == 204


def test_version_2_parameters_cannot_be_merged_into_another_request(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    path, expires = f"/{bucket}/k", 1 << 32

    def send(method, signed, query):
        text = f"{method}\n\n\n{expires}\n{path}?{signed}".encode()
        signature = b64(hmac.digest(site.key["secret_key"].encode(), text, "sha1"))
        return site.gateway.send(None, method, f"{path}?{query}&" + urllib.parse.urlencode({
            "AWSAccessKeyId": site.key["access_key"], "Expires": expires,
            "Signature": signature}))[0]

    assert send("DELETE", "tagging?tagging", "tagging") == 204  # as botocore signs it
    assert send("DELETE", "tagging?tagging", "tagging?tagging") == 403
    signed = "response-expires=a&b&versionId=null"
    assert send("GET", signed, "response-expires=a%26b&versionId=null") == 200
    assert send("GET", signed, "response-expires=a%26b%26versionId=null") == 403
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"kept"


@pytest.mark.parametrize("signed", ["", "list-type=2"])
def test_no_parameter_turns_a_version_2_signature_into_another_operation(site, target, signed):
    class Forger(UrlSigner2):
        def request(self, host, method, path, query, headers):
            rest, headers = super().request(host, method, path, signed, headers)
            return f"{rest}&{query}" if signed else f"{query}&{rest}", headers

    # Both versions of ListObjects show the same, and headers are signed.
    rows = [row for row in ROWS if row.selector not in ("", "list-type", "x-amz-copy-source")]
    assert target.accepted(Forger(site.key), "SignatureDoesNotMatch", rows) == {}


def test_a_presigned_url_expires(site, s3, bucket):
    url = s3.generate_presigned_url("list_objects", {"Bucket": bucket}, 1)
    target = url.removeprefix(site.gateway.url)
    wait_until(lambda: b"has expired" in site.gateway.send(None, "GET", target)[2], "the expiry")


def test_version_2_in_headers(site, bucket):
    client = site.gateway.client(site.key, signature_version="s3")
    client.put_object(Bucket=bucket, Key="a b", Body=b"data", ContentType="a/b",
                      Metadata={"z": "1", "a": "two  words"})
    assert client.list_objects(Bucket=bucket, Prefix="a")["Contents"][0]["Key"] == "a b"
    assert client.list_objects_v2(Bucket=bucket, Prefix="a")["KeyCount"] == 1
    client.get_bucket_acl(Bucket=bucket)
    client.create_multipart_upload(Bucket=bucket, Key="a b")
    wrong = site.gateway.client({**site.key, "secret_key": "wrong"}, signature_version="s3")
    assert error_of(wrong.list_objects, Bucket=bucket) == (403, "SignatureDoesNotMatch")


def test_the_query_is_sorted_as_it_is_encoded(site, bucket):
    target = f"/{bucket}?a=2&a=10&a~=&a%2F=&a-=&a%C3%BC=&A=%20"
    headers = {"x-amz-meta-a": "one   two"}
    assert site.gateway.send(site.key, "GET", target, headers=headers)[0] == 200


# ---- aws-chunked ----

SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
FORMS = [SIGNED, SIGNED + "-TRAILER", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"]


def put_chunks(site, bucket, form, data=DATA, crc=zlib.crc32(DATA), edit=lambda body: body):
    signer = Signer(site.key)
    headers = {"x-amz-content-sha256": form, "content-encoding": "aws-chunked",
               "x-amz-decoded-content-length": str(len(DATA))}
    if form.endswith("-TRAILER"):
        headers["x-amz-trailer"] = "x-amz-checksum-crc32"
    headers = signer.headers(site.gateway.addr, "PUT", f"/{bucket}/key", "", headers)
    body = b""
    for chunk in (data[:65536], data[65536:], b""):
        signature = signer.sign("-PAYLOAD", signer.last, sha256(b""), sha256(chunk))
        extension = f";chunk-signature={signature}" if form.startswith(SIGNED) else ""
        body += f"{len(chunk):x}{extension}\r\n".encode() + (chunk and chunk + b"\r\n")
    if form.endswith("-TRAILER"):
        trailer = f"x-amz-checksum-crc32:{b64(crc.to_bytes(4, 'big'))}".encode()
        signature = signer.sign("-TRAILER", signer.last, sha256(trailer + b"\n"))
        body += trailer + b"\r\n"
        if form.startswith(SIGNED):
            body += f"x-amz-trailer-signature:{signature}\r\n".encode()
    body = edit(body + b"\r\n")
    status, _, body = site.gateway.send(None, "PUT", f"/{bucket}/key", body, headers)
    return status, code_of(body)


@pytest.mark.parametrize("form", FORMS)
def test_chunks_are_stored_without_framing_or_not_at_all(site, s3, bucket, form):
    def put(**changes):
        return put_chunks(site, bucket, form, **changes)

    def forge(name):
        return lambda body: re.sub(name + b"[0-9a-f]{64}", name + b"0" * 64, body, count=1)

    assert put(edit=lambda body: body[:70_000]) == (400, "IncompleteBody")
    assert put(data=DATA[:-1], crc=zlib.crc32(DATA[:-1])) == (400, "IncompleteBody")
    assert put(data=DATA + b"x", crc=zlib.crc32(DATA + b"x")) == (400, "IncompleteBody")
    assert put(edit=lambda body: body.replace(DATA[:8], b"12345678")) == (
        (403, "SignatureDoesNotMatch") if form.startswith(SIGNED) else (400, "BadDigest"))
    if form.startswith(SIGNED):
        assert put(edit=forge(b"\n0;chunk-signature=")) == (403, "SignatureDoesNotMatch")
    if form.endswith("-TRAILER"):
        assert put(crc=1) == (400, "BadDigest")
        assert put(edit=lambda body: body[:body.rindex(b"x-amz-")] + b"\r\n") == (
            400, "MalformedTrailerError")
    if form == SIGNED + "-TRAILER":
        assert put(edit=forge(b"trailer-signature:")) == (403, "SignatureDoesNotMatch")
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0

    assert put() == (200, None)
    assert site.cluster.get_bytes(f"/buckets/{bucket}/key") == DATA
    head = s3.head_object(Bucket=bucket, Key="key")
    assert head["ETag"] == f'"{hashlib.md5(DATA).hexdigest()}"' and "ContentEncoding" not in head


# ---- secrets ----

def test_only_administrators_manage_keys(site):
    for who in (os.path.join(site.authority.path, "ann.cred"), site.credential):
        for words in (["add", "ann"], ["ls"], ["rm", "ann"]):
            assert "admin" in site.cluster.fails("--credential", who, "s3", "key", *words).err
    unknown = site.cluster.ctl("s3", "key", "add", "no-such-user")
    assert unknown.code == 2 and "no-such-user" in unknown.err


def test_only_a_gateway_for_its_user_gets_a_secret(site):
    def fetch(credential, key):
        return User(site.cluster.master, credential).ask("ACCESS_KEY_GET",
                                                         message(key["access_key"].encode()))

    assert site.key["secret_key"].encode() in fetch(site.credential, site.key)[1]
    for who in (os.environ["GFS_CREDENTIAL"], os.path.join(site.authority.path, "ann.cred"),
                site.authority.issue("gateway", "plain")):
        assert fetch(who, site.key) == (ACCESS, None)
    for uid, gid in (("2000", "1000"), ("1000", "2000"), ("0", "1000")):
        key = site.add_key("other", "--uid", uid, "--gids", gid)
        assert fetch(site.credential, key) == (ACCESS, None)
    assert code_of(site.gateway.send(key, "GET", "/")[2]) == "AccessDenied"


def test_a_key_and_its_secret_stay_in_their_directory(site):
    mount, wide = (site.authority.issue("gateway", name, "--caller-uids", "1000-1999",
                                        "--directory", path)
                   for name, path in (("mount", "/home"), ("wide", "/")))
    at_home = site.add_key("ann", "--directory", "/home")
    for key, err in ((site.key, ACCESS), (at_home, 0)):
        request = message(key["access_key"].encode())
        assert User(site.cluster.master, mount).ask("ACCESS_KEY_GET", request)[0] == err
    site.gateways.append(Gateway(site.cluster, "s3-wide", ["--credential", wide]))
    gateway = site.gateways[-1].start()
    assert [gateway.send(key, "GET", "/")[0] for key in (site.key, at_home)] == [200, 403]
    assert "absolute" in site.cluster.fails("s3", "key", "add", "ann", "--directory", "x").err


def test_backups_and_logs_hold_no_secret(site, s3, bucket):
    cluster = site.cluster
    site.gateway.send({**site.key, "secret_key": "wrong"}, "GET", "/")
    backup = cluster.ok("backup", "-").out
    assert site.key["access_key"].encode() in backup
    texts = [backup, cluster.ok("events").out, cluster.ok("--json", "s3", "key", "ls").out,
             site.gateway.page("/metrics").encode()]
    for pattern in ("*.log", "*/audit.log", "master/meta/*.log"):
        for path in glob.glob(os.path.join(cluster.folder, pattern)):
            with open(path, "rb") as file:
                texts.append(file.read())
    for secret in site.secrets:
        assert not any(secret.encode() in text or bytes.fromhex(secret) in text for text in texts)
