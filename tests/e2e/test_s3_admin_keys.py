"""Managing keys through the gateway, in a cluster with credentials."""

import glob
import os
import re
import urllib.parse

import pytest

from gateways import error_of
from test_rights_walk import ACCESS, User, message
from test_s3_auth import Signer, Signer2, UrlSigner, code_of, sha256, site  # noqa: F401
from test_s3_key_kinds import DENIED, key_of, policy, send


@pytest.fixture(scope="module")
def admin(site):  # noqa: F811
    return site.import_key("ann", "the-admin", "an imported secret", "--admin")


@pytest.fixture
def call(site):  # noqa: F811
    def call(key, action, **parameters):
        """The elements of the response that hold text, by name."""
        body = urllib.parse.urlencode({"Action": action, **parameters}).encode()
        headers = {"x-amz-content-sha256": sha256(body)}
        if "token" in key:
            headers["x-amz-security-token"] = key["token"]
        headers = Signer(key).headers(site.gateway.addr, "POST", "/", "", headers)
        answer = site.gateway.send(None, "POST", "/", body, headers)[2].decode()
        return dict(re.findall(r"<(\w+)>([^<]+)<", answer))

    return call


def test_an_admin_key_adds_lists_and_removes_keys(site, admin, bucket):  # noqa: F811
    iam = site.gateway.client(admin, service="iam")
    made = iam.create_access_key(UserName="ann")["AccessKey"]
    key = {"access_key": made["AccessKeyId"], "secret_key": made["SecretAccessKey"]}
    session = key_of(site.gateway.client(key, service="sts").get_session_token())
    assert send(site, key, "PUT", f"/{bucket}/key") == send(site, session, "GET", "/")
    pages = iam.get_paginator("list_access_keys").paginate(PaginationConfig={"PageSize": 2})
    assert [each["AccessKeyId"] for page in pages for each in page["AccessKeyMetadata"]] == sorted(
        each["access_key"] for each in (site.key, admin, key))
    assert iam.list_access_keys(UserName="bob")["AccessKeyMetadata"] == []

    iam.delete_access_key(AccessKeyId=key["access_key"])
    for each in (key, session):
        assert send(site, each, "GET", "/") == (403, "InvalidAccessKeyId")
    assert error_of(iam.delete_access_key, AccessKeyId=key["access_key"]) == (404, "NoSuchEntity")
    assert site.cluster.ok("events").text.count("admin_key=the-admin") == 2


def test_new_keys_get_their_scope(site, admin, call, bucket):  # noqa: F811
    made = call(admin, "CreateAccessKey", Bucket=bucket, Prefix="a/", Access="read-only")
    key = {"access_key": made["AccessKeyId"], "secret_key": made["SecretAccessKey"]}
    assert send(site, key, "PUT", f"/{bucket}/a/key") == DENIED
    assert call(key, "GetCallerIdentity").items() >= {
        "UserName": "ann", "Admin": "false", "Bucket": bucket, "Prefix": "a/"}.items()
    assert "s3:GetObject" in call(admin, "CreateAccessKey",
                                  PolicyDocument=policy("s3:GetObject", "*"))["PolicyDocument"]
    for wrong in ({"Access": "all"}, {"Prefix": "a/"}, {"Admin": "true", "Bucket": "b"},
                  {"Uid": "x"}, {"Gids": "1000"}, {"UserName": "a b"}, {"UserName": "new"},
                  {"Bukket": "b"}, {"Admin": "yes"}):
        assert call(admin, "CreateAccessKey", **wrong)["Code"] == "ValidationError", wrong


def test_only_a_long_term_admin_key_manages_keys(site, admin, call):  # noqa: F811
    session = key_of(site.gateway.client(admin, service="sts").get_session_token())
    assert call(admin, "GetCallerIdentity")["Admin"] == "true"
    for key in (site.key, session):
        assert call(key, "GetCallerIdentity")["Admin"] == "false"
        for action in ("ListAccessKeys", "CreateAccessKey", "DeleteAccessKey"):
            assert call(key, action)["Code"] == "AccessDenied"
    assert call(admin, "DeleteAccessKey", AccessKeyId="the-admin")["Code"] == "ValidationError"


def test_the_signature_must_cover_the_action(site, admin):  # noqa: F811
    body = b"Action=ListAccessKeys"
    assert code_of(site.gateway.send(None, "POST", "/", body)[2]) == "AccessDenied"
    for signer in (Signer, UrlSigner, Signer2):  # each leaves the body out
        assert send(site, admin, "POST", "/", body=body, signer=signer)[0] == 403
    assert send(site, admin, "POST", "/", body=body + b"&" * 65536)[0] == 400


def test_the_master_confines_an_admin_key_to_the_gateways_reach(site, admin, call):  # noqa: F811
    assert call(admin, "CreateAccessKey", UserName="bob", Uid="1001")["Uid"] == "1001"
    for ids in ({"Uid": "0"}, {"Uid": "2000"}, {"Uid": "1001", "Gids": "1001,2000"}):
        assert call(admin, "CreateAccessKey", UserName="bob", **ids)["Code"] == "AccessDenied"
    for options in (["--uid", "2000"], ["--uid", "1000", "--directory", "/home"]):
        outside = site.add_key("far", *options)["access_key"]
        assert call(admin, "DeleteAccessKey", AccessKeyId=outside)["Code"] == "NoSuchEntity"
    assert "AccessKeyId" not in call(admin, "ListAccessKeys", UserName="far")


def test_a_credential_alone_manages_no_keys(site, admin):  # noqa: F811
    def errors(credential, admin_key):
        user, name = User(site.cluster.master, credential), admin_key.encode()
        add = message(b"A" * 20, b"ann", 1000, 1000, os.urandom(16), b"", name)
        return {user.ask("ACCESS_KEY_CREATE", add)[0],
                user.ask("ACCESS_KEY_LIST", message(b"", name))[0],
                user.ask("ACCESS_KEY_DELETE", message(b"A" * 20, os.urandom(16), name))[0]}

    assert errors(site.credential, "the-admin") == {0}
    far = site.add_key("far", "--uid", "2000", "--admin")
    for admin_key in ("", "unknown", site.key["access_key"], far["access_key"]):
        assert errors(site.credential, admin_key) == {ACCESS}
    for admin_key in ("", "the-admin"):
        assert errors(os.path.join(site.authority.path, "ann.cred"), admin_key) == {ACCESS}


def test_an_admin_key_changes_only_the_quotas_of_buckets(site, admin):  # noqa: F811
    def error(path, policy_key=3, admin_key="the-admin", credential=site.credential):
        request = message(path, message(policy_key, 0, 2), 0, os.urandom(16), admin_key.encode())
        return User(site.cluster.master, credential).ask("QUOTA_SET", request)[0]

    site.cluster.ok("mkdir", "/buckets/limited", "/buckets-not")
    for path in (b"/", b"/buckets", b"/buckets/", b"/buckets//", b"/buckets-not"):
        assert error(path) == ACCESS, path
    assert 0 not in (error(b"/buckets/."), error(b"/buckets/../buckets-not"),
                     error(b"/buckets/limited", policy_key=1))
    for admin_key in ("", site.key["access_key"]):
        assert error(b"/buckets/limited", admin_key=admin_key) == ACCESS
    ann = os.path.join(site.authority.path, "ann.cred")
    assert error(b"/buckets/limited", credential=ann) == ACCESS
    assert error(b"/buckets/limited") == 0


def test_an_imported_secret_outlasts_a_restart_and_is_written_nowhere(site, admin):  # noqa: F811
    cluster = site.cluster
    cluster.master.restart()
    assert site.add_gateway().send(admin, "GET", "/")[0] == 200
    texts = [cluster.ok("backup", "-").out, cluster.ok("events").out,
             cluster.ok("--json", "s3", "key", "ls").out]
    for pattern in ("*.log", "*/audit.log", "master/meta/*"):
        for path in glob.glob(os.path.join(cluster.folder, pattern)):
            with open(path, "rb") as file:
                texts.append(file.read())
    assert b"the-admin" in texts[0]
    assert not any(admin["secret_key"].encode() in text for text in texts)
