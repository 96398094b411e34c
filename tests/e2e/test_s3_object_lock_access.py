"""Who may see, set or bypass a retention through gfs-s3, with cluster credentials."""

import datetime
import json

from gateways import error_of
from test_s3_access import BOB, policy_text, statement
from test_s3_auth import site  # noqa: F401
from test_s3_object_lock import days_ahead, lock_of


def test_a_policy_grants_a_bypass_of_governance_key_by_key(site, s3):  # noqa: F811
    s3.create_bucket(Bucket="governed", ObjectLockEnabledForBucket=True)
    eve = site.gateway.client(site.add_key("eve", "--uid", "1001"))
    until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    names = [{"Key": key, "VersionId": s3.put_object(
        Bucket="governed", Key=key, ObjectLockMode="GOVERNANCE",
        ObjectLockRetainUntilDate=until)["VersionId"]} for key in ("both", "delete", "bypass")]
    s3.put_bucket_policy(Bucket="governed", Policy=json.dumps({"Statement": [
        {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::1001:user/eve"}, "Action": action,
         "Resource": [f"arn:aws:s3:::governed/{key}" for key in ("both", only)]}
        for action, only in ((["s3:DeleteObject", "s3:DeleteObjectVersion"], "delete"),
                             ("s3:BypassGovernanceRetention", "bypass"))]}))
    bypass = {"Bucket": "governed", "BypassGovernanceRetention": True}
    assert error_of(eve.delete_object, Bucket="governed", **names[0]) == (403, "AccessDenied")
    for name in names[1:]:
        assert error_of(eve.delete_object, **bypass, **name) == (403, "AccessDenied")
    done = eve.delete_objects(**bypass, Delete={"Objects": names})
    assert done["Deleted"] == names[:1] and len(done["Errors"]) == 2


def test_a_grant_lets_a_member_of_the_buckets_group_change_locks(site, s3):  # noqa: F811
    name = {"Bucket": "grouped", "Key": "k"}
    s3.create_bucket(Bucket="grouped", ObjectLockEnabledForBucket=True)
    site.cluster.ok("chown", "1000:1002", "/buckets/grouped")
    site.cluster.ok("chmod", "2770", "/buckets/grouped")
    site.cluster.ok("s3", "share", "/buckets/grouped")
    s3.put_object(**name, ObjectLockLegalHoldStatus="ON")
    s3.put_bucket_policy(Bucket="grouped", Policy=policy_text("grouped", statement(
        "Allow", BOB, ["s3:PutObjectLegalHold", "s3:PutObjectRetention"])))
    bob = site.gateway.client(site.add_key("bob", "--uid", "1002", "--gids", "1002"))
    bob.put_object_legal_hold(**name, LegalHold={"Status": "OFF"})
    until = days_ahead(1)
    bob.put_object_retention(**name, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until})
    assert error_of(bob.put_object_retention, **name, Retention={},
                    BypassGovernanceRetention=True) == (403, "AccessDenied")
    assert lock_of(s3, name) == {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    bob.put_object(Bucket="grouped", Key="own")
    site.cluster.ok("chmod", "600", "/buckets/grouped/own")
    bob.put_object_legal_hold(Bucket="grouped", Key="own", LegalHold={"Status": "ON"})
    # With a POSIX ACL he reads through the grant, but file permissions still show him the lock.
    site.cluster.ok("setfacl", "u:1005:rx", "/buckets/grouped")
    site.cluster.ok("s3", "share", "/buckets/grouped")
    s3.put_bucket_policy(Bucket="grouped",
                         Policy=policy_text("grouped", statement("Allow", "*", "s3:GetObject")))
    assert lock_of(bob, name) == lock_of(s3, name)


def test_the_headers_of_a_lock_need_the_permission_to_read_it(site, s3):  # noqa: F811
    s3.create_bucket(Bucket="shown", ObjectLockEnabledForBucket=True)
    s3.put_bucket_policy(Bucket="shown", Policy=policy_text(
        "shown", statement("Allow", "*", "s3:GetObject"),
        statement("Allow", "*", "s3:GetObjectLegalHold", "/hold"),
        statement("Allow", "*", "s3:GetObjectRetention", "/retention")))
    for key, shown in (("none", ""), ("hold", "LegalHoldStatus"),
                       ("retention", "Mode RetainUntilDate")):
        s3.put_object(Bucket="shown", Key=key, ObjectLockLegalHoldStatus="ON",
                      ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=days_ahead(1))
        seen = lock_of(site.gateway.client(None), {"Bucket": "shown", "Key": key})
        assert set(seen) == {"ObjectLock" + word for word in shown.split()}
