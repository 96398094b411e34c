"""S3 notifications arrive, or the operator and the receiver learn that they do not."""

import contextlib
import ipaddress
import itertools
import json
import os
import signal
import socket
import subprocess
import threading
import time

import pytest

from company import Receiver, running_company, unique
from gateways import Gateway
from waiting import wait_until

CHANGES = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        yield made


class Hook(Receiver):
    def subscribe(self, *rules):
        self.site.owner.put_bucket_notification_configuration(
            Bucket=self.bucket, NotificationConfiguration={"QueueConfigurations": [
                {"QueueArn": f"arn:gfs:sqs::{self.name}:webhook", "Events": CHANGES, **rule}
                for rule in rules]})

    def put(self, key, **args):
        self.site.owner.put_object(Bucket=self.bucket, Key=key, **args)

    def info(self):
        return next(one for one in self.site.json("webhook", "ls") if one["name"] == self.name)

    def drain(self):
        wait_until(lambda: self.info()["backlog"] == 0, "all is delivered", 120)
        return self.take(0)

    def index(self, known=()):
        """What a consumer knows that began with these keys."""
        index = dict.fromkeys(known)
        for record in self.drain():
            found = record["s3"]["object"]
            assert "incomplete" not in found
            index[found["key"]] = found.get("size"), f'"{found.get("eTag")}"'
            if "Removed" in record["eventName"]:
                del index[found["key"]]
        return index

    def listing(self):
        pages = self.site.owner.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return {one["Key"]: (one["Size"], one["ETag"])
                for page in pages for one in page.get("Contents", [])}


@contextlib.contextmanager
def subscribed(site, kind=Hook):
    with kind() as made:
        made.site, made.name, made.bucket = site, unique("hook"), unique("bucket")
        made.top = f"/buckets/{made.bucket}"
        site.owner.create_bucket(Bucket=made.bucket)
        made.added = site.ctl("webhook", "add", made.name, made.url)
        made.subscribe({})
        yield made
        site.ctl("webhook", "rm", made.name)
        site.ctl("rm", "-r", "--now", made.top)


@pytest.fixture
def hook(site):
    with subscribed(site) as made:
        yield made


@contextlib.contextmanager
def extra_gateway(site, *options):
    name = unique("s3-")
    credential = site.login(site.token("--role", "gateway"), f"{name}.cred", "--name", name,
                            "--caller-uids", "1-4294967294", "--directory", "/")
    gateway = Gateway(site, name, ["--credential", credential, *options]).start()
    try:
        yield gateway
    finally:
        gateway.kill()


@contextlib.contextmanager
def listening(gateway, key, bucket):
    target = f"/{bucket}?events=s3%3AObjectCreated%3A%2A"
    with contextlib.closing(gateway.connect()) as connection:
        connection.request("GET", target, headers=gateway.sign(key, "GET", target) if key else {})
        response = connection.getresponse()
        assert response.status == 200
        yield (line for line in response if b'"Records":null' not in line)


def brief(records):
    return [f"{one['eventName']} {one['s3']['object']['key']}" for one in records]


def broken_rules(site):
    return [line for line in site.ctl("status").lines if "cannot deliver" in line]


# ---- what a rule covers ----

def test_a_rule_covers_a_directory_that_the_owner_cannot_list(site, hook):
    site.ok("mkdir", f"{hook.top}/private")
    site.ok("chmod", "700", f"{hook.top}/private")
    site.put_bytes(b"1", f"{hook.top}/private/f")
    assert brief(hook.drain()) == ["ObjectCreated:Put private/f"]


def test_a_large_tree_has_an_event_for_each_file(site, hook):
    site.ok("mv", site.large_tree(), f"{hook.top}/a")
    site.ok("mv", f"{hook.top}/a", f"{hook.top}/b")
    listed = hook.listing()
    assert len(listed) == 2200 and hook.index() == listed
    watched = site.ok("watch", "--no-follow", "--from", "oldest", hook.top).lines
    assert sum('"incomplete":true' in line for line in watched) == 3
    assert not any('"type":"file"' in line for line in watched)
    site.ok("rm", "-r", "--now", f"{hook.top}/b")
    assert hook.index(listed) == {}


def test_a_large_tree_without_events_leaves_without_any(site, hook):
    tree = site.large_tree()
    site.ok("policy", "set", tree, "events=off")
    site.ok("mv", tree, f"{hook.top}/quiet")
    site.ok("mv", f"{hook.top}/quiet", tree)
    hook.put("mark")
    assert brief(hook.drain()) == ["ObjectCreated:Put mark"]


def test_a_tree_may_change_while_its_events_wait(site, hook):
    """The first tree fills the backlog, so the walk of the second has yet to begin."""
    site.ok("mv", site.large_tree(), f"{hook.top}/old")
    known = hook.index()
    hook.status, away = 503, unique("/away")
    site.ok("mv", site.large_tree(), f"{hook.top}/first")
    wait_until(lambda: hook.info()["backlog"] >= 2000, "the backlog is full")
    site.ok("mv", f"{hook.top}/old", away)
    site.ok("policy", "set", away, "events=off")
    site.ok("rm", f"{away}/9/1")
    site.ok("mv", f"{away}/9/2", f"{away}/9/3")
    site.ok("mv", f"{away}/8", unique("/further"))
    site.ok("rm", "-r", "--now", f"{away}/7")
    site.ok("rm", "-r", f"{away}/6")
    site.put_bytes(b"replaced", f"{away}/new")
    site.ok("mv", f"{away}/new", f"{away}/5/5")
    site.put_bytes(b"", f"{away}/9/secret")
    site.ok("mv", f"{away}/9/4", f"{away}/9/secret-renamed")
    site.ok("ln", f"{away}/9/5", f"{away}/9/secret-link")
    site.ok("mv", f"{away}/4", f"{away}/9/secret-tree")
    site.ok("rm", f"{away}/9/secret-tree/1")
    hook.put("old/6/5", Body=b"again")
    site.fail_over()
    site.ok("rm", f"{hook.top}/first/9/199")
    hook.status = 200
    wait_until(lambda: hook.info()["backlog"] == 0, "all is delivered", 120)
    assert "secret" not in json.dumps(hook.messages)
    assert hook.index(known) == hook.listing()


@pytest.mark.parametrize("is_large", [False, True])
def test_a_renamed_or_removed_bucket_reports_its_objects(site, hook, is_large):
    if is_large:
        site.ok("mv", site.large_tree(), f"{hook.top}/tree")
    hook.put("d/k")
    keys = sorted(hook.index())
    site.ok("mv", hook.top, f"{hook.top}-new")
    changes = [(one["s3"]["bucket"]["name"], one["eventName"], one["s3"]["object"]["key"])
               for one in hook.drain()]
    assert sorted(changes) == [(hook.bucket, "ObjectRemoved:Delete", key) for key in keys] + [
        (f"{hook.bucket}-new", "ObjectCreated:Put", key) for key in keys]
    site.ok("rm", "-r", "--now", f"{hook.top}-new")
    assert hook.index(keys) == {}


# ---- delivery ----

def test_add_reports_the_answer_to_a_test_event(site, hook):
    assert (hook.added.code, hook.added.err) == (0, "test event: HTTP status 200\n")
    assert [one["Event"] for one in hook.notices] == ["s3:TestEvent"]
    hook.status = 404
    assert site.json("webhook", "add", hook.name, hook.url)["test"] == "HTTP status 404"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        assert "connect" in site.json("webhook", "add", hook.name, url)["test"]


class Endless(Hook):
    """Answers 200, and never ends the body."""

    done = threading.Event()

    def answer(self, request, body):
        super().answer(request, body)
        request.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        self.done.wait()
        raise ConnectionAbortedError

    def handle_error(self, *_):
        pass


def test_the_status_alone_accepts_an_event(site):
    with subscribed(site, Endless) as hook:
        try:
            hook.put("k", Body=b"1")
            hook.put("k", Body=b"22")
            wait_until(lambda: len(hook.messages) >= 2, "two requests", 30)
            assert [one["Records"][0]["s3"]["object"]["size"] for one in hook.messages] == [1, 2]
        finally:
            hook.done.set()


class Choosy(Hook):
    """Refuses the gateway of the default region."""

    def answer(self, request, body):
        return (403, None) if b"us-east-1" in body else super().answer(request, body)


class SerialHook(Hook):
    """It serves one connection at a time, until the gateway closes it."""

    def process_request(self, request, address):
        threading.Thread(target=self.serve_in_turn, args=(request, address), daemon=True).start()

    def serve_in_turn(self, request, address, turn=threading.Lock()):
        with turn:
            self.process_request_thread(request, address)


def test_a_receiver_may_serve_one_connection_at_a_time(site):
    with subscribed(site, SerialHook) as hook:
        for key in "abcdefgh":
            hook.put(key)
        assert hook.index() == hook.listing()


def test_another_gateway_takes_over_from_one_that_keeps_failing(site):
    with subscribed(site, Choosy) as hook, extra_gateway(site, "--region", "other"):
        hook.put("k")
        assert brief(hook.take(1)) == ["ObjectCreated:Put k"]


class Flaky(Hook):
    """Refuses the first attempt at each event."""

    def __init__(self):
        self.refused_at = {}
        super().__init__()

    def answer(self, request, body):
        if b"Records" in body and body not in self.refused_at:
            self.refused_at[body] = time.monotonic()
            return 503, None
        return super().answer(request, body)


def test_pauses_do_not_grow_while_events_are_accepted(site):
    with subscribed(site, Flaky) as hook:
        for _ in range(10):
            hook.put("k")
        hook.take(10)
        pauses = [b - a for a, b in itertools.pairwise(hook.refused_at.values())]
        assert min(pauses[-3:]) < 5


def test_a_refused_event_is_named_and_keeps_its_age(site, hook):
    hook.status = 400
    hook.put("odd")
    wait_until(lambda: hook.info()["lag_s"] >= 3, "it has waited")
    assert f"{hook.top}/odd" in site.ok("webhook", "ls").text
    before = hook.info()["lag_s"]
    site.fail_over()
    assert hook.info()["lag_s"] >= before
    assert f"{hook.top}/odd" in site.ctl("webhook", "skip", hook.name).err
    assert (hook.info()["skipped"], hook.info()["oldest"]) == (f"{hook.top}/odd", "")


class Picky(Hook):
    def answer(self, request, body):
        return (400, None) if b'"size":0' in body else super().answer(request, body)


def test_the_error_of_a_skipped_event_is_not_blamed_on_the_next(site):
    with subscribed(site, Picky) as hook:
        hook.put("k")
        hook.put("k", Body=b"1")
        wait_until(lambda: hook.info()["lag_s"] >= 2, "the pauses are long")
        assert "400" in hook.info()["error"]
        site.ok("webhook", "skip", hook.name)
        assert hook.info()["error"] == ""
        assert "no event waits" in site.fails("webhook", "skip", hook.name).err
        assert hook.take(1)[0]["s3"]["object"]["size"] == 1


@pytest.mark.parametrize("clears", [False, True])
def test_a_receiver_is_told_of_lost_events(site, hook, clears):
    hook.status = 503
    site.ok("set", "watch_memory", "64K")
    site.ok("touch", *(f"{hook.top}/{number:0200}" for number in range(400)))
    wait_until(lambda: hook.info()["lost"] > 0, "events are lost")
    site.ok("unset", "watch_memory")
    if clears:
        site.ok("webhook", "clear", hook.name)
    hook.status = 200
    wait_until(lambda: hook.notices[-1]["Event"] == "gfs:EventsLost", "it is told", 60)


def losses(hook):
    return sum(one["Event"] == "gfs:EventsLost" for one in hook.notices)


@pytest.mark.parametrize("commands", [
    "webhook rm HOOK; touch TOP/k; webhook add HOOK URL",
    "policy set --force TOP events=; touch TOP/k; policy set TOP events=on",
    "mv /buckets /moved; touch /moved/BUCKET/k; mv /moved /buckets"])
def test_a_receiver_is_told_of_changes_that_have_no_events(site, hook, commands):
    for word, text in ("HOOK", hook.name), ("TOP", hook.top), ("BUCKET", hook.bucket):
        commands = commands.replace(word, text)
    for command in commands.replace("URL", hook.url).split(";"):
        assert site.ctl(*command.split()).code == 0
    wait_until(lambda: losses(hook) > 0, "it is told", 60)
    assert hook.info()["lost"] == 0


def test_a_receiver_is_not_told_to_list_for_no_reason(site, hook):
    with subscribed(site) as other:
        site.ok("policy", "set", "--force", other.top, "events=")
        site.ok("policy", "set", other.top, "events=on")
        site.json("webhook", "add", hook.name, hook.url)
        site.fail_over()
        wait_until(lambda: losses(other) > 0, "the other is told", 60)
    hook.put("k")
    assert (len(hook.take(1)), losses(hook)) == (1, 0)


def test_status_reports_each_rule_that_cannot_deliver(site, hook):
    assert broken_rules(site) == []
    hook.status = 503
    hook.put("k")
    assert site.ctl("webhook", "rm", hook.name).err == "waiting events dropped: 1\n"
    site.fail_over()
    assert f"{hook.bucket} needs the webhook {hook.name}" in broken_rules(site)[0]
    site.json("webhook", "add", hook.name, hook.url)
    assert broken_rules(site) == []
    site.ok("policy", "set", "--force", hook.top, "events=")
    assert f"{hook.bucket} needs the policy events=on" in broken_rules(site)[0]
    hook.subscribe()
    assert broken_rules(site) == []


def test_status_reports_rules_behind_a_symbolic_link(site, hook):
    site.ok("mv", "/buckets", "/real")
    site.ok("ln", "-s", "/real", "/buckets")
    found = broken_rules(site)
    site.ok("rm", "/buckets")
    site.ok("mv", "/real", "/buckets")
    assert "without symbolic links" in found[0]


def test_a_change_by_the_master_has_an_address_that_parses(site, hook):
    hook.put("k")
    site.ok("snapshots", "create", hook.top, "s")
    site.owner.delete_object(Bucket=hook.bucket, Key="k")
    site.ok("snapshots", "rollback", hook.top, "s")
    for record in hook.take(3):
        ipaddress.ip_address(record["requestParameters"]["sourceIPAddress"])
    site.ok("snapshots", "remove", hook.top, "s")


def test_a_listener_sees_no_more_than_its_listing(site, hook):
    site.owner.put_bucket_acl(Bucket=hook.bucket, ACL="public-read")
    site.owner.put_bucket_policy(Bucket=hook.bucket, Policy=json.dumps({"Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:ListenBucketNotification",
        "Resource": f"arn:aws:s3:::{hook.bucket}"}], "Version": "2012-10-17"}))
    hook.put("closed/first")
    site.ok("chmod", "700", f"{hook.top}/closed")
    with listening(site.gateway, None, hook.bucket) as lines:
        hook.put("closed/secret")
        hook.put("open")
        assert json.loads(next(lines))["Key"] == f"{hook.bucket}/open"


def test_an_append_is_not_attributed_to_a_chunkserver(site, hook):
    site.ok("touch", f"{hook.top}/log")
    users = {hook.take(1)[0]["userIdentity"]["principalId"]}
    for _ in range(2):
        site.ok("append", f"{hook.top}/log", stdin=b"record")
        users.add(hook.take(1)[0]["userIdentity"]["principalId"])
    assert len(users - {""}) == 1


def test_a_listener_is_told_when_its_gateway_stops(site, hook):
    with extra_gateway(site) as gateway, listening(gateway, site.owner_key, hook.bucket) as lines:
        gateway.proc.terminate()
        assert list(lines) == [b"Events are missing; list the bucket again.\n"]


def test_a_listener_gets_no_events_under_another_name_of_its_bucket(site, hook):
    hook.put("k")
    with listening(site.gateway, site.owner_key, hook.bucket) as lines:
        site.ok("mv", hook.top, f"{hook.top}-old")
        assert not next(lines, b"").startswith(b"{")


def test_a_listener_is_told_when_a_directory_loses_its_events(site, hook):
    site.ok("mkdir", f"{hook.top}/d")
    with listening(site.gateway, site.owner_key, hook.bucket) as lines:
        site.ok("policy", "set", f"{hook.top}/d", "events=off")
        hook.put("k")
        assert next(lines).startswith(b"Events are missing")


# ---- the formats of AWS and MinIO ----

def test_filters_may_be_encoded_or_have_stars(hook):
    cases = [("aws", "prefix", "day%3D1/my+", "day=1/my photo", "day=1/mine"),
             ("aws", "prefix", "c++/100%", "c++/100%", "c++/1"),
             ("minio", "prefix", "a+b", "a+b", "a b"),
             ("minio", "prefix", "users/*/in/", "users/ann/in/a", "x/users/ann/in/a"),
             ("minio", "suffix", "*.jpg", "a.jpg", "a.jpg.txt"),
             ("minio", "suffix", "ab*ba", "xabba", "xaba")]
    hook.subscribe(*({"Id": key, "QueueArn": f"arn:{partition}:sqs::{hook.name}:webhook",
                      "Filter": {"Key": {"FilterRules": [{"Name": name, "Value": value}]}}}
                     for partition, name, value, key, _ in cases))
    for *_, key, other in cases:
        hook.put(other)
        hook.put(key)
    assert [one["s3"]["configurationId"] for one in hook.drain()] == [one[3] for one in cases]


def test_a_rule_for_reads_is_accepted(hook):
    hook.subscribe({"Events": ["s3:ObjectAccessed:*"]}, {"Events": ["s3:ObjectAccessed:Get"]})


def test_events_for_minio_name_the_program_that_made_them(site, hook):
    hook.subscribe({"QueueArn": f"arn:minio:sqs::{hook.name}:webhook"})
    agents = ['MinIO (linux; amd64) mc-mirror:one/"2"', "long" * 100]
    for method, agent in zip(("PUT", "DELETE"), agents):
        target = f"/{hook.bucket}/k"
        with contextlib.closing(site.gateway.connect()) as connection:
            connection.request(method, target, headers={
                **site.gateway.sign(site.owner_key, method, target), "User-Agent": agent})
            assert connection.getresponse().status < 300
    site.put_bytes(b"1", f"{hook.top}/file")
    assert [one["source"]["userAgent"] for one in hook.take(3)] == [agents[0], agents[1][:255], ""]


def test_events_for_minio_have_the_metadata_that_their_reader_may_see(site, hook):
    hook.subscribe({"QueueArn": f"arn:minio:sqs::{hook.name}:webhook"})
    user, _ = site.user()
    site.owner.put_bucket_policy(Bucket=hook.bucket, Policy=json.dumps({"Statement": [{
        "Effect": "Allow", "Principal": {"AWS": [user]}, "Resource": f"arn:aws:s3:::{hook.bucket}",
        "Action": ["s3:ListBucket", "s3:ListenBucketNotification"]}]}))
    key = site.json("s3", "key", "add", user)
    with listening(site.gateway, site.owner_key, hook.bucket) as owner, listening(
            site.gateway, key, hook.bucket) as lister:
        hook.put("k", ContentType="text/x", Metadata={"mm-source": "a"})
        told, listed = [json.loads(next(lines))["Records"][0] for lines in (owner, lister)]
    for record in told, *hook.take(1):
        assert record["s3"]["object"]["contentType"] == "text/x"
        assert record["s3"]["object"]["userMetadata"] == {"content-type": "text/x",
                                                          "X-Amz-Meta-Mm-Source": "a"}
    assert "userMetadata" not in listed["s3"]["object"]


def test_only_an_upload_looks_like_a_copy_by_mc(site, hook):
    hook.subscribe({"QueueArn": f"arn:minio:sqs::{hook.name}:webhook"})
    hook.put("k", Metadata={"Mm-Source-Mtime": "then", "own": "kept"})
    site.ok("mv", f"{hook.top}/k", f"{hook.top}/renamed")
    uploaded, _, renamed = [set(one["s3"]["object"].get("userMetadata", ()))
                            for one in hook.take(3)]
    assert uploaded - renamed == {"X-Amz-Meta-Mm-Source-Mtime"} and "X-Amz-Meta-Own" in renamed


def test_an_event_has_the_metadata_of_its_own_upload(site, hook):
    hook.subscribe({"QueueArn": f"arn:minio:sqs::{hook.name}:webhook"})
    site.ok("policy", "set", hook.top, "trash_s=0")
    hook.status = 503
    with extra_gateway(site) as gateway, listening(gateway, site.owner_key, hook.bucket) as lines:
        gateway.proc.send_signal(signal.SIGSTOP)
        for number in "012":
            hook.put("k", Metadata={"n": number})
        site.owner.delete_object(Bucket=hook.bucket, Key="k")
        gateway.proc.send_signal(signal.SIGCONT)
        heard = [json.loads(next(lines))["Records"][0] for _ in range(3)]
        gateway.proc.terminate()  # it may be the one that delivers
        gateway.proc.wait()
    hook.status = 200
    for records in heard, hook.take(4)[:3]:
        assert [one["s3"]["object"].get("userMetadata") for one in records] == [
            {"X-Amz-Meta-N": number} for number in "012"]


def test_a_listener_gets_no_digest_of_a_file_that_it_cannot_read(site, hook):
    hook.subscribe({})
    hook.put("k")
    site.ok("chown", "boss", f"{hook.top}/k")
    site.ok("chmod", "600", f"{hook.top}/k")
    with listening(site.gateway, site.owner_key, hook.bucket) as lines:
        site.ok("mv", f"{hook.top}/k", f"{hook.top}/moved")
        line = next(one for one in lines if b'"moved"' in one)
    assert json.loads(line)["Records"][0]["s3"]["object"]["eTag"] == ""


@pytest.mark.parametrize("closed", ["d/k", "d"])
def test_an_event_has_no_metadata_that_its_reader_could_not_read(site, hook, closed):
    """Not even once a readable object has taken the key."""
    away = unique("/away")
    hook.put("d/k", Metadata={"n": "secret"})
    site.ok("mv", f"{hook.top}/d", away)
    site.ok("chown", "boss", away + closed[1:])
    site.ok("chmod", "700", away + closed[1:])
    hook.drain()
    hook.subscribe({"QueueArn": f"arn:minio:sqs::{hook.name}:webhook"})
    with listening(site.gateway, site.owner_key, hook.bucket) as lines:
        site.ok("mv", away, f"{hook.top}/d")
        site.ok("rm", "-r", "--now", f"{hook.top}/d")
        hook.put("d/k", Metadata={"n": "open"})
        heard = list(itertools.takewhile(lambda line: b'"open"' not in line, lines))
    told = json.dumps(hook.drain())
    assert '"open"' in told and "secret" not in told + str(heard)


@pytest.mark.parametrize("versioning", [False, True])
def test_expiry_has_events_of_its_own_for_rules_that_ask(site, hook, versioning):
    at = {"Bucket": hook.bucket}
    if versioning:
        site.owner.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    for key in "asks", "asks-deleted", "other":
        hook.put(key)
    hook.drain()
    hook.subscribe({}, {"Events": ["s3:LifecycleExpiration:*"],
                        "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": "asks"}]}}})
    site.owner.delete_object(**at, Key="asks-deleted")
    site.owner.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": [
        {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]})
    name = "DeleteMarkerCreated" if versioning else "Delete"
    with extra_gateway(site, "--lifecycle-interval-ms", "100", "--lifecycle-day-ms", "1"):
        wait_until(lambda: hook.listing() == {}, "they have expired")
        assert {f"LifecycleExpiration:{name} asks", f"ObjectRemoved:{name} other",
                f"ObjectRemoved:{name} asks-deleted"} <= set(brief(hook.drain()))


@pytest.mark.fuse
@pytest.mark.skipif(os.geteuid() != 0, reason="it acts as other users")
def test_an_event_from_a_shared_mount_names_its_user(site, hook):
    name, _ = site.user("--uid", 4242)
    site.ok("chmod", "777", hook.top)
    for uid in 4242, 4243:
        subprocess.run(["touch", str(uid)], cwd=site.files(hook.top), user=uid, group=uid,
                       extra_groups=[], check=True)
    assert {one["userIdentity"]["principalId"] for one in hook.take(2)} == {name, "4243"}
