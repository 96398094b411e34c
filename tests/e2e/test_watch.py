"""Events about files: gfsctl watch, and S3 notifications for webhooks and listeners."""

import json
import os
import sys
from pathlib import Path

import pytest

from company import Receiver, code_of, running_company, unique
from waiting import wait_until

pytestmark = pytest.mark.fuse
ALL = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectTagging:*"]


@pytest.fixture(scope="module")
def site():
    with running_company(3) as made:
        yield made


class Tree:
    def __init__(self, site):
        self.site, self.top, self.cursor = site, unique("/tree"), "oldest"
        site.ok("mkdir", self.top)
        site.ok("policy", "set", self.top, "events=on")
        self.read()

    def read(self, user="boss.cred"):
        done = self.site.run_as(user, "watch", "--no-follow", "--from", self.cursor, self.top)
        assert done.code == 0, done
        self.events = [json.loads(line) for line in done.lines]
        self.cursor = self.events[-1]["cursor"] if self.events else self.cursor
        return [f"{one['event']} {one['path'][len(self.top) + 1:]}" for one in self.events]

    def expect(self, *wanted):
        seen = []
        wait_until(lambda: seen.extend(self.read()) or len(seen) >= len(wanted), str(wanted))
        assert seen == list(wanted)


@pytest.fixture
def tree(site):
    return Tree(site)


@pytest.fixture
def hook(site):
    with Receiver() as made:
        made.name, made.bucket = unique("hook"), site.bucket()
        [made.arn] = site.ok("webhook", "add", made.name, made.url, "--token-file", "-",
                             stdin=b"secret\n").lines
        subscribe(site, made)
        yield made
        site.ok("webhook", "rm", made.name)


def subscribe(site, hook, **more):
    site.owner.put_bucket_notification_configuration(Bucket=hook.bucket, NotificationConfiguration={
        "QueueConfigurations": [{"Id": "rule", "QueueArn": hook.arn, "Events": ALL, **more}]})


def brief(records):
    return [f"{one['eventName']} {one['s3']['object']['key']}" for one in records]


def test_each_change_of_gfsctl_has_one_event(site, tree):
    top = tree.top
    site.ok("policy", "set", top, "trash_s=1d")
    site.ok("snapshots", "create", top)
    site.ok("mkdir", f"{top}/d")
    site.put_bytes(b"data", f'{top}/d/a "é"')
    tree.expect("created d", 'created d/a "é"')
    assert (tree.events[-1]["size"], tree.events[-1]["user"]) == (4, "boss")
    site.ok("mv", f'{top}/d/a "é"', f"{top}/d/f")
    site.fails("mkdir", f"{top}/d")
    site.put_bytes(b"elsewhere", unique("/file"))
    site.ok("chmod", "600", f"{top}/d/f")
    site.ok("rm", f"{top}/d/f")
    site.ok("undelete", f"{top}/d/f")
    tree.expect('moved_from d/a "é"', "moved_to d/f", "attributes d/f", "removed d/f",
                "created d/f")
    site.ok("truncate", 0, f"{top}/d/f")
    tree.expect("modified d/f")
    site.ok("append", f"{top}/d/f", stdin=b"more")
    tree.expect("modified d/f")
    site.ok("snapshot", f"{top}/d", f"{top}/e")
    tree.expect("created e", "created e/f")
    site.ok("rm", "-r", f"{top}/d")
    assert sorted(tree.read()) == ["removed d", "removed d/f"]


def test_a_file_of_a_mount_is_created_at_its_last_close_also_across_a_failover(site, tree):
    path = site.files(tree.top) / "f"
    with open(path, "wb", buffering=0) as first:
        with open(path, "ab") as second:
            second.write(b"1")
        first.write(b"123")
        os.fsync(first.fileno())
        site.fail_over()
        first.write(b"45")
        assert tree.read() == []
    tree.expect("created f")
    assert tree.events[-1]["size"] == 5
    path.read_bytes()
    path.write_bytes(b"new")
    tree.expect("modified f")


def test_a_new_leader_knows_who_wrote_an_open_file(site, tree):
    with open(site.files(tree.top) / "f", "wb", buffering=0) as file:
        file.write(b"1")
        os.fsync(file.fileno())
        site.fail_over()
    tree.expect("created f")
    assert tree.events[-1]["user"] == "root"


def test_a_reader_sees_only_what_it_could_list(site, tree):
    user, _ = site.user()
    site.ok("mkdir", f"{tree.top}/private")
    site.ok("chmod", "711", f"{tree.top}/private")
    site.put_bytes(b"", f"{tree.top}/private/secret")
    site.ok("rm", "-r", f"{tree.top}/private")
    assert tree.read(user) == ["created private", "attributes private", "removed private"]
    site.ok("chmod", "700", tree.top)
    assert "denied" in site.run_as(user, "watch", "--no-follow", tree.top).err


def test_a_cursor_can_be_taken_before_a_listing(site, tree):
    site.ok("mkdir", f"{tree.top}/before")
    [tree.cursor] = site.ok("watch", "--print-cursor", tree.top).lines
    site.ok("mkdir", f"{tree.top}/after")
    assert tree.read() == ["created after"]
    assert site.ctl("watch", "--print-cursor", "--from", "oldest", tree.top).code == 2


def test_a_gap_is_an_error(site, tree):
    site.ok("mkdir", f"{tree.top}/a")
    tree.expect("created a")
    site.ok("mkdir", f"{tree.top}/b")
    site.ok("set", "watch_keep_s", 1)
    wait_until(lambda: "list the directory again" in site.ctl(
        "watch", "--no-follow", "--from", tree.cursor, tree.top).err, "the event has expired")
    site.ok("unset", "watch_keep_s")
    assert "events=on" in site.fails("watch", "/").err
    assert site.ctl("watch", "--from", "soon", tree.top).code == 2


def test_python_follows_and_resumes(site, tree):
    sys.path.insert(0, str(Path(__file__).parents[2] / "python"))
    import gfs
    with gfs.Client(site.master.addr, credential=site.admin) as client:
        with client.watch(tree.top) as watch:
            site.ok("mkdir", f"{tree.top}/a", f"{tree.top}/b")
            change = next(watch)
        assert (change.kind.name, change.path) == ("CREATED", f"{tree.top}/a")
        with client.watch(tree.top, change.cursor, follow=False) as watch:
            assert [one.path for one in watch] == [f"{tree.top}/b"]


def test_notifications_come_from_every_interface(site, hook):
    s3, at = site.owner, {"Bucket": hook.bucket}
    etag = s3.put_object(**at, Key="a b/é+", Body=b"abc")["ETag"]
    s3.copy_object(**at, Key="c", CopySource=f"{hook.bucket}/k")
    s3.put_object_tagging(**at, Key="c", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    upload = {**at, "Key": "m", "UploadId": s3.create_multipart_upload(**at, Key="m")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    s3.put_object(**at, Key="k", Body=b"again")
    s3.delete_object(**at, Key="a b/é+")
    site.ok("mv", f"/buckets/{hook.bucket}/c", f"/buckets/{hook.bucket}/d")
    site.files(f"/buckets/{hook.bucket}/file").write_bytes(b"12345")
    records = hook.take(9)
    assert brief(records) == [
        "ObjectCreated:Put a+b/%C3%A9%2B", "ObjectCreated:Copy c", "ObjectTagging:Put c",
        "ObjectCreated:CompleteMultipartUpload m", "ObjectCreated:Put k",
        "ObjectRemoved:Delete a+b/%C3%A9%2B", "ObjectRemoved:Delete c", "ObjectCreated:Put d",
        "ObjectCreated:Put file"]
    assert [f'"{one["s3"]["object"]["eTag"]}"' for one in (records[0], records[-1])] == [
        etag, s3.head_object(**at, Key="file")["ETag"]]
    assert records[0]["userIdentity"] == {"principalId": "owner"}
    assert set(hook.requests) == {("/", "Bearer secret")}


def test_events_name_their_versions(site, hook):
    s3, at = site.owner, {"Bucket": hook.bucket, "Key": "v"}
    s3.put_bucket_versioning(Bucket=hook.bucket, VersioningConfiguration={"Status": "Enabled"})
    ids = [s3.put_object(**at)["VersionId"], s3.put_object(**at)["VersionId"],
           s3.delete_object(**at)["VersionId"]]
    for version in reversed(ids):
        s3.delete_object(**at, VersionId=version)
    records = hook.take(6)
    assert brief(records) == ["ObjectCreated:Put v"] * 2 + [
        "ObjectRemoved:DeleteMarkerCreated v"] + ["ObjectRemoved:Delete v"] * 3
    assert [one["s3"]["object"]["versionId"] for one in records] == ids + ids[::-1]


def test_rules_filter_and_are_checked(site, hook):
    rules = [{"Name": "prefix", "Value": "in/"}, {"Name": "suffix", "Value": ".jpg"}]
    subscribe(site, hook, Filter={"Key": {"FilterRules": rules}})
    for bad in ({"QueueArn": "arn:gfs:sqs::none:webhook"}, {"QueueArn": hook.url},
                {"Events": ["s3:Nothing"]}, {"Filter": {"Key": {"FilterRules": rules[:1] * 2}}}):
        assert code_of(subscribe, site=site, hook=hook, **bad) == "InvalidArgument"
    [stored] = site.owner.get_bucket_notification_configuration(
        Bucket=hook.bucket)["QueueConfigurations"]
    assert [one["Value"] for one in stored["Filter"]["Key"]["FilterRules"]] == ["in/", ".jpg"]
    for key in "a.jpg", "in/a.png", "in/a.jpg":
        site.owner.put_object(Bucket=hook.bucket, Key=key)
    assert brief(hook.take(1)) == ["ObjectCreated:Put in/a.jpg"]
    for change in "events=off", "events=":
        assert "would stop" in site.fails("policy", "set", f"/buckets/{hook.bucket}", change).err
    user, other = site.user()
    assert site.run_as(user, "webhook", "add", "mine", hook.url).code == 1
    assert "http" in site.fails("webhook", "add", "mine", "file:///dev/null").err
    assert code_of(other.get_bucket_notification_configuration,
                   Bucket=hook.bucket) == "AccessDenied"


def test_a_large_tree_passes_the_filters_that_its_files_might(site, hook):
    subscribe(site, hook, Filter={"Key": {"FilterRules": [{"Name": "prefix", "Value": "in/1"},
                                                          {"Name": "suffix", "Value": "0"}]}})
    site.ok("mv", site.large_tree(), f"/buckets/{hook.bucket}/out")
    site.ok("mv", f"/buckets/{hook.bucket}/out", f"/buckets/{hook.bucket}/in")
    assert sorted(brief(hook.take(40))) == sorted(
        f"ObjectCreated:Put in/{folder}/{name}" for folder in (1, 10) for name in range(0, 200, 10))


def test_a_rollback_reports_no_delete_marker(site, hook):
    top = f"/buckets/{hook.bucket}"
    site.owner.put_bucket_versioning(Bucket=hook.bucket,
                                     VersioningConfiguration={"Status": "Enabled"})
    site.ok("snapshots", "create", top, "old")
    site.owner.put_object(Bucket=hook.bucket, Key="new")
    site.ok("snapshots", "rollback", top, "old")
    assert brief(hook.take(2)) == ["ObjectCreated:Put new", "ObjectRemoved:Delete new"]


def test_a_backlog_survives_the_leader_and_the_gateway_and_keeps_its_order(site, hook):
    hook.status = 307
    for size in range(40):
        site.owner.put_object(Bucket=hook.bucket, Key=str(size % 4), Body=b"x" * size)
    wait_until(lambda: "307" in site.json("webhook", "ls")[0]["error"], "the error shows")
    assert site.json("webhook", "ls")[0]["backlog"] == 40
    site.gateway.kill()
    site.fail_over()
    hook.status = 200
    site.gateway.start()
    wait_until(lambda: site.json("webhook", "ls")[0]["backlog"] == 0, "it is delivered", 60)
    sizes = [one["Records"][0]["s3"]["object"]["size"] for one in hook.messages]
    assert sorted(sizes, key=lambda size: size % 4) == sorted(range(40), key=lambda size: size % 4)
    assert {path for path, _ in hook.requests} == {"/"}


def test_an_overflow_is_reported(site, hook):
    hook.status = 503
    site.ok("set", "watch_memory", "64K")
    site.ok("touch", *(f"/buckets/{hook.bucket}/{number:0200}" for number in range(400)))
    wait_until(lambda: "lost events" in site.ctl("status").text, "status reports it")
    site.ok("unset", "watch_memory")
    wait_until(lambda: sum(site.json("webhook", "ls")[0][key] for key in ("lost", "backlog"))
               == 400, "each event is counted")
    site.ok("webhook", "clear", hook.name)
    assert "lost events" not in site.ctl("status").text


def test_a_listener_gets_events_until_its_key_is_removed(site):
    bucket, key = site.bucket(), site.json("s3", "key", "add", "owner")
    target = f"/{bucket}?events=s3%3AObjectCreated%3A%2A&prefix=a"
    stranger = site.json("s3", "key", "add", site.user()[0])
    assert site.gateway.send(stranger, "GET", target)[0] == 403
    connection = site.gateway.connect()
    connection.request("GET", target, headers=site.gateway.sign(key, "GET", target))
    lines = (json.loads(line) for line in connection.getresponse() if b"eventName" in line)
    for name in "b", "a":
        site.owner.put_object(Bucket=bucket, Key=name)
    assert brief(next(lines)["Records"]) == ["s3:ObjectCreated:Put a"]
    site.ok("s3", "key", "rm", key["access_key"])
    assert list(lines) == []
    connection.close()
