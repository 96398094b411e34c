"""Imported keys, keys with a scope, and temporary credentials."""

import base64
import hashlib
import hmac
import json
import os
import time
import urllib.parse
import zlib

import pytest

import wire
from gateways import error_of
from test_rights_walk import NOT_FOUND, User, message
from test_s3_auth import FORM_TYPE, SIGNERS, Signer, UrlSigner, b64, code_of, form_body

DENIED = (403, "AccessDenied")
ROLE = {"RoleArn": "arn:aws:iam:::role/any", "RoleSessionName": "test"}


def policy(action, resource):
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": action, "Resource": "arn:aws:s3:::" + resource}]}, indent=4)


def send(site, key, method, path, query="", headers=None, body=b"", signer=Signer):
    """(status, code) of a request that the tests' own signer has signed."""
    headers = {**(headers or {}), "content-md5": b64(hashlib.md5(body).digest())}
    if "token" in key:
        headers["x-amz-security-token"] = key["token"]
    query, headers = signer(key).request(site.gateway.addr, method, path, query, headers)
    status, _, answer = site.gateway.send(None, method, f"{path}?{query}", body, headers)
    return status, code_of(answer)


def key_of(response):
    given = response["Credentials"]
    return {"access_key": given["AccessKeyId"], "secret_key": given["SecretAccessKey"],
            "token": given["SessionToken"]}


@pytest.fixture(scope="module")
def sts(site):
    return site.gateway.client(site.key, service="sts")


# ---- importing ----

@pytest.mark.parametrize("access_key, secret_key, text", [
    ("app", "8 bytes!", "{}\n"),
    ("a/b:c=d+e@f%20$'", "#wJalr/K7+M=é\"\\ ", "\ufeff{}\r\n"),
    ("k" * 128, "s" * 255 + "t", "{}"),
], ids=["short", "symbols", "long"])
def test_an_imported_key_signs_in_every_way(site, bucket, access_key, secret_key, text):
    path = os.path.join(site.cluster.folder, "secret")
    with open(path, "w", encoding="utf-8", newline="") as file:
        file.write(text.format(secret_key))
    added = site.add_key("ann", "--access-key", access_key, "--secret-key-file", path)
    assert added["imported"] and "secret_key" not in added
    key = {"access_key": access_key, "secret_key": secret_key}
    for signer in SIGNERS:
        assert send(site, key, "GET", f"/{bucket}/", signer=signer) == (200, None)
    assert send(site, {**key, "secret_key": secret_key[:-1]}, "GET", "/")[0] == 403
    assert secret_key.encode() not in site.cluster.ok("backup", "-").out


def test_mistakes_are_named(site):
    def error(*words, stdin=b"12345678"):
        result = site.cluster.ctl("s3", "key", "add", "bob", *site.ids_of("bob"), *words,
                                  stdin=stdin)
        assert result.code in (1, 2) and not result.out
        return result.err

    def importing(access_key="bob", path="-"):
        return "--access-key", access_key, "--secret-key-file", path

    assert "3 to 128" in error(*importing("ab"))
    assert "comma" in error(*importing("a,b"))
    assert "temporary" in error(*importing("GFST" + "A" * 16))
    assert "exists" in error(*importing(site.key["access_key"]))
    assert "both" in error("--access-key", "bob")
    assert "8 to 256" in error(*importing(), stdin=b"1234567\n")
    assert "one line" in error(*importing(), stdin=b"12345678\n12345678\n")
    assert "UTF-16" in error(*importing(), stdin="12345678".encode("utf-16"))
    assert "the-secret" not in error(*importing(path="the-secret"))
    assert "needs a bucket" in error("--prefix", "a/")
    assert "empty" in error("--bucket", "b", "--prefix", "")
    assert "wildcard" in error("--bucket", "b", "--prefix", "a/*")
    assert "s3://" in error("--bucket", "s3://b")
    assert "--policy" in error("--bucket", "a", "--bucket", "b")
    assert "--policy" in error("--bucket", "a,b")
    assert "--policy" in error("--bucket", "a", "--prefix", "x/", "--prefix", "y/")
    assert "neither" in error("--read-only", "--write-only")
    assert "admin" in error("--admin", "--read-only")
    assert "s3:Get" in error("--policy", "-", stdin=policy("s3:Get", "b/*").encode())
    assert "--policy" in error("--policy", "-", stdin=b"")
    unmatched = policy("s3:GetObject", ":b/*")
    assert "line 7" in error("--policy", "-", stdin=unmatched.replace("Allow", "Deny").encode())
    assert "bob" not in site.cluster.ok("s3", "key", "ls").text
    added = site.cluster.ok("s3", "key", "add", "bob", *site.ids_of("bob"), "--policy", "-",
                            stdin=unmatched.encode())
    site.cluster.ok("s3", "key", "rm", "bob")
    assert "warning" in added.err and "can never match" in added.err


def test_a_name_that_is_a_key_and_a_user_removes_nothing(site):
    site.import_key("eve", "eve", "12345678")
    site.add_key("eve")
    assert "--access-key" in site.cluster.fails("s3", "key", "rm", "eve").err
    site.cluster.ok("s3", "key", "rm", "--access-key", "eve")
    site.cluster.fails("s3", "key", "rm", "--access-key", "eve")
    site.cluster.ok("s3", "key", "rm", "eve")


def test_an_older_gateway_gets_only_keys_that_it_can_enforce(site):
    master = User(site.cluster.master, site.gateway.credential)
    assert master.ask("ACCESS_KEY_GET", message(site.key["access_key"].encode()))[0] == 0
    for key in (site.add_key("ann", "--read-only"), site.add_key("ann", "--bucket", "b"),
                site.import_key("ann", "A" * 20, "s" * 41)):
        assert master.ask("ACCESS_KEY_GET", message(key["access_key"].encode()))[0] == NOT_FOUND
    assert site.cluster.json("masters", "format")["format"] >= 3


# ---- scopes ----

@pytest.mark.parametrize("options, allowed", [
    ([], "get head list put delete upload copy"),
    (["--read-only"], "get head list"),
    (["--write-only"], "head list put upload"),
])
def test_a_scope_allows_only_its_operations_below_its_prefix(site, s3, bucket, options, allowed):
    key = site.add_key("ann", "--bucket", bucket, "--prefix", "a?${x}/", *options)
    s3.create_bucket(Bucket=bucket + "2")

    def succeeding(name, prefix):
        s3.put_object(Bucket=name, Key=prefix + "key", Body=b"data")
        quoted = urllib.parse.quote(prefix, safe="")
        path = f"/{name}/{urllib.parse.quote(prefix)}key"
        requests = {
            "get": ("GET", path), "head": ("HEAD", path), "put": ("PUT", path),
            "list": ("GET", f"/{name}", f"prefix={quoted}"), "upload": ("POST", path, "uploads="),
            "copy": ("PUT", path + "2", "", {"x-amz-copy-source": path}),
            "publish": ("PUT", path, "", {"x-amz-acl": "public-read"}),
            "list-all": ("GET", f"/{name}"), "configure": ("DELETE", f"/{name}", "policy="),
            "delete": ("DELETE", path), "delete-bucket": ("DELETE", f"/{name}")}
        statuses = {what: send(site, key, *request)[0] for what, request in requests.items()}
        assert set(statuses.values()) <= {200, 204, 403}, statuses
        return {what for what, status in statuses.items() if status != 403}

    assert succeeding(bucket, "a?${x}/") == set(allowed.split())
    assert not succeeding(bucket, "ab${x}/") and not succeeding(bucket + "2", "a?${x}/")
    assert send(site, key, "HEAD", f"/{bucket}")[0] == 200
    assert [each["Name"] for each in site.gateway.client(key).list_buckets()["Buckets"]] == [bucket]
    assert f" {bucket}/a?${{x}}/*" in site.cluster.ok("s3", "key", "ls").text


def test_a_write_only_key_describes_only_its_own_upload(site, s3):
    name = {"Bucket": "drop-box", "Key": "k"}
    s3.create_bucket(Bucket="drop-box", ObjectLockEnabledForBucket=True)
    s3.put_object(**name)
    writer = site.gateway.client(site.add_key("ann", "--write-only"))
    assert error_of(writer.put_object_tagging, **name, Tagging={"TagSet": []}) == DENIED
    assert error_of(writer.put_object_acl, **name, ACL="private") == DENIED
    assert error_of(writer.put_object_retention, **name, Retention={
        "Mode": "GOVERNANCE", "RetainUntilDate": time.time() + 60}) == DENIED
    writer.put_object(**name, Tagging="a=b", ACL="private", ObjectLockMode="GOVERNANCE",
                      ObjectLockRetainUntilDate=time.time() + 60)
    for_good = {**name, "ObjectLockMode": "COMPLIANCE",
                "ObjectLockRetainUntilDate": time.time() + 2 * 86400}
    assert error_of(writer.put_object, **for_good) == DENIED
    s3.put_object_lock_configuration(Bucket="drop-box", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
    assert error_of(writer.create_multipart_upload, **for_good) == DENIED


@pytest.mark.parametrize("options", [[], ["--write-only"]])
def test_a_scope_cannot_undercut_the_default_retention(site, s3, bucket, options):
    name, day_s = {"Bucket": bucket, "Key": "k"}, 86400
    limited = site.gateway.client(site.add_key("ann", "--bucket", bucket, *options))
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})

    def set_default(days):
        s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": days}}})

    def lock(mode, days):
        return {"ObjectLockMode": mode, "ObjectLockRetainUntilDate": time.time() + days * day_s}

    set_default(2)
    for call in limited.put_object, limited.create_multipart_upload:
        for weaker in lock("COMPLIANCE", 1), lock("GOVERNANCE", 3):
            assert error_of(call, **name, **weaker) == DENIED
    upload = {**name, "UploadId": limited.create_multipart_upload(
        **name, **lock("COMPLIANCE", 2))["UploadId"]}
    etag = limited.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    set_default(5)  # as if three days had passed
    limited.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert s3.head_object(**name)["ObjectLockRetainUntilDate"].timestamp() > time.time() + 4 * day_s


def test_a_scope_covers_batches_copies_and_the_trash(site, s3, bucket):
    key = site.add_key("ann", "--bucket", bucket, "--prefix", "in/")
    limited = site.gateway.client(key)
    for name in ("in/key", "out/key"):
        s3.put_object(Bucket=bucket, Key=name, Body=b"data")
    source = {"Bucket": bucket, "Key": "in/copy", "CopySource": f"{bucket}/out/key"}
    upload = limited.create_multipart_upload(Bucket=bucket, Key="in/copy")["UploadId"]
    assert error_of(limited.copy_object, **source) == DENIED
    assert error_of(limited.upload_part_copy, **source, UploadId=upload, PartNumber=1) == DENIED
    foreign = s3.create_multipart_upload(Bucket=bucket, Key="out/key")["UploadId"]
    assert error_of(limited.abort_multipart_upload, Bucket=bucket, Key="in/key",
                    UploadId=foreign) == (404, "NoSuchUpload")
    result = limited.delete_objects(Bucket=bucket,
                                    Delete={"Objects": [{"Key": "in/key"}, {"Key": "out/key"}]})
    assert (result["Deleted"][0]["Key"], result["Errors"][0]["Key"]) == ("in/key", "out/key")
    s3.delete_object(Bucket=bucket, Key="out/key")
    trash = site.gateway.send(key, "GET", f"/{bucket}?trash")[2]
    assert b"in/key" in trash and b"out/key" not in trash


def test_a_scope_grants_nothing_and_cannot_publish_a_new_bucket(site, bucket):
    added = site.cluster.ok("--json", "s3", "key", "add", "stranger", "--bucket", bucket,
                            *site.ids_of("stranger"))
    assert "is private" in added.err
    assert send(site, added.json(), "GET", f"/{bucket}") == DENIED
    key = site.add_key("ann", "--bucket", "not-yet")
    assert send(site, key, "PUT", "/not-yet", headers={"x-amz-acl": "public-read"}) == DENIED
    assert send(site, key, "PUT", "/not-yet", headers={"x-amz-acl": "private"}) == (200, None)


def test_a_policy_limits_a_key_and_its_sessions(site, s3, bucket):
    text = policy(["s3:GetObject", "s3:PutObject"], f"{bucket}/a b/*")
    key = site.cluster.ok("--json", "s3", "key", "add", "ann", "--policy", "-", *site.ids_of("ann"),
                          stdin=("\ufeff" + text).encode()).json()
    assert json.loads(key["policy"]) == json.loads(text)
    sts = site.gateway.client(key, service="sts")
    same = key_of(sts.get_session_token())
    wider = key_of(sts.assume_role(**ROLE, Policy=policy("s3:*", "*")))
    reader = key_of(sts.assume_role(**ROLE, Policy=policy("s3:GetObject", "*")))
    s3.put_object(Bucket=bucket, Key="other")
    for each in (key, same, wider, reader):
        assert send(site, each, "PUT", f"/{bucket}/a%20b/c")[0] == (403 if each is reader else 200)
        assert send(site, each, "GET", f"/{bucket}/a%20b/c")[0] == 200
        assert send(site, each, "GET", f"/{bucket}/other") == DENIED
        assert send(site, each, "DELETE", f"/{bucket}/a%20b/c") == DENIED


# ---- temporary credentials ----

def test_temporary_credentials_work_everywhere_on_any_gateway(site, sts, bucket):
    response = sts.assume_role(**ROLE, DurationSeconds=900)
    assert 800 < response["Credentials"]["Expiration"].timestamp() - time.time() <= 900
    other = site.add_gateway()
    for version in ("s3v4", "s3"):
        client = other.client(key_of(response), signature_version=version)
        client.put_object(Bucket=bucket, Key="key", Body=b"data")
        url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "key"})
        assert other.send(None, "GET", url.removeprefix(other.url))[2] == b"data"
        fields = client.generate_presigned_post(bucket, "posted")["fields"]
        assert other.send(None, "POST", f"/{bucket}", form_body(fields), FORM_TYPE)[0] == 204


def test_a_token_cannot_be_changed_left_out_or_renewed(site, sts):
    key = key_of(sts.assume_role(**ROLE, Policy=policy("s3:GetObject", "b/*")))
    stripped = b64(base64.b64decode(key["token"]).rpartition(b"\n")[0] + b"\n")
    for token in (stripped, key_of(sts.get_session_token())["token"], "x", "A" * 8000):
        assert send(site, {**key, "token": token}, "GET", "/") == (400, "InvalidToken")
    bare = {name: key[name] for name in ("access_key", "secret_key")}
    assert send(site, bare, "GET", "/") == (403, "InvalidAccessKeyId")
    assert send(site, {**key, "secret_key": site.key["secret_key"]}, "GET", "/")[0] == 403
    again = site.gateway.client(key, service="sts")
    assert error_of(again.assume_role, **ROLE) == error_of(again.get_session_token) == DENIED
    assert again.get_caller_identity()["UserId"] == str(site.key["uid"])


def test_temporary_credentials_expire(site):
    """They are made here as a gateway makes them, with a session key from the master."""
    request = message(site.key["access_key"].encode(), 1)
    master = User(site.cluster.master, site.gateway.credential)
    session_key = wire.fields(master.ask("ACCESS_KEY_GET", request)[1])[15]

    def expiring_in(seconds):
        token = b64(f"gfs1\n{site.key['access_key']}\n{int(time.time()) + seconds}\n\n".encode())
        mac = hmac.digest(session_key, token.encode(), "sha512")
        letters = "".join("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[byte % 32] for byte in mac[24:40])
        return {"access_key": "GFST" + letters, "secret_key": mac[:20].hex(), "token": token}

    assert send(site, expiring_in(600), "GET", "/") == (200, None)
    assert send(site, expiring_in(0), "GET", "/") == (400, "ExpiredToken")


def test_sts_refuses_what_it_cannot_honour(sts):
    invalid = (400, "ValidationError")
    assert error_of(sts.assume_role, **ROLE, DurationSeconds=43201) == invalid
    assert error_of(sts.get_session_token, DurationSeconds=129601) == invalid
    assert error_of(sts.assume_role, **ROLE, PolicyArns=[{"arn": "arn:aws:iam::aws:policy/x"}]) == (
        invalid)
    many = policy(["s3:GetObject"] * 200, "*")
    assert error_of(sts.assume_role, **ROLE, Policy=many) == invalid
    assert error_of(sts.assume_role, **ROLE, Policy="{}") == (400, "MalformedPolicyDocument")
    assert error_of(sts.get_federation_token, Name="name") == (400, "InvalidAction")


# ---- presigned uploads ----

@pytest.mark.parametrize("name, digest", [
    ("crc32", zlib.crc32(b"right").to_bytes(4, "big")),
    ("sha256", hashlib.sha256(b"right").digest())], ids=["crc32", "sha256"])
def test_a_presigned_upload_with_a_checksum_refuses_other_bytes(site, s3, bucket, name, digest):
    def put(body, value):
        query = urllib.parse.urlencode({f"x-amz-checksum-{name}": b64(value),
                                        "x-amz-sdk-checksum-algorithm": name.upper()})
        return send(site, site.key, "PUT", f"/{bucket}/key", query, body=body, signer=UrlSigner)

    assert put(b"wrong", digest) == put(b"", digest) == (400, "BadDigest")
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    assert put(b"right", digest) == (200, None)
    of_nothing = bytes(4) if name == "crc32" else hashlib.sha256().digest()
    assert put(b"any", of_nothing) == (200, None)
