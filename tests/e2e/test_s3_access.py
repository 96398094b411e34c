"""Policies, ACLs and ownership of gfs-s3, in clusters with and without credentials.

A change of access takes a quarter of a second, so the scenarios of a cluster run at once, each in
its own bucket. ann owns the buckets.
"""

import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import tempfile
import types

import pytest

from authority import Authority, credentials, drop_credentials
from cluster import Cluster, random_bytes
from daemon import BIN
from gateways import Site, error_of
from test_s3_auth import FORM_TYPE, ROWS, Signer, Target, form_body
from waiting import SLOW, wait_until

DENIED, MISSING = (403, "AccessDenied"), (404, "NoSuchKey")
NO_ACLS = (400, "AccessControlListNotSupported")
UIDS = {"ann": 1000, "bob": 1001, "eve": 1002}
BOB = {"AWS": "arn:aws:iam:::user/bob"}
SCENARIOS = {}


def scenario(function):
    SCENARIOS[function.__name__] = function
    return function


def statement(effect, principal, action, path="/*", **conditions):
    return {"Effect": effect, "Principal": principal, "Action": action,
            "Resource": "arn:aws:s3:::BUCKET" + path,
            **({"Condition": conditions} if conditions else {})}


def policy_text(bucket, *statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements}).replace("BUCKET", bucket)


def put_policy(at, bucket, *statements):
    at.ann.put_bucket_policy(Bucket=bucket, Policy=policy_text(bucket, *statements))


def read(client, bucket, key, **more):
    return client.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def mode_of(at, path):
    return at.cluster.ok("stat", "--format", "%a", "/buckets/" + path).text.strip()


def upload_in_parts(client, bucket, key, **more):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = client.create_multipart_upload(**upload, **more)["UploadId"]
    etag = client.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    client.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


def make_legacy(at, bucket, mode, **attributes):
    """As release fe6a8277 leaves a public bucket."""
    for name, value in attributes.items():
        at.cluster.ok("setfattr", "-n", "system.s3." + name, "-v", value, "/buckets/" + bucket)
    if at.is_secure:
        at.cluster.ok("chmod", mode, "/buckets/" + bucket)
        at.cluster.ok("s3", "share", "/buckets/" + bucket)  # as the upgrade records it
    at.ann.head_bucket(Bucket=bucket)  # refreshes the cache


@scenario
def a_copy_needs_the_permissions_for_the_tags_that_it_takes_along(at, bucket):
    def copy(source, key, **more):
        at.bob.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/{source}", **more)

    at.cluster.ok("chmod", "700", f"/buckets/{bucket}")
    for key in "tags/source", "tags/denied", "source":
        at.ann.put_object(Bucket=bucket, Key=key, Tagging="scan=clean")
    put_policy(at, bucket, statement("Allow", BOB, ["s3:GetObject", "s3:PutObject"]),
               statement("Allow", BOB, "s3:*ObjectTagging", "/tags/*"),
               statement("Deny", BOB, "s3:*ObjectTagging", "/tags/denied"),
               statement("Deny", BOB, "s3:PutObject", "/tags/unscanned",
                         StringEquals={"s3:RequestObjectTag/scan": "clean"}))
    copy("tags/source", "tags/copy")
    assert at.ann.get_object_tagging(Bucket=bucket, Key="tags/copy")["TagSet"]
    for source, key in [("source", "tags/copy"), ("tags/denied", "tags/copy"),
                        *(("tags/source", to) for to in ("copy", "tags/denied", "tags/unscanned"))]:
        assert error_of(copy, source=source, key=key) == DENIED, (source, key)
        copy(source, key, TaggingDirective="REPLACE")
    put_policy(at, bucket, statement("Allow", BOB, "s3:*"), statement(
        "Deny", BOB, "s3:PutObject", StringNotEquals={"s3:RequestObjectTag/scan": "clean"}))
    copy("source", "scanned")
    assert error_of(copy, source="copy", key="untagged") == DENIED


@scenario
def a_deny_covers_other_spellings_of_a_request(at, bucket):
    at.ann.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = at.ann.put_object(Bucket=bucket, Key="k", Tagging="LEVEL=a&level=top")["VersionId"]
    at.ann.put_object(Bucket=bucket, Key="a b", Body=b"space")
    at.ann.put_object(Bucket=bucket, Key="a+b", Body=b"plus")
    at.ann.put_bucket_policy(Bucket=bucket, Policy="\ufeff" + policy_text(
        bucket, statement("Allow", BOB, "s3:Get*"),
        statement("Allow", BOB, "s3:PutObject", Null={"s3:if-none-match": "false"}),
        statement("Deny", BOB, "s3:GetObject", StringEquals={"s3:ExistingObjectTag/Level": "top"})
    ).replace(", ", ",\r\n"))
    assert json.loads(at.ann.get_bucket_policy(Bucket=bucket)["Policy"])
    for more in {}, {"VersionId": version}:
        assert error_of(at.bob.get_object, Bucket=bucket, Key="k", **more) == DENIED
    assert [at.site.gateway.send(at.keys["bob"], "PUT", f"/{bucket}/new", headers={
        "If-None-Match": value, "x-amz-copy-source": f"{bucket}/a+b"})[0]
        for value in ("*", "*", '"0123"')] == [200, 412, 403]
    assert read(at.ann, bucket, "new") == b"space"


@scenario
def a_stored_mistake_is_logged_and_a_new_one_refused(at, bucket):
    text = policy_text(bucket, statement("Allow", BOB, "s3:GetObject"),
                       statement("Deny", BOB, ["s3:PutObject", "s3:ListBucket"], "/a*"))
    for body, said in (text.encode(), b"line 1"), (text.encode("utf-16"), b"UTF-16"):
        status, _, answer = at.site.gateway.send(at.keys["ann"], "PUT", f"/{bucket}?policy=", body)
        assert status == 400 and said in answer
    at.ann.put_object(Bucket=bucket, Key="k")
    make_legacy(at, bucket, "701", policy=text)
    assert read(at.bob, bucket, "k") == b""
    gateway = at.site.add_gateway()
    wait_until(lambda: f"event=s3_policy bucket={bucket}" in gateway.log(), "it warns")


@scenario
def a_condition_key_that_is_given_twice_is_refused(at, bucket):
    text = policy_text(bucket, statement("Deny", "*", "s3:PutObject", StringEquals={
        "s3:x-amz-acl": "public-read", "AGAIN": "public-read-write"}))
    assert error_of(at.ann.put_bucket_policy, Bucket=bucket,
                    Policy=text.replace("AGAIN", "s3:x-amz-acl")) == (400, "MalformedPolicy")


@scenario
def every_operation_needs_its_own_action(at, bucket):
    target = Target(at.site, at.ann, bucket)
    rows = [row for row in ROWS if row.target != "SERVICE" and row.name != "CreateBucket"]
    everything = {**statement("Allow", BOB, "*"), "Resource": "arn:aws:s3:::BUCKET*"}
    put_policy(at, bucket, everything, {**everything, "Effect": "Deny", "Principal": "*"})
    for name in ("ann", "bob"):
        refused = [row for row in rows
                   if name == "bob" or not re.fullmatch("(Get|Put|Delete)BucketPolicy", row.name)]
        assert target.accepted(Signer(at.keys[name]), "AccessDenied", refused) == {
            "DeleteObjects": (200, "AccessDenied")}
    put_policy(at, bucket, {**everything, "Action": ["s3:Get*", "s3:List*"]})
    reads = [row for row in rows if row.method in ("GET", "HEAD")]
    assert sorted(target.accepted(Signer(at.keys["bob"]), "AccessDenied", rows)) == sorted(
        ["DeleteObjects", *(row.name for row in reads)])


@scenario
def each_user_has_a_prefix(at, bucket):
    users = {"AWS": ["bob", f"arn:aws:iam::{UIDS['eve']}:root"]}
    put_policy(at, bucket, statement("Allow", users, "s3:*Object", "/${aws:username}/*"),
               statement("Allow", users, "s3:ListBucket", "",
                         StringLike={"s3:prefix": "${aws:username}/*"}))
    data = random_bytes(100_000)
    at.bob.put_object(Bucket=bucket, Key="bob/k", Body=data)
    at.eve.put_object(Bucket=bucket, Key="eve/k")
    upload_in_parts(at.bob, bucket, "bob/parts")
    assert read(at.ann, bucket, "bob/k") == data and mode_of(at, bucket) == "700"
    assert at.bob.list_objects_v2(Bucket=bucket, Prefix="bob/")["KeyCount"] == 2
    assert error_of(at.bob.list_objects_v2, Bucket=bucket) == DENIED
    assert error_of(at.bob.get_object, Bucket=bucket, Key="bob/absent") == MISSING
    for key in ("eve/k", "eve/absent", "bob"):
        assert error_of(at.bob.get_object, Bucket=bucket, Key=key) == DENIED
        assert error_of(at.bob.put_object, Bucket=bucket, Key=key) == DENIED

    own = bucket + "-bob"
    at.bob.create_bucket(Bucket=own)
    for key, body in (("bob/k", data), ("bob/parts", b"part")):
        at.bob.copy_object(Bucket=own, Key="copy", CopySource=f"{bucket}/{key}")
        at.bob.copy_object(Bucket=bucket, Key="bob/back", CopySource=f"{own}/copy")
        assert read(at.bob, bucket, "bob/back") == body
    assert error_of(at.bob.copy_object, Bucket=bucket, Key="bob/x",
                    CopySource=f"{bucket}/eve/k") == DENIED
    assert error_of(at.ann.copy_object, Bucket=bucket, Key="x", CopySource=f"{own}/copy") == DENIED

    done = at.bob.delete_objects(Bucket=bucket, Delete={
        "Objects": [{"Key": "bob/k"}, {"Key": "eve/k"}, {"Key": "bob/back"}]})
    assert [each["Key"] for each in done["Deleted"]] == ["bob/k", "bob/back"]
    assert [(each["Key"], each["Code"]) for each in done["Errors"]] == [("eve/k", "AccessDenied")]
    at.ann.head_object(Bucket=bucket, Key="eve/k")


@scenario
def conditions_see_the_request(at, bucket):
    put_policy(
        at, bucket,
        statement("Allow", "*", "s3:GetObject", "/near", IpAddress={"aws:SourceIp": "127.0.0.0/8"},
                  DateGreaterThan={"aws:CurrentTime": "2020-01-01T00:00:00Z"}),
        statement("Allow", "*", "s3:GetObject", "/far", IpAddress={"aws:SourceIp": "10.0.0.0/8"}),
        statement("Deny", "*", "s3:*", "/tls", Bool={"aws:SecureTransport": "false"}),
        statement("Allow", "*", "s3:GetObject", StringEquals={"s3:ExistingObjectTag/show": "yes"}),
        statement("Deny", "*", "s3:GetObject", StringEquals={"s3:ExistingObjectTag/show": "no"}),
        statement("Deny", "*", "s3:PutObjectTagging", Null={"s3:RequestObjectTag/show": "true"}),
        statement("Deny", "*", "s3:PutObject", StringLike={"s3:x-amz-copy-source": "BUCKET/far"}),
        statement("Deny", "*", "s3:PutObject", StringEquals={"s3:RequestObjectTag/show": "yes"}),
        statement("Allow", "*", "s3:PutObject", "/in/*",
                  StringEquals={"s3:x-amz-acl": "bucket-owner-full-control"}))
    for key in ("near", "far"):
        at.ann.put_object(Bucket=bucket, Key=key)
    assert read(at.anybody, bucket, "near") == b""
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="far") == DENIED
    assert error_of(at.ann.put_object, Bucket=bucket, Key="tls") == DENIED
    status, _, body = at.site.gateway.send(at.keys["ann"], "PUT", f"/{bucket}/copy", headers={
        "x-amz-copy-source": f"/{bucket}/f%61r"})
    assert status == 403 and b"policy denies s3:PutObject" in body
    for method, query, more in (("PUT", "", {}), ("POST", "?uploads=", {}),
                                ("POST", "?uploads=", {"x-amz-copy-source": "is/ignored"})):
        assert at.site.gateway.send(at.keys["ann"], method, f"/{bucket}/k{query}",
                                    headers={"x-amz-tagging": "show=yes", **more})[0] == 403

    def tag(key, value):
        at.ann.put_object_tagging(Bucket=bucket, Key="far",
                                  Tagging={"TagSet": [{"Key": key, "Value": value}]})

    assert error_of(tag, key="other", value="yes") == DENIED
    tag("show", "yes")
    assert read(at.anybody, bucket, "far") == read(at.ann, bucket, "far")
    tag("show", "no")
    assert error_of(at.ann.get_object, Bucket=bucket, Key="far") == DENIED
    assert error_of(at.ann.get_object, Bucket=bucket, Key="absent") == MISSING
    assert error_of(at.eve.get_object, Bucket=bucket, Key="absent") == DENIED

    assert error_of(at.bob.create_multipart_upload, Bucket=bucket, Key="in/k") == DENIED
    upload_in_parts(at.bob, bucket, "in/k", ACL="bucket-owner-full-control")
    for key, acl, expected in (("in/form", "bucket-owner-full-control", 204),
                               ("in/form", "private", 403),
                               ("out", "bucket-owner-full-control", 403)):
        form = form_body({"key": key, "acl": acl})
        assert at.site.gateway.send(None, "POST", "/" + bucket, form, FORM_TYPE)[0] == expected


@scenario
def the_condition_keys_of_common_policies_are_known(at, bucket):
    put_policy(
        at, bucket,
        statement("Deny", "*", "s3:PutObject", "/mfa", Null={"aws:MultiFactorAuthAge": "true"},
                  BoolIfExists={"aws:MultiFactorAuthPresent": "false"},
                  Bool={"aws:ViaAWSService": "false"}),
        statement("Deny", "*", "s3:PutObject", "/once", Null={"s3:if-none-match": "true"},
                  Bool={"s3:ObjectCreationOperation": "true"}))
    for key in ("mfa", "once"):
        assert error_of(at.ann.put_object, Bucket=bucket, Key=key) == DENIED
    assert error_of(upload_in_parts, client=at.ann, bucket=bucket, key="once") == DENIED
    assert len(at.ann.list_multipart_uploads(Bucket=bucket)["Uploads"]) == 1
    assert at.site.gateway.send(at.keys["ann"], "PUT", f"/{bucket}/once",
                                headers={"if-none-match": "*"})[0] == 200


@scenario
def a_cluster_without_data_keys_says_why_it_refuses_sse(at, bucket):
    status, _, body = at.site.gateway.send(at.keys["ann"], "PUT", f"/{bucket}/k",
                                           headers={"x-amz-server-side-encryption": "AES256"})
    assert status == 501 and b"<Message>SSE-S3 is not supported: too few chunkservers" in body


@scenario
def a_version_id_does_not_evade_a_deny_without_versioning(at, bucket):
    at.ann.put_object(Bucket=bucket, Key="k")
    put_policy(at, bucket, statement("Allow", "*", "s3:*"),
               statement("Deny", "*", ["s3:*Object", "s3:GetObjectTagging"], "/k"))
    for call in (at.anybody.get_object, at.bob.get_object_tagging, at.bob.delete_object):
        assert error_of(call, Bucket=bucket, Key="k", VersionId="null") == DENIED
    assert error_of(at.bob.copy_object, Bucket=bucket, Key="copy",
                    CopySource={"Bucket": bucket, "Key": "k", "VersionId": "null"}) == DENIED
    done = at.bob.delete_objects(Bucket=bucket,
                                 Delete={"Objects": [{"Key": "k", "VersionId": "null"}]})
    assert [each["Code"] for each in done["Errors"]] == ["AccessDenied"]


@scenario
def an_upload_needs_a_grant_for_all_that_it_sets(at, bucket):
    bucket += "-2"
    at.ann.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True,
                         ObjectOwnership="ObjectWriter")
    put_policy(at, bucket, statement("Allow", "*", "s3:PutObject"),
               statement("Allow", BOB, "s3:PutObject*", "/free"))
    assert error_of(at.anybody.put_object, Bucket=bucket, Key="k", ACL="public-read") == DENIED
    for more in ({"ACL": "public-read"}, {"Tagging": "a=b"}, {"ObjectLockLegalHoldStatus": "ON"},
                 {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2100-01-01"}):
        for call in (at.bob.put_object, at.bob.create_multipart_upload):
            assert error_of(call, Bucket=bucket, Key="k", **more) == DENIED
        at.bob.create_multipart_upload(Bucket=bucket, Key="free", **more)
        at.ann.create_multipart_upload(Bucket=bucket, Key="k", **more)
    at.bob.create_bucket(Bucket=bucket + "-bob")
    at.bob.put_object(Bucket=bucket + "-bob", Key="k")
    assert error_of(at.bob.copy_object, Bucket=bucket, Key="k", ACL="public-read",
                    CopySource=bucket + "-bob/k") == DENIED
    at.bob.put_object(Bucket=bucket, Key="k", ACL="bucket-owner-full-control")


@scenario
def a_policy_restricts_under_any_name(at, bucket):
    for key in ("open", "denied", "excepted"):
        at.ann.put_object(Bucket=bucket, Key=key)
    put_policy(at, bucket, statement("Deny", "*", "s3:GetObject", "/denied"),
               {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                "NotResource": "arn:aws:s3:::BUCKET/excepted"})
    for command, name in (("snapshot", "policy-snapshot"), ("mv", "policy-moved")):
        at.cluster.ok(command, "/buckets/" + bucket, "/buckets/" + name)
        if command == "snapshot":
            assert error_of(at.anybody.get_object, Bucket=name, Key="open") == DENIED
            at.ann.delete_public_access_block(Bucket=name)
        assert read(at.anybody, name, "open") == b""
        for key in ("denied", "excepted"):
            assert error_of(at.anybody.get_object, Bucket=name, Key=key) == DENIED


@scenario
def the_parts_of_a_private_upload_are_closed_to_others(at, bucket):
    at.ann.put_bucket_acl(Bucket=bucket, ACL="public-read")
    upload = {"Bucket": bucket, "Key": "k"}
    upload["UploadId"] = at.ann.create_multipart_upload(**upload, ACL="private")["UploadId"]
    for body in (b"in place", b"in its own file"):
        at.ann.upload_part(**upload, PartNumber=1, Body=body)
    parts = f"{bucket}/.s3/uploads/\1\1{upload['UploadId']}/"
    names = at.cluster.ok("ls", "/buckets/" + parts).lines
    assert [mode_of(at, parts + name) for name in names] == ["640"] * 3


@scenario
def a_scoped_key_configures_and_shares_nothing(at, bucket):
    bucket += "-2"
    key = at.cluster.json("s3", "key", "add", "ann", "--uid", "1000", "--gids", "1000",
                          "--bucket", bucket)
    scoped = at.site.gateway.client(key)
    assert error_of(scoped.create_bucket, Bucket=bucket, ObjectLockEnabledForBucket=True) == DENIED
    assert error_of(at.ann.get_bucket_versioning, Bucket=bucket) == (404, "NoSuchBucket")
    tagged = (b"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>"
              b"</CreateBucketConfiguration>")
    assert at.site.gateway.send(key, "PUT", "/" + bucket, tagged)[0] == 403
    scoped.create_bucket(Bucket=bucket)

    scoped.put_object(Bucket=bucket, Key="k")
    private = scoped.get_object_acl(Bucket=bucket, Key="k")
    del private["ResponseMetadata"]
    scoped.put_object_acl(Bucket=bucket, Key="k", AccessControlPolicy=private)  # as s3cmd cp does
    bob = {"Grantee": {"Type": "CanonicalUser", "ID": str(UIDS["bob"])}, "Permission": "READ"}
    for more in ({"AccessControlPolicy": {**private, "Grants": [*private["Grants"], bob]}},
                 {"AccessControlPolicy": {"Owner": {"ID": str(UIDS["bob"])}, "Grants": [bob]}},
                 {"AccessControlPolicy": {"Grants": [bob]}}, {"GrantRead": f"id={UIDS['bob']}"},
                 {"ACL": "public-read"}):
        assert error_of(scoped.put_object_acl, Bucket=bucket, Key="k", **more) == DENIED


@scenario
def taking_access_away_takes_it_away(at, bucket):
    at.ann.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    at.ann.put_object(Bucket=bucket, Key="dir/k", Body=b"ann's", ACL="public-read")
    at.bob.put_object(Bucket=bucket, Key="dir/new")
    at.ann.put_bucket_acl(Bucket=bucket, ACL="public-read")
    for client in (at.bob, at.anybody):
        for call in (client.put_object, client.delete_object):
            assert error_of(call, Bucket=bucket, Key="dir/k") == DENIED
        assert read(client, bucket, "dir/k") == b"ann's"
    at.ann.put_object_acl(Bucket=bucket, Key="dir/k", ACL="private")
    for client in (at.bob, at.anybody):
        assert error_of(client.get_object, Bucket=bucket, Key="dir/k") == DENIED
    put_policy(at, bucket, statement("Allow", "*", "s3:GetObject"))
    assert read(at.anybody, bucket, "dir/k") == b"ann's"
    at.ann.put_bucket_acl(Bucket=bucket, ACL="private")
    assert mode_of(at, bucket) == "700"


@scenario
def a_public_bucket_covers_objects_unless_they_are_private(at, bucket):
    for key in "before", "hidden before":
        at.ann.put_object(Bucket=bucket, Key=key, Body=b"data")
    at.ann.put_object_acl(Bucket=bucket, Key="hidden before", ACL="private")
    at.ann.put_bucket_acl(Bucket=bucket, ACL="public-read")
    at.ann.put_object(Bucket=bucket, Key="after", Body=b"data")
    at.ann.put_object(Bucket=bucket, Key="hidden after", ACL="private")
    for key in "before", "after":
        assert read(at.anybody, bucket, key) == b"data"
        assert error_of(at.anybody.get_object, Bucket=bucket, Key=f"hidden {key}") == DENIED
    for key, source, more in (("copy", "after", {}), ("hidden copy", "hidden after", {}),
                              ("shown copy", "hidden after", {"ACL": "public-read"})):
        at.ann.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/{source}", **more)
    assert read(at.anybody, bucket, "copy") + read(at.anybody, bucket, "shown copy") == b"data"
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="hidden copy") == DENIED
    at.ann.put_bucket_acl(Bucket=bucket, ACL="private")
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="after") == DENIED


@scenario
def an_object_has_its_own_acl(at, bucket):
    at.ann.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = at.ann.put_object(Bucket=bucket, Key="k", Body=b"old",
                            GrantRead=f'id="{UIDS["bob"]}"')["VersionId"]
    assert read(at.bob, bucket, "k") == b"old"
    for call in (at.eve.get_object, at.bob.get_object_acl, at.bob.get_object_tagging):
        assert error_of(call, Bucket=bucket, Key="k") == DENIED
    at.ann.copy_object(Bucket=bucket, Key="copy", CopySource=bucket + "/k")
    at.ann.put_object(Bucket=bucket, Key="k", Body=b"new")
    at.ann.delete_object(Bucket=bucket, Key="deleted")
    for key in ("k", "copy", "absent", "deleted"):
        status, headers, _ = at.site.gateway.send(at.keys["bob"], "GET", f"/{bucket}/{key}")
        assert status == 403 and "x-amz-delete-marker" not in headers
    at.ann.put_object_acl(Bucket=bucket, Key="k", VersionId=old,
                          GrantRead=f"id={UIDS['bob']}, id={UIDS['eve']}")
    assert read(at.eve, bucket, "k", VersionId=old) == b"old"

    upload_in_parts(at.ann, bucket, "parts", ACL="authenticated-read")
    assert read(at.eve, bucket, "parts") == b"part"
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="parts") == DENIED
    at.ann.put_object_acl(Bucket=bucket, Key="k", GrantWriteACP=f"id={UIDS['bob']}")
    assert error_of(at.bob.put_object_acl, Bucket=bucket, Key="k", ACL="public-read") == DENIED
    at.site.cluster.ok("setfattr", "-x", "system.s3.publisher", f"/buckets/{bucket}")  # as in 0.4.0
    at.bob.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    assert read(at.anybody, bucket, "k") == b"new"
    at.ann.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={
        "BlockPublicAcls": True, "IgnorePublicAcls": True})
    assert error_of(at.eve.get_object, Bucket=bucket, Key="parts") == DENIED
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(at.ann.put_object, Bucket=bucket, Key="k", ACL="public-read") == DENIED
    assert read(at.bob, bucket, "k", VersionId=old) == b"old"


@scenario
def ownership_controls_name_the_owner(at, bucket):
    def control(ownership):
        at.ann.put_bucket_ownership_controls(
            Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": ownership}]})

    def owner(client, key):
        return client.get_object_acl(Bucket=bucket, Key=key)["Owner"]["DisplayName"]

    put_policy(at, bucket, statement("Allow", BOB, ["s3:PutObject", "s3:PutObjectAcl"]))
    control("ObjectWriter")
    at.bob.put_object(Bucket=bucket, Key="k", ACL="public-read")
    assert owner(at.bob, "k") == "bob" and read(at.eve, bucket, "k") == b""
    assert error_of(at.ann.get_object_acl, Bucket=bucket, Key="k") == DENIED
    at.bob.create_multipart_upload(Bucket=bucket, Key="k")
    upload, = at.ann.list_multipart_uploads(Bucket=bucket)["Uploads"]
    assert upload["Owner"] == {"ID": str(UIDS["bob"]), "DisplayName": "bob"}
    control("BucketOwnerPreferred")
    at.bob.put_object(Bucket=bucket, Key="given", ACL="bucket-owner-full-control")
    assert owner(at.ann, "given") == "ann"
    assert error_of(at.bob.get_object, Bucket=bucket, Key="given") == DENIED
    control("BucketOwnerEnforced")
    assert owner(at.ann, "k") == "ann"
    for client in (at.bob, at.eve):
        assert error_of(client.get_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(at.bob.put_object, Bucket=bucket, Key="k", ACL="public-read") == NO_ACLS
    assert error_of(at.ann.put_bucket_acl, Bucket=bucket, ACL="public-read") == NO_ACLS
    assert error_of(at.bob.put_object, Bucket=bucket, Key="k", ACL="private") == NO_ACLS
    at.ann.put_object(Bucket=bucket, Key="k", ACL="private")  # as rclone does


@scenario
def a_legacy_acl_keeps_its_objects_public(at, bucket):
    make_legacy(at, bucket, "707", acl="public-read-write")
    at.ann.put_object(Bucket=bucket, Key="dir/k", Body=b"old")
    at.anybody.put_object(Bucket=bucket, Key="dir/new")
    at.ann.put_object(Bucket=bucket, Key="closed")
    at.cluster.ok("chmod", "600", f"/buckets/{bucket}/closed")
    at.ann.put_object(Bucket=bucket, Key="hidden", ACL="private")
    upload_in_parts(at.ann, bucket, "parts", ACL="private")
    at.ann.put_bucket_acl(Bucket=bucket, ACL="public-read")
    stored = at.cluster.ok("getfattr", "-n", "system.s3.acl", "/buckets/" + bucket).text
    assert '"public-read"' in stored, "an older gateway must be able to take it back"
    for client in (at.bob, at.anybody):
        assert read(client, bucket, "dir/k") == b"old"
        assert error_of(client.put_object, Bucket=bucket, Key="dir/k") == DENIED
        for key in ["hidden", "parts"] + ["closed"] * at.is_secure:
            assert error_of(client.get_object, Bucket=bucket, Key=key) == DENIED
    assert at.is_secure or read(at.anybody, bucket, "closed") == b""
    at.ann.put_object_acl(Bucket=bucket, Key="hidden", ACL="public-read")
    at.ann.put_object_acl(Bucket=bucket, Key="dir/k", ACL="private")
    assert read(at.anybody, bucket, "hidden") == b""
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="dir/k") == DENIED
    at.ann.put_bucket_acl(Bucket=bucket, ACL="private")
    assert error_of(at.bob.get_object, Bucket=bucket, Key="dir/new") == DENIED
    assert mode_of(at, bucket) == "700"


@scenario
def a_legacy_policy_grants_what_it_did(at, bucket):
    public = statement("Allow", "*", "s3:GetObject")
    make_legacy(at, bucket, "705", policy=policy_text(bucket, public), acl="public-read")
    at.ann.put_object(Bucket=bucket, Key="k", ACL="private")
    at.ann.put_object(Bucket=bucket, Key="closed")
    at.cluster.ok("chmod", "600", f"/buckets/{bucket}/closed")
    at.ann.put_bucket_acl(Bucket=bucket, ACL="private")
    put_policy(at, bucket, public)
    assert read(at.anybody, bucket, "k") == b""
    if at.is_secure:
        assert error_of(at.anybody.get_object, Bucket=bucket, Key="closed") == DENIED
        assert mode_of(at, bucket) == "701"
    put_policy(at, bucket, statement("Allow", "*", "s3:GetObject", "/public/*"))
    assert error_of(at.bob.get_object, Bucket=bucket, Key="k") == DENIED
    assert mode_of(at, bucket) == "700"


@scenario
def an_invalid_stored_policy_admits_only_the_owner(at, bucket):
    at.ann.put_object(Bucket=bucket, Key="k", ACL="public-read")
    make_legacy(at, bucket, "700", policy="{")
    assert error_of(at.bob.get_object, Bucket=bucket, Key="k") == DENIED
    at.ann.delete_bucket_policy(Bucket=bucket)
    assert read(at.bob, bucket, "k") == b""


@scenario
def a_grant_leaves_file_permissions_as_they_are(at, bucket):
    path = "/buckets/" + bucket
    at.cluster.ok("chown", f":{UIDS['bob']}", path)
    at.cluster.ok("chmod", "2770", path)
    at.cluster.ok("s3", "share", path)
    put_policy(at, bucket, statement("Allow", "*", "s3:*Object"),
               statement("Deny", BOB, "s3:*", "/secret"))
    for key in ("k", "secret"):
        at.ann.put_object(Bucket=bucket, Key=key, Body=b"data")
    at.bob.put_object(Bucket=bucket, Key="bob's", ACL="private")
    assert at.cluster.ok("stat", "--format", "%u", path + "/bob's").lines == [str(UIDS["bob"])]
    at.cluster.ok("chmod", "600", path + "/bob's")
    assert read(at.bob, bucket, "bob's") == b""
    assert error_of(at.bob.get_object, Bucket=bucket, Key="secret") == DENIED
    if not at.is_secure:
        return
    assert error_of(at.anybody.get_object, Bucket=bucket, Key="bob's") == DENIED
    assert at.as_bob("cat", path + "/secret").stdout == "data"
    assert at.as_bob("setfattr", "-n", "user.note", "-v", "x", path + "/k").returncode == 0
    done = at.as_bob("setfattr", "-n", "system.s3.acl", "-v", "public-read", path + "/k")
    assert done.returncode == 1 and "not permitted" in done.stderr
    assert error_of(at.bob.put_object_acl, Bucket=bucket, Key="k", ACL="public-read") == DENIED


def start(site, authority):
    site.cluster.start()
    site.cluster.ok("mkdir", "/buckets")
    site.cluster.ok("chmod", "1777", "/buckets")
    site.gateway = site.add_gateway()
    keys = {name: site.cluster.json("s3", "key", "add", name, "--uid", str(uid), "--gids", str(uid))
            for name, uid in UIDS.items()}
    bob = authority and authority.user("bob", "--uid", "1001", "--gids", "1001")

    def as_bob(*args):
        return subprocess.run([os.path.join(BIN, "gfsctl"), "--master", site.cluster.master.addr,
                               "--credential", bob, *args],
                              capture_output=True, text=True, timeout=60 * SLOW)

    return types.SimpleNamespace(
        site=site, cluster=site.cluster, keys=keys, is_secure=bool(authority), as_bob=as_bob,
        anybody=site.gateway.client(None),
        **{name: site.gateway.client(key) for name, key in keys.items()})


def run(at, name):
    bucket = name.replace("_", "-")
    at.ann.create_bucket(Bucket=bucket)
    SCENARIOS[name](at, bucket)


@pytest.fixture(scope="module", params=["open", "secure"])
def outcomes(request):
    folder = tempfile.mkdtemp(prefix="gfs-e2e-")
    with pytest.MonkeyPatch.context() as patch:
        authority = request.param == "secure" and Authority(os.path.join(folder, "authority"))
        if authority:
            patch.setenv("GFS_CREDENTIAL", authority.user("boss", "--groups", "admin"))
            credential = authority.issue("gateway", "s3", "--caller-uids", "1000-1999",
                                         "--directory", "/buckets")
            site = Site(Cluster(folder, **credentials(authority)), "--credential", credential)
        else:
            drop_credentials(patch)
            site = Site(Cluster(folder))
        try:
            at = start(site, authority)
            with concurrent.futures.ThreadPoolExecutor(len(SCENARIOS)) as pool:
                futures = {name: pool.submit(run, at, name) for name in SCENARIOS}
            yield futures
            site.finish()
            wrong = site.cluster.finish()
            assert not wrong, "\n".join(wrong)
        finally:
            for gateway in site.gateways:
                gateway.kill()
            site.cluster.kill_all()
            shutil.rmtree(folder, ignore_errors=True)


@pytest.mark.parametrize("name", SCENARIOS)
def test_access(outcomes, name):
    outcomes[name].result()
