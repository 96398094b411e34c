"""gfsctl mirror --archive, and mirror between clusters: two sites with different CAs."""

import os
import re
import shutil
import stat
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from archives import Route, Site
from cluster import BLOCK, MIB, random_bytes
from coding import wait_coded
from enrolled import EnrolledCluster
from gateways import error_of
from test_s3_encryption import SSE_C, SSE_S3
from waiting import SLOW, pause, wait_until

DATA = random_bytes(6 * MIB)
OTHER = random_bytes(6 * MIB, 2)


@pytest.fixture(scope="module")
def sites():
    folder = tempfile.mkdtemp(prefix="gfs-e2e-")
    both = [Site(os.path.join(folder, name)) for name in "ab"]
    try:
        for site in both:
            site.start()
        yield both
        for site in both:
            site.fs.close()
            assert not site.finish()
    finally:
        for site in both:
            site.kill_all()
            for link in site.links:
                link.close()
        shutil.rmtree(folder)


@pytest.fixture(params=["direct", "local"])
def route(sites, folder, request):
    return Route(sites, folder, request.param == "direct")


@pytest.fixture(params=["direct", "local", "encrypted"])
def any_route(sites, folder, request):
    return Route(sites, folder, request.param == "direct", request.param == "encrypted")


@pytest.fixture
def local(sites, folder):
    return Route(sites, folder, False)


def test_everything_is_kept_and_updated(any_route):
    route = any_route
    a, fs, top = route.a, route.a.fs, route.top
    for name in ("d/deep", "kept", "to-file", "many"):
        fs.mkdir(f"{top}/{name}", parents=True)
    for name in ("d/f", "d/linked", "to-dir", "caf\udce9\n", "kept/held", "gone"):
        fs.write(f"{top}/{name}", os.fsencode(name))
    fs.write(f"{top}/empty", b"")
    fs.write(f"{top}/sparse", DATA[:3 * MIB // 2], goal=2)
    a.patch(f"{top}/sparse", 4 * MIB + 3 * BLOCK, b"island" + bytes(2 * BLOCK))
    fs.truncate(f"{top}/sparse", 7 * MIB)
    records = [bytes([n]) + bytes(200000) for n in range(7)]
    fs.append(f"{top}/records", records)
    fs.link(f"{top}/d/linked", f"{top}/d/deep/twin")
    fs.symlink("/no/where", f"{top}/link")
    fs.mknod(f"{top}/device", stat.S_IFCHR | 0o640, os.makedev(1, 3))
    for number in range(10):  # more than one reply holds
        fs.mkdir(f"{top}/many/{number}")
        fs.setxattr(f"{top}/many/{number}", "user.large", DATA[:60000])
    fs.chown(f"{top}/d", 1234, 77, recursive=True)
    fs.chmod(f"{top}/d/f", 0o6750)
    fs.setxattr(f"{top}/d/f", "trusted.empty", b"")
    fs.utime(f"{top}/empty", ns=(-1_000_000_123, 0))
    a.ok("setfacl", "u:1235:r,d:g:78:rw", f"{top}/d")
    a.ok("retention", "set", f"{top}/kept/held", "for=1d", "mode=compliance", "legal_hold=on")
    a.ok("policy", "set", "--force", f"{top}/d", "quota_bytes=1", "quota_files=1", "trash_s=5")
    a.ok("policy", "set", "--force", f"{top}/kept", "retain_s=9999999", "label=ssd", "goal=2")
    route.copy()
    route.check()
    retentions = ("--json", "retention", "get", "-R", top)
    assert route.b.ok(*retentions).lines == a.ok(*retentions).lines
    assert route.copy()["files"] == 0

    fs.set_policy(f"{top}/d", quota_bytes=None, quota_files=None)
    fs.removexattr(f"{top}/d", "system.posix_acl_default")
    fs.removexattr(f"{top}/d/f", "trusted.empty")
    for name in ("to-dir", "to-file", "gone", "d/deep/twin", "link"):
        fs.remove_tree(f"{top}/{name}")
    fs.snapshot(f"{top}/d/linked", f"{top}/d/deep/twin")
    fs.mkdir(f"{top}/to-dir")
    fs.write(f"{top}/to-file", b"file")
    fs.link(f"{top}/to-file", f"{top}/link")
    fs.truncate(f"{top}/sparse", MIB)
    a.patch(f"{top}/sparse", 5 * MIB, b"moved")
    before = fs.lstat(f"{top}/d/f")
    a.patch(f"{top}/d/f", 0, b"X")
    fs.utime(f"{top}/d/f", ns=(before.st_atime_ns, before.st_mtime_ns))
    assert re.search("^remove .*/gone$", a.ok(*route.command, "--delete", "--dry-run").text, re.M)
    assert route.copy("--delete")["removed"] == 3
    route.check()
    assert not [name for name in route.b.fs.listdir("/") if name.startswith(".")]
    route.b.fs.append(f"{top}/records", [b"next"])
    assert sorted(r.data for r in route.b.fs.records(f"{top}/records")) == [*records, b"next"]


def test_a_new_name_of_a_file_counts_as_copied(route):
    fs, top = route.a.fs, route.top
    fs.write(f"{top}/f", b"data")
    fs.link(f"{top}/f", f"{top}/g")
    for copied, unchanged in ((2, 0), (1, 2)):
        counts = route.a.json(*route.command)
        assert (counts["files"], counts["unchanged"]) == (copied, unchanged)
        fs.link(f"{top}/f", f"{top}/link{copied}")


def versions_of(s3, bucket):
    listing = s3.list_object_versions(Bucket=bucket)
    bodies = [s3.get_object(Bucket=bucket, Key=v["Key"], VersionId=v["VersionId"],
                            **(SSE_C if v["Key"] == "customer" else {}))
              for v in listing["Versions"]]
    return [listing["Versions"], listing.get("DeleteMarkers"),
            [(got["Body"].read(), got.get("ServerSideEncryption"), got["Metadata"],
              got.get("ObjectLockRetainUntilDate")) for got in bodies]]


def test_buckets_versions_and_keys(route):
    a, top = route.a, route.top
    options = ("--delete", "--passphrase-file", route.passphrase)
    a.fs.chmod(top, 0o1777)
    ids = ("--uid", "1234", "--gids", "1234", "--directory", top)
    key = a.json("s3", "key", "add", "bob", *ids)
    reader = a.json("s3", "key", "add", "bob", *ids, "--bucket", "plain", "--read-only")
    old = a.gateway(top).client(key)
    old.create_bucket(Bucket="plain")
    old.put_object(Bucket="plain", Key="a/b", Body=b"null version")
    old.put_bucket_versioning(Bucket="plain", VersioningConfiguration={"Status": "Enabled"})
    rules = [{"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "x"}, "Expiration": {"Days": 9}}]
    old.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={"Rules": rules})
    old.put_object(Bucket="plain", Key="customer", Body=b"secret", **SSE_C)
    old.put_object(Bucket="plain", Key="disks", Body=b"secret", Metadata={"a": "b"}, **SSE_S3)
    a.fs.write(f"{top}/plain/by-gfsctl", b"its ETag derives from its inode")
    old.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    old.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=lock)
    gateway = None
    for turn in range(2):
        for bucket in ("plain", "locked"):
            old.put_object(Bucket=bucket, Key="a/b", Body=b"turn %d" % turn)
            old.put_object(Bucket=bucket, Key=f"dir{turn}/c", Body=b"soon deleted")
            old.delete_object(Bucket=bucket, Key=f"dir{turn - 1}/c")
        assert route.copy(*options)["s3_keys"] == 2
        gateway = gateway or route.b.gateway(top)
        new = gateway.client(key)
        for bucket in ("plain", "locked"):
            assert versions_of(new, bucket) == versions_of(old, bucket)
    assert route.b.inventory(f"{top}/locked") == a.inventory(f"{top}/locked")
    assert new.get_bucket_lifecycle_configuration(Bucket="plain")["Rules"] == rules
    assert new.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"] == lock
    limited = gateway.client(reader)
    assert limited.head_object(Bucket="plain", Key="a/b")
    assert error_of(limited.put_object, Bucket="plain", Key="x") == (403, "AccessDenied")
    new.delete_object(Bucket="plain", Key="dir1/c")
    assert not route.b.fs.exists(f"{top}/plain/dir1")
    if route.is_direct:
        a.ok("s3", "key", "rm", reader["access_key"])
        assert reader["access_key"] in a.ok(*route.command, "--delete").err
        assert reader["access_key"] not in route.b.ok("s3", "key", "ls").text


def test_a_restore_in_place_keeps_newer_versions(local):
    def bodies():
        versions, _, got = versions_of(s3, "docs")
        return {(v["Key"], v["VersionId"], body) for v, (body, *_) in zip(versions, got)}

    a, top = local.a, local.top
    a.fs.chmod(top, 0o1777)
    s3 = a.gateway(top).client(
        a.json("s3", "key", "add", "bob", "--uid", "1234", "--gids", "1234", "--directory", top))
    s3.create_bucket(Bucket="docs")
    s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
    keys = ("d/uploaded", "edited", "emptied")
    for key in keys:
        s3.put_object(Bucket="docs", Key=key, Body=b"old")
    a.ok("policy", "set", "--force", f"{top}/docs", "quota_bytes=1")
    a.ok(*local.command)
    a.fs.set_policy(f"{top}/docs", quota_bytes=None)
    archived = bodies()
    s3.put_object(Bucket="docs", Key="d/uploaded", Body=b"newer")
    s3.put_object(Bucket="docs", Key="emptied", Body=b"")
    a.patch(f"{top}/docs/edited", 0, b"newer")
    newer = bodies()
    restore = ("mirror", "-a", "--force", local.local / "docs", f"gfs:{top}/docs")
    for _ in range(2):
        a.ok(*restore)
        assert {s3.get_object(Bucket="docs", Key=key)["Body"].read() for key in keys} == {b"old"}
        assert bodies() == newer
    a.fs.set_policy(f"{top}/docs", quota_bytes=None)
    s3.put_object(Bucket="docs", Key="d/uploaded", Body=b"newest")
    assert bodies() > newer
    a.ok(*restore, "--delete")
    assert bodies() == archived


def test_secrets_need_the_passphrase(local):
    a, b, secret = local.a, local.b, ("--passphrase-file", local.passphrase)
    key = a.json("s3", "key", "add", "eve", "--uid", "1300", "--directory", local.top)
    assert "S3 keys are not copied" in a.ok(*local.command).err
    assert a.ok(*local.command, *secret).err == ""
    a.ok(*local.command, "--delete")  # which keeps the earlier keys
    assert stat.S_IMODE(local.local.stat().st_mode) == 0o700
    for file in filter(Path.is_file, local.local.rglob("*")):
        assert key["secret_key"].encode() not in file.read_bytes()
    restore = ("mirror", "--archive", local.local, f"gfs:{local.top}")
    local.passphrase.write_text("wrong horse")
    assert "wrong passphrase" in b.fails(*restore, *secret).err and not b.fs.exists(local.top)
    assert "another passphrase" in a.fails(*local.command, *secret).err
    assert "S3 keys are not restored" in b.ok(*restore).err
    local.passphrase.write_bytes(b"\xef\xbb\xbfcorrect horse\r\n")
    assert b.json(*restore, *secret)["s3_keys"] == 1
    local.passphrase.write_text("new horse")
    a.fs.mkdir(f"{local.top}/d")
    a.ok(*local.command, *secret, "--force")
    assert b.json(*restore, *secret)["s3_keys"] == 1
    assert b.ok("mirror", "-a", local.local / "d", f"gfs:{local.top}/e").err == ""
    user = a.authority.user("eve", "--uid", "1300")
    assert "admin" in a.fails(*local.command, "--credential", user).err


@pytest.mark.parametrize("code", ["none", "2+1"])
def test_only_changed_blocks_are_sent(any_route, code):
    route = any_route
    a, path = route.a, f"{route.top}/image"
    a.ok("policy", "set", route.top, f"code={code}", "chunk_size=2M")
    a.fs.write(path, DATA)
    route.copy()
    if code == "none":
        a.patch(path, 3 * MIB, OTHER[:4096])
    else:
        a.fs.write(path, DATA[:3 * MIB] + OTHER[:4096] + DATA[3 * MIB + 4096:])
        wait_coded(a, path, code)
    a.traffic.clear()
    route.b.traffic.clear()
    assert route.copy()["size"] == BLOCK
    assert BLOCK < sum(a.traffic) < 2 * BLOCK
    assert code != "none" or BLOCK < sum(route.b.traffic) < 2 * BLOCK  # coding has its own traffic
    route.check()
    wait_coded(route.b, path, code)


def test_a_killed_run_ruins_nothing_and_resumes(any_route):
    route = any_route
    a, path = route.a, f"{route.top}/f"
    a.fs.write(path, DATA)
    route.copy()
    previous = a.inventory(route.top)["/f"]
    a.patch(path, 0, OTHER)
    for site in (a, route.b):
        site.ok("set", "session_timeout_ms", 2000 * SLOW)
    run = route.begin_slowly("2M")
    run.kill()
    assert run.wait() < 0
    for site in (a, route.b):
        site.ok("unset", "session_timeout_ms")
    route.restore("--checksum")
    assert route.b.inventory(route.top)["/f"] == previous
    assert 0 < route.copy()["size"] <= len(DATA) - 2 * MIB
    route.check()


def test_the_snapshot_of_the_root_is_one_moment_and_ends_with_its_run(make_cluster, folder):
    cluster = make_cluster(servers=1)
    backup = Path(folder, "backup")
    cluster.ok("policy", "set", "/", "goal=1", "trash_s=0", "quota_bytes=2M")
    cluster.put_bytes(DATA[:MIB], "/first")
    cluster.ok("mkdir", "/later")
    cluster.ok("mv", "/first", "/early/")
    cluster.put_bytes(b"before", "/later/f")

    def begin(rate):
        shutil.rmtree(backup, ignore_errors=True)
        run = cluster.popen("mirror", "-a", "--bwlimit", rate, "gfs:/", backup,
                            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        wait_until(lambda: list(backup.glob(".gfs-archive/data/*/*")), "the copy has begun")
        return run
    began = time.monotonic()
    run = begin("1M")
    cluster.ok("truncate", "1", "/later/f")
    cluster.ok("mv", "/later", "/moved")
    assert run.communicate()[1] == "" and run.returncode == 0
    assert time.monotonic() - began > 0.8  # the rate limit
    assert (backup / "later/f").read_bytes() == b"before" and not (backup / "moved").exists()

    wait_until(lambda: cluster.json("df")["files"] == 2, "the snapshot is gone")
    cluster.ok("set", "session_timeout_ms", 2000 * SLOW)
    for ends in (lambda: None, cluster.master.restart):
        run = begin("1K")
        assert cluster.json("df")["files"] == 4 and len(cluster.json("ls", "/")) == 2
        assert "another gfsctl mirror" in cluster.fails("mirror", "-a", "gfs:/", backup).err
        run.kill()
        run.communicate()
        ends()
        # After a restart nothing is freed during the grace period, 15 s.
        wait_until(lambda: cluster.json("df")["files"] == 2, "the snapshot is gone", 40)


def test_a_backup_runs_while_other_trees_are_freed(route):
    fs, scratch = route.a.fs, f"{route.top}-scratch"
    for number in range(10):
        fs.write(f"{route.top}/{number}", b"%d" % number)
    fs.mkdir(scratch)
    fs.set_policy(scratch, trash_s=0)
    with ThreadPoolExecutor(1) as pool:
        copy = pool.submit(route.copy)
        while not copy.done():
            fs.mkdir(f"{scratch}/tree/leaf", parents=True)
            fs.remove_tree(f"{scratch}/tree")
        assert copy.result()["files"] == 10
    route.check()


def test_wrong_operands_destroy_nothing(route):
    a, top = route.a, route.top
    a.fs.write(f"{top}/f", b"old")
    route.copy()
    a.fs.write(f"{top}/f", b"newer")
    back = ["mirror", "--archive", "--delete", route.operands[1], a.url + top]
    if route.is_direct:
        back += ["--credential", route.b.admin, "--target-credential", a.admin]
    for _ in range(2):  # also after a restore
        assert "is not a backup" in a.fails(*back).err and a.fs.read(f"{top}/f") == b"newer"
        a.ok(*back, "--force")
        assert a.fs.read(f"{top}/f") == b"old"
        a.fs.write(f"{top}/f", b"newer")
    assert "of another" in a.fails("mirror", "-a", "--unencrypted", "gfs:/",
                                   *route.operands[1:]).err
    assert "overlap" in a.fails("mirror", "-a", "--force", f"gfs:{top}", a.url + "/").err
    a.fs.unlink(f"{top}/f")
    a.fs.mkdir(f"{top}/only-a-directory")
    assert "has no files" in a.fails(*route.command, "--delete", "--force").err
    route.copy()
    route.restore("--delete")
    assert route.b.fs.read(f"{top}/f") == b"old"


def test_a_replacement_of_the_same_size_and_time_is_copied(route):
    fs, top = route.a.fs, route.top
    for name in ("live", "next"):
        fs.mkdir(f"{top}/{name}")
        fs.write(f"{top}/{name}/f", name.encode())
        fs.utime(f"{top}/{name}/f", ns=(0, 0))
    route.copy()
    for old, new in (("live", "was"), ("next", "live"), ("was", "next")):
        fs.rename(f"{top}/{old}", f"{top}/{new}")
    route.copy()
    assert route.b.fs.read(f"{top}/live/f") == b"next"
    route.check()


def test_what_was_written_on_a_standby_needs_force(sites, folder):
    route = Route(sites, folder, True)
    a, b, top = route.a, route.b, route.top
    a.fs.write(f"{top}/f", b"copied")
    route.copy()
    b.fs.mkdir(f"{top}/d")
    for path in (f"{top}/d/new", f"{top}/f"):
        with b.fs.open(path, "ab") as file:
            file.write(b"after a failover")
        before = b.inventory(top)
        run = a.ctl(*route.command, "--delete")
        assert run.code == 1 and f"{path}: was written in the remote archive" in run.err
        assert {**b.inventory(top), "": None} == {**before, "": None}
    route.copy("--delete", "--force")
    route.check()


def test_an_edit_on_a_standby_that_keeps_size_and_time_needs_force(sites, folder):
    route = Route(sites, folder, True)
    path = f"{route.top}/f"
    for side, data in (route.a, b"old"), (route.b, b"NEW"):
        with side.fs.open(path, "wb" if side is route.a else "r+b") as file:
            file.write(data)
        side.fs.utime(path, ns=(0, 0))
        run = route.a.ctl(*route.command)
    assert run.code == 1 and f"{path}: was written in the remote archive" in run.err
    assert route.b.fs.read(path) == b"NEW"
    route.copy("--force")
    route.check()


def test_a_refused_run_leaves_the_keys_of_a_standby_that_is_only_partly_marked(sites, folder):
    route = Route(sites, folder, True)
    a, b, top = route.a, route.b, route.top
    a.fs.write(f"{top}/f", b"copied")
    route.copy()
    b.ok("setfattr", "-x", "trusted.gfs.backup-of", top)  # as one from an older release
    key = b.json("s3", "key", "add", "zoe", "--uid", "1500", "--directory", top)["access_key"]
    with b.fs.open(f"{top}/f", "ab") as file:
        file.write(b"after a failover")
    run = a.ctl(*route.command, "--delete")
    assert run.code == 1 and "was written in the remote archive" in run.err
    assert key in b.ok("s3", "key", "ls").text
    b.ok("s3", "key", "rm", key)


def test_a_plain_mirror_notices_a_replacement_of_the_same_size_and_time(route):
    a, path = route.a, f"{route.top}/f"
    for data in (b"old", b"new"):
        pause()  # ctimes are compared to the millisecond, and local ones lag by a tick
        a.fs.write(path, data)
        a.fs.utime(path, ns=(0, 0))
        assert a.json("mirror", *route.operands)["files"] == 1
    assert (route.b.fs.read(path) if route.is_direct else (route.local / "f").read_bytes()) == data


def test_a_local_archive_is_checked(local, folder):
    a, top, backup = local.a, local.top, local.local
    a.fs.mkdir(f"{top}/d")
    a.fs.write(f"{top}/d/f", DATA[:MIB])
    assert "is not an archive" in a.fails("mirror", "-a", "--force", f"gfs:{top}", folder).err
    assert "no complete archive" in a.fails("mirror", "-a", "--delete", folder, f"gfs:{top}").err
    assert a.ctl("mirror", "-a", f"gfs:{top}", "").code == 2
    a.ok(*local.command)
    assert "is an archive" in a.fails("mirror", "--delete", *local.operands).err
    for inside in (backup / "d", f"{backup}/d/new/deeper/"):
        assert "inside an archive" in a.fails("mirror", "--delete", f"gfs:{top}", inside).err
    assert "with --archive" in a.fails("mirror", "--delete", backup, f"gfs:{top}").err
    for _ in range(2):
        a.ok("mirror", "--delete", backup, f"gfs:{top}-as-files")
    assert "gfsctl put" in a.fails("mirror", "-a", backup / "d/f", f"gfs:{top}/f").err
    (backup / "notes").write_text("mine")
    a.fs.rename(f"{top}/d", f"{top}/e")
    assert a.json(*local.command, "--delete")["size"] == 0
    assert sorted(os.listdir(backup)) == [".gfs-archive", "e", "notes"]

    (backup / "e/f").chmod(0o600)
    (backup / "e/f").write_bytes(b"rot" + DATA[3:MIB])
    restore = ("mirror", "-a", backup / "e", f"gfs:{top}-restored")
    assert "e/f: not restored" in a.fails(*restore).err
    assert a.json(*local.command, "--checksum")["size"] == BLOCK
    a.ok(*restore)
    assert a.inventory(f"{top}-restored") == a.inventory(f"{top}/e")
    a.fs.write(f"{top}/e/f", b"new")
    a.ok(*local.command)
    assert [file.read_bytes() for file in backup.glob(".gfs-archive/data/*/*")] == [b"new"]
    for manifest in backup.glob(".gfs-archive/manifest*"):
        manifest.write_bytes(manifest.read_bytes()[:-1])
    assert "is damaged" in a.fails(*restore).err and "is damaged" in a.fails(*local.command).err
    assert "new directory" in a.fails(*local.command, "--checksum").err


def test_a_file_does_not_make_a_plain_mirror_an_archive(local):
    local.a.fs.write(f"{local.top}/.gfs-archive", b"any user can make it")
    for _ in range(2):
        local.a.ok("mirror", *local.operands)


def test_a_restore_is_bound_by_retentions(local):
    a, top = local.a, local.top
    a.fs.write(f"{top}/same", b"same")
    a.fs.write(f"{top}/changed", b"old")
    a.ok(*local.command)
    a.fs.write(f"{top}/changed", b"newer")
    a.ok("retention", "set", "-R", top, "for=1d", "mode=compliance")
    before = a.ok("--json", "retention", "get", "-R", top).text
    assert "compliance" in a.fails("mirror", "-a", "--force", local.local, f"gfs:{top}").err
    assert a.ok("--json", "retention", "get", "-R", top).text == before
    assert a.fs.read(f"{top}/changed") == b"newer"


def test_a_restore_releases_no_legal_hold(local):
    a, top = local.a, local.top
    for name in ("same", "changed"):
        a.fs.write(f"{top}/{name}", b"old")
    a.ok(*local.command)
    for name in ("added", "changed"):
        a.fs.write(f"{top}/{name}", b"newer")
    a.ok("retention", "set", "-R", top, "legal_hold=on")
    before = a.ok("--json", "retention", "get", "-R", top).text
    for _ in range(2):  # the second finds the mark of the first
        run = a.ctl("mirror", "-a", "--force", "--delete", local.local, f"gfs:{top}")
        assert a.ok("--json", "retention", "get", "-R", top).text == before
        assert run.code == 1 and f"{top}/changed: " in run.err


def test_a_standby_follows_released_legal_holds(sites, folder):
    route = Route(sites, folder, True)
    a, top = route.a, route.top
    a.fs.mkdir(f"{top}/d")
    for name in ("same", "changed", "held-again", "d/removed"):
        a.fs.write(f"{top}/{name}", b"old")
    a.ok("retention", "set", "-R", top, "legal_hold=on")
    route.copy()
    a.ok("retention", "set", "-R", top, "legal_hold=off")
    for name in ("changed", "held-again"):
        a.fs.write(f"{top}/{name}", b"newer")
    a.ok("retention", "set", f"{top}/held-again", "legal_hold=on")
    a.fs.remove_tree(f"{top}/d")
    assert a.ok(*route.command, "--delete").err == ""
    route.check()
    retentions = ("--json", "retention", "get", "-R", top)
    assert route.b.ok(*retentions).lines == a.ok(*retentions).lines
    assert "--target-credential" in a.ctl("mirror", "-a", *route.operands[:2]).err


def test_lost_snapshots_and_chunks_spare_the_backup(make_cluster, folder):
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    backup = Path(folder, "backup")
    command = ("mirror", "-a", "--delete", "gfs:/", backup)
    for name in ("/changed", "/same"):
        cluster.put_bytes(b"old", name)
    cluster.ok(*command)
    cluster.put_bytes(DATA[:MIB], "/changed", "--force")
    run = cluster.popen(*command, "--bwlimit", "512K", stderr=subprocess.PIPE, text=True)
    wait_until(lambda: list(backup.glob(".gfs-archive/data/partial/*")), "the copy has begun")
    cluster.master.kill()
    cluster.master.start()
    assert re.search("snapshot.*repeat the command", run.communicate()[1]) and run.returncode == 1
    lost = cluster.servers.pop()
    lost.kill()
    shutil.rmtree(lost.data)  # the next server gets the same directory
    cluster.wait_servers_up(0)
    cluster.add_server()
    cluster.wait_servers_up(1)
    assert cluster.ctl("--timeout", 2 * SLOW, *command).code == 1
    assert cluster.json("mirror", "-a", "--force", backup, "gfs:/")["files"] == 2
    assert cluster.get_bytes("/changed") == cluster.get_bytes("/same") == b"old"


def test_user_names_and_rate_limits(folder, no_credentials):
    old, new = (EnrolledCluster(os.path.join(folder, name)) for name in ("old", "new"))
    backup = Path(folder, "backup")
    try:
        old.start().token("bob", "--uid", "4321")
        old.token("eve", "--uid", "4400")
        old.token("admin@old", "--uid", "4600")
        old.ok("ratelimit", "set", "user", "4321", "requests=777")
        old.ok("mirror", "-a", "gfs:/", backup)
        assert re.search("archive.* ago", old.ctl("status").text)
        new.start().token("eve", "--uid", "4500")
        new.token("admin@new", "--uid", "4600")
        warnings = new.ok("mirror", "-a", backup, "gfs:/").err
        assert "user eve (4400) is not copied" in warnings and "user admin@" not in warnings
        assert "777" in new.ok("ratelimit").text
        bob = new.login(new.token("bob"), "bob.cred")
        assert new.json("--credential", bob, "whoami")["uid"] == 4321
    finally:
        old.kill_all()
        new.kill_all()


@pytest.mark.root
def test_a_full_disk_keeps_the_previous_backup(sites, small_disk):
    route = Route(sites, small_disk("2m"), False)
    route.a.fs.write(f"{route.top}/f", b"small")
    route.a.ok(*route.command)
    route.a.fs.write(f"{route.top}/f", DATA)
    assert "No space left" in route.a.fails(*route.command).err
    route.restore()
    assert route.b.fs.read(f"{route.top}/f") == b"small"


def test_without_archive_each_loss_gets_one_warning(route):
    a, top = route.a, route.top
    a.fs.write(f"{top}/plain", DATA[:MIB])
    a.fs.symlink("plain", f"{top}/link")
    a.fs.setxattr(f"{top}/plain", "user.a", b"b")
    assert a.ok("mirror", *route.operands).err == ""
    assert a.json("mirror", "--checksum", *route.operands)["unchanged"] == 2
    if route.is_direct:
        assert route.b.fs.read(f"{top}/plain") == DATA[:MIB]
        assert route.b.fs.getxattr(f"{top}/link", "user.a") == b"b"
        assert a.ctl("mirror", f"gfs:{top}", f"{a.url}{top}/inside").code == 2
    for path in (f"{top}/one", f"{top}/two"):
        a.fs.mkdir(path)
        a.fs.set_policy(path, quota_files=9, label="encrypted", goal=2, retain_s=60)
        a.put_bytes(b"data", f"{path}/f")
        a.fs.chown(path, 1234, 1234)
        a.fs.setxattr(path, "system.s3.versioning", b"Enabled")
        a.ok("s3", "key", "add", "bob", "--uid", "1234", "--directory", path)
    kinds = ["owners", "policies", "quotas", "retentions", "bucket", "S3"]
    warned = re.findall(r"warning: (\w+).*use --archive", a.ok("mirror", *route.operands).err)
    assert sorted(warned) == sorted(kinds + ["goals", "the"] * (not route.is_direct))
