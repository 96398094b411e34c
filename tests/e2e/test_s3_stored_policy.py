"""A bucket policy that release 0.4.0 has stored, with parts that a new one may not have."""

import json

from gateways import error_of
from test_s3_access import BOB, policy_text, put_policy, read, statement
from test_s3_sharing import at  # noqa: F401
from waiting import wait_until


def test_stored_statements_can_be_put_again(at):  # noqa: F811
    bucket = "box"
    at.ann.create_bucket(Bucket=bucket)
    stored = [statement("Deny", BOB, ["s3:PutObject", "s3:ListBucket"], "/a*"),
              statement("Deny", {"AWS": "gone"}, "s3:GetObject")]
    text = policy_text(bucket, *stored)
    at.cluster.ok("setfattr", "-n", "system.s3.policy", "-v", text, "/buckets/" + bucket)
    for again in text, json.dumps(json.loads(text), indent=1, sort_keys=True):
        at.ann.put_bucket_policy(Bucket=bucket, Policy=again)
    wait_until(lambda: f"event=s3_policy bucket={bucket}" in at.site.gateway.log(), "it warns")
    at.ann.put_object(Bucket=bucket, Key="k")
    put_policy(at, bucket, statement("Allow", BOB, "s3:GetObject"), *stored)
    assert read(at.bob, bucket, "k") == b""
    for new in (statement("Deny", BOB, "s3:ListBucket", "/b*"),
                statement("Deny", {"AWS": "bbo"}, "s3:GetObject")):
        assert error_of(at.ann.put_bucket_policy, Bucket=bucket,
                        Policy=policy_text(bucket, *stored, new)) == (400, "MalformedPolicy")
