"""Buckets of gfs-s3: their life and their configuration."""

import concurrent.futures
import json
import os
import subprocess

import pytest

from daemon import BIN
from gateways import error_of, site_without_credentials
from test_s3_auth import ROWS, Signer, Target
from waiting import SLOW

DENIED, UNSUPPORTED = (403, "AccessDenied"), (501, "NotImplemented")
NOT_EMPTY = (409, "BucketNotEmpty")
ALL_USERS = {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"}


@pytest.fixture(scope="module")
def bob(site):
    return site.gateway.client(site.add_key("bob"))


@pytest.fixture(scope="module")
def anybody(site):
    return site.gateway.client(None)


def names(client, **arguments):
    return [each["Name"] for each in client.list_buckets(**arguments)["Buckets"]]


def policy(bucket, action="s3:GetObject", resource="/*", **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": action,
        "Resource": f"arn:aws:s3:::{bucket}{resource}", **more}]})


def test_a_bucket_is_a_private_directory(site, s3, bob, bucket):
    path = "/buckets/" + bucket
    assert site.cluster.ok("stat", "--format", "%a %u", path).lines == [f"700 {site.key['uid']}"]
    s3.head_bucket(Bucket=bucket)
    s3.create_bucket(Bucket=bucket)
    assert s3.get_bucket_location(Bucket=bucket)["LocationConstraint"] is None
    assert bucket in names(s3) and bucket not in names(bob)
    assert error_of(s3.create_bucket, Bucket=bucket, ACL="public-read") == (
        409, "BucketAlreadyOwnedByYou")
    assert error_of(s3.create_bucket, Bucket=bucket,
                    CreateBucketConfiguration={"LocationConstraint": "eu-west-1"}) == (
        409, "BucketAlreadyOwnedByYou")
    assert error_of(bob.create_bucket, Bucket=bucket) == (409, "BucketAlreadyExists")
    for call in (bob.list_objects, bob.delete_bucket, bob.get_bucket_acl):
        assert error_of(call, Bucket=bucket) == DENIED
    assert error_of(bob.put_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(s3.list_objects, Bucket=bucket, ExpectedBucketOwner="1") == DENIED
    s3.delete_bucket(Bucket=bucket, ExpectedBucketOwner=str(site.key["uid"]))
    assert not site.cluster.exists(path)
    assert error_of(s3.delete_bucket, Bucket=bucket) == (404, "NoSuchBucket")


def test_every_operation_on_a_private_bucket_is_refused_to_others(site, s3, bucket):
    rows = [row for row in ROWS if row.name not in ("CreateBucket", "ListBuckets")]
    assert Target(site, s3, bucket).accepted(Signer(site.add_key("eve")), "AccessDenied",
                                             rows) == {}


def test_a_bucket_that_is_public_for_reading_refuses_every_change(site, s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    target = Target(site, s3, bucket)
    rows = [row for row in ROWS if row.method not in ("GET", "HEAD") and row.name != "CreateBucket"]
    for signer in (None, Signer(site.add_key("eve"))):
        assert target.accepted(signer, "AccessDenied", rows) == {}


def test_bad_names_and_unsupported_requests_create_nothing(site, s3):
    before = names(s3)
    for name in ("ab", "a" * 64, "Upper", "a_b", "-ab", "ab.", "a..b", "10.0.0.1", "%2e%2e"):
        status, _, body = site.gateway.send(site.key, "PUT", "/" + name)
        assert status == 400 and b"InvalidBucketName" in body, name
    for more, error in (
            ({"GrantRead": "id=ann"}, (400, "InvalidArgument")),
            ({"ObjectOwnership": "Mine"}, (400, "InvalidArgument")),
            ({"ObjectOwnership": "BucketOwnerEnforced", "ACL": "public-read"},
             (400, "InvalidBucketAclWithObjectOwnership"))):
        assert error_of(s3.create_bucket, Bucket="refused", **more) == error
    assert names(s3) == before


@site_without_credentials
def test_any_directory_is_a_bucket_but_no_link(site, s3, bob, bucket):
    site.cluster.ok("mkdir", "/buckets/By_Hand")
    site.cluster.ok("chmod", "755", "/buckets/By_Hand")
    site.cluster.ok("ln", "-s", "By_Hand", "/buckets/link")
    site.cluster.put_bytes(b"", "/buckets/file")
    assert {"By_Hand", "link", "file"} & set(names(bob)) == {"By_Hand"}
    for name in ("link", "file"):
        assert error_of(s3.list_objects, Bucket=name) == (404, "NoSuchBucket")
        assert error_of(s3.create_bucket, Bucket=name) == (409, "BucketAlreadyExists")
    bob.put_object(Bucket="By_Hand", Key="k")
    bob.put_bucket_acl(Bucket="By_Hand", ACL="private")
    s3.delete_object(Bucket="By_Hand", Key="k")
    s3.delete_bucket(Bucket="By_Hand")


def test_list_buckets_in_pages(site, s3):
    for name in ("page-c", "page-a", "page-b", "pagf"):
        s3.create_bucket(Bucket=name)
    get = site.gateway.send
    first = get(site.key, "GET", "/?max-buckets=2&prefix=page-")[2].decode()
    assert first.count("<Name>") == 2 and "page-a" in first and "page-b" in first
    token = first.partition("<ContinuationToken>")[2].partition("<")[0]
    last = get(site.key, "GET", f"/?continuation-token={token}&max-buckets=1&prefix=page-")[2]
    assert b"page-c" in last and b"ContinuationToken" not in last
    for query in ("max-buckets=0", "max-buckets=10001", "continuation-token=x"):
        assert get(site.key, "GET", "/?" + query)[0] == 400


def test_delete_removes_leftovers_but_no_data(site, s3, bucket):
    path = "/buckets/" + bucket
    site.cluster.ok("mkdir", "-p", path + "/a/b/c", path + "/d")
    upload = {"Bucket": bucket, "Key": "x/y"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    s3.upload_part(**upload, PartNumber=1, Body=b"part")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="z")["VersionId"]
    assert error_of(s3.delete_bucket, Bucket=bucket) == NOT_EMPTY
    marker = s3.delete_object(Bucket=bucket, Key="z")["VersionId"]
    assert error_of(s3.delete_bucket, Bucket=bucket) == NOT_EMPTY
    assert site.cluster.exists(path + "/a/b/c")
    for each in (version, marker):
        s3.delete_object(Bucket=bucket, Key="z", VersionId=each)
    site.cluster.ok("ln", "-s", "nowhere", path + "/d/link")
    assert error_of(s3.delete_bucket, Bucket=bucket) == NOT_EMPTY
    assert len(s3.list_parts(**upload)["Parts"]) == 1
    site.cluster.ok("rm", path + "/d/link")
    s3.delete_bucket(Bucket=bucket)
    assert not site.cluster.exists(path)


def test_undelete_restores_a_bucket_as_it_was(site, s3, bob, bucket):
    path = "/buckets/" + bucket
    paths = [path + below for below in ("", "/empty", "/.s3", "/.s3/versions")]

    def state():
        return (site.cluster.ok("stat", "--format", "%a %u %g", *paths).text,
                site.cluster.ok("getfattr", "-d", "-m", "-", *paths).text,
                s3.list_object_versions(Bucket=bucket)["Versions"])

    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    versions = [s3.put_object(Bucket=bucket, Key="a/k", Body=body)["VersionId"]
                for body in (b"old", b"new")]
    s3.create_multipart_upload(Bucket=bucket, Key="unfinished")
    site.cluster.ok("mkdir", path + "/empty")
    site.cluster.ok("chmod", "750", path)
    before = state()
    for version in versions:
        s3.delete_object(Bucket=bucket, Key="a/k", VersionId=version)
    s3.delete_bucket(Bucket=bucket)
    site.cluster.ok("undelete", "-r", path)
    assert state() == before
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    assert error_of(bob.get_object, Bucket=bucket, Key="a/k") == DENIED


@site_without_credentials
def test_a_root_that_is_a_file_is_named_as_the_cause(site):
    gateway = site.add_gateway("--root", "/later")
    site.cluster.put_bytes(b"", "/later")
    for method, target in (("GET", "/"), ("PUT", "/new"), ("GET", "/new/key")):
        status, _, body = gateway.send(site.key, method, target)
        assert status == 409 and b"root, /later, is not a directory" in body, target
    for root in ("/later", "/later/below"):
        done = subprocess.run([os.path.join(BIN, "gfs-s3"), "--master", site.cluster.master.addr,
                               "--listen", "127.0.0.1:0", "--root", root],
                              capture_output=True, text=True, timeout=60 * SLOW)
        assert done.returncode == 1 and f"--root {root} is not a directory" in done.stderr


def test_a_put_and_the_deletion_of_its_bucket_never_both_succeed(site):
    other = site.add_gateway()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for number in range(20):
            target = f"/race-{number}"
            assert other.send(site.key, "PUT", target)[0] == 200
            assert other.send(site.key, "HEAD", target)[0] == 200  # it is cached there now
            put = pool.submit(other.send, site.key, "PUT", target + "/a/b")
            delete = pool.submit(site.gateway.send, site.key, "DELETE", target)
            assert (put.result()[0], delete.result()[0]) in ((200, 409), (404, 204))


def test_versioning_and_tags(s3, bucket):
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    for status in ("Enabled", "Suspended"):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
        assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == status
    for wrong, error in (({"Status": "Off"}, (400, "MalformedXML")),
                         ({"Status": "Enabled", "MFADelete": "Enabled"}, UNSUPPORTED)):
        assert error_of(s3.put_bucket_versioning, Bucket=bucket,
                        VersioningConfiguration=wrong) == error

    tags = [{"Key": "é" * 128, "Value": "<&>"}, {"Key": "empty", "Value": ""}]
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags})
    for wrong in (tags * 2, [{"Key": str(n), "Value": ""} for n in range(51)],
                  [{"Key": "k", "Value": "v" * 257}]):
        assert error_of(s3.put_bucket_tagging, Bucket=bucket, Tagging={"TagSet": wrong}) == (
            400, "InvalidTag")
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags
    s3.delete_bucket_tagging(Bucket=bucket)
    assert error_of(s3.get_bucket_tagging, Bucket=bucket) == (404, "NoSuchTagSet")


def test_unsupported_features_read_as_unconfigured(site, bucket):
    for name, status in dict(accelerate=200, logging=200, requestPayment=200,
                             replication=404, website=404).items():
        assert site.gateway.send(site.key, "GET", f"/{bucket}?{name}")[0] == status, name
        assert site.gateway.send(site.key, "PUT", f"/{bucket}?{name}")[0] == 501, name


def test_a_cluster_without_encrypted_disks_refuses_sse_s3(site, s3, bucket):
    default = (b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"
               b"<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
               b"</Rule></ServerSideEncryptionConfiguration>")
    asking = {"x-amz-server-side-encryption": "AES256"}
    s3.put_object(Bucket=bucket, Key="source", Body=b"data")
    for request in (("PUT", f"/{bucket}?encryption", default), ("PUT", f"/{bucket}/k", b"", asking),
                    ("POST", f"/{bucket}/k?uploads", b"", asking),
                    ("PUT", f"/{bucket}/k", b"",
                     {**asking, "x-amz-copy-source": f"{bucket}/source"})):
        status, _, body = site.gateway.send(site.key, *request)
        assert status == 501 and b"add chunkservers with --data-key" in body
    assert error_of(s3.get_bucket_encryption, Bucket=bucket)[0] == 404
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_canned_acls(s3, bob, anybody, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    private = s3.get_bucket_acl(Bucket=bucket)
    assert error_of(anybody.get_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(s3.get_object_acl, Bucket=bucket, Key="absent") == (404, "NoSuchKey")
    s3.put_object_acl(Bucket=bucket, Key="k", ACL="private")

    def put_grants(*grants):
        s3.put_bucket_acl(Bucket=bucket, AccessControlPolicy={
            "Owner": private["Owner"], "Grants": [*private["Grants"], *grants]})

    public = {"Grantee": ALL_USERS, "Permission": "READ"}
    put_grants(public)
    assert s3.get_bucket_acl(Bucket=bucket)["Grants"] == [public, *private["Grants"]]
    assert s3.get_object_acl(Bucket=bucket, Key="k")["Grants"] == private["Grants"]
    assert error_of(anybody.get_object, Bucket=bucket, Key="k") == DENIED
    s3.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    assert s3.get_object_acl(Bucket=bucket, Key="k")["Grants"] == [public, *private["Grants"]]
    for client in (bob, anybody):
        assert client.get_object(Bucket=bucket, Key="k")["Body"].read() == b"data"
        assert client.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
        assert error_of(client.delete_object, Bucket=bucket, Key="k") == DENIED
    for grants, code in (
            ([{**public, "Permission": "ALL"}], "MalformedACLError"),
            ([public] * 100, "MalformedACLError"),
            ([{**public, "Grantee": {"Type": "CanonicalUser", "ID": "bob"}}], "InvalidArgument"),
            ([{**public, "Grantee": {"Type": "AmazonCustomerByEmail", "EmailAddress": "a@b.test"}}],
             "UnresolvableGrantByEmailAddress")):
        assert error_of(lambda grants=grants: put_grants(*grants)) == (400, code)

    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    for client in (bob, anybody):
        client.put_object(Bucket=bucket, Key="k")
        assert error_of(client.put_bucket_acl, Bucket=bucket, ACL="private") == DENIED
        assert error_of(client.delete_bucket, Bucket=bucket) == DENIED
    put_grants()
    assert error_of(anybody.list_objects, Bucket=bucket) == DENIED


def test_a_policy_grants_only_what_it_names(s3, anybody, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    assert error_of(s3.get_bucket_policy, Bucket=bucket) == (404, "NoSuchBucketPolicy")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket))
    for text in (policy(bucket, resource="2/*"), policy(bucket) + " " * 21000, ""):
        assert error_of(s3.put_bucket_policy, Bucket=bucket, Policy=text) == (
            400, "MalformedPolicy")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == policy(bucket)
    assert s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"]
    anybody.get_object(Bucket=bucket, Key="k")
    for call, more in ((anybody.list_objects, {}), (anybody.get_bucket_policy, {}),
                       (anybody.get_object, {"Key": "k", "VersionId": "null"}),
                       (anybody.get_object_tagging, {"Key": "k"})):
        assert error_of(call, Bucket=bucket, **more) == DENIED

    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, "s3:ListBucket", ""))
    anybody.list_objects(Bucket=bucket)
    assert error_of(anybody.get_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(anybody.list_object_versions, Bucket=bucket) == DENIED
    s3.delete_bucket_policy(Bucket=bucket)
    assert error_of(anybody.list_objects, Bucket=bucket) == DENIED


def test_the_public_access_block(site, s3, anybody, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    other = site.add_gateway()
    assert other.send(None, "GET", "/" + bucket)[0] == 200
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": True,
             "RestrictPublicBuckets": False}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == block
    assert error_of(anybody.list_objects, Bucket=bucket) == DENIED
    assert other.send(None, "GET", "/" + bucket)[0] == 403
    assert error_of(s3.put_bucket_acl, Bucket=bucket, ACL="public-read-write") == DENIED
    assert error_of(s3.put_bucket_policy, Bucket=bucket, Policy=policy(bucket)) == DENIED
    s3.delete_public_access_block(Bucket=bucket)
    anybody.list_objects(Bucket=bucket)


def test_cors(site, s3, bucket):
    rules = [{"AllowedOrigins": ["https://*.example.com"], "AllowedMethods": ["GET", "PUT"],
              "AllowedHeaders": ["x-amz-*", "Content-Type"], "ExposeHeaders": ["ETag"],
              "MaxAgeSeconds": 60},
             {"AllowedOrigins": ["*"], "AllowedMethods": ["HEAD"]}]
    origin = "https://app.example.com"

    def ask(key, method, target="/k", **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        status, answer, _ = site.gateway.send(key, method, f"/{bucket}{target}", headers=headers)
        return status, {name.removeprefix("Access-Control-"): value
                        for name, value in answer.items() if name.startswith("Access-Control-")}

    def preflight(method, headers="", source=origin):
        return ask(None, "OPTIONS", "/k?uploadId=1&X-Amz-Signature=0", Origin=source,
                   Access_Control_Request_Method=method, Access_Control_Request_Headers=headers)

    assert preflight("PUT") == (403, {})
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": rules})
    allowed = {"Allow-Origin": origin, "Allow-Credentials": "true", "Allow-Methods": "GET, PUT",
               "Expose-Headers": "ETag", "Max-Age": "60"}
    headers = "content-type, X-Amz-Date"
    assert preflight("PUT", headers) == (200, {**allowed, "Allow-Headers": headers.lower()})
    assert preflight("HEAD") == (200, {"Allow-Origin": "*", "Allow-Methods": "HEAD"})
    for refused in (("DELETE",), ("PUT", "x-other"), ("PUT", "", origin + ".test")):
        assert preflight(*refused) == (403, {})
    assert ask(None, "OPTIONS", Origin=origin) == (400, {})
    assert ask(site.key, "PUT", Origin=origin) == (200, allowed)
    assert ask(site.key, "GET", "/absent", Origin=origin) == (404, allowed)
    assert ask({**site.key, "secret_key": "wrong"}, "GET", Origin=origin) == (403, allowed)
    assert ask(site.key, "GET", Origin="https://other.test") == (200, {})

    for wrong in ([{**rules[1], "AllowedMethods": ["PATCH"]}], [rules[1]] * 101,
                  [{**rules[1], "AllowedOrigins": ["*.*"]}],
                  [{**rules[1], "AllowedOrigins": ["o" * 8000] * 9}]):
        assert error_of(s3.put_bucket_cors, Bucket=bucket,
                        CORSConfiguration={"CORSRules": wrong})[0] == 400
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == rules
    s3.delete_bucket_cors(Bucket=bucket)
    assert error_of(s3.get_bucket_cors, Bucket=bucket) == (404, "NoSuchCORSConfiguration")
