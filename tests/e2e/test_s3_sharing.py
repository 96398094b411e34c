"""Only a command that grants access gives other users access through S3.

ann owns the buckets. bob is in the group STAFF, and eve is not. GFS_SEED=N runs another seed.
"""

import json
import os
import random
import re
import subprocess
import types

import pytest

import kept
from authority import credentials
from daemon import BIN
from gateways import error_of
from mounts import write
from released import unpack
from test_s3_access import mode_of, put_policy, statement
from waiting import SLOW, wait_until

DENIED = (403, "AccessDenied")
GIDS = {"ann": "1000,1500", "bob": "1001,1500", "eve": "1002"}
STAFF = 1500
EVERY_KEY = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
STEPS = 40


@pytest.fixture
def at(authority, make_cluster, make_site):
    cluster = make_cluster(**credentials(authority))
    cluster.ok("mkdir", "/buckets")
    cluster.ok("chmod", "1777", "/buckets")
    return serve(authority, cluster, make_site)


def serve(authority, cluster, make_site):
    site = make_site(cluster, "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets"))
    site.gateway = site.add_gateway()
    keys = {name: site.add_key(name, "--uid", gids[:4], "--gids", gids)
            for name, gids in GIDS.items()}
    return types.SimpleNamespace(
        site=site, cluster=cluster, keys={**keys, "anybody": None},
        **{name: site.gateway.client(key) for name, key in keys.items()})


def send(at, user, method, target, **headers):
    return at.site.gateway.send(at.keys[user], method, target, headers=headers)


def reload(at, bucket):
    """HeadBucket empties the gateway's cache, also if it is then refused by the master."""
    send(at, "ann", "HEAD", f"/{bucket}")


def can(at, user, method, bucket, rest=""):
    return send(at, user, method, f"/{bucket}{rest}")[0] < 300


def shared_with(at, bucket):
    grants = at.ann.get_bucket_acl(Bucket=bucket)["Grants"]
    return {(each["Grantee"].get("URI") or each["Grantee"]["ID"], each["Permission"])
            for each in grants} - {("1000", "FULL_CONTROL")}


def is_public(at, bucket):
    return at.ann.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"]


def test_sharing_is_explicit_and_reported(at):
    def run(*words):
        at.cluster.ok(*words, "/buckets/box")
        reload(at, "box")
        return {user + " " + method for user in ("bob", "eve") for method in ("GET", "PUT")
                if can(at, user, method, "box", "/k")}

    at.ann.create_bucket(Bucket="box")
    at.ann.put_object(Bucket="box", Key="k")
    assert run("chown", f":{STAFF}") == run("chmod", "2770") == set()
    assert not shared_with(at, "box") and not at.bob.list_buckets()["Buckets"]
    assert run("s3", "share") == run("chmod", "2777") == {"bob GET", "bob PUT"}
    assert shared_with(at, "box") == {(f"urn:gfs:gid:{STAFF}", each) for each in ("READ", "WRITE")}
    acl = at.ann.get_bucket_acl(Bucket="box")
    at.ann.put_bucket_acl(Bucket="box", AccessControlPolicy={
        "Owner": acl["Owner"], "Grants": acl["Grants"]})
    assert b"gfsctl help s3" in send(at, "eve", "GET", "/box/k")[2]
    assert run("chmod", "700") == run("chmod", "755") == set() and not is_public(at, "box")
    at.ann.put_bucket_versioning(Bucket="box", VersioningConfiguration={"Status": "Enabled"})
    assert at.cluster.ok("stat", "--format", "%a", "/buckets/box/.s3").text.endswith("700\n")
    assert run("s3", "share") == {"bob GET", "eve GET"}
    assert is_public(at, "box") and (EVERY_KEY, "READ") in shared_with(at, "box")
    at.ann.put_public_access_block(Bucket="box",
                                   PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    assert run("chmod", "755") == {"bob GET"} and not is_public(at, "box")
    assert "public access block" in at.cluster.fails("s3", "share", "/buckets/box").err
    assert run("chmod", "700") == run("chown", "-R", "1002") == set()
    assert error_of(at.eve.delete_public_access_block, Bucket="box") == DENIED
    assert run("s3", "share") == {"eve GET", "eve PUT"}


def test_a_new_directory_is_private_until_it_is_shared(at):
    """These belong to root, for whom the gateway may not act."""
    at.ann.create_bucket(Bucket="box")
    for key in "d/k", "e/k":
        at.ann.put_object(Bucket="box", Key=key)
    at.cluster.ok("snapshot", "/buckets/box/d", "/buckets/snap")
    at.cluster.ok("cp", "-r", "/buckets/box/d", "/buckets/copy")
    at.cluster.ok("mv", "/buckets/box/e", "/buckets/moved")
    at.cluster.ok("mkdir", "/buckets/made")
    at.cluster.put_bytes(b"data", "/buckets/made/k")
    assert not at.eve.list_buckets()["Buckets"] and can(at, "ann", "GET", "moved", "/k")
    for bucket in "snap", "copy", "moved", "made":
        assert not can(at, "eve", "GET", bucket) and not can(at, "eve", "GET", bucket, "/k")
        at.cluster.ok("s3", "share", f"/buckets/{bucket}")
        wait_until(lambda: can(at, "eve", "GET", bucket, "/k"), f"{bucket} is shared")


def test_a_directory_from_before_the_upgrade_keeps_its_access(authority, make_site, folder):
    cluster = kept.new_cluster("single", unpack("fe6a8277", "data.tar.xz", folder))
    options = credentials(authority)
    cluster.master.args += options["master_options"][:2]
    cluster.server_options += options["server_options"]
    try:
        kept.start(cluster, "single")
        cluster.ok("mkdir", "-p", "/buckets/open/eve", "/buckets/closed", "/other/open")
        cluster.ok("chown", "1002", "/buckets/open/eve")
        cluster.ok("chmod", "700", "/buckets/closed")
        cluster.ok("s3", "key", "add", "joe", "--uid", "1003", "--directory", "/other")
        cluster.ok("upgrade", "finish")
        assert "o=5" in cluster.ok("getfattr", "-n", "system.s3.sharing", "/other/open").text
        cluster.ok("mkdir", "/buckets/new")
        cluster.ok("chmod", "777", "/buckets/closed")
        at = serve(authority, cluster, make_site)
        assert not can(at, "eve", "GET", "closed") and not can(at, "eve", "GET", "new")
        assert can(at, "eve", "GET", "open") and can(at, "eve", "PUT", "open", "/eve/k")
        cluster.ok("chmod", "777", "/buckets/open")
        reload(at, "open")
        assert can(at, "eve", "GET", "open") and not can(at, "eve", "PUT", "open", "/k")
    finally:
        cluster.kill_all()


@pytest.mark.root
@pytest.mark.fuse
def test_a_copy_of_a_bucket_has_its_settings_and_is_as_private(at, make_mount):
    root = make_mount(at.cluster) / "buckets"
    at.ann.create_bucket(Bucket="box")
    at.ann.put_public_access_block(Bucket="box",
                                   PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    at.cluster.ok("chmod", "755", "/buckets/box")
    at.ann.put_bucket_tagging(Bucket="box", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    subprocess.run(["cp", "-a", root + "/box", root + "/copy"], check=True, timeout=60 * SLOW)
    assert at.ann.get_public_access_block(Bucket="copy")
    assert at.ann.get_bucket_tagging(Bucket="copy")["TagSet"] and not can(at, "eve", "GET", "copy")


@pytest.mark.root
@pytest.mark.fuse
def test_a_copy_onto_a_bucket_that_has_had_no_request_leaves_it_private(at, make_mount):
    root = make_mount(at.cluster) / "buckets"
    at.ann.create_bucket(Bucket="site", ACL="public-read")
    at.cluster.ok("mkdir", "/buckets/box")
    at.cluster.put_bytes(b"secret", "/buckets/box/k")
    at.cluster.ok("chown", "-R", "1000", "/buckets/box")
    subprocess.run(["cp", "-a", root + "/site/.", root + "/box"], check=True, timeout=60 * SLOW)
    assert can(at, "ann", "GET", "box", "/k") and not can(at, "anybody", "GET", "box", "/k")


def test_copies_and_uploads_in_a_shared_bucket_stay_private(at):
    at.ann.create_bucket(Bucket="box")
    at.cluster.ok("chown", f":{STAFF}", "/buckets/box")
    at.cluster.ok("chmod", "2770", "/buckets/box")
    at.cluster.ok("s3", "share", "/buckets/box")
    for key in ("mine", "ours", "dir/k"):
        at.ann.put_object(Bucket="box", Key=key, Body=b"secret")
    at.cluster.ok("chmod", "600", "/buckets/box/mine")
    at.cluster.ok("chmod", "700", "/buckets/box/dir")
    for key, is_shared in (("mine", False), ("ours", True), ("k", False)):
        target = {"Bucket": "box", "Key": key, "CopySource": "box/" + {"k": "dir/k"}.get(key, key)}
        at.ann.copy_object(**target, MetadataDirective="REPLACE")
        assert can(at, "bob", "GET", "box", f"/{key}") == is_shared
        upload = at.ann.create_multipart_upload(Bucket="box", Key=key)["UploadId"]
        part = at.ann.upload_part_copy(**target, UploadId=upload, PartNumber=1)["CopyPartResult"]
        at.ann.complete_multipart_upload(Bucket="box", Key=key, UploadId=upload, MultipartUpload={
            "Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
        assert can(at, "bob", "GET", "box", f"/{key}") == is_shared

    for key, is_shared in (("dir/new", False), ("other/new", True)):
        upload = at.ann.create_multipart_upload(Bucket="box", Key=key)["UploadId"]
        staging = f"box/.s3/uploads/\1\1{upload}/staging"
        assert (int(mode_of(at, staging), 8) & 0o077 != 0) == is_shared
        for method, query in (("GET", ""), ("PUT", "partNumber=1&"), ("DELETE", "")):
            assert can(at, "bob", method, "box", f"/{key}?{query}uploadId={upload}") == is_shared


@pytest.mark.parametrize("acl", ["public-read", "public-read-write"])
def test_a_public_bucket_that_was_closed_stays_closed(at, acl):
    def state():
        reload(at, "box")
        return {can(at, "anybody", "GET", "box"), can(at, "anybody", "GET", "box", "/k"),
                can(at, "eve", "GET", "box", "/k"), is_public(at, "box"),
                bool(shared_with(at, "box"))}

    at.ann.create_bucket(Bucket="box", ACL=acl)
    at.ann.put_object(Bucket="box", Key="k")
    assert state() == {True}
    at.cluster.ok("chmod", "700", "/buckets/box")
    assert state() == {False} and not can(at, "anybody", "PUT", "box", "/new")
    at.ann.delete_bucket_policy(Bucket="box")
    at.cluster.ok("chmod", "755", "/buckets/box")  # as mirror and rsync -a do
    assert state() == {False}
    at.ann.put_bucket_acl(Bucket="box", ACL=acl)
    assert state() == {True}
    at.ann.put_bucket_acl(Bucket="box", ACL="private")
    assert state() == {False}


def test_a_public_policy_of_an_old_release_stays_closed(at):
    def state():
        reload(at, "box")
        return {can(at, "anybody", "GET", "box", "/k"), is_public(at, "box")}

    at.ann.create_bucket(Bucket="box")
    at.ann.put_object(Bucket="box", Key="k")
    at.cluster.ok("setfattr", "-n", "system.s3.policy", "-v", json.dumps({"Statement": {
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::box/*"}}), "/buckets/box")
    at.cluster.ok("chmod", "701", "/buckets/box")
    at.cluster.ok("s3", "share", "/buckets/box")
    at.ann.put_public_access_block(Bucket="box",
                                   PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
    assert state() == {False}
    at.ann.delete_public_access_block(Bucket="box")
    assert state() == {True}
    for mode in "700", "755":
        at.cluster.ok("chmod", mode, "/buckets/box")
        assert state() == {False}
    at.cluster.ok("s3", "share", "/buckets/box")
    assert state() == {True}


def test_a_deny_names_users_who_exist(at):
    bucket = "box"
    at.ann.create_bucket(Bucket=bucket)
    for name in "bbo", "Bob", "arn:aws:iam:::user/bbo":
        with pytest.raises(at.ann.exceptions.ClientError, match="MalformedPolicy.*has no user"):
            put_policy(at, bucket, statement("Deny", {"AWS": ["eve", name]}, "s3:GetObject"))
    put_policy(at, bucket, statement("Deny", {"AWS": ["bob", "1777"]}, "s3:*"),
               statement("Allow", {"AWS": ["bob", "newcomer"]}, "s3:ListBucket", ""))
    at.bob.list_objects_v2(Bucket=bucket)  # as at AWS


def test_the_copy_of_a_hidden_object_is_hidden(at):
    def copy_in_parts(to, source, **more):
        upload = {"Bucket": to, "Key": "copy"}
        upload["UploadId"] = at.ann.create_multipart_upload(**upload, **more)["UploadId"]
        part = at.ann.upload_part_copy(**upload, PartNumber=1, CopySource=f"{bucket}/{source}")
        staging = mode_of(at, f"{to}/.s3/uploads/\1\1{upload['UploadId']}/staging")
        at.ann.complete_multipart_upload(**upload, MultipartUpload={
            "Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]})
        return staging, at.site.gateway.send(None, "GET", f"/{to}/copy")[0]

    bucket = "box"
    at.ann.create_bucket(Bucket=bucket, ACL="public-read")
    at.ann.create_bucket(Bucket="also-public", ACL="public-read")
    at.ann.put_object(Bucket=bucket, Key="hidden", Body=b"data", ACL="private")
    at.ann.put_object(Bucket=bucket, Key="shown", Body=b"data")
    for to in bucket, "also-public":
        assert copy_in_parts(to, "hidden") == ("640", 403)
        assert copy_in_parts(to, "shown") == ("644", 200)
        assert copy_in_parts(to, "hidden", ACL="public-read") == ("644", 200)
        at.ann.copy_object(Bucket=to, Key="copy", CopySource=f"{bucket}/hidden")
        assert not can(at, "anybody", "GET", to, "/copy")


def test_a_snapshot_beside_its_bucket_is_not_public(at):
    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.ann.put_object(Bucket="box", Key="k")
    at.ann.put_object(Bucket="box", Key="own", ACL="public-read")
    for source, target in ("/buckets/box", "/buckets/old"), ("/buckets/box", "/backup"), (
            "/backup", "/buckets/restored"):
        at.cluster.ok("snapshot", source, target)
    for user in "anybody", "eve":
        assert not any(can(at, user, "GET", "old", rest) for rest in ("", "/k", "/own"))
    assert not is_public(at, "old") and can(at, "ann", "GET", "old", "/k")
    at.ann.delete_public_access_block(Bucket="old")
    assert all(can(at, "anybody", "GET", bucket, "/k") for bucket in ("old", "restored", "box"))


def test_mirror_does_not_open_a_bucket_on_mounts(at, tmp_path):
    at.ann.create_bucket(Bucket="box")
    tmp_path.chmod(0o755)
    at.cluster.ok("mirror", tmp_path, "gfs:/buckets/box")
    assert at.cluster.ok("stat", "--format", "%a", "/buckets/box").lines == ["700"]


def test_a_restore_names_the_buckets_that_lose_their_sharing(at, tmp_path):
    for bucket in "unrecorded", "recorded", "private":
        at.cluster.ok("mkdir", "-p", f"/buckets/{bucket}/dir")
    at.cluster.ok("s3", "share", "/buckets/recorded")
    at.cluster.ok("chmod", "700", "/buckets/private")
    for top in "/buckets", "/buckets/unrecorded":
        archive = tmp_path / os.path.basename(top)
        at.cluster.ok("mirror", "-a", "gfs:" + top, archive)
        at.cluster.ok("rm", "-r", top)
        said = at.cluster.ok("mirror", "-a", archive, "gfs:" + top).err
        assert re.findall("gfsctl s3 share (.*)", said) == ["/buckets/unrecorded"]


def deny_secrets(at, bucket):
    """The bucket is public, except for objects with that tag."""
    everything = {"Principal": "*", "Action": "s3:GetObject",
                  "Resource": f"arn:aws:s3:::{bucket}/*"}
    at.ann.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [
        {"Effect": "Allow", **everything},
        {"Effect": "Deny", **everything,
         "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}}]}))


def shell(at, line, directory):
    env = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}",
           "GFS_MASTER": at.cluster.master.addr}
    return subprocess.run(["sh", "-ec", line], cwd=directory, env=env, capture_output=True,
                          text=True, timeout=60 * SLOW)


@pytest.mark.root
@pytest.mark.fuse
@pytest.mark.parametrize("by", ["acl", "tag"])
def test_a_hidden_object_stays_hidden_when_replaced_or_copied(at, make_mount, tmp_path, by):
    (tmp_path / "k").write_text("new")
    tmp_path.chmod(0o755)
    top = make_mount(at.cluster) / "buckets/box"
    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.ann.put_object(Bucket="box", Key="plain/k", Body=b"new")
    if by == "tag":
        deny_secrets(at, "box")
    for number, line in enumerate([
            "echo -n new | gfsctl put --force - $B/$D/k",
            "gfsctl mirror --delete $LOCAL gfs:$B/$D; gfsctl mirror --delete $LOCAL gfs:$B/$D",
            "gfsctl cp -r $B/plain/. $B/$D",
            "gfsctl cp $B/plain/k $B/t; gfsctl mv $B/t $B/$D/k",
            "cp plain/k t; mv t $D/k; [ $BY = tag ] || [ $(stat -c %a $D/k) = 640 ]",
            "cp -a plain/k $D/k",
            "rsync -a plain/ $D"]):
        name = {"Bucket": "box", "Key": f"d{number}/k"}
        at.ann.put_object(**name, Body=b"secret",
                          **{"acl": {"ACL": "private"}, "tag": {"Tagging": "class=secret"}}[by])
        done = shell(at, f"B=/buckets/box D=d{number} BY={by} LOCAL={tmp_path}; {line}; "
                     "chmod 644 $D/k; cp -a $D/k $D/a; gfsctl cp $B/$D/k $B/$D/cp; "
                     "gfsctl cp -r $B/$D $B/$D-r", top)
        assert done.returncode == 0, (line, done.stderr)
        for rest in "/k", "/a", "/cp", "-r/k":
            assert send(at, "anybody", "GET", f"/box/d{number}{rest}")[0] == 403, (line, rest)
        assert at.cluster.ok("cat", f"/buckets/box/d{number}/k").text == "new"
    assert can(at, "anybody", "GET", "box", "/plain/k")


def test_a_replacement_inherits_only_tags_that_a_policy_uses(at):
    at.ann.create_bucket(Bucket="box")
    at.ann.put_object(Bucket="box", Key="k", Tagging="class=secret")
    at.ann.put_object(Bucket="box", Key="t")
    at.cluster.ok("mv", "/buckets/box/t", "/buckets/box/k")
    assert not at.ann.get_object_tagging(Bucket="box", Key="k")["TagSet"]
    deny_secrets(at, "box")
    at.ann.put_object(Bucket="box", Key="k", Tagging="class=secret")
    at.ann.delete_object_tagging(Bucket="box", Key="k")
    assert can(at, "anybody", "GET", "box", "/k")


@pytest.mark.root
@pytest.mark.fuse
def test_the_grants_of_an_object_stay_in_its_bucket(at, make_mount):
    for bucket in "old", "new":
        at.ann.create_bucket(Bucket=bucket)
    for key in "dir/public", "public", "unbound":
        at.ann.put_object(Bucket="old", Key=key, ACL="public-read")
    at.ann.put_object(Bucket="old", Key="lent", GrantRead="id=1001")
    at.cluster.ok("setfattr", "-n", "system.s3.acl", "-v", "grants AllUsers=READ",  # as 0.4.0 does
                  "/buckets/old/unbound")
    put_policy(at, "old", statement("Allow", {"AWS": "bob"}, "s3:PutObject"))
    at.bob.put_object(Bucket="old", Key="bobs")
    at.ann.create_bucket(Bucket="site", ACL="public-read")
    at.ann.put_object(Bucket="site", Key="hidden", ACL="private")
    at.ann.put_object(Bucket="site", Key="replaced", ACL="private")
    done = shell(at, "C='cp -a --preserve=xattr'; $C old/* new; $C old/public old/unbound site; "
                 "$C old/public site/hidden; $C old/public site/t; mv site/t site/replaced; "
                 "$C old/lent old/copy; ln old/lent new/link; ln old/bobs new/written; "
                 "mv old/dir new/moved; mv old/public old/renamed",
                 make_mount(at.cluster) / "buckets")
    assert done.returncode == 0, done.stderr
    for key in "public", "unbound", "lent", "link", "written", "moved/public":
        assert [can(at, user, "GET", "new", "/" + key) for user in ("ann", "bob")] == [True, False]
    for key in "/renamed", "/unbound", "/lent", "/copy", "/bobs":
        assert can(at, "bob", "GET", "old", key), key
    assert [can(at, "bob", "GET", "site", key) for key in (
        "/public", "/unbound", "/hidden", "/replaced")] == [True, True, False, False]


def test_a_restore_opens_no_object_that_was_closed(at, tmp_path):
    at.ann.create_bucket(Bucket="own")
    at.ann.create_bucket(Bucket="public", ACL="public-read")
    at.ann.create_bucket(Bucket="tagged")
    deny_secrets(at, "tagged")
    at.ann.create_bucket(Bucket="blocked")
    at.ann.put_object(Bucket="blocked", Key="dir/k", ACL="public-read")
    buckets = "own", "public", "tagged"
    for bucket in buckets:
        for key in "closed", "replaced", "open":
            at.ann.put_object(Bucket=bucket, Key=key, Body=b"old", ACL="public-read")
    at.cluster.ok("mirror", "-a", "gfs:/buckets", tmp_path)
    for bucket in buckets:
        at.ann.put_object_acl(Bucket=bucket, Key="closed", ACL="private")
        at.ann.put_object_tagging(Bucket=bucket, Key="closed",
                                  Tagging={"TagSet": [{"Key": "class", "Value": "secret"}]})
        at.ann.put_object(Bucket=bucket, Key="replaced", ACL="private", Tagging="class=secret")
        at.ann.delete_object(Bucket=bucket, Key="open")
    at.ann.delete_object(Bucket="blocked", Key="dir/k")
    at.ann.put_public_access_block(Bucket="blocked",
                                   PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    said = at.cluster.ok("mirror", "-a", "--force", tmp_path, "gfs:/buckets").err
    said += at.cluster.ok("mirror", "-a", tmp_path / "blocked/dir", "gfs:/buckets/blocked/new").err
    assert said.count("its bucket blocks public ones") == 2
    assert not any(can(at, "anybody", "GET", "blocked", key) for key in ("/dir/k", "/new/k"))
    assert "own/closed gets a private ACL" in said and "tagged/closed keeps its present" in said
    assert at.cluster.ok("cat", "/buckets/own/replaced").text == "old"
    for bucket in buckets:
        assert [can(at, "anybody", "GET", bucket, key)
                for key in ("/closed", "/replaced", "/open")] == [False, False, True], bucket


def test_undelete_fills_no_other_bucket_that_others_can_use(at):
    def remove_bucket():
        at.ann.delete_object(Bucket="box", Key="dir/k")
        at.ann.delete_bucket(Bucket="box")

    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.ann.put_object(Bucket="box", Key="dir/k", Body=b"secret")
    at.ann.delete_object(Bucket="box", Key="dir/k")
    at.cluster.ok("undelete", "/buckets/box/dir/k")
    remove_bucket()
    for user, acl in (at.bob, "private"), (at.ann, "public-read"):
        user.create_bucket(Bucket="box", ACL=acl)
        assert "an earlier bucket" in at.cluster.fails("undelete", "/buckets/box/dir/k").err
        user.delete_bucket(Bucket="box")
    at.ann.create_bucket(Bucket="box")
    at.cluster.ok("undelete", "/buckets/box/dir/k")
    remove_bucket()
    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.cluster.ok("undelete", "/buckets/box/dir/k", "--to", "/buckets/box/k")
    assert can(at, "anybody", "GET", "box", "/k")


def test_no_gateway_remembers_a_bucket_that_was_closed(at):
    """None of these commands waits for the gateway's cache to expire."""
    for number, line in enumerate([
            "chmod 700 B; chmod 755 B", "chmod -R 700 B; chmod -R 755 B",
            "setfattr -n system.s3.acl -v grants B", "setfattr -x system.s3.sharing B",
            "mv B /moved; mkdir B"]):
        bucket = f"box{number}"
        at.ann.create_bucket(Bucket=bucket, ACL="public-read")
        at.ann.put_object(Bucket=bucket, Key="k")
        reload(at, bucket)
        assert can(at, "anybody", "GET", bucket, "/k")
        for command in line.replace("B", "/buckets/" + bucket).split(";"):
            at.cluster.ok(*command.split())
        assert not can(at, "anybody", "GET", bucket, "/k"), line


def make_buckets(at):
    """The targets that other users try in each."""
    probes = {}
    for bucket in "private", "blocked", "staff", "public", "granted", "tagged":
        at.ann.create_bucket(Bucket=bucket, ACL="public-read" if bucket == "public" else "private")
        at.ann.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        for key in "gone", "dir/k":
            version = at.ann.put_object(Bucket=bucket, Key=key, Body=b"data")["VersionId"]
        at.ann.put_object(Bucket=bucket, Key="dir/k", Body=b"newer")
        at.ann.put_object(Bucket=bucket, Key="lent", GrantRead="id=1001")
        probes[bucket] = [("GET", rest) for rest in (
            "", "?versions=", "?acl=", "/dir/k", f"/dir/k?versionId={version}", "/hidden", "/lent",
            "/hidden.bak", "/shown")]
        probes[bucket] += [("PUT", "/new"), ("PUT", "/dir/new"), ("DELETE", "/gone")]
    at.ann.put_public_access_block(Bucket="blocked", PublicAccessBlockConfiguration={
        "IgnorePublicAcls": True, "RestrictPublicBuckets": True})
    at.ann.put_bucket_policy(Bucket="granted", Policy=json.dumps({"Statement": {
        "Effect": "Allow", "Principal": {"AWS": "bob"}, "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::granted/dir/*"}}))
    deny_secrets(at, "tagged")
    for bucket, rest in ("public", "/shown"), ("tagged", "/shown"), ("staff", "/shown"), (
            "staff", "/hidden.bak"):
        probes[bucket].remove(("GET", rest))  # the bucket shares such a new object
    at.cluster.ok("chown", f":{STAFF}", "/buckets/staff")
    at.cluster.ok("chmod", "750", "/buckets/staff")
    at.cluster.ok("s3", "share", "/buckets/staff")
    return probes


def random_command(rng, bucket, local, mounted):
    """A command line, or an S3 request of ann. It may fail."""
    top = f"/buckets/{bucket}"
    path = top + rng.choice(["", "", "", "/dir", "/dir/k", "/hidden", "/lent", "/.s3"])
    mode = rng.choice(["755", "777", "2775", "1777", "705", "a+rX", "go+w"])
    owner = rng.choice(["1001", "1002", "1000", f":{STAFF}", ":1002", "1002:1002"])
    entry = rng.choice(["u:1001:rwx", "u:1002:rx", "g:1002:rwx", "d:u:1002:rwx", "o::rx"])
    recursive = rng.choice([[], ["-R"]])
    return rng.choice([
        ["gfsctl", "chmod", *recursive, mode, path],
        ["gfsctl", "chown", *recursive, owner, path],
        ["gfsctl", "setfacl", *recursive, entry, path],
        ["gfsctl", "mirror", local, "gfs:" + top],
        ["gfsctl", "cp", "-r", "/buckets/open/.", top],
        ["chmod", *recursive, mode, mounted + path],
        ["chown", *recursive, owner, mounted + path],
        ["cp", "-a", local + "/.", mounted + top],
        ["cp", "-a", mounted + "/buckets/open/.", mounted + top],
        ["rsync", "-a", local + "/", mounted + top],
        ["gfsctl", "put", "--force", local + "/index.html", top + "/hidden"],
        ["gfsctl", "cp", top + "/hidden", top + "/hidden.bak"],
        ["gfsctl", "snapshot", "/buckets/open/shown", top + "/shown"],
        ["gfsctl", "undelete", top + "/hidden", "--to", top + "/hidden.bak"],
        ["gfsctl", "mirror", "-a", "--force", f"{local}.{bucket}", "gfs:" + top],
        ["sh", "-c", 'echo new >"$0.new" && mv "$0.new" "$0"', mounted + top + "/hidden"],
        ("PUT", f"/{bucket}/dir/k"),
        ("PUT", f"/{bucket}?acl=", {"x-amz-acl": "private"}),
        ("DELETE", f"/{bucket}?policy="),
        ("DELETE", f"/{bucket}?publicAccessBlock="),
    ])


@pytest.mark.root
@pytest.mark.fuse
def test_commands_that_grant_nothing_give_no_access(at, authority, make_mount, folder):
    seed = int(os.environ.get("GFS_SEED", "1"))
    rng = random.Random(seed)
    mounted = make_mount(at.cluster).path
    local = os.path.join(folder, "site")
    os.makedirs(local + "/dir", 0o777)
    for name in "index.html", "hidden":
        write(f"{local}/{name}", b"hello")
    at.ann.create_bucket(Bucket="open", ACL="public-read-write")
    at.ann.put_object(Bucket="open", Key="shown", GrantRead=f"uri={EVERY_KEY}")
    probes = make_buckets(at)
    for bucket in probes:  # in its backup, the object is not hidden yet
        name = {"Bucket": bucket, "Key": "hidden"}
        at.ann.put_object(**name, ACL="public-read")
        at.cluster.ok("mirror", "-a", f"gfs:/buckets/{bucket}", f"{local}.{bucket}")
        at.ann.put_object(**name, ACL="private", Tagging="class=secret")

    def access(bucket):
        reload(at, bucket)
        return {(user, method, rest) for user in ("bob", "eve", "anybody")
                for method, rest in probes[bucket] if can(at, user, method, bucket, rest)}

    granted = {bucket: access(bucket) for bucket in probes}
    assert granted["private"] == {("bob", "GET", "/lent")}
    assert ("bob", "GET", "") in granted["staff"] and ("eve", "GET", "/dir/k") in granted["public"]
    succeeded = 0
    for step in range(STEPS):
        bucket = rng.choice(list(probes))
        command = random_command(rng, bucket, local, mounted)
        if isinstance(command, tuple):
            succeeded += send(at, "ann", *command[:2], **dict(*command[2:]))[0] < 300
        else:
            if command[0] == "gfsctl":
                command[:1] = os.path.join(BIN, "gfsctl"), "--master", at.cluster.master.addr
            done = subprocess.run(command, capture_output=True, timeout=60 * SLOW)
            succeeded += done.returncode == 0
        assert not access(bucket) - granted[bucket], f"GFS_SEED={seed}, step {step}: {command}"
    assert succeeded > STEPS * 2 // 3


def test_share_says_who_has_access(at, authority):
    at.ann.create_bucket(Bucket="box", ACL="public-read")
    at.cluster.ok("chown", f":{STAFF}", "/buckets/box")
    at.cluster.ok("chmod", "775", "/buckets/box")
    assert at.cluster.ok("s3", "share", "/buckets/box").text.splitlines()[1:] == [
        "  uid 1000: owner", f"  gid {STAFF}: read and write", "  every key: read",
        "its ACL also lets anonymous users read"]
    eve = authority.user("eve", "--uid", "1002", "--gids", "1002")
    assert "only the owner" in at.cluster.fails("--credential", eve, "s3", "share",
                                                "/buckets/box").err


def test_revoking_in_the_directory_of_the_ca_removes_the_users_keys(at, authority):
    authority.user("bob")
    authority.revoke("bob")
    at.cluster.master.restart()
    wait_until(lambda: send(at, "bob", "GET", "/")[0] == 403, "the key is refused")
    assert sorted(key["user"] for key in at.cluster.json("s3", "key", "ls")) == ["ann", "eve"]
