"""Groups, named policies, names and expiry dates of keys, and gfsctl readers."""

import json

import pytest

from company import Signer, becomes, code_of, running_company, unique
from daemon import BIN
from pairs import Pair, two_sides
from waiting import wait_until

READERS = "readers", "--bin", BIN


@pytest.fixture(scope="module")
def site():
    with running_company(3) as made:
        yield made


def buckets_of(s3):
    return {one["Name"] for one in s3.list_buckets()["Buckets"]}


def test_groups_change_without_new_credentials(site):
    group, bucket = unique("group"), site.bucket()
    (old, old_s3), (new, new_s3) = site.user("--groups", group), site.user()
    path, at = f"/buckets/{bucket}", {"Bucket": bucket, "Key": "k"}
    site.ok("chown", "-R", f":{group}", path)
    site.ok("chmod", "-R", "750", path)
    site.ok("s3", "share", path)
    assert [code_of(s3.get_object, **at) for s3 in (old_s3, new_s3)] == ["OK", "AccessDenied"]
    site.ok("group", "join", group, new)
    site.ok("group", "leave", group, old)
    site.fail_over()
    for _ in range(4):
        for options in [], ["--shadow"]:
            assert [site.run_as(one, "ls", *options, path).code for one in (old, new)] == [1, 0]
    assert [group in site.run_as(one, "whoami").text for one in (old, new)] == [False, True]
    becomes("AccessDenied", old_s3.get_object, **at)
    becomes("OK", new_s3.get_object, **at)
    assert [one["name"] for one in site.json("group", "ls", group)] == [new]
    assert "still has members" in site.fails("group", "rm", group).err
    site.ok("group", "leave", group, new)
    site.ok("group", "rm", group)
    assert group not in site.ok("group").text


@pytest.mark.parametrize("policy, allowed", [
    ("readonly", "get"), ("writeonly", "put"), ("readwrite", "get put delete list")])
def test_the_built_in_policies(site, policy, allowed):
    (user, s3), bucket = site.user(), site.bucket()
    site.ok("user", "attach", user, policy)
    codes = {name: code_of(getattr(s3, f"{name}_object"), Bucket=bucket, Key="k")
             for name in ("get", "put", "delete")}
    codes["list"] = code_of(s3.list_objects_v2, Bucket=bucket)
    assert codes == {name: "OK" if name in allowed else "AccessDenied" for name in codes}


def test_a_deny_and_a_scope_win_over_a_grant_and_readers_agrees(site):
    bucket, group = site.bucket(), unique("group")
    (ann, ann_s3), (bob, bob_s3), at = site.user(), site.user(), {"Bucket": bucket, "Key": "k"}
    grant = site.add_policy(("Allow", "s3:*", bucket), ("Allow", "s3:*", f"{bucket}/*"))
    denial = site.add_policy(("Deny", ["s3:GetObject", "s3:DeleteObject"], f"{bucket}/k"))
    site.ok("group", "add", group)
    site.ok("group", "join", group, ann, bob)
    site.ok("group", "attach", group, grant)
    site.ok("user", "attach", bob, denial)
    assert [code_of(s3.get_object, **at) for s3 in (ann_s3, bob_s3)] == ["OK", "AccessDenied"]
    assert bob_s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k"}]})["Errors"]
    assert ann_s3.delete_objects(Bucket=site.bucket(), Delete={"Objects": [{"Key": "k"}]})["Errors"]
    assert buckets_of(ann_s3) == {bucket}
    narrow = site.gateway.client(site.json("s3", "key", "add", ann, "--read-only"))
    assert code_of(narrow.put_object, **at) == "AccessDenied"

    path = f"/buckets/{bucket}/k"
    found = {one["user"]: (one["files"], one["s3_why"]) for one in site.json(*READERS, path)}
    assert (found[ann], found["owner"]) == ((False, f"the policy {grant}"),
                                            (True, "the bucket's owner"))
    assert bob not in found and "(anonymous)" not in found
    assert f"{denial} denies" in site.ok(*READERS, path, bob).text
    assert grant in site.ok(*READERS, f"/buckets/{bucket}/", bob).text
    site.owner.put_object_acl(**at, ACL="public-read")
    assert site.json(*READERS, path)[0]["s3_why"] == "an S3 ACL"
    assert site.run_as(ann, *READERS, path).code == 1
    assert "still attached" in site.fails("s3", "policy", "rm", denial).err


def test_a_guest_of_a_bucket_finds_it_but_cannot_publish(site):
    (user, s3), bucket, hidden = site.user(), site.bucket(), site.bucket()
    site.owner.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [{
        "Effect": "Allow", "Principal": {"AWS": f"arn:aws:iam:::user/{user}"}, "Action": "s3:*",
        "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}]}))
    assert buckets_of(s3) == {bucket}
    assert hidden in buckets_of(site.gateway.client(site.json("s3", "key", "add", user, "--admin")))
    public = {"Bucket": bucket, "Key": "k", "ACL": "public-read"}
    for call in s3.put_object, s3.put_object_acl, s3.create_multipart_upload:
        assert code_of(call, **public) == "AccessDenied"
    site.owner.put_bucket_ownership_controls(
        Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
    s3.put_object(**public)


def test_keys_expire_and_users_are_disabled(site):
    user, s3 = site.user()
    key = site.json("s3", "key", "add", user, "--name", "für CI", "--expires", "1s")
    assert '"für CI" (expire' in site.ok("s3", "key", "ls").text
    site.ok("user", "disable", user)
    assert "disabled" in site.run_as(user, "ls", "/").err
    becomes("InvalidAccessKeyId", s3.list_buckets)
    site.ok("user", "enable", user)
    assert (site.run_as(user, "ls", "/").code, code_of(s3.list_buckets)) == (0, "OK")
    becomes("InvalidAccessKeyId", site.gateway.client(key).list_buckets)
    assert [one["usable"] for one in site.json("s3", "key", "ls")
            if one["access_key"] == key["access_key"]] == [False]


def test_temporary_credentials_announce_the_end_of_their_key(site):
    user, _ = site.user()
    key = site.json("s3", "key", "add", user, "--expires", "1h")
    session = site.gateway.client(key, service="sts").get_session_token()["Credentials"]
    assert session["Expiration"].timestamp() == int(key["expires"])


def test_mistakes_are_refused(site):
    user, _ = site.user()
    for words, args in {
        "reserved": f"group join admin {user}", "ca revoke": "user disable boss",
        "no user": "user attach none readonly", "no policy": f"user attach {user} none",
        "no group": f"group join none {user}", "not attached": f"user detach {user} readonly",
        "cannot be changed": "s3 policy rm readonly", "letters": "group add a/b",
        "future": f"s3 key add {user} --expires 2020-01-01",
    }.items():
        assert words in site.ctl(*args.split()).err
    assert "administrators" in site.run_as(user, "user", "attach", user, "readwrite").err


def test_a_standby_gets_accounts_with_the_root_and_else_no_restricted_key():
    keys = json.dumps(Signer("").keys()).encode()
    with two_sides() as (a, b):
        a.ok("user", "add", "ann")
        a.ok("s3", "key", "add", "ann", "--name", "backup", "--expires", "2099-01-01")
        a.ok("oidc", "add", "k8s", "https://k8s.invalid", "--client-id", "gfs", "--keys-file", "-",
             stdin=keys)
        pair = Pair((a, b), "/buckets").start()
        assert '"backup" (expires 2099' in b.ok("s3", "key", "ls").text
        a.ok("user", "disable", "ann")
        wait_until(lambda: b.json("s3", "key", "ls") == [], "the key is removed")
        pair.end()
        pair = Pair((a, b), "/").start("--force")
        a.ok("group", "add", "staff")
        a.ok("group", "join", "staff", "ann")
        a.ok("group", "attach", "staff", "readonly")
        pair.sync()
        for listing in ["user", "ls", "ann"], ["oidc"], ["group"]:
            assert b.json(*listing) == a.json(*listing)
        assert len(b.json("s3", "key", "ls")) == 1


def test_an_older_archive_does_not_undo_changes(site, tmp_path):
    user, _ = site.user()
    site.ok("user", "attach", user, "readonly")
    site.ok("mirror", "--archive", "gfs:/", tmp_path / "archive")
    site.ok("user", "disable", user)
    site.ok("mirror", "--archive", "--force", tmp_path / "archive", "gfs:/")
    assert "disabled" in site.ok("user", "ls", user).text


def test_only_private_groups_are_left_out_of_the_list(site):
    user, _ = site.user("--groups", group := unique("group"))
    site.ok("user", "add", group)
    assert {one["name"] for one in site.json("group", "ls")} & {user, group} == {group}


def test_the_iam_actions_know_whose_key_it_is(site):
    (admin, _), name = site.user(), unique("new")
    iam = site.gateway.client(site.json("s3", "key", "add", admin, "--admin"), service="iam")
    site.token(name, "--groups", unique("team"))
    key = iam.create_access_key(UserName=name)["AccessKey"]["AccessKeyId"]
    assert [one["gids"] for one in site.json("s3", "key", "ls") if one["user"] == name] == [
        site.json("user", "ls", name)[0]["gids"]]
    assert [code_of(iam.delete_access_key, AccessKeyId=key, UserName=one)
            for one in (admin, name)] == ["NoSuchEntity", "OK"]
