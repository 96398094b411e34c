"""What Terraform's AWS provider and MinIO's clients expect of gfs-s3."""

import json
import signal
import xml.etree.ElementTree as ElementTree

import pytest

from authority import credentials
from versions import set_versioning
from waiting import wait_until

SIZE = "x-amz-transition-default-minimum-object-size"
RULES = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
         b"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>")
HEALTH = [f"/minio/health/{name}" for name in ("live", "ready", "cluster", "cluster/read")]


def test_lifecycle_rules_return_the_size_of_transitions(site, bucket):
    def send(method, body=b"", headers=None):
        status, got, _ = site.gateway.send(site.key, method, f"/{bucket}?lifecycle=", body, headers)
        return status, got[SIZE]

    for given in "varies_by_storage_class", None, "all_storage_classes_128K":
        expected = 200, given or "all_storage_classes_128K"
        assert send("PUT", RULES, given and {SIZE: given}) == send("GET") == expected
    assert send("PUT", RULES, {SIZE: "small"})[0] == 400


def test_suspending_under_object_lock_has_the_message_of_aws(s3):
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    with pytest.raises(s3.exceptions.ClientError, match="An Object Lock configuration is present "
                       "on this bucket, so the versioning state cannot be changed"):
        set_versioning(s3, "locked", "Suspended")


@pytest.mark.parametrize("is_sorted", [False, True])
def test_a_repeated_parameter_is_signed_in_either_order(site, bucket, monkeypatch, is_sorted):
    if not is_sorted:
        monkeypatch.setattr("botocore.auth.SigV4Auth._canonical_query_string_url",
                            lambda _, parts: parts.query)
    query = "events=s3%3AObjectRemoved%3ADelete&events=s3%3AObjectCreated%3APut&ping=10"
    assert site.gateway.send(site.key, "GET", f"/{bucket}?{query}")[0] == 200


def test_a_key_may_have_the_read_only_policy_of_aws(site, bucket):
    policy = {"Statement": [{"Effect": "Allow", "Resource": "*", "Action": [
        "s3:Get*", "s3:List*", "s3:Describe*", "s3:ListAccessPoints", "s3-object-lambda:Get*"]}]}
    key = site.cluster.ok("--json", "s3", "key", "add", "ann", "--policy", "-", *site.ids_of("ann"),
                          stdin=json.dumps(policy).encode()).json()
    assert site.gateway.send(key, "GET", f"/{bucket}")[0] == 200
    assert site.gateway.send(key, "PUT", f"/{bucket}/k")[0] == 403


def test_a_pasted_secret_is_named(site):
    for secret, cause in (("{}\xa0", b"ends with a no-break"), ("\xa0{}", b"begins with a no-"),
                          ("{}\r", b"carriage return"), ("{}x", b"Check the secret key")):
        key = {**site.key, "secret_key": secret.format(site.key["secret_key"])}
        status, _, body = site.gateway.send(key, "GET", "/")
        assert status == 403 and b"SignatureDoesNotMatch" in body and cause in body
    assert "no-break space" in site.cluster.ok(
        "s3", "key", "add", "ann", "--access-key", "pasted", "--secret-key-file", "-",
        *site.ids_of("ann"),
        stdin="a-long-secret\xa0\n".encode()).err


@pytest.mark.parametrize("listing", ["list-type=2", "versions="])
def test_a_listing_has_the_metadata_and_tags_that_the_key_may_read(site, s3, bucket, listing):
    def listed(key, wanted="true"):
        body = site.gateway.send(key, "GET", f"/{bucket}?{listing}&metadata={wanted}")[2]
        root = ElementTree.fromstring(body)
        return [each.text for name in ("UserMetadata/{*}X-Amz-Meta-Made-By", "UserTags")
                for each in root.findall(".//{*}" + name)]

    s3.put_object(Bucket=bucket, Key="k", Tagging="a=b%20c&d=",
                  Metadata={"made-by": "<me>", "a!": ""})
    assert listed(site.key) == ["<me>", "a=b%20c&d="] and not listed(site.key, "false")
    assert not listed(site.add_key("ann", "--write-only"))
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": {
        "Effect": "Allow", "Principal": "*", "Action": ["s3:ListBucket*", "s3:GetObject*Tagging"],
        "Resource": f"arn:aws:s3:::{bucket}*"}}))
    assert listed(None) == ["a=b%20c&d="]


def test_a_request_for_minios_admin_api_is_no_upload(site, s3):
    s3.create_bucket(Bucket="minio")
    target = "/minio/admin/v3/set-user-status?accessKey=bob&status=disabled"
    agent = {"User-Agent": "MinIO (linux; amd64) madmin-go/3.0.70 mc/RELEASE"}
    status, _, body = site.gateway.send(site.key, "PUT", target, headers=agent)
    assert status == 501 and b"gfsctl" in body
    assert "Contents" not in s3.list_objects_v2(Bucket="minio")
    assert site.gateway.send(site.key, "PUT", target)[0] == 200


def test_a_purge_is_refused_unless_a_deletion_does_the_same(site, s3, bucket):
    def purge(key):
        force = {"X-Minio-Force-Delete": "true"}
        return site.gateway.send(site.key, "DELETE", f"/{bucket}/{key}", headers=force)[0]

    for key in "dir/k", "dir.txt":
        s3.put_object(Bucket=bucket, Key=key)
    assert [purge(key) for key in ("dir", "dir/", "dir.txt", "missing")] == [501, 501, 204, 204]
    set_versioning(s3, bucket, "Enabled")
    assert purge("dir/k") == 501
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["dir/k"]


def test_the_health_urls_follow_the_master(make_cluster, make_site):
    def statuses(method="GET", key=None):
        return [site.gateway.send(key, method, path)[0] for path in HEALTH]

    site = make_site(make_cluster(servers=1)).start()
    wait_until(lambda: statuses() == statuses("HEAD") == [200] * 4, "it is ready", 60)
    assert statuses(key=site.key) == [404] * 4
    site.cluster.master.signal(signal.SIGSTOP)
    try:
        wait_until(lambda: statuses() == [200, 503, 503, 503], "it is only alive", 60)
    finally:
        site.cluster.master.signal(signal.SIGCONT)
    wait_until(lambda: statuses() == [200] * 4, "it is ready again", 60)


def test_a_gateway_without_a_master_does_not_wait_to_stop(make_cluster, make_site):
    site = make_site(make_cluster(servers=1), "--timeout-s", "3600").start()
    gateway, master = site.gateway, site.cluster.master
    master.signal(signal.SIGSTOP)
    try:
        stuck = gateway.connect()
        stuck.request("GET", "/bucket/k")
        wait_until(lambda: gateway.send(None, "GET", HEALTH[1])[0] == 503, "it has noticed", 60)
        assert gateway.terminate() == 0
        assert "event=s3_calls_abandoned waited_s=0" in gateway.log()
    finally:
        master.signal(signal.SIGCONT)


def test_root_is_warned_of_a_key_that_gateways_refuse(authority, make_cluster):
    cluster = make_cluster(servers=1, **credentials(authority))
    added = cluster.ok("s3", "key", "add", "root")
    assert "warning: gateways do not act for root" in added.err and "warning" not in added.text
    assert cluster.ok("s3", "key", "add", "root", "--uid", "0").err == ""
    assert [key["uid"] for key in cluster.json("s3", "key", "ls")] == [0, 0]
