"""Buckets in a cluster with credentials, where the directory's permissions decide."""

import json
import os
import subprocess

from authority import credentials
from daemon import BIN
from gateways import error_of
from waiting import SLOW

DENIED = (403, "AccessDenied")
ANN, BOB, STAFF = 1000, 1001, 1500


def mode_of(cluster, path):
    return cluster.ok("stat", "--format", "%a %u", path).text.strip()


def check_wrong_starts(site, authority):
    for args, said in (
            ([], "of the role gateway"),
            (["--credential", authority.user("eve")], "--role gateway"),
            (["--credential", os.environ["GFS_CREDENTIAL"]], "--role gateway"),
            ([*site.args, "--root", "/buckets2"], "/buckets2 is outside /buckets"),
            ([*site.args, "--root", "/buckets/../x"], "--root")):
        done = subprocess.run([os.path.join(BIN, "gfs-s3"), "--master", site.cluster.master.addr,
                               "--listen", "127.0.0.1:0", *args],
                              capture_output=True, text=True, timeout=60 * SLOW)
        assert done.returncode == 1 and said in done.stderr and done.stderr.count("\n") == 1, done
    assert "event=s3_root" in site.gateway.log()


def check_creation(site, ann, bob):
    status, _, body = site.gateway.send(site.ann, "PUT", "/ann")
    assert status == 403 and b"gfsctl chmod 1777 /buckets" in body
    for target in ("/", "/ann/key"):
        status, _, body = site.gateway.send(site.ann, "GET", target)
        assert status == 403 and b"root, /buckets, is missing" in body, target
    site.cluster.ok("mkdir", "-p", "/buckets")
    site.cluster.ok("chmod", "1777", "/buckets")
    for name in ("ann", "public", "shared"):
        ann.create_bucket(Bucket=name)
    assert mode_of(site.cluster, "/buckets/ann") == f"700 {ANN}"
    assert bob.list_buckets()["Buckets"] == []
    for call in (bob.list_objects, bob.get_bucket_location, bob.get_bucket_versioning,
                 bob.delete_bucket):
        assert error_of(call, Bucket="ann") == DENIED
    assert error_of(bob.head_bucket, Bucket="ann")[0] == 403
    ann.put_bucket_versioning(Bucket="ann", VersioningConfiguration={"Status": "Enabled"})
    site.cluster.ok("rm", "-r", "--now", "/buckets/ann/.s3")
    assert error_of(bob.delete_object, Bucket="ann", Key="k") == DENIED
    assert not site.cluster.exists("/buckets/ann/.s3")

    site.cluster.ok("mkdir", "/buckets/ann/empty")
    site.cluster.ok("chmod", "755", "/buckets")
    assert error_of(ann.delete_bucket, Bucket="ann") == DENIED
    assert site.cluster.exists("/buckets/ann/empty")
    site.cluster.ok("chmod", "1777", "/buckets")

    rules = [{"AllowedOrigins": ["*"], "AllowedMethods": ["PUT"]}]
    ann.put_bucket_cors(Bucket="ann", CORSConfiguration={"CORSRules": rules})
    preflight = {"Origin": "https://a.test", "Access-Control-Request-Method": "PUT"}
    assert site.gateway.send(None, "OPTIONS", "/ann/k", headers=preflight)[0] == 200


def check_public(site, ann, anybody):
    ann.put_object(Bucket="public", Key="a/k", Body=b"data")
    ann.put_bucket_policy(Bucket="public", Policy=json.dumps({"Statement": {
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::public/*"}}))
    assert mode_of(site.cluster, "/buckets/public") == f"700 {ANN}"
    ann.put_object(Bucket="public", Key="k", Body=b"data")
    for key in ("a/k", "k"):
        assert anybody.get_object(Bucket="public", Key=key)["Body"].read() == b"data"
    assert error_of(anybody.get_object, Bucket="public", Key="absent")[0] == 404
    ann.put_bucket_acl(Bucket="public", ACL="public-read-write")
    anybody.put_object(Bucket="public", Key="c/k")
    assert anybody.list_objects_v2(Bucket="public")["KeyCount"] == 3
    ann.delete_object(Bucket="public", Key="c/k")
    ann.delete_bucket_policy(Bucket="public")
    assert mode_of(site.cluster, "/buckets/public") == f"705 {ANN}"
    ann.put_bucket_acl(Bucket="public", ACL="private")
    assert mode_of(site.cluster, "/buckets/public") == f"700 {ANN}"


def check_shared(site, ann, bob, bobs_credential):
    path = "/buckets/shared"
    ann.put_bucket_versioning(Bucket="shared", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(2):
        ann.put_object(Bucket="shared", Key="k")
    assert mode_of(site.cluster, path + "/.s3/versions") == f"700 {ANN}"
    site.cluster.ok("chown", f":{STAFF}", path)
    site.cluster.ok("chmod", "2770", path)
    site.cluster.ok("s3", "share", path)
    ann.head_bucket(Bucket="shared")  # refreshes the cache
    assert "shared" in [each["Name"] for each in bob.list_buckets()["Buckets"]]
    for client, key in ((bob, "new"), (ann, "new"), (bob, "a/k"), (ann, "a/k"), (bob, "a/k")):
        client.put_object(Bucket="shared", Key=key)
    assert len(bob.list_object_versions(Bucket="shared")["Versions"]) == 7
    assert mode_of(site.cluster, path + "/.s3/versions") == f"2770 {ANN}"

    assert error_of(bob.put_bucket_acl, Bucket="shared", ACL="public-read") == DENIED
    assert error_of(bob.delete_bucket, Bucket="shared") == DENIED
    done = subprocess.run([os.path.join(BIN, "gfsctl"), "--master", site.cluster.master.addr,
                           "--credential", bobs_credential, "setfattr", "-n", "system.s3.acl",
                           "-v", "public-read", path], capture_output=True, text=True)
    assert done.returncode == 1 and "not permitted" in done.stderr

    site.cluster.ok("chmod", "750", path)
    bob.head_bucket(Bucket="shared")
    assert error_of(bob.delete_object, Bucket="shared", Key="k") == DENIED
    bob.list_object_versions(Bucket="shared")
    assert mode_of(site.cluster, path + "/.s3/versions") == f"750 {ANN}"

    site.cluster.ok("chmod", "700", path)
    site.cluster.ok("setfacl", f"u:{BOB}:rwx", path)
    site.cluster.ok("s3", "share", path)
    bob.head_bucket(Bucket="shared")
    bob.put_object(Bucket="shared", Key="a/k")
    assert mode_of(site.cluster, path + "/a/k") == f"644 {BOB}"
    assert f"user:{BOB}:rwx" in site.cluster.ok("getfacl", path + "/.s3/versions").text.replace(
        "bob", str(BOB))


def check_uploads_of_another_user(site, ann, bob):
    for mode in "2770", "1777":
        names = {"Bucket": f"uploads-{mode}", "Key": "k"}
        ann.create_bucket(Bucket=names["Bucket"])
        site.cluster.ok("chown", f":{STAFF}", f"/buckets/uploads-{mode}")
        site.cluster.ok("chmod", mode, f"/buckets/uploads-{mode}")
        site.cluster.ok("s3", "share", f"/buckets/uploads-{mode}")
        ann.head_bucket(Bucket=names["Bucket"])
        for aborter in ann, bob, None:
            upload = {**names, "UploadId": bob.create_multipart_upload(**names)["UploadId"]}
            etag = bob.upload_part(PartNumber=1, Body=b"data", **upload)["ETag"]
            if aborter:
                aborter.abort_multipart_upload(**upload)
        bob.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]},
                                      **upload)
        assert ann.get_object(**names)["Body"].read() == b"data"
        assert "Uploads" not in ann.list_multipart_uploads(Bucket=names["Bucket"])


def test_permissions_of_buckets(authority, make_cluster, make_site):
    cluster = make_cluster(**credentials(authority))
    site = make_site(cluster, "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets"))
    site.gateway = site.add_gateway()
    site.ann, site.bob = (
        cluster.json("s3", "key", "add", name, "--uid", str(uid), "--gids", f"{uid},{STAFF}")
        for name, uid in (("ann", ANN), ("bob", BOB)))
    ann, bob, anybody = map(site.gateway.client, (site.ann, site.bob, None))
    check_wrong_starts(site, authority)
    check_creation(site, ann, bob)
    assert "s3_root" not in site.add_gateway().log()
    check_public(site, ann, anybody)
    check_shared(site, ann, bob, authority.user("bob", "--uid", str(BOB), "--gids", str(STAFF)))
    check_uploads_of_another_user(site, ann, bob)
