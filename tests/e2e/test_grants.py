"""What a named policy gives, what ends with it, and settings that are written back unchanged."""

import json

import pytest
import requests
from botocore.exceptions import ClientError

from company import becomes, code_of, running_company, unique
from daemon import BIN

EVERY_KEY = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        yield made


@pytest.fixture
def closed_root(site):
    yield lambda: site.ok("chmod", "755", "/buckets")
    site.ok("chmod", "1777", "/buckets")


def member(site, policy):
    user, s3 = site.user()
    site.ok("user", "attach", user, policy)
    return user, s3


def uid_of(site, user):
    return str(site.json("user", "ls", user)[0]["uid"])


def acl_of(call, **at):
    return {name: value for name, value in call(**at).items() if name in ("Owner", "Grants")}


def test_uploads_under_a_named_policy_are_closed_when_it_ends(site):
    (user, s3), bucket = member(site, "readwrite"), site.bucket()
    site.owner.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    own = f"id={uid_of(site, user)}"
    first = s3.put_object(Bucket=bucket, Key="plain")["VersionId"]
    s3.put_object(Bucket=bucket, Key="plain")
    s3.put_object(Bucket=bucket, Key="private", ACL="private", Tagging="a=b")
    s3.put_object(Bucket=bucket, Key="granted", GrantFullControl=own)
    s3.put_object_acl(Bucket=bucket, Key="k", GrantRead=own)
    s3.put_bucket_acl(Bucket=bucket, GrantFullControl=own)
    s3.copy_object(Bucket=bucket, Key="dir/copy", CopySource=f"{bucket}/k")
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    form = s3.generate_presigned_post(bucket, "form")
    assert requests.post(
        form["url"], data=form["fields"], files={"file": b"x"}, timeout=60).status_code == 204

    site.ok("user", "detach", user, "readwrite")
    becomes("AccessDenied", s3.list_objects_v2, Bucket=bucket)
    keys = "plain", "private", "granted", "k", "dir/copy", "parts", "form"
    for at in [{"Key": key} for key in keys] + [{"Key": "plain", "VersionId": first}]:
        at["Bucket"] = bucket
        assert {code_of(s3.get_object, **at), code_of(s3.get_object_tagging, **at),
                code_of(s3.delete_object_tagging, **at), code_of(s3.get_object_acl, **at),
                code_of(s3.put_object_acl, **at, GrantRead="id=7")} == {"AccessDenied"}, at
        assert site.owner.get_object_acl(**at)["Owner"]["ID"] == "2000"
        assert site.run_as(user, "cat", f"/buckets/{bucket}/{at['Key']}").code == 1


def test_a_member_copies_an_acl_from_an_own_bucket_as_s3cmd_does(site):
    (_, s3), team, own = member(site, "readwrite"), site.bucket(), unique("own")
    s3.create_bucket(Bucket=own)
    s3.put_object(Bucket=own, Key="k")
    for source in own, team:
        s3.copy_object(Bucket=team, Key="copy", CopySource=f"{source}/k")
        s3.put_object_acl(Bucket=team, Key="copy",
                          AccessControlPolicy=acl_of(s3.get_object_acl, Bucket=source, Key="k"))
        grants = s3.get_object_acl(Bucket=team, Key="copy")["Grants"]
        assert [grant["Grantee"]["ID"] for grant in grants] == ["2000"]


def stored(site, path):
    """The mode, and the attributes that decide about access."""
    lines = site.ok("getfattr", "-d", "-m", "system", path).lines
    private = 'system.s3.acl="grants Owner=FULL_CONTROL"'
    return site.json("stat", path)["mode"], [line for line in lines if line != private]


@pytest.mark.parametrize("state", ["private", "mode", "user", "both", "public", "blocked"])
def test_writing_back_what_was_read_changes_nothing(site, state):
    (user, _), s3, at = site.user(), site.owner, {"Bucket": site.bucket()}
    path = f"/buckets/{at['Bucket']}"
    site.ok("chmod", "777" if state in ("mode", "both") else "700", path)
    if state in ("user", "both", "blocked"):
        site.ok("setfacl", f"u:{user}:rwx", path)
    site.ok("s3", "share", path)
    s3.put_bucket_acl(**at, **{"both": {"GrantRead": f"uri={EVERY_KEY}"},
                               "public": {"ACL": "public-read"}}.get(state, {"ACL": "private"}))
    s3.put_bucket_ownership_controls(
        **at, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]})
    s3.put_public_access_block(**at, PublicAccessBlockConfiguration={
        "BlockPublicAcls": state != "both", "IgnorePublicAcls": state == "blocked"})
    s3.put_bucket_policy(**at, Policy=json.dumps({"Statement": [{
        "Effect": "Deny", "Principal": {"AWS": user}, "Action": "s3:DeleteObject",
        "Resource": f"arn:aws:s3:::{at['Bucket']}/*"}]}))
    before = stored(site, path), stored(site, f"{path}/k")

    for kind, name in (("bucket_ownership_controls", "OwnershipControls"),
                       ("public_access_block", "PublicAccessBlockConfiguration"),
                       ("bucket_policy", "Policy")):
        getattr(s3, f"put_{kind}")(**at, **{name: getattr(s3, f"get_{kind}")(**at)[name]})
    for kind, where in ("bucket", at), ("object", {**at, "Key": "k"}):
        acl = acl_of(getattr(s3, f"get_{kind}_acl"), **where)
        code = code_of(getattr(s3, f"put_{kind}_acl"), **where, AccessControlPolicy=acl)
        assert code == ("AccessDenied" if state == "public" else "OK")
    assert (stored(site, path), stored(site, f"{path}/k")) == before


def test_a_grant_that_is_added_to_a_shared_bucket_is_stored_alone(site):
    (user, s3), (_, other), bucket = site.user(), site.user(), site.bucket()
    site.ok("chmod", "777", f"/buckets/{bucket}")
    site.ok("s3", "share", f"/buckets/{bucket}")
    acl = acl_of(site.owner.get_bucket_acl, Bucket=bucket)
    acl["Grants"].append({"Grantee": {"Type": "CanonicalUser", "ID": uid_of(site, user)},
                          "Permission": "READ"})
    site.owner.put_bucket_acl(Bucket=bucket, AccessControlPolicy=acl)
    site.ok("chmod", "700", f"/buckets/{bucket}")
    assert [code_of(one.list_objects_v2, Bucket=bucket) for one in (s3, other)] == [
        "OK", "AccessDenied"]


def test_a_policy_creates_and_deletes_buckets_in_a_closed_root(site, closed_root):
    stem, full, (_, plain) = unique("team"), site.bucket(), site.user()
    user, s3 = member(site, site.add_policy(("Allow", "s3:CreateBucket", f"{stem}-*")))
    (_, reader), (_, writer) = member(site, "readonly"), member(site, "readwrite")
    closed_root()
    for refused, name in (plain, f"{stem}-a"), (reader, f"{stem}-a"), (s3, f"{stem}x"):
        assert code_of(refused.create_bucket, Bucket=name) == "AccessDenied"
    s3.create_bucket(Bucket=f"{stem}-a", ObjectLockEnabledForBucket=True)
    assert str(site.json("stat", f"/buckets/{stem}-a")["uid"]) == uid_of(site, user)
    assert site.run_as(user, "mkdir", f"/buckets/{stem}-b").code == 1
    assert code_of(writer.create_bucket, Bucket=full) == "BucketAlreadyExists"
    assert code_of(s3.delete_bucket, Bucket=f"{stem}-a") == "AccessDenied"
    assert code_of(writer.delete_bucket, Bucket=full) == "BucketNotEmpty"
    writer.delete_object(Bucket=full, Key="k")
    for name in full, f"{stem}-a":
        writer.delete_bucket(Bucket=name)
        assert not site.exists(f"/buckets/{name}")


def test_a_policy_lists_all_buckets(site):
    _, s3 = member(site, site.add_policy(("Allow", "s3:ListAllMyBuckets", "*")))
    bucket = site.bucket()
    assert bucket in {one["Name"] for one in s3.list_buckets()["Buckets"]}
    assert code_of(s3.list_objects_v2, Bucket=bucket) == "AccessDenied"


def test_a_policy_follows_chown_and_explains_a_bucket_of_root(site):
    (user, s3), (heir, _), bucket = member(site, "readwrite"), site.user(), site.bucket()
    site.ok("chown", "-R", heir, f"/buckets/{bucket}")
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"data"
    s3.copy_object(Bucket=bucket, Key="dir/new", CopySource=f"{bucket}/k")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.delete_object(Bucket=bucket, Key="k")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["dir/new"]
    assert str(site.json("stat", f"/buckets/{bucket}/dir/new")["uid"]) == uid_of(site, heir)
    said = site.ok("readers", "--bin", BIN, f"/buckets/{bucket}/dir/new", user)
    assert "yes: the policy" in said.text
    assert code_of(site.owner.get_object, Bucket=bucket, Key="dir/new") == "AccessDenied"

    bucket = unique("bucket")
    site.ok("mkdir", f"/buckets/{bucket}")
    site.ok("chown", "0", f"/buckets/{bucket}")
    with pytest.raises(ClientError, match="belongs to root.*gfsctl chown"):
        s3.put_object(Bucket=bucket, Key="k")
    site.ok("chown", "-R", heir, f"/buckets/{bucket}")
    s3.put_object(Bucket=bucket, Key="k")


def test_a_deny_may_name_a_user_who_has_only_a_login(site):
    name, bucket = unique("user"), site.bucket()
    site.login(site.token(name), name)
    for user, code in (name, "OK"), ("misspelt", "MalformedPolicy"):
        assert code == code_of(site.owner.put_bucket_policy, Bucket=bucket, Policy=json.dumps({
            "Statement": [{"Effect": "Deny", "Principal": {"AWS": user}, "Action": "s3:*",
                           "Resource": f"arn:aws:s3:::{bucket}/*"}]}))
