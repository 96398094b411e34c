"""An index that is built from events ends with what its consumer could list."""

import json
import os
import shutil
import subprocess

import pytest

from cluster import PLAIN_BIN
from company import Company, Receiver, running_company, unique
from daemon import BIN, with_clock
from indexes import WatchIndex, webhook_index
from pairs import Pair, two_sides
from waiting import wait_until

pytestmark = pytest.mark.fuse


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        made.reader, _ = made.user("--uid", 2500, "--gids", 2500)
        yield made


def watch(site, top, cursor):
    done = site.run_as(site.reader, "watch", "--no-follow", "--from", cursor, top)
    assert done.code == 0, done
    return done.lines


def listing(site, top):
    found = site.run_as(site.reader, "--json", "find", "--type", "f", top).text
    return {one["path"]: (one["size"], None) for one in json.loads(found or "[]")}


class Tree(WatchIndex):
    """TOP/in has events, and an ordinary user follows them. Commands say @ for TOP."""

    def __init__(self, site):
        self.site, self.top = site, unique("/tree")
        self.watched = f"{self.top}/in"
        super().__init__(lambda cursor: watch(site, self.watched, cursor),
                         lambda path: listing(site, path))
        self.run("mkdir -p @/in; policy set @/in events=on; mkdir @/in/d; touch @/in/d/first")
        self.check()
        self.listings = 0  # the oldest events may be about the root

    def run(self, commands):
        for command in commands.split(";"):
            self.site.ok(*command.replace("@", self.top).split(), stdin=b"data")

    def check(self):
        def sizes(files):
            return {path: size for path, (size, _) in files.items()}
        wanted = sizes(listing(self.site, self.watched))
        wait_until(lambda: sizes(self.update()) == wanted, f"the index is {wanted}")


@pytest.fixture
def tree(site):
    return Tree(site)


class Bucket:
    def __init__(self, site, receiver):
        self.s3, self.receiver, self.name = site.owner, receiver, unique("bucket")
        self.top = f"/buckets/{self.name}"
        [arn] = site.ok("webhook", "add", self.name, receiver.url).lines
        self.s3.create_bucket(Bucket=self.name)
        rule = {"QueueArn": arn, "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
        self.s3.put_bucket_notification_configuration(
            Bucket=self.name, NotificationConfiguration={"QueueConfigurations": [rule]})

    def put(self, key, body=b"data"):
        self.s3.put_object(Bucket=self.name, Key=key, Body=body)

    def check(self):
        wanted = {one["Key"]: (one["Size"], one["ETag"].strip('"'))
                  for one in self.s3.list_objects_v2(Bucket=self.name).get("Contents", [])}
        wait_until(lambda: webhook_index(self.receiver.messages, self.name) == wanted, str(wanted))


def is_told(receiver):
    return any(one["Event"] == "gfs:EventsLost" for one in receiver.notices)


@pytest.fixture
def bucket(site):
    with Receiver() as receiver:
        made = Bucket(site, receiver)
        yield made
        site.ok("webhook", "rm", made.name)


@pytest.fixture
def small_log(site):
    """Its function makes enough events in another directory to fill the log."""
    def flood():
        top = unique("/busy")
        site.ok("mkdir", top)
        site.ok("policy", "set", top, "events=on")
        site.ok("mkdir", f"{top}/first")
        cursor = json.loads(watch(site, top, "oldest")[0])["cursor"]
        site.ok("mkdir", *(f"{top}/{number:0200}" for number in range(400)))
        wait_until(lambda: "list the directory again" in site.ctl(
            "watch", "--no-follow", "--from", cursor, top).err, "the log has overflowed")

    site.ok("set", "watch_memory", "64K")
    yield flood
    site.ok("unset", "watch_memory")


# The index is checked after each step.
HISTORIES = {
    "chmod": ["chmod 700 @/in/d", "put - @/in/d/f", "chmod 755 @/in/d"],
    "chown": ["chmod 750 @/in/d", "chown 2500 @/in/d", "chown 0 @/in/d", "chown :2500 @/in/d"],
    "acl": ["setfacl u:2500:x @/in/d", "put - @/in/d/f", "setfacl u:2500:rx @/in/d"],
    "recursive": ["mkdir -p @/in/d/e/f; put - @/in/d/e/f/g", "chmod -R 700 @/in/d",
                  "chmod -R 755 @/in/d"],
    "emptied and closed": ["rm @/in/d/first; chmod 700 @/in/d"],
    "replaced by a closed one": ["mv @/in/d @/out; mkdir @/in/d; chmod 700 @/in/d"],
    "top was closed": ["chmod 700 @/in; put - @/in/f; rm @/in/d/first; chmod 755 @/in"],
    "parent was closed": ["chmod 700 @; put - @/in/f; rm @/in/d/first; chmod 755 @"],
    "parent is replaced": ["mkdir -p @.new/in; put - @.new/in/f; policy set @.new/in events=on;"
                           "mv @ @.old; mv @.new @"],
    "top is replaced": ["rm -r @/in; mkdir @/in; put - @/in/f; policy set @/in events=on"],
    "events were off": ["policy set @/in/d events=off", "put - @/in/d/f; rm @/in/d/first;"
                        "policy set @/in/d events="],
    "top was off": ["policy set @/in events=off; put - @/in/f; policy set @/in events=on"],
    "on below off": ["mkdir -p @/in/d/off/on; policy set @/in/d/off events=off;"
                     "policy set @/in/d/off/on events=on; put - @/in/d/off/on/f",
                     "mv @/in/d @/in/e", "mv @/in/e/off @/in/off", "rm -r @/in/off"],
    "closed and renamed": ["put - @/in/d/f; rm @/in/d/first; chmod 700 @/in/d; mv @/in/d @/in/e"],
    "links": ["ln @/in/d/first @/link; ln @/link @/in/second", "append @/link",
              "rm @/in/d/first; truncate 1 @/in/second"],
    "rollback of a link": ["put - @/in/a; ln @/in/a @/in/b; snapshots create @/in s",
                           "rm @/in/a; truncate 1 @/in/b", "snapshots rollback @/in s"],
    "rollback of a mode": ["snapshots create @/in s; chmod 700 @/in/d",
                           "snapshots rollback --force @/in s"],
}


@pytest.mark.parametrize("name", HISTORIES)
def test_a_reader_follows(tree, name):
    for step in HISTORIES[name]:
        tree.run(step)
        tree.check()


def test_only_a_reader_whose_view_changes_lists_again(tree):
    tree.run("chmod 775 @/in/d; chmod 775 @/in; chmod 711 @; chown 7 @/in/d; put - @/in/f")
    tree.check()
    assert tree.listings == 0


@pytest.mark.parametrize("closed", ["@", "@/in", "@/in/d"])
def test_names_from_a_private_time_stay_hidden(site, tree, closed):
    tree.run(f"chmod 700 {closed}; touch @/in/d/secret; rm @/in/d/secret; chmod 755 {closed}")
    assert "secret" not in "".join(watch(site, tree.watched, "oldest"))


@pytest.mark.parametrize("then", ["", "; mv @/in/d @/in/e", "; mv @/in/d @/out; mkdir @/in/d"])
def test_closing_a_directory_hides_its_earlier_names(site, tree, then):
    tree.run("chmod 700 @/in/d" + then)
    assert "first" not in "".join(watch(site, tree.watched, "oldest"))


def test_a_file_that_is_linked_while_it_is_written_is_announced(site, tree):
    top = site.files(tree.watched)
    with open(top / "new", "wb", buffering=0) as file:
        file.write(b"data")
        os.fsync(file.fileno())
        os.link(top / "new", top / "final")
        os.unlink(top / "new")
    tree.check()


def test_each_of_many_names_follows_its_file(site, tree):
    top = site.files(tree.watched)
    for number in range(300):
        os.link(top / "d/first", top / str(number))
    tree.run("truncate 5 @/in/0")
    tree.check()


@pytest.mark.parametrize("versioning", [None, "Enabled"])
def test_a_new_mtime_announces_the_new_etag(site, bucket, versioning):
    if versioning:
        bucket.s3.put_bucket_versioning(Bucket=bucket.name,
                                        VersioningConfiguration={"Status": versioning})
    bucket.put("k")
    for times in None, (5, 5):
        os.utime(site.files(bucket.top) / "k", times)
        bucket.check()


@pytest.mark.parametrize("changes", [False, True])
def test_a_rollback_announces_a_key_that_became_a_folder(site, bucket, changes):
    bucket.put("logs")
    site.ok("snapshots", "create", bucket.top, "s")
    bucket.put("logs/today")
    if changes:
        site.ok("truncate", 1, f"{bucket.top}/.s3f-logs")
    bucket.check()
    site.ok("snapshots", "rollback", bucket.top, "s")
    bucket.put("end")
    bucket.check()


def test_a_key_with_two_files_follows_the_one_that_it_shows(site, bucket):
    bucket.put("k")
    bucket.put("k/inside")
    bucket.s3.delete_object(Bucket=bucket.name, Key="k/inside")
    site.put_bytes(b"plain", f"{bucket.top}/k")
    for command in ["truncate", 1, f"{bucket.top}/.s3f-k"], ["rm", f"{bucket.top}/k"]:
        site.ok(*command)
        bucket.put(unique("mark"))
        bucket.check()


@pytest.mark.parametrize("prefix", [".s3f-", ".s3d-", ".s3p-"])
def test_a_key_may_look_like_the_stored_name_of_another(site, bucket, prefix):
    site.ok("touch", f"{bucket.top}/{prefix}k")
    for key in "logs/x", "logs", f"{prefix}logs", f"{prefix}k":
        bucket.put(key)
    bucket.check()
    bucket.s3.delete_object(Bucket=bucket.name, Key="logs")
    bucket.check()


@pytest.mark.parametrize("way", ["delete", "rollback"])
def test_objects_appear_when_the_directory_that_hid_them_goes(site, bucket, way):
    latest = f"{bucket.top}/latest"
    bucket.put("latest/b")
    site.ok("snapshots", "create", bucket.top, "before")
    site.ok("mv", latest, f"{bucket.top}/v1")
    site.ok("ln", "-s", "v1", latest)
    bucket.put("latest/b" if way == "rollback" else "latest/a", b"escaped")
    if way == "rollback":
        site.ok("snapshots", "rollback", bucket.top, "before")
    else:
        site.ok("rm", latest)
        site.ok("mv", f"{bucket.top}/v1", latest)
        bucket.s3.delete_object(Bucket=bucket.name, Key="latest/a")
    bucket.check()


@pytest.mark.parametrize("change", ["group join GROUP USER", "group leave OLD USER",
                                    "ln -s @/other @/new; mv @/new @/link"])
def test_a_running_watch_hears_that_its_view_has_changed(site, tree, change):
    name, _ = site.user()
    change = change.replace("USER", name).replace("GROUP", f"{name}-a").replace("OLD", f"{name}-b")
    tree.run(f"group add {name}-a; group add {name}-b; group join {name}-b {name};"
             "mkdir @/other; policy set @/other events=on; ln -s @/in @/link")
    with site.popen("--credential", site.path(name), "watch", "--from", "oldest",
                    f"{tree.top}/link", stdout=subprocess.PIPE) as watcher:
        try:
            events = map(json.loads, watcher.stdout)
            tree.run("mkdir @/in/before")
            assert any(one["path"].endswith("/before") for one in events)
            tree.run(f"{change}; mkdir {'@/other' if 'link' in change else '@/in'}/after")
            seen = next(events), next(events)
            assert {one.get("incomplete") or one["path"][-5:] for one in seen} == {True, "after"}
        finally:
            watcher.kill()


@pytest.mark.parametrize("first", ["rm -r", "stat"])
def test_versions_of_a_private_directory_stay_hidden(site, bucket, first):
    at = {"Bucket": bucket.name, "Key": "closed/secret"}
    bucket.s3.put_bucket_versioning(Bucket=bucket.name,
                                    VersioningConfiguration={"Status": "Enabled"})
    bucket.put("closed/first")
    site.ok("chmod", "700", f"{bucket.top}/closed")
    site.ok("chmod", "755", bucket.top)
    version = bucket.s3.put_object(**at)["VersionId"]
    for key in "open/k", "closed/first":
        bucket.put(key)
        bucket.s3.delete_object(Bucket=bucket.name, Key=key)
    site.ok(*first.split(), f"{bucket.top}/closed")
    bucket.s3.delete_object(**at, VersionId=version)
    events = map(json.loads, watch(site, bucket.top, "oldest"))
    seen = [(one["event"], one["path"]) for one in events]
    assert "secret" not in str(seen) and ("delete_marker", f"{bucket.top}/open/k") in seen


@pytest.mark.parametrize("count", [300, 2001])
def test_a_webhook_hears_of_many_names_or_is_told(site, bucket, count):
    top = site.files(bucket.top)
    bucket.put("k")
    for number in range(count):
        os.link(top / "k", top / str(number))
    site.ok("truncate", "1", f"{bucket.top}/k")
    if count < 1000:
        bucket.check()
    wait_until(lambda: is_told(bucket.receiver) == (count > 2000), "it is told", 60)


def test_many_names_without_events_concern_no_reader(site, tree):
    top = site.files(tree.top)
    tree.run("touch @/file")
    for number in range(2001):
        os.link(top / "file", top / str(number))
    tree.run("chmod 600 @/file; touch @/in/last")
    tree.check()
    assert tree.listings == 0


def test_only_a_reader_of_the_file_gets_its_etag(site, tree):
    tree.run("put - @/in/open; put - @/in/closed; chmod 600 @/in/closed")
    tree.check()
    assert [bool(tree.files[f"{tree.watched}/{name}"][1]) for name in ("open", "closed")] == [
        True, False]


@pytest.mark.parametrize("then", ["mv @/in/f @/private/f; chmod 644 @/private/f",
                                  "truncate 0 @/in/f; chmod 644 @/in/f"])
def test_an_old_event_has_no_etag_of_what_its_reader_never_could_read(site, tree, then):
    tree.run("mkdir @/private; chmod 700 @/private; put - @/private/f; chmod 600 @/private/f")
    tree.run(f"mv @/private/f @/in/f; {then}")
    [first, *_] = (one for one in map(json.loads, watch(site, tree.watched, "oldest"))
                   if one["path"].endswith("/in/f"))
    assert first["size"] == 4 and not first.get("etag")


def test_the_last_event_of_a_copy_names_its_version(site, bucket):
    bucket.s3.put_bucket_versioning(Bucket=bucket.name,
                                    VersioningConfiguration={"Status": "Enabled"})
    bucket.put("d/k")
    site.ok("truncate", "3", f"{bucket.top}/d/k")
    site.ok("cp", "-r", f"{bucket.top}/d", f"{bucket.top}/copy")
    version = bucket.s3.head_object(Bucket=bucket.name, Key="copy/k")["VersionId"]

    def last_version():
        """Events are in order only for each key."""
        objects = [record["s3"]["object"] for message in list(bucket.receiver.messages)
                   for record in message["Records"]]
        return [one.get("versionId") for one in objects if one["key"] == "copy/k"][-1:]
    wait_until(lambda: last_version() == [version], "it is announced")


def test_a_file_with_a_long_path_is_announced(site, bucket):
    folder = bucket.top + f"/{'d' * 250}" * 6
    site.ok("mkdir", "-p", folder)
    site.ok("touch", f"{folder}/f")
    bucket.check()


def test_other_directories_do_not_evict_a_backlog(site, bucket, small_log):
    bucket.receiver.status = 503
    for key in "a", "b":
        bucket.put(key)
        small_log()
    site.fail_over()
    bucket.receiver.status = 200
    bucket.check()
    assert site.json("webhook", "ls")[0]["lost"] == 0


def test_other_directories_do_not_end_the_cursor_of_a_quiet_one(site, tree, small_log):
    small_log()
    site.fail_over()
    tree.run("put - @/in/f")
    tree.check()
    tree.run("put - @/in/d/missed")
    small_log()
    assert "list the directory again" in site.ctl(
        "watch", "--no-follow", "--from", tree.cursor, tree.watched).err


@pytest.mark.parametrize("clock", ["+0", "+60"])
def test_numbers_rise_across_switches_and_cursors_stay_valid(clock):
    def events(side, cursor="oldest"):
        lines = side.ok("watch", "--no-follow", "--from", cursor, pair.top).lines
        return {one["path"]: one["cursor"] for one in map(json.loads, lines)}

    with two_sides(kind=Company) as sides:
        pair, cursors = Pair(sides), []
        pair.a.masters[0].bin, pair.a.masters[0].env = PLAIN_BIN or BIN, with_clock(clock)
        pair.a.fail_over()
        for side in sides:
            side.ok("policy", "set", "/", "events=on")
        pair.start()
        for name in "abc":
            if cursors:
                pair.sync().switch(is_planned=True)
            pair.a.ok("mkdir", pair / name)
            cursors.append(events(pair.a)[pair / name])
        assert cursors == sorted(cursors)
        pair.a.fail_over()
        assert {pair / "b", pair / "c"} <= set(events(pair.a, cursors[0]))
        assert "another cluster" in pair.a.fails(
            "watch", "--no-follow", "--from", cursors[1], pair.top).err


@pytest.mark.parametrize("is_planned", [True, False])
def test_a_forced_promotion_tells_a_receiver_to_list_again(is_planned):
    with two_sides(kind=Company) as sides, Receiver() as receiver:
        for side in sides:
            side.open_buckets()
        pair = Pair(sides, "/buckets")
        bucket = Bucket(pair.a, receiver)
        pair.b.ok("webhook", "add", bucket.name, receiver.url)
        pair.start("--force").switch(is_planned)
        pair.a.ok("touch", f"{bucket.top}/k")
        receiver.take(1)
        assert is_told(receiver) != is_planned
        pair.end()


def test_a_promotion_while_the_primary_is_silent_tells_a_receiver_to_list_again():
    with two_sides(kind=Company) as sides, Receiver() as receiver:
        for side in sides:
            side.open_buckets()
        pair = Pair(sides, "/buckets")
        bucket = Bucket(pair.a, receiver)
        pair.b.ok("webhook", "add", bucket.name, receiver.url)
        pair.start("--force").a.masters[0].kill()
        pair.b.ok("--timeout", 2, "replication", "promote", pair.top)
        wait_until(lambda: is_told(receiver), "the receiver is told")


def test_a_switch_announces_a_file_that_is_still_open():
    with two_sides(kind=Company) as sides, Receiver() as receiver:
        for side in sides:
            side.open_buckets()
        pair = Pair(sides, "/buckets")
        bucket = Bucket(pair.a, receiver)
        pair.start("--force")
        with open(pair.a.files(bucket.top) / "log", "wb", buffering=0) as log:
            log.write(b"line")
            os.fsync(log.fileno())
            pair.switch(is_planned=True)
            assert receiver.take(1)[0]["s3"]["object"]["size"] == 4
        pair.end()


def test_a_restore_tells_a_receiver_to_list_again(tmp_path):
    with running_company() as site, Receiver() as receiver:
        bucket = Bucket(site, receiver)
        site.ok("backup", tmp_path)
        bucket.put("k")
        receiver.take(1)
        assert not is_told(receiver)
        [master] = site.masters
        master.kill()
        shutil.rmtree(master.data)
        args, master.args = master.args, [*master.args, "--restore", tmp_path]
        assert master.spawn().proc.wait(60) == 0, master.log()
        master.args = args
        master.start()
        wait_until(lambda: is_told(receiver), "it is told", 60)


def test_a_directory_that_an_escaped_one_hides_has_no_objects(site, bucket):
    site.ok("ln", "-s", "nowhere", f"{bucket.top}/a")
    bucket.put("a/k")
    site.ok("rm", f"{bucket.top}/a")
    for command in ["put", "-", "@/a/k"], ["rm", "@/a/k"], ["put", "-", "@/a/b/c"]:
        site.ok("mkdir", "-p", f"{bucket.top}/a/b")
        site.ok(*(word.replace("@", bucket.top) for word in command), stdin=b"hidden")
        bucket.put(unique("mark"))
        bucket.check()


def test_a_file_that_is_rewritten_at_once_is_announced_whole(site, bucket):
    for _ in range(20):
        with open(site.files(bucket.top) / "f", "wb") as file:
            file.write(bytes(100))
    bucket.put("mark")
    bucket.check()
    assert {record["s3"]["object"]["size"] for message in bucket.receiver.messages
            for record in message.get("Records", [])} == {100, 4}


def test_a_new_file_is_announced_although_a_key_below_it_renames_it(site, bucket):
    site.ok("append", f"{bucket.top}/k", stdin=b"record")
    bucket.put("k/below")
    bucket.check()


def test_a_bucket_inside_another_has_no_private_directory(site, bucket):
    inner = unique("inner")
    bucket.s3.create_bucket(Bucket=inner)
    site.ok("mv", f"/buckets/{inner}", f"{bucket.top}/old")
    bucket.put("old/.s3/new")
    bucket.check()
