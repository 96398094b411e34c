"""mirror --archive --update: the side that knows more wins, and a conflict loses nothing."""

import datetime
import json
import os
import stat
from pathlib import Path

import pytest

from archives import gfs
from company import becomes, code_of
from pairs import Pair
from test_recovery_copies import files, put, remember, sides  # noqa: F401
from waiting import wait_until

# flake8: noqa: F811
ARCHIVE = "mirror", "--archive", "--passphrase-file", "pass"
VERSIONED = {"VersioningConfiguration": {"Status": "Enabled"}}


class Copy:
    """Of /d, which a takes to a local archive, to a second cluster or to a standby."""

    def __init__(self, sides, kind):
        self.a, self.b = sides
        self.a.ok("mkdir", "-p", "/d")
        self.a.ok("set", "session_timeout_ms", "3000")  # locks wait so long after a restore
        self.place = "archive" if kind == "local" else f"gfs://{self.b.master.addr}/d"
        self.pair = Pair(sides, "/d").start() if kind == "standby" else None

    def take(self):
        if self.pair:
            self.pair.sync().b.kill_services()
        else:
            other = ["--target-credential", self.b.admin] if self.place != "archive" else []
            self.a.ok(*ARCHIVE, "--delete", *other, "gfs:/d", self.place)

    def fetch(self, *options):
        other = ["--credential", self.b.admin, "--target-credential", self.a.admin]
        return self.a.ok(*ARCHIVE, "--update", *options, *other * (self.place != "archive"),
                         self.place, "gfs:/d")


@pytest.fixture(params=["local", "cluster", "standby"])
def copy(sides, request):
    return Copy(sides, request.param)


@pytest.fixture
def local(sides):
    return Copy(sides, "local")


def put_old(side, text, path):
    """As rsync -a or tar would."""
    side.put_bytes(text.encode(), path, "--force")
    with gfs.connect(side.master.addr, credential=side.admin) as fs:
        fs.utime(path, (1000, 1000))


def state(side, top="/d"):
    found = {}
    with gfs.connect(side.master.addr, credential=side.admin) as fs:
        for path in side.ok("find", top).lines:
            st = fs.lstat(path)
            found[path] = [st.st_mode, st.st_uid, st.st_gid,
                           {name: fs.getxattr(path, name) for name in fs.listxattr(path)
                            if name not in ("trusted.gfs.backup-of", "user.mark")}]
            if stat.S_ISDIR(st.st_mode):
                found[path].append(side.ok("policy", "get", path).text)
            else:
                found[path] += [fs.read(path), st.st_nlink, side.ok("retention", "get", path).text]
    return found


def rescued(side):
    paths = side.ctl("find", "--type", "f", "/lost+found").lines
    return {path.split("/", 3)[3]: side.get_bytes(path).decode() for path in paths}


def mode(side, path):
    return side.ok("stat", "-c", "%a", path).text.strip()


def test_what_the_cluster_has_not_changed_follows_a_later_copy(copy):
    a = copy.a
    a.ok("mkdir", "/d/acl", "/d/group", "/d/worm", "/d/opened", "/d/was-dir", "/d/z")
    put(a, report="draft", held="x", closed="x", linked="old", **{"was-file": "x", "was-dir/f": ""})
    a.ok("ln", "/d/linked", "/d/z/link")
    a.ok("chmod", "700", "/d/acl", "/d/opened")
    a.ok("setfacl", "u:2002:rx,u:2005:rx", "/d/acl")
    lose = remember(a, "restore")
    put_old(a, "final", "/d/report")
    put(a, linked="new")
    a.ok("rm", "-r", "/d/z/link", "/d/was-file", "/d/was-dir")
    a.ok("ln", "/d/linked", "/d/z/link")
    a.ok("mkdir", "/d/was-file")
    put(a, **{"was-dir": "x", "was-file/f": "x"})
    a.ok("retention", "set", "/d/held", "mode=compliance", "for=1d", "legal_hold=on")
    a.ok("chmod", "600", "/d/closed")
    a.ok("chmod", "755", "/d/opened")
    a.ok("setfacl", "u:2002", "/d/acl")
    a.ok("chown", "2001:3001", "/d/group")
    a.ok("policy", "set", "/d/worm", "retain_s=1d", "retain_mode=compliance")
    before = state(a)
    copy.take()
    lose()
    recovered = state(a)
    copy.fetch("--dry-run")
    assert state(a) == recovered
    for _ in range(2):
        assert "warning: /d" not in copy.fetch().err
        assert state(a) == before and not rescued(a)


def test_an_older_copy_changes_nothing_and_saves_what_was_removed(copy):
    a = copy.a
    a.ok("mkdir", "/d/home")
    a.ok("chmod", "700", "/d/home")
    put(a, conf="broken", missing="missing", **{"home/secret": "secret"})
    copy.take()
    put_old(a, "good", "/d/conf")
    a.ok("rm", "/d/home/secret")
    a.ok("chown", "2005:3000", "/d/home")
    a.ok("chmod", "770", "/d/home")
    a.ok("policy", "set", "/d/home", "quota_files=500")
    a.ok("rm", "/d/missing")
    before = state(a)
    remember(a, "restore")()
    assert "admits more users" in copy.fetch().err
    assert state(a) == before and rescued(a) == {"d/home/secret": "secret", "d/missing": "missing"}


def test_what_both_have_changed_is_kept_and_opened_to_nobody(copy):
    a = copy.a
    dirs = ["/d/closed", "/d/group", "/d/acl", "/d/emptied", "/d/given"]
    a.ok("mkdir", *dirs)
    a.ok("chmod", "750", *dirs)
    a.ok("setfacl", "u:2002:rx,u:2005:rx", "/d/acl")
    put(a, both="monday", own="monday", held="x", **{"emptied/secret": "secret"})
    lose = remember(a, "restore")
    put(a, both="tuesday", **{"given/private": "private"})
    a.ok("retention", "set", "/d/held", "legal_hold=on")
    a.ok("chmod", "700", "/d/closed")
    a.ok("policy", "set", "/d/closed", "retain_s=1d")
    a.ok("chown", "0:3001", "/d/group")
    a.ok("chown", "2001", "/d/given")
    a.ok("setfacl", "u:2002", "/d/acl")
    a.ok("rm", "/d/emptied/secret")
    a.ok("chmod", "755", "/d/emptied")
    copy.take()
    lose()
    put_old(a, "wednesday", "/d/both")
    put(a, own="wednesday", **{f"{name}/new": "" for name in ("closed", "group", "acl", "given")})
    a.ok("chmod", "600", "/d/held")
    a.ok("policy", "set", "/d/closed", "quota_files=500")
    for _ in range(2):
        assert "/d/both goes to /lost+found" in copy.fetch().err
        assert a.ok("cat", "/d/both", "/d/own").text == "wednesday" * 2
        found = rescued(a)
        assert found.pop("d/own", "monday") == "monday"  # another cluster's ctime is later
        assert found == {"d/both": "tuesday", "d/given/private": "private"}
        assert [mode(a, path) for path in [*dirs, "/d/held", "/lost+found"]] == [
            "700", "700", "750", "750", "750", "600", "700"]
        acl, policy = a.ok("getfacl", "/d/acl").text, a.ok("policy", "get", "/d/closed").text
        assert "2005" in acl and "2002" not in acl
        assert "retain_s" in policy and "quota_files" in policy
        a.fails("rm", "/d/held")


def test_a_directory_that_was_moved_in_since_keeps_its_files(local):
    a = local.a
    a.ok("mkdir", "/d/app", "/d/next")
    put(a, **{"app/conf": "first", "next/conf": "next"})
    lose = remember(a, "restore")
    put(a, **{"app/conf": "second"})
    local.take()
    lose()
    a.ok("mv", "/d/app", "/d/previous")
    a.ok("mv", "/d/next", "/d/app")
    local.fetch()
    assert a.get_bytes("/d/app/conf") == b"next" and rescued(a) == {"d/app/conf": "second"}


def test_an_older_copy_changes_nothing_back_after_a_later_one(sides):
    a, standby = sides[0], Copy(sides, "standby")
    put(a, f="monday")
    lose = remember(a, "restore")
    put(a, f="tuesday")
    a.ok("chmod", "700", "/d")
    a.ok(*ARCHIVE, "gfs:/", "archive")
    put(a, f="wednesday")
    a.ok("chmod", "755", "/d")
    standby.take()
    lose()
    standby.fetch()
    a.ok(*ARCHIVE, "--update", "archive", "gfs:/")
    assert files(a) == {"f": "wednesday"} and mode(a, "/d") == "755" and not rescued(a)


def test_an_incremental_archive_is_fetched_and_restored_in_place(sides):
    a, daily = sides[0], (*ARCHIVE, "--delete", "--incremental", "gfs:/", "archive")
    a.ok("mkdir", "/d")
    put(a, monday="1")
    a.ok(*daily)
    lose = remember(a, "restore")
    put(a, tuesday="2")
    a.ok(*daily)
    lose()
    a.ok(*ARCHIVE, "--update", "archive", "gfs:/")
    assert files(a) == dict(monday="1", tuesday="2")
    put(a, monday="damaged")
    a.ok(*ARCHIVE, "--force", "archive/d", "gfs:/d")
    assert files(a) == dict(monday="1", tuesday="2")


def test_a_directory_that_was_swapped_in_comes_although_its_files_look_the_same(local):
    a = local.a
    a.ok("mkdir", "/d/current", "/d/next")
    put_old(a, "1.1", "/d/next/version")
    put_old(a, "1.0", "/d/current/version")
    lose = remember(a, "restore")
    a.ok("mv", "/d/current", "/d/previous")
    a.ok("mv", "/d/next", "/d/current")
    local.take()
    lose()
    local.fetch()
    assert a.get_bytes("/d/current/version") == b"1.1"


def test_the_good_copy_of_a_file_that_was_written_in_place_is_saved(local):
    a = local.a
    put(a, pages="monday.")
    local.take()
    wait_until(lambda: a.json("df")["files"] == 1, "no snapshot shares the chunk")
    lose = remember(a, "restore")
    with gfs.connect(a.master.addr, credential=a.admin) as fs, fs.open("/d/pages", "r+b") as file:
        file.write(b"tues")
    lose()
    assert "/d/pages" in local.fetch().err
    assert files(a) == dict(pages="tuesay.") and rescued(a) == {"d/pages": "monday."}


def test_so_is_that_of_a_file_that_had_grown_into_a_lost_chunk(local):
    a = local.a
    a.put_bytes(b"monday", "/d/pages", "--chunk-size", "1M")
    local.take()
    wait_until(lambda: a.json("df")["files"] == 1, "no snapshot shares the chunk")
    lose = remember(a, "restore")
    with gfs.connect(a.master.addr, credential=a.admin) as fs, fs.open("/d/pages", "r+b") as file:
        file.write(b"t" * 1500000)
    lose()
    wait_until(lambda: len(a.get_bytes("/d/pages")) == 1 << 20, "the known chunk has grown")
    local.fetch()
    assert rescued(a) == {"d/pages": "monday"}


def test_appends_survive_a_backup_right_after_an_archive(local):
    a = local.a
    put(a, log="monday")
    local.take()
    lose = remember(a, "restore")
    wait_until(lambda: a.json("df")["files"] == 1, "no snapshot shares the chunk")
    with gfs.connect(a.master.addr, credential=a.admin) as fs, fs.open("/d/log", "ab") as file:
        file.write(b" tuesday")
    lose()
    wait_until(lambda: files(a) == dict(log="monday tuesday"), "the append is found")


def test_a_failed_update_leaves_the_check_of_the_operands_in_force(local):
    a = local.a
    put(a, old="old")
    lose = remember(a, "restore")
    put(a, damaged="data")
    local.take()
    lose()
    os.chmod("archive/damaged", 0o600)
    Path("archive/damaged").write_text("DATA")
    for option, error in ("--update", "damaged"), ("--delete", "order of the operands"):
        result = a.ctl(*ARCHIVE, option, "archive", "gfs:/d")
        assert result.code == 1 and error in result.err, result
    assert "did not finish" not in a.ok(*ARCHIVE, "gfs:/d", "another").err


@pytest.mark.parametrize("kind", ["local", "cluster"])
def test_the_first_backup_after_a_recovery_compares_contents(sides, kind):
    copy = Copy(sides, kind)
    a = copy.a
    put(a, pages="monday.")
    copy.take()
    wait_until(lambda: a.json("df")["files"] == 1, "no snapshot shares the chunk")
    lose = remember(a, "restore")
    with gfs.connect(a.master.addr, credential=a.admin) as fs, fs.open("/d/pages", "r+b") as file:
        file.write(b"tuesday")
    lose()
    assert a.get_bytes("/d/pages") == b"tuesday"
    a.ctl(*ARCHIVE, "gfs:/d", "archive")  # it only adds, so it does not count
    a.ok("rollback", "finish")
    copy.take()
    kept = Path("archive/pages").read_bytes() if kind == "local" else copy.b.get_bytes("/d/pages")
    assert kept == b"tuesday"


# ---- buckets ----

@pytest.fixture
def s3(local):
    local.a.ok("chmod", "1777", "/d")
    key = local.a.json("s3", "key", "add", "ann", "--uid", "1000", "--directory", "/d")
    return local.a.s3("/d", key)


def recover(local, lose, s3):
    local.take()
    lose()
    local.a.gateways[-1].restart()
    becomes("OK", s3.list_buckets)


def write(s3, key, text, **options):
    return s3.put_object(Bucket="docs", Key=key, Body=text.encode(), **options).get("VersionId")


def history(s3):
    """For each key the contents of its versions, newest first; None is a delete marker."""
    listing, found = s3.list_object_versions(Bucket="docs"), {}
    markers = listing.get("DeleteMarkers", [])
    for one in sorted(listing.get("Versions", []) + markers, key=lambda one: not one["IsLatest"]):
        found.setdefault(one["Key"], []).append(None if one in markers else s3.get_object(
            Bucket="docs", Key=one["Key"], VersionId=one["VersionId"])["Body"].read().decode())
    return found


def test_versions_come_back_with_the_versioning(local, s3):
    s3.create_bucket(Bucket="docs")
    for key in "k", "deleted", "since":
        write(s3, key, "one")
    lose = remember(local.a, "restore")
    s3.put_bucket_versioning(Bucket="docs", **VERSIONED)
    for key, text in ("k", "two"), ("k", "three"), ("since", "two"):
        write(s3, key, text)
    s3.delete_object(Bucket="docs", Key="deleted")
    before = history(s3)
    recover(local, lose, s3)
    write(s3, "since", "unversioned")
    local.fetch()
    becomes("NoSuchKey", s3.get_object, Bucket="docs", Key="deleted")
    write(s3, "k", "four")
    after = history(s3)
    assert after.pop("since") == ["unversioned", "two"] and [*rescued(local.a).values()] == ["one"]
    assert after == {"k": ["four", *before["k"]], "deleted": [None, "one"]}


def test_a_key_that_was_written_or_deleted_since_keeps_all_versions(local, s3):
    lock = {"ObjectLockMode": "COMPLIANCE",
            "ObjectLockRetainUntilDate": datetime.datetime.now() + datetime.timedelta(2)}
    keys = ["k", "a//" + "long" * 70, "deleted", "tagged", "untouched", "a/gone"]
    s3.create_bucket(Bucket="docs", ObjectLockEnabledForBucket=True)
    for key in keys:
        write(s3, key, "monday", **lock)
    lose = remember(local.a, "restore")
    ids = [write(s3, key, "tuesday", **lock) for key in keys[:-1]]
    s3.delete_object(Bucket="docs", Key="a/gone")
    recover(local, lose, s3)
    for key in keys[:2]:
        write(s3, key, "wednesday")
    s3.delete_object(Bucket="docs", Key="deleted")
    s3.put_object_tagging(Bucket="docs", Key="tagged", Tagging={"TagSet": []})
    days = ["tuesday", "monday"]
    for _ in range(2):
        local.fetch()
        assert history(s3) == dict(zip(keys, [["wednesday", *days]] * 2 + [[None, *days]] +
                                       [days] * 2 + [[None, "monday"]]))
        assert not rescued(local.a)
    assert code_of(s3.delete_object, Bucket="docs", Key="k", VersionId=ids[0]) == "AccessDenied"


def test_an_older_copy_neither_deletes_nor_undeletes_a_key(local, s3):
    s3.create_bucket(Bucket="docs")
    s3.put_bucket_versioning(Bucket="docs", **VERSIONED)
    for key in "withdrawn", "undeleted":
        write(s3, key, "one")
    marker = s3.delete_object(Bucket="docs", Key="undeleted")["VersionId"]
    local.take()
    s3.delete_object(Bucket="docs", Key="withdrawn")
    s3.delete_object(Bucket="docs", Key="undeleted", VersionId=marker)
    remember(local.a, "restore")()
    local.a.gateways[-1].restart()
    local.fetch()
    becomes("OK", s3.list_buckets)
    assert history(s3) == {"withdrawn": [None, "one"], "undeleted": ["one"]}


def publish(s3, prefix):
    s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
         "Resource": f"arn:aws:s3:::docs/{prefix}*"}]}))


@pytest.mark.parametrize("is_used_since, is_narrowed", [(0, 0), (1, 0), (1, 1)])
def test_no_object_comes_under_a_policy_that_was_withdrawn(local, s3, is_used_since, is_narrowed):
    anybody = local.a.gateways[-1].client(None)
    s3.create_bucket(Bucket="docs")
    publish(s3, "")
    write(s3, "old", "x")
    lose = remember(local.a, "restore")
    if is_narrowed:
        publish(s3, "public/")
    else:
        s3.delete_bucket_policy(Bucket="docs")
    write(s3, "salaries", "secret")
    recover(local, lose, s3)
    becomes("OK", anybody.get_object, Bucket="docs", Key="old")
    if is_used_since:
        write(s3, "new", "x")
    assert ("stricter settings" in local.fetch().err) == is_used_since
    becomes("AccessDenied", anybody.get_object, Bucket="docs", Key="old")
    assert code_of(anybody.get_object, Bucket="docs", Key="salaries") == "AccessDenied"
    assert s3.get_object(Bucket="docs", Key="salaries")["Body"].read() == b"secret"
    if is_narrowed:
        assert len(json.loads(s3.get_bucket_policy(Bucket="docs")["Policy"])) == 2
        publish(s3, "")
        becomes("OK", anybody.get_object, Bucket="docs", Key="old")
