"""What the gateway does for the console: its files, its origin, the trash and quotas."""

import json
import os
import urllib.parse
import xml.etree.ElementTree

from daemon import ROOT
from gateways import error_of
from test_s3_auth import code_of

STATIC = os.path.join(ROOT, "client", "s3", "console", "static")
BROWSER = {"accept": "text/html,*/*"}


def test_every_file_is_served_under_a_strict_policy(site):
    for name in os.listdir(STATIC):
        status, headers, body = site.gateway.send(None, "GET", f"/_console/{name}")
        with open(os.path.join(STATIC, name), "rb") as file:
            assert (status, body) == (200, file.read()), name
        policy = headers["content-security-policy"]
        assert policy.startswith("default-src 'none';") and "unsafe" not in policy
    assert site.gateway.send(None, "GET", "/_console/../console.c")[0] == 404
    assert site.gateway.metric('gfs_s3_requests_total{operation="Console",status="2xx"}') > 0
    with open(os.path.join(site.cluster.folder, f"{site.gateway.name}.out")) as output:
        assert f"console at {site.gateway.url}/_console/\n" in output.read()


def test_only_a_browser_without_a_signature_is_led_to_it(site, bucket):
    send = site.gateway.send
    for path, given in (("/", BROWSER), ("/_console", {})):
        status, headers, _ = send(None, "GET", path, headers=given)
        assert (status, headers["location"]) == (302, "_console/")
    assert send(None, "GET", "/")[0] == 403
    assert bucket.encode() in send(site.key, "GET", "/", headers=BROWSER)[2]
    assert code_of(send(site.key, "PUT", "/_console")[2]) == "InvalidBucketName"
    site.cluster.ok("mkdir", "/buckets/_console")
    assert send(site.key, "PUT", "/_console/main.js", b"mine")[0] == 200
    assert send(site.key, "GET", "/_console/main.js")[2] == b"mine"
    assert send(None, "GET", "/_console/main.js")[2] != b"mine"
    assert send(None, "GET", "/_console/", headers={"host": f"{bucket}.localhost"})[0] == 403


def test_objects_are_sandboxed_wherever_there_is_a_console(site, s3, bucket):
    def is_sandboxed(gateway, path, **headers):
        status, headers, _ = gateway.send(site.key, "GET", path, headers=headers)
        assert status == 200
        return headers.get("content-security-policy", "").startswith("sandbox ")

    s3.put_object(Bucket=bucket, Key="a", Body=b"<p>", ContentType="text/html")
    kinds = {"text/html": True, "image/svg+xml": True, "video/x+xml": True, "": True,
             "video/mp4,text/html": True, "video/mp4": False, "application/pdf": False}
    path = f"/{bucket}/a?response-content-type="
    assert kinds == {kind: is_sandboxed(site.gateway, path + urllib.parse.quote(kind, safe=""))
                     for kind in kinds}
    headers = s3.get_object(Bucket=bucket, Key="a")["ResponseMetadata"]["HTTPHeaders"]
    assert headers["x-content-type-options"] == "nosniff"
    assert not is_sandboxed(site.gateway, "/a", host=f"{bucket}.localhost")
    without = site.add_gateway("--console", "false")
    assert not is_sandboxed(without, f"/{bucket}/a")
    assert without.send(None, "GET", "/", headers=BROWSER)[0] == 403
    assert without.send(None, "GET", "/_console/")[0] in (403, 404)


# ---- the trash ----

def ask(site, target, key=None):
    status, _, body = site.gateway.send(key or site.key, "GET", target)
    assert status == 200, body
    return xml.etree.ElementTree.fromstring(body)


def trash(site, bucket, query="", key=None):
    """The ids by key, in the order of the listing."""
    return {urllib.parse.unquote(entry.findtext("{*}Key")): entry.findtext("{*}TrashId")
            for entry in ask(site, f"/{bucket}?trash{query}", key).findall("{*}Entry")}


def restore(site, bucket, name, trash_id, key=None):
    query = f"trashId={urllib.parse.quote(trash_id, safe='')}"
    status, _, body = site.gateway.send(key or site.key, "POST",
                                        f"/{bucket}/{urllib.parse.quote(name)}?{query}")
    return code_of(body) or status


def test_every_form_of_key_comes_back_from_the_trash(site, s3, bucket):
    keys = ["plain", "dir/deep/file", "dir", "folder/", "a//b", "../x", ".s3/x", ".s3f-x", "%41+",
            "é" * 300 + "/" + "y" * 260]
    etags = {key: s3.put_object(Bucket=bucket, Key=key, Body=key.encode())["ETag"] for key in keys}
    for key in keys:
        s3.delete_object(Bucket=bucket, Key=key)
    entries = trash(site, bucket)
    assert list(entries) == keys[::-1]
    assert list(trash(site, bucket, "&prefix=dir")) == ["dir", "dir/deep/file"]
    assert [restore(site, bucket, *entry) for entry in entries.items()] == [200] * len(keys)
    listed = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert {each["Key"]: each["ETag"] for each in listed} == etags
    assert trash(site, bucket) == {}
    assert restore(site, bucket, "plain", entries["plain"]) == "NoSuchTrashEntry"


def test_restoring_replaces_nothing_and_stays_in_the_bucket(site, s3, bucket):
    for body in (b"1", b"22", b"333"):
        s3.put_object(Bucket=bucket, Key="d/a", Body=body)
    assert [size.text for size in ask(site, f"/{bucket}?trash").iterfind(".//{*}Size")] == ["2"]
    assert restore(site, bucket, "d/a", "d/a") == "KeyAlreadyExists"
    for name, trash_id in (("e/a", "d/a"), ("d/..", "d/a"), ("d/.s3f-b", "d/a"), ("d/", "d/a"),
                           ("a", "../a"), ("../a", "../a"), ("a", "/a"), ("a", "%"), ("a", ""),
                           (".s3/versions/a", ".s3/versions/a")):
        assert restore(site, bucket, name, trash_id) == "InvalidArgument", (name, trash_id)
    assert restore(site, bucket, "d/b", "d/a") == 200
    assert s3.get_object(Bucket=bucket, Key="d/b")["Body"].read() == b"22"
    # Beside a folder of its name, the first object had another stored name than the new one.
    for call in (s3.put_object, s3.delete_object):
        call(Bucket=bucket, Key="c/below")
        call(Bucket=bucket, Key="c")
    s3.put_object(Bucket=bucket, Key="c", Body=b"new")
    assert restore(site, bucket, "c", ".s3f-c") == "KeyAlreadyExists"


def test_a_new_owner_of_the_name_gets_nothing_from_the_trash(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="private", Body=b"ann's")
    s3.delete_object(Bucket=bucket, Key="private")
    bob = site.add_key("bob")
    assert restore(site, bucket, "private", "private", bob) == "AccessDenied"
    s3.delete_bucket(Bucket=bucket)
    site.gateway.client(bob).create_bucket(Bucket=bucket)
    assert trash(site, bucket, key=bob) == {}
    assert restore(site, bucket, "private", "private", bob) == "NoSuchTrashEntry"


def test_policies_decide_for_each_key(site, s3, bucket):
    def rule(effect, action, resource):
        return {"Effect": effect, "Principal": {"AWS": "bob"}, "Action": action,
                "Resource": f"arn:aws:s3:::{bucket}{resource}"}

    for name in ("closed", "open", "open-frozen", "open-unread"):
        s3.put_object(Bucket=bucket, Key=name)
        s3.delete_object(Bucket=bucket, Key=name)
    bob = site.add_key("bob")
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [
        rule("Allow", "s3:ListTrash", ""), rule("Allow", "s3:*", "/open*"),
        rule("Deny", "s3:PutObject", "/open-frozen"),
        rule("Deny", "s3:GetObject", "/open-unread")]}))
    assert list(trash(site, bucket, key=bob)) == ["open-unread", "open-frozen", "open"]
    for name, trash_id in (("closed", "closed"), ("open-2", "closed"), ("closed", "open"),
                           ("open-frozen", "open-frozen"), ("open-2", "open-unread")):
        assert restore(site, bucket, name, trash_id, bob) == "AccessDenied", (name, trash_id)
    assert restore(site, bucket, "open-2", "open", bob) == 200


def test_restoring_in_a_versioned_bucket_keeps_every_version(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"trashed")
    s3.delete_object(Bucket=bucket, Key="a")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    kept = s3.put_object(Bucket=bucket, Key="a", Body=b"kept")["VersionId"]
    s3.delete_object(Bucket=bucket, Key="a")
    assert restore(site, bucket, "a", trash(site, bucket)["a"]) == 200
    versions = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert [(each["Size"], each["IsLatest"]) for each in versions] == [(7, True), (4, False)]
    assert s3.get_object(Bucket=bucket, Key="a", VersionId=kept)["Body"].read() == b"kept"


def test_a_long_listing_has_the_newest_entries(site, s3, bucket, tmp_path):
    names = [f"{number:04}" for number in range(1002)]
    for name in names:
        (tmp_path / name).touch()
    site.cluster.ok("put", "-r", str(tmp_path), f"/buckets/{bucket}/d")
    site.cluster.ok("chown", "-R", str(site.key["uid"]), f"/buckets/{bucket}/d")
    for batch in (names[:2], names[2:]):
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": f"d/{n}"} for n in batch]})
    assert ask(site, f"/{bucket}?trash").findtext("{*}IsTruncated") == "true"
    assert sorted(trash(site, bucket)) == [f"d/{name}" for name in names[2:]]


# ---- quotas ----

def quota(site, bucket):
    return {item.tag.split("}")[1]: int(item.text) for item in ask(site, f"/{bucket}?quota")}


def test_the_owner_sees_the_quota_of_the_bucket_itself(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"12345")
    site.cluster.ok("policy", "set", "/buckets", "quota_files=1000000")
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "quota_bytes=1K")
    assert quota(site, bucket) == {"MaxBytes": 1024, "UsedBytes": 5, "UsedFiles": 1}


def put_quota(site, key, bucket, limits):
    body = f"<BucketQuota>{limits}</BucketQuota>".encode()
    status, _, body = site.gateway.send(key, "PUT", f"/{bucket}?quota", body)
    return code_of(body) or status


def test_only_an_admin_key_sets_a_quota_and_no_policy_keeps_it_out(site, s3, bucket):
    admin = site.add_key("carol", "--admin")
    s3.put_object(Bucket=bucket, Key="a", Body=b"12345")
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [
        {"Effect": effect, "Principal": {"AWS": user}, "Action": "s3:*",
         "Resource": f"arn:aws:s3:::{bucket}"}
        for effect, user in (("Deny", "carol"), ("Allow", "ann"))]}))
    assert put_quota(site, admin, bucket, "<MaxBytes>4</MaxBytes><MaxFiles>9</MaxFiles>") == 200
    assert put_quota(site, site.key, bucket, "") == "AccessDenied"
    for wrong in ("<MaxBytes>1G</MaxBytes>", "<MaxBytes>-1</MaxBytes>", "<Bytes>1</Bytes>",
                  f"<MaxFiles>{2 ** 63}</MaxFiles>", "<MaxFiles>1</MaxFiles>" * 2):
        assert put_quota(site, admin, bucket, wrong) == "MalformedXML", wrong
    assert quota(site, bucket) == {"MaxBytes": 4, "MaxFiles": 9, "UsedBytes": 5, "UsedFiles": 1}
    assert error_of(s3.put_object, Bucket=bucket, Key="b", Body=b"1") == (403, "QuotaExceeded")
    assert put_quota(site, admin, bucket, "<MaxFiles>9</MaxFiles>") == 200
    s3.put_object(Bucket=bucket, Key="b", Body=b"1")


def test_conditions_on_the_headers_of_an_upload_do_not_bind_a_restore(site, s3, bucket):
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{bucket}/*", "Condition": {"Null": {"s3:x-amz-acl": "true"}}}}))
    s3.put_object(Bucket=bucket, Key="k", Body=b"data", ACL="private")
    s3.delete_object(Bucket=bucket, Key="k")
    assert site.gateway.send(site.key, "POST", f"/{bucket}/k?trashId=k")[0] == 200


def test_a_reload_does_not_put_a_pdf_into_the_sandbox(site, s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="k", ContentType="application/pdf")["ETag"]
    status, headers, _ = site.gateway.send(site.key, "GET", f"/{bucket}/k",
                                           headers={"if-none-match": etag})
    assert status == 304 and "content-security-policy" not in headers
