"""Lifecycle rules. A day lasts 1 ms here, so a rule is due at once or, with MANY days, never."""

import contextlib
import datetime
import email.utils
import json
import os
import re
import time

import pytest

from authority import credentials
from cluster import BIN, PLAIN_BIN
from daemon import with_clock
from gateways import Gateway, error_of
from test_clocks import Clock
from waiting import wait_until

GATEWAY_OPTIONS = ("--lifecycle-interval-ms", "0")
MANY = 10 ** 9
SCANS = "gfs_s3_lifecycle_scans_total"


def rule(**parts):
    return {"Status": "Enabled", "Filter": {}, **parts}


def set_rules(s3, bucket, *rules):
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})


def expire(site, *options, gateways=1, scans=2):
    """Runs whole scans on new gateways."""
    with contextlib.ExitStack() as stack:
        started = []
        for _ in range(gateways):
            started.append(site.add_gateway("--lifecycle-interval-ms", "20",
                                            "--lifecycle-day-ms", "1", *options))
            stack.callback(started[-1].terminate)
        for gateway in started:
            wait_until(lambda: gateway.metric(SCANS) >= scans, "the scans end", 60)


def keys(s3, bucket):
    return [each["Key"] for each in s3.list_objects(Bucket=bucket).get("Contents", [])]


def versions(s3, bucket, kind="Versions"):
    return [each["VersionId"] for each in s3.list_object_versions(Bucket=bucket).get(kind, [])]


def test_the_configuration_is_kept(s3, bucket):
    missing = (404, "NoSuchLifecycleConfiguration")
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == missing
    named = rule(ID="a", Filter={"Prefix": "logs/"}, Expiration={"Days": 3})
    set_rules(s3, bucket, named, rule(Expiration={"Days": 9}))
    first, second = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert first == named and second["ID"]
    s3.delete_bucket_lifecycle(Bucket=bucket)
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == missing


@pytest.mark.parametrize("code, text", [
    ("InvalidRequest", "<Filter/>"),
    ("MalformedXML", "<Expiration><Days>1</Days></Expiration>"),
    ("MalformedXML", "<Filter><Suffix>a</Suffix></Filter><Expiration><Days>1</Days></Expiration>"),
    ("MalformedXML", "<Filter>a</Filter><Expiration><Days>1</Days></Expiration>"),
    ("MalformedXML", "<Filter/><Expiration><Days>1</Days><Date>2030-01-01T00:00:00Z</Date>"
                     "</Expiration>"),
    ("InvalidArgument", "<Filter/><Expiration><Days>0</Days></Expiration>"),
    ("InvalidArgument", "<Filter/><Expiration><Date>2030-01-01T01:00:00Z</Date></Expiration>"),
    ("InvalidRequest", "<Filter><ObjectSizeLessThan>0</ObjectSizeLessThan></Filter>"
                       "<Expiration><Days>1</Days></Expiration>"),
    ("InvalidRequest", "<Filter><Tag><Key>a</Key><Value/></Tag></Filter><AbortIncompleteMultipart"
                       "Upload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncomplete"
                       "MultipartUpload>"),
    ("NotImplemented", "<Filter/><Transition><Days>1</Days></Transition>"),
])
def test_a_doubtful_rule_is_refused(site, bucket, code, text):
    body = (f"<LifecycleConfiguration><Rule><Status>Enabled</Status>{text}</Rule>"
            "</LifecycleConfiguration>")
    assert f"<Code>{code}<" in site.gateway.send(site.key, "PUT", f"/{bucket}?lifecycle",
                                                 body)[2].decode()


def test_responses_tell_the_earliest_expiry(s3, bucket):
    set_rules(s3, bucket, rule(ID="late", Filter={"Prefix": "a"}, Expiration={"Days": 400}),
              rule(ID="so on", Filter={"Prefix": "a/"}, Expiration={"Days": 300}))
    assert "Expiration" not in s3.put_object(Bucket=bucket, Key="b")
    told = s3.put_object(Bucket=bucket, Key="a/b")["Expiration"]
    head = s3.head_object(Bucket=bucket, Key="a/b")
    assert head["Expiration"] == told and told.endswith(', rule-id="so%20on"')
    date = email.utils.parsedate_to_datetime(told.split('"')[1])
    assert date.time() == datetime.time(0) and (date - head["LastModified"]).days in (300, 301)


def test_objects_and_uploads_expire_as_the_filters_say(site, s3, bucket):
    soon = {"Days": 1}
    set_rules(
        s3, bucket,
        rule(Filter={"Prefix": "days/"}, Expiration=soon),
        rule(Filter={"Prefix": "days/nested"}, Expiration={"Days": MANY}),
        rule(Filter={"Prefix": "young"}, Expiration={"Days": MANY}),
        rule(Filter={"Prefix": "past"}, Expiration={"Date": datetime.datetime(2001, 1, 1)}),
        rule(Filter={"Prefix": "future"}, Expiration={"Date": datetime.datetime(2999, 1, 1)}),
        rule(Filter={"Prefix": "off"}, Expiration=soon, Status="Disabled"),
        rule(Filter={"And": {"Prefix": "size", "ObjectSizeGreaterThan": 5,
                             "ObjectSizeLessThan": 7}}, Expiration=soon),
        rule(Filter={"And": {"Prefix": "tag", "Tags": [{"Key": "a", "Value": "1"},
                                                       {"Key": "b", "Value": "2"}]}},
             Expiration=soon),
        rule(Filter={"Prefix": "up/"}, AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1}))
    kept = ["days", "future", "off", "size5", "size567", "tag-one", "up/object", "young"]
    for key in kept + ["days/a", "days/nested/b", "past", "size56", "tag-both"]:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode(),
                      Tagging="a=1&b=2" if key in ("tag-both", "off") else "a=1")
    site.cluster.put_bytes(b"from elsewhere", f"/buckets/{bucket}/days/file")
    for key in ("up/a", "days/upload"):
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    expire(site)
    assert keys(s3, bucket) == kept
    assert [each["Key"] for each in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]] == [
        "days/upload"]


def test_versions_expire_under_two_gateways(site, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    made = {key: [s3.put_object(Bucket=bucket, Key=key)["VersionId"] for _ in range(count)]
            for key, count in (("current", 1), ("gone", 2), ("hidden", 1), ("keep", 4))}
    s3.delete_object(Bucket=bucket, Key="gone")
    hiding = s3.delete_object(Bucket=bucket, Key="hidden")["VersionId"]
    markers = {"ExpiredObjectDeleteMarker": True}
    set_rules(s3, bucket,
              rule(Filter={"Prefix": "current"}, Expiration={"Days": 1}),
              rule(Filter={"Prefix": "gone"}, Expiration=markers,
                   NoncurrentVersionExpiration={"NoncurrentDays": 1}),
              rule(Filter={"Prefix": "hidden"}, Expiration=markers),
              rule(Filter={"Prefix": "keep"},
                   NoncurrentVersionExpiration={"NoncurrentDays": 1, "NewerNoncurrentVersions": 2}))
    expire(site, gateways=2, scans=3)
    assert keys(s3, bucket) == ["keep"]
    assert versions(s3, bucket) == made["current"] + made["hidden"] + made["keep"][:0:-1]
    assert versions(s3, bucket, "DeleteMarkers")[1:] == [hiding]


def test_removals_are_in_the_audit_log(site, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key in ("old", "stays"):
        s3.put_object(Bucket=bucket, Key=key)
    s3.create_multipart_upload(Bucket=bucket, Key="old upload")
    set_rules(s3, bucket, rule(Filter={"Prefix": "old"}, Expiration={"Days": 1},
                               NoncurrentVersionExpiration={"NoncurrentDays": 1},
                               AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1}))
    folder = os.path.join(site.cluster.folder, "audit")
    expire(site, "--audit-dir", folder, scans=4)
    with open(os.path.join(folder, "audit.log")) as file:
        lines = [line for line in map(json.loads, file) if line["bucket"] == bucket]
    assert sorted((line["what"], line["key"], line["result"]) for line in lines) == [
        ("ExpireDeleteMarker", "old", "OK"), ("ExpireObject", "old", "OK"),
        ("ExpireUpload", "old upload", "OK"), ("ExpireVersion", "old", "OK")]


def test_of_two_gateways_only_one_counts_a_removal(site, s3, bucket, tmp_path):
    for number in range(100):
        (tmp_path / str(number)).touch()
    site.cluster.ok("put", "-r", str(tmp_path), f"/buckets/{bucket}")
    gateways = [site.add_gateway("--lifecycle-interval-ms", "10", "--lifecycle-day-ms", "1")
                for _ in range(2)]
    set_rules(s3, bucket, rule(Expiration={"Days": 1}))
    wait_until(lambda: not keys(s3, bucket), "all have expired", 60)
    assert [gateway.terminate() for gateway in gateways] == [0, 0]
    logs = "".join(gateway.log(10000) for gateway in gateways)
    assert sum(map(int, re.findall(rf"bucket={bucket} removed=(\d+)", logs))) == 100


def test_rules_act_as_the_owner_also_on_the_uploads_of_others(authority, make_cluster, make_site):
    cluster = make_cluster(**credentials(authority))
    site = make_site(cluster, *GATEWAY_OPTIONS, "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets"))
    gateway = site.add_gateway()
    ann, bob = (
        gateway.client(cluster.json("s3", "key", "add", name, "--uid", uid, "--gids", uid))
        for name, uid in (("ann", "1000"), ("bob", "1001")))
    cluster.ok("mkdir", "-p", "/buckets/shared/locked")
    cluster.put_bytes(b"", "/buckets/shared/locked/file")
    cluster.ok("chown", "1000:1000", "/buckets/shared")
    cluster.ok("setfacl", "u:1001:rwx", "/buckets/shared")
    cluster.ok("s3", "share", "/buckets/shared")
    upload = {"Bucket": "shared", "Key": "a/b"}
    upload["UploadId"] = bob.create_multipart_upload(**upload)["UploadId"]
    for _ in range(2):
        bob.upload_part(PartNumber=1, Body=b"data", **upload)
    bob.put_object(Bucket="shared", Key="object")
    set_rules(ann, "shared", rule(Expiration={"Days": 1},
                                  AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1}))
    expire(site)
    assert keys(ann, "shared") == ["locked/file"]
    assert "Uploads" not in ann.list_multipart_uploads(Bucket="shared")
    assert "bucket=shared removed=2 result=AccessDenied" in site.gateways[-1].log(10000)


def test_a_file_with_an_old_mtime_does_not_age_the_versions_before_it(site, s3, bucket, tmp_path):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    key = f"{tmp_path.name}/k"
    older = s3.put_object(Bucket=bucket, Key=key)["VersionId"]
    newer = s3.put_object(Bucket=bucket, Key=key)["VersionId"]
    (tmp_path / "k").write_bytes(b"from 1970")
    os.utime(tmp_path / "k", (1000, 1000))
    site.cluster.ok("put", "-r", "--force", str(tmp_path), f"/buckets/{bucket}")
    assert s3.head_object(Bucket=bucket, Key=key)["LastModified"].year == 1970
    set_rules(s3, bucket, rule(NoncurrentVersionExpiration={"NoncurrentDays": MANY}))
    expire(site)
    assert versions(s3, bucket)[1:] == [newer, older]


def test_a_file_with_an_old_mtime_ages_from_its_arrival(site, s3, bucket, tmp_path):
    (tmp_path / "k").write_bytes(b"from 1970")
    os.utime(tmp_path / "k", (1000, 1000))
    site.cluster.ok("put", "-r", str(tmp_path), f"/buckets/{bucket}")
    key = f"{tmp_path.name}/k"
    set_rules(s3, bucket, rule(Expiration={"Days": 30}))
    date = re.search('date="(.*?)"', s3.head_object(Bucket=bucket, Key=key)["Expiration"])[1]
    assert email.utils.parsedate_to_datetime(date).timestamp() > time.time() + 29 * 86400
    set_rules(s3, bucket, rule(Expiration={"Days": MANY}))
    expire(site)
    assert keys(s3, bucket) == [key]
    set_rules(s3, bucket, rule(Expiration={"Days": 1}))
    expire(site)
    assert keys(s3, bucket) == []


def test_rules_follow_a_bucket_but_spare_its_snapshots(site, s3):
    ok = site.cluster.ok
    names = "kept", "renamed", "undeleted", "moved-back", "copied-back", "cleared", "own-rules"
    for name in names:
        s3.create_bucket(Bucket=name)
        s3.put_object(Bucket=name, Key="k")
        set_rules(s3, name, rule(Expiration={"Days": 1}))
        ok("snapshot", f"/buckets/{name}", f"/buckets/{name}-copy")
    ok("snapshot", "/buckets", "/all")
    ok("mv", "/all/kept", "/buckets/of-the-tree")
    ok("snapshot", "/buckets/kept-copy", "/buckets/of-a-copy")
    ok("mv", "/buckets/renamed", "/buckets/new-name")
    ok("rm", "-r", *(f"/buckets/{name}" for name in names[2:6]))
    ok("undelete", "-r", "/buckets/undeleted")
    ok("mv", "/buckets/moved-back-copy", "/buckets/moved-back")
    ok("snapshot", "/buckets/copied-back-copy", "/buckets/copied-back")
    s3.delete_bucket_lifecycle(Bucket="cleared-copy")
    ok("mv", "/buckets/cleared-copy", "/buckets/cleared")
    set_rules(s3, "own-rules-copy", rule(Expiration={"Days": 1}))
    assert s3.get_bucket_lifecycle_configuration(Bucket="copied-back")["Rules"]
    assert error_of(s3.get_bucket_lifecycle_configuration, Bucket="kept-copy")[0] == 404
    assert "Expiration" not in s3.head_object(Bucket="kept-copy", Key="k")

    expire(site)
    s3 = site.add_gateway().client(site.key)  # it has not cached the former directories
    for name in "kept-copy", "of-the-tree", "of-a-copy", "copied-back-copy", "cleared":
        assert keys(s3, name) == ["k"], name
    for name in "kept", "new-name", "undeleted", "moved-back", "copied-back", "own-rules-copy":
        assert keys(s3, name) == [], name


def test_a_gateway_whose_clock_is_ahead_expires_nothing_early(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="new", Body=b"data")
    s3.create_multipart_upload(Bucket=bucket, Key="begun")
    set_rules(s3, bucket, rule(Expiration={"Days": 7},
                               AbortIncompleteMultipartUpload={"DaysAfterInitiation": 7}))
    ahead = Gateway(site.cluster, "ahead", (*site.args, "--lifecycle-interval-ms", "20",
                                            "--lifecycle-day-ms", "3600000"))
    ahead.bin, ahead.env = PLAIN_BIN or BIN, with_clock("+10h")
    site.gateways.append(ahead)
    ahead.start()
    wait_until(lambda: ahead.metric(SCANS) >= 2, "the scans end", 60)
    ahead.terminate()
    assert keys(s3, bucket) == ["new"]
    assert len(s3.list_multipart_uploads(Bucket=bucket)["Uploads"]) == 1


def test_a_leader_whose_clock_is_ahead_expires_nothing_early(make_cluster, make_site):
    cluster = make_cluster()
    clock = Clock(cluster)
    cluster.wait_servers_up(3)
    site = make_site(cluster, *GATEWAY_OPTIONS).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="logs")
    s3.put_object(Bucket="logs", Key="new", Body=b"data")
    set_rules(s3, "logs", rule(Expiration={"Days": 7}))
    gateway = site.add_gateway("--lifecycle-interval-ms", "20", "--lifecycle-day-ms", "3600000")
    wait_until(lambda: gateway.metric(SCANS) >= 1, "the scans begin", 60)
    clock.set("+10h")
    wait_until(lambda: "clock" in site.cluster.ctl("status").text, "the master notices")
    scans = gateway.metric(SCANS)
    wait_until(lambda: gateway.metric(SCANS) >= scans + 2, "the scans go on", 60)
    assert keys(s3, "logs") == ["new"]


def test_a_leader_whose_clock_is_behind_makes_nothing_old(make_cluster, make_site, no_credentials):
    cluster = make_cluster(servers=0)
    for host in "abc":
        cluster.add_server("--host", host)
    clock = Clock(cluster, "-10h")
    cluster.wait_servers_up(3)
    wait_until(lambda: "by +10 h" in cluster.ctl("status").text, "status warns")

    def is_new():
        cluster.put_bytes(b"", "/probe", "--force")
        return cluster.json("stat", "/probe")["mtime"] > time.time() - 600
    wait_until(is_new, "the leader follows the machines")
    site = make_site(cluster, *GATEWAY_OPTIONS).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="logs")
    s3.create_multipart_upload(Bucket="logs", Key="begun")
    cluster.ok("append", "/buckets/logs/file", stdin=b"data")
    assert "by +10 h" in cluster.ctl("status").text
    set_rules(s3, "logs", rule(Expiration={"Days": 7},
                               AbortIncompleteMultipartUpload={"DaysAfterInitiation": 7}))
    clock.set("+0")
    gateway = site.add_gateway("--lifecycle-interval-ms", "20", "--lifecycle-day-ms", "3600000")
    wait_until(lambda: gateway.metric(SCANS) >= 2, "the scans end", 60)
    assert keys(s3, "logs") == ["file"]
    assert len(s3.list_multipart_uploads(Bucket="logs")["Uploads"]) == 1


def test_a_gateway_whose_clock_is_behind_makes_nothing_old(site, s3, bucket):
    behind = Gateway(site.cluster, "behind", site.args)
    behind.bin, behind.env = PLAIN_BIN or BIN, with_clock("-10m")  # signatures allow 15 minutes
    site.gateways.append(behind)
    writer = behind.start().client(site.key)

    def is_new():
        writer.put_object(Bucket=bucket, Key="new", Body=b"data")
        modified = s3.head_object(Bucket=bucket, Key="new")["LastModified"]
        return modified.timestamp() > time.time() - 300
    wait_until(is_new, "its first heartbeat has brought the cluster's time")
    behind.terminate()
