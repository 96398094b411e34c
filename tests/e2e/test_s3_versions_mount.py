"""Objects that a mount or gfsctl changes keep their versions, and lose their ETags."""

import base64
import collections
import concurrent.futures
import errno
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile

import pytest

import wire
from gateways import error_of
from mounts import Mount, own_root_directory, read, write
from versions import history, set_versioning
from waiting import wait_until

pytestmark = pytest.mark.root


@pytest.fixture(scope="module")
def mounted(site):
    folder = tempfile.mkdtemp(prefix="gfs-e2e-")
    own_root_directory(site.cluster)
    mount = Mount(site.cluster.master.addr, os.path.join(folder, "mount"), ())
    try:
        yield mount.wait_mounted()
    finally:
        assert mount.finish() == 0, mount.log()
        shutil.rmtree(folder)


class Box:
    """One bucket through all three interfaces."""

    def __init__(self, site, s3, bucket, mount):
        self.s3, self.name, self.cluster = s3, bucket, site.cluster
        self.top = f"/buckets/{bucket}"
        self.dir = mount / self.top[1:]

    def put(self, key, body, **options):
        return self.s3.put_object(Bucket=self.name, Key=key, Body=body, **options).get("VersionId")

    def head(self, key, **options):
        return self.s3.head_object(Bucket=self.name, Key=key, **options)

    def history(self, key):
        return history(self.s3, self.name, key)

    def bodies(self, key):
        return [body for _, body in self.history(key)]

    def undo(self, key):
        self.s3.delete_object(Bucket=self.name, Key=key, VersionId=self.history(key)[0][0])

    def shell(self, script):
        subprocess.run(script, shell=True, cwd=self.dir, check=True, timeout=60)


@pytest.fixture
def plain(site, s3, bucket, mounted):
    return Box(site, s3, bucket, mounted)


@pytest.fixture
def box(plain):
    set_versioning(plain.s3, plain.name, "Enabled")
    return plain


SCRIPTS = {
    "printf new >KEY": b"new",
    "printf + >>KEY": b"precious+",
    "printf P 1<>KEY": b"Precious",
    "truncate -s 3 KEY": b"pre",
    "sed -i s/cious/y/ KEY": b"prey",
    "touch -d yesterday KEY": b"precious",
    f"{sys.executable} -c 'import os; os.removexattr(\"KEY\", \"user.s3.object\")'": b"precious",
    "ln KEY KEY.link && printf linked >KEY.link": b"linked",
    "rm KEY": None,
    "mv KEY KEY.moved": None,
}


def test_every_change_through_a_mount_keeps_the_uploaded_version(box):
    for number, (script, body) in enumerate(SCRIPTS.items()):
        key = f"dir/k{number}"
        version = box.put(key, b"precious", ContentType="text/x-mine")
        before = box.head(key)
        box.shell(script.replace("KEY", key))
        assert box.history(key)[1:] == [(version, b"precious")], script
        assert box.bodies(key)[0] == body, script
        after = box.head(key, VersionId=version)
        assert [after[name] for name in ("ETag", "LastModified", "ContentType")] == [
            before["ETag"], before["LastModified"], "text/x-mine"], script
        box.undo(key)
        assert read(f"{box.dir}/{key}") == b"precious", script


def test_every_change_by_gfsctl_keeps_the_uploaded_version(box):
    keys = ["put", "truncate", "rm", "tree/a", "tree/sub/b", "old/c", "d//" + "é" * 400]
    versions = {key: box.put(key, key.encode()) for key in keys}
    box.cluster.put_bytes(b"other", f"{box.top}/put", "--force")
    versions["log"] = box.put("log", b"")
    for record in b"one", b"two":
        box.cluster.ok("append", f"{box.top}/log", stdin=record)
    assert [b"one" in body for body in box.bodies("log")] == [True, True, False]
    assert box.history("log")[-1] == (versions.pop("log"), b"")
    box.cluster.ok("truncate", "2", f"{box.top}/truncate")
    box.cluster.ok("rm", f"{box.top}/rm")
    box.cluster.ok("rm", "-r", f"{box.top}/tree", f"{box.top}/d")
    box.cluster.ok("mv", f"{box.top}/old", f"{box.top}/new")
    for key, version in versions.items():
        assert box.history(key)[-1] == (version, key.encode())
    assert [box.bodies(key)[0] for key in ("put", "truncate", "rm")] == [b"other", b"tr", None]
    box.cluster.ok("undelete", f"{box.top}/rm")
    assert box.bodies("rm") == [b"rm", None, b"rm"]
    box.put("tree/a", b"mistake")
    box.undo("tree/a")
    assert box.bodies("tree/a") == [None, b"tree/a"]


def test_each_open_for_writing_makes_one_version_that_keeps_its_id(box):
    path = f"{box.dir}/k"
    seen = []
    for body in b"one", b"two", b"two":
        with open(path, "wb", buffering=0) as file:
            for byte in body:
                file.write(bytes([byte]))
                os.fsync(file.fileno())
        os.utime(path, (1e9, 1e9)) if body == b"one" else None
        seen.insert(0, (box.head("k")["VersionId"], body))
    seen.insert(0, (box.put("k", b"upload"), b"upload"))
    assert box.history("k") == seen


def test_versions_are_ordered_by_when_they_were_made(box):
    box.put("older", b"moved")
    box.put("k", b"first")
    box.shell("printf third >../third && touch -d yesterday ../third && cp -p ../third k")
    box.shell("mv older k && rm k && mv ../third k")
    box.put("k", b"mistake")
    expected = [b"mistake", b"third", None, b"moved", b"third", b"first"]
    while expected:
        assert box.bodies("k") == expected
        box.undo("k")
        del expected[0]
        if expected and expected[0] is not None:
            assert read(f"{box.dir}/k") == expected[0]


def test_temporary_names_leave_no_versions(box):
    box.shell("mkdir tmp && echo a >tmp/.part && touch -d yesterday tmp/.part && "
              "mv tmp/.part tmp/k && mv tmp done && touch lock && rm lock")
    listing = box.s3.list_object_versions(Bucket=box.name)
    assert [each["Key"] for each in listing["Versions"]] == ["done/k"]
    assert "DeleteMarkers" not in listing


@pytest.mark.parametrize("has_written", [False, True])
def test_a_file_that_is_open_cannot_change_the_version_that_it_was(box, has_written):
    box.put("k", b"AAAA")
    with open(f"{box.dir}/k", "r+b", buffering=0) as file:
        if has_written:
            file.write(b"B")
            os.fsync(file.fileno())
        before = box.history("k")
        newest = box.put("k", b"upload")
        file.write(b"late")
        os.fsync(file.fileno())
    assert box.history("k") == [(newest, b"upload")] + before


def test_earlier_versions_cannot_be_edited(box):
    version = box.put("k", b"old")
    box.put("k", b"new")
    name = f".s3/versions/k\x01\x01{version}"
    write(f"{box.dir}/other", b"other")
    for change in (lambda path: write(path, b"x"), lambda path: os.truncate(path, 1), os.utime,
                   lambda path: os.rename(f"{box.dir}/other", path)):
        with pytest.raises(OSError) as caught:
            change(f"{box.dir}/{name}")
        assert caught.value.errno == errno.EPERM
    refused = box.cluster.fails("put", "--force", "-", f"{box.top}/{name}", stdin=b"x")
    assert "earlier version" in refused.err
    os.link(f"{box.dir}/{name}", f"{box.dir}/link")
    write(f"{box.dir}/link", b"edited")
    assert box.bodies("k") == [b"new", b"old"]


def test_a_program_that_has_written_a_file_keeps_that_version_too(box):
    """The mount is one client, and the reader keeps its leases for the file."""
    path = f"{box.dir}/k"
    write(path, b"written")
    seen = box.history("k")
    with open(path, "rb"):
        for script in "printf W 1<>k", "printf X 1<>k", None:
            box.shell(script) if script else os.truncate(path, 2)
            seen.insert(0, (box.head("k")["VersionId"], read(path)))
    assert box.history("k") == seen and seen[0][1] == b"Xr"


def test_a_copied_record_does_not_describe_later_writes(box):
    box.put("source", b"AAAA")
    with open(f"{box.dir}/k", "wb", buffering=0) as file:
        file.write(b"AAAA")
        shutil.copystat(f"{box.dir}/source", f"{box.dir}/k")
        before = box.history("k")
        assert box.head("k")["ETag"] == box.head("source")["ETag"]
        newest = box.put("k", b"upload")
        os.pwrite(file.fileno(), b"B", 0)
    assert box.history("k") == [(newest, b"upload")] + before


def test_a_hard_link_leaves_the_version_its_id(box):
    version = box.put("k", b"linked")
    box.put("other", b"newer")
    box.shell("rm other && ln k other")
    assert (version, b"linked") in box.history("k")
    assert box.bodies("other") == [b"linked", None, b"newer"]


def test_no_new_name_hides_a_version(box):
    long = "n" * 253
    for key in "a", "a/b", "d/k", "d/k", f"{long}/k":
        box.put(key, key.encode())
    box.s3.delete_object(Bucket=box.name, Key="a/b")
    box.shell("echo other >other && mkdir dir")
    for script in ("echo other >a", "mv other a", "ln other a", "mkdir .s3d-d", "mv dir .s3d-d",
                   "mkdir .s3/versions/.s3d-d", f"mkdir .s3p-{long[:247]}"):
        with pytest.raises(subprocess.CalledProcessError):
            box.shell(script)
    assert "would hide" in box.cluster.fails("put", "-", f"{box.top}/a", stdin=b"x").err
    assert "would hide" in box.cluster.fails("snapshot", f"{box.top}/other", f"{box.top}/a").err
    assert box.bodies("a") == [b"a"] and box.bodies("d/k") == [b"d/k"] * 2
    box.shell("mkdir a && rmdir a && mv .s3f-a a && echo new >a")
    assert box.bodies("a")[0] == b"new\n" and box.bodies("a")[-1] == b"a"


def test_no_new_name_hides_a_protected_object_without_versions(plain):
    plain.put("free/k", b"x")
    plain.cluster.ok("policy", "set", plain.top, "retain_s=1h")
    plain.shell("mkdir c")
    for key in "c", "d/k":
        plain.put(key, b"original")
    plain.shell("rmdir c && mkdir .s3d-free")
    for script in "echo other >c", "mkdir .s3d-d":
        with pytest.raises(subprocess.CalledProcessError):
            plain.shell(script)
    assert plain.bodies("c") == plain.bodies("d/k") == [b"original"]


@pytest.mark.parametrize("script", ["rm d/e/k", "mv d/e/k other"])
def test_a_folder_stays_when_a_mount_removes_its_last_object(box, script):
    box.put("d/e/k", b"old")
    box.shell(f"{script} && echo new >d/e/k")
    assert box.bodies("d/e/k")[::2] == [b"new\n", b"old"]
    box.shell("rm -r d")


def test_an_overwrite_shows_only_when_it_is_committed(box):
    old = bytes(4 << 20)
    version = box.put("k", old)
    with open(f"{box.dir}/k", "r+b", buffering=0) as file:
        file.write(b"x" * len(old))
        wait_until(lambda: os.listdir(f"{box.dir}/.s3/versions"), "the write has begun")
        got = box.s3.get_object(Bucket=box.name, Key="k")
        assert (got["VersionId"] == version) == (got["Body"].read() == old)
    assert box.bodies("k") == [b"x" * len(old), old]


def take_lease(box, key):
    """As a writer that dies before its commit: the bytes may differ, the size and mtime do not."""
    inode = box.cluster.json("stat", f"{box.top}/{key}")["inode"]
    writer = wire.Peer(box.cluster.master.port, wire.ROLE_CLIENT)
    writer.call(wire.LEASE, wire.field(1, inode))
    writer.close()


def set_hold(box, path, state):
    box.cluster.ok("retention", "set", "-R", f"{box.top}/{path}", f"legal_hold={state}")


@pytest.mark.parametrize("script", ["undelete", "mv d/k d/new", "ln d/k d/new", "mv d e", "rm"])
def test_an_unfinished_write_is_not_the_version_that_it_overwrites(box, script):
    version = box.put("d/k", b"precious")
    etag = box.head("d/k")["ETag"]
    take_lease(box, "d/k")
    if script == "undelete":
        box.undo("d/k")
        box.cluster.ok("undelete", f"{box.top}/d/k")
    elif script == "rm":
        box.cluster.ok("rm", "-r", f"{box.top}/.s3/versions")
    else:
        box.shell(script)
    key = "d/new" if "new" in script else "e/k" if script == "mv d e" else "d/k"
    now = box.head(key)
    assert now["VersionId"] != version and now["ETag"] != etag
    assert error_of(box.head, key=key, VersionId=version)[0] == 404
    box.put(key, b"next")
    assert version not in dict(box.history(key)) and len(box.history(key)) == 2


def test_a_locked_unfinished_write_does_not_replace_its_copy(box):
    version = box.put("k", b"precious")
    take_lease(box, "k")
    set_hold(box, "k", "on")
    box.put("k", b"next")
    set_hold(box, "", "off")
    assert box.history("k")[2:] == [(version, b"precious")]


def test_the_creator_of_a_file_keeps_what_another_client_wrote_first(box):
    with open(f"{box.dir}/k", "wb", buffering=0) as file:
        box.cluster.ok("append", f"{box.top}/k", stdin=b"precious")
        before = box.history("k")
        file.write(b"over")
    assert len(before) == 1 and box.history("k")[1:] == before


def test_a_write_in_the_trash_ends_the_version(box):
    version = box.put("k", b"precious")
    with open(f"{box.dir}/k", "r+b", buffering=0) as file:
        before = os.fstat(file.fileno())
        box.undo("k")
        file.write(b"P")
        os.fsync(file.fileno())
        os.utime(file.fileno(), ns=(before.st_atime_ns, before.st_mtime_ns))
    box.cluster.ok("undelete", f"{box.top}/k")
    assert box.bodies("k") == [b"Precious"] and box.head("k")["VersionId"] != version


@pytest.mark.parametrize("is_archived", [False, True])
def test_an_upload_hides_a_locked_null_version(box, is_archived):
    set_versioning(box.s3, box.name, "Suspended")
    box.put("k", b"precious")
    set_hold(box, "k", "on")
    if is_archived:
        set_versioning(box.s3, box.name, "Enabled")
        box.put("k", b"between")
        set_versioning(box.s3, box.name, "Suspended")
    version = box.put("k", b"next")
    set_hold(box, "", "off")
    versions = box.history("k")
    assert (versions[0], versions[-1]) == ((version, b"next"), ("null", b"precious"))


def test_readers_get_one_body_for_each_id_while_others_write(box):
    box.put("k", bytes(8))
    bodies = collections.defaultdict(set)

    def overwrite(number):
        with open(f"{box.dir}/k", "r+b") as file:
            file.write(b"M%07d" % number)

    def get(number):
        got = box.s3.get_object(Bucket=box.name, Key="k")
        bodies[got["VersionId"]].add(got["Body"].read())

    def upload_and_copy(number):
        body = b"U%07d" % number
        source = {"Bucket": box.name, "Key": "k", "VersionId": box.put("k", body)}
        box.s3.copy_object(Bucket=box.name, Key="copy", CopySource=source)
        assert box.s3.get_object(Bucket=box.name, Key="copy")["Body"].read() == body

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for done in [pool.submit(lambda work=work: [work(number) for number in range(25)])
                     for work in (overwrite, get, get, upload_and_copy)]:
            done.result()
    for version, body in box.history("k"):
        bodies[version].add(body)
    assert [each for each in bodies.values() if len(each) > 1] == []


def test_a_version_is_no_easier_to_read_than_its_file_was(box):
    box.shell("mkdir -m 700 private && umask 022 && echo a >private/k && echo b >private/k")
    for body in b"c", b"d":
        box.put("private/k", body)
    archive = f"{box.dir}/.s3/versions/private"
    assert [os.stat(f"{archive}/{name}").st_mode & 0o77 for name in os.listdir(archive)] == [0] * 3


def test_a_full_quota_refuses_an_edit_but_no_removal(box):
    version = box.put("k", bytes(3 << 20))
    box.cluster.ok("policy", "set", box.top, "quota_bytes=4M")
    for change in (lambda path: os.truncate(path, 1), lambda path: os.open(path, os.O_WRONLY),
                   lambda path: os.rename(path, path + "2")):
        with pytest.raises(OSError) as caught:
            change(f"{box.dir}/k")
        assert caught.value.errno == errno.EDQUOT
    assert error_of(box.put, key="k", body=bytes(2 << 20)) == (403, "QuotaExceeded")
    assert read(f"{box.dir}/k") == bytes(3 << 20) and box.head("k")["VersionId"] == version
    os.unlink(f"{box.dir}/k")
    assert box.bodies("k") == [None, bytes(3 << 20)]


@pytest.mark.parametrize("script", ["rsync -a --delete EMPTY/ .", "rsync -ab --delete EMPTY/ .",
                                    "rm -rf .s3 ./*", "mirror"])
@pytest.mark.parametrize("bodies", [[b"one"], [b"one", b"two"]], ids=["current", "earlier"])
def test_removing_every_file_keeps_the_versions(box, folder, script, bodies):
    for body in bodies:
        box.put("a/b", body)
    os.makedirs(f"{folder}/empty/.s3/uploads" if script == "mirror" else f"{folder}/empty")
    if script == "mirror":
        box.cluster.ok("mirror", "--delete", f"{folder}/empty", f"gfs:{box.top}")
    else:
        box.shell(script.replace("EMPTY", f"{folder}/empty") + "; true")
    assert not box.cluster.exists(f"{box.top}/a/b")
    assert [body for body in box.bodies("a/b") if body] == bodies[::-1]
    box.cluster.ok("rm", "-r", box.top)


def test_rsync_spares_the_uploads_of_a_bucket(box, folder):
    upload = {"Bucket": box.name, "Key": "dir/k"}
    upload["UploadId"] = box.s3.create_multipart_upload(**upload)["UploadId"]
    etag = box.s3.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]
    box.shell(f"mkdir {folder}/empty; rsync -r --delete {folder}/empty/ {box.dir}/; true")
    box.s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert read(f"{box.dir}/dir/k") == b"data"


def test_the_directories_of_versions_cannot_be_moved(box):
    for body in b"one", b"two":
        box.put("a/b", body)
    for name in ".s3", ".s3/versions", ".s3/versions/a":
        with pytest.raises(PermissionError):
            os.rename(f"{box.dir}/{name}", f"{box.dir}/moved")
    assert box.bodies("a/b") == [b"two", b"one"]
    os.rename(f"{box.dir}/a", f"{box.dir}/moved")


def test_a_removed_archive_is_made_again_for_an_uploaded_version(box):
    box.cluster.ok("chown", ":2000", box.top)
    box.cluster.ok("chmod", "2770", box.top)
    box.cluster.ok("setfacl", "u:1001:rwx", box.top)
    box.cluster.ok("s3", "share", box.top)

    def permissions(name):
        path = f"{box.dir}/{name}"
        stat = os.stat(path)
        return stat.st_uid, stat.st_gid, stat.st_mode, os.getxattr(path, "system.posix_acl_access")

    scripts = [script for script, body in SCRIPTS.items() if body is not None]
    for number, script in enumerate(scripts + [None]):
        key = f"dir/k{number}"
        version = box.put(key, b"precious")
        box.cluster.ok("rm", "-r", box.top + ("/.s3/versions" if number == 1 else "/.s3"))
        assert (".s3" in os.listdir(box.dir)) == (number == 1)
        if script is None:
            box.cluster.put_bytes(b"other", f"{box.top}/{key}", "--force")
        else:
            box.shell(script.replace("KEY", key))
        assert ".s3" in os.listdir(box.dir), script
        assert permissions(".s3/versions") == permissions("."), script
        assert box.history(key)[1:] == [(version, b"precious")], script
    assert permissions(".s3") == permissions(".")
    box.put("k", b"precious")
    box.cluster.ok("rm", "-r", f"{box.top}/.s3")
    box.shell("echo one >.s3 && echo two >.s3")
    assert "is not a directory" in box.cluster.fails("truncate", "1", f"{box.top}/k").err


def test_a_mirror_spares_the_archive_that_its_source_lacks(box, folder):
    box.put("k", b"one")
    box.put("k", b"two")
    box.shell("mkdir dir dir/.s3")
    os.mkdir(f"{folder}/dir")
    write(f"{folder}/k", b"three")
    box.cluster.ok("mirror", "--delete", folder, f"gfs:{box.top}")
    assert box.bodies("k") == [b"three", b"two", b"one"]
    assert not box.cluster.exists(f"{box.top}/dir/.s3")


def test_a_new_file_cannot_be_renamed_once_s3_has_shown_its_lock(box):
    box.s3.put_object_lock_configuration(Bucket=box.name, ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
    for key, show in (("a", box.s3.head_object), ("b", box.s3.get_object_retention)):
        write(f"{box.dir}/new", b"data")
        wait_until(lambda: box.cluster.json("retention", "get", f"{box.top}/new")["retained"],
                   "it is closed")
        os.rename(f"{box.dir}/new", f"{box.dir}/{key}")  # as rsync does
        assert "COMPLIANCE" in str(show(Bucket=box.name, Key=key))
        for change in lambda at: os.rename(at, at + "2"), lambda at: os.utime(at, (1, 1)):
            with pytest.raises(PermissionError):
                change(f"{box.dir}/{key}")


def test_a_version_that_was_still_open_gets_the_default_retention(box):
    name = {"Bucket": box.name}
    box.put("earlier", b"data")
    box.s3.put_object_lock_configuration(**name, ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}})
    changes = {
        "put": lambda: box.put("put", b"new"),
        "delete": lambda: box.s3.delete_object(**name, Key="delete"),
        "rm": lambda: box.cluster.ok("rm", f"{box.top}/rm"),
        "linked": lambda: box.shell("ln linked link"),
    }
    box.s3.delete_object(**name, Key="linked")
    for key, change in changes.items():
        with open(f"{box.dir}/{key}", "wb", buffering=0) as file:
            file.write(b"open")
            os.fsync(file.fileno())
            change()
        version = {**name, "Key": key, "VersionId": next(
            each for each, body in box.history(key) if body == b"open")}
        wait_until(lambda: "ObjectLockMode" in box.s3.head_object(**version), f"{key} is locked")
        box.put(key, b"last")
        assert error_of(box.s3.delete_object, **version) == (403, "AccessDenied"), key
    box.shell("rm earlier")
    assert "ObjectLockMode" not in box.head("earlier", VersionId=box.history("earlier")[1][0])


def test_a_suspended_bucket_keeps_only_versions_with_an_id(box):
    version = box.put("k", b"kept")
    set_versioning(box.s3, box.name, "Suspended")
    box.put("null", b"replaced")
    box.shell("for body in a b; do printf $body >k; printf $body >null; done")
    assert box.history("k")[1:] == [(version, b"kept")] and box.bodies("null") == [b"b"]


@pytest.mark.parametrize("script", ["printf a >k", "rm k", "printf a >new && mv new k"])
def test_suspending_spares_the_versions_that_a_mount_has_written(box, script):
    box.shell("printf kept >k")
    before = box.history("k")
    set_versioning(box.s3, box.name, "Suspended")
    box.shell(f"{script} && printf dropped >k")
    set_versioning(box.s3, box.name, "Suspended")
    box.shell("printf last >k")
    assert [each for each in box.history("k")[1:] if each[1] is not None] == before


@pytest.mark.parametrize("is_uploaded", [True, False])
def test_an_edit_that_restores_the_mtime_changes_the_etag(plain, is_uploaded):
    checksum = base64.b64encode(hashlib.sha256(b"AAAA").digest()).decode()
    path = f"{plain.dir}/k"
    if is_uploaded:
        plain.put("k", b"AAAA", ChecksumSHA256=checksum, Metadata={"mine": "stays"})
    else:
        write(path, b"AAAA")
    etags = [plain.head("k")["ETag"]]
    for edit in b"B", b"C":
        before = os.stat(path)
        with open(path, "r+b") as file:
            file.write(edit)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
        head = plain.head("k", ChecksumMode="ENABLED")
        assert "ChecksumSHA256" not in head and head["ETag"] not in etags
        assert head["Metadata"] == ({"mine": "stays"} if is_uploaded else {})
        etags.append(head["ETag"])
    os.chmod(path, 0o640)
    assert plain.head("k")["ETag"] == etags[-1]


def test_a_mirror_brings_a_version_that_the_target_keeps_too(box, folder):
    copy = f"{box.name}-copy"
    box.s3.create_bucket(Bucket=copy)
    set_versioning(box.s3, copy, "Enabled")
    for size in 4 << 20, 1:
        for key in "!", "a":
            box.put(key, b"x" * size)
        box.cluster.ok("mirror", f"gfs:{box.top}", f"{folder}/local")
        box.cluster.ok("mirror", f"{folder}/local", f"gfs:/buckets/{copy}")
    assert all(history(box.s3, copy, key) == box.history(key) for key in "!a")


def test_mirroring_a_versioned_bucket_comes_to_rest(box, folder):
    copy = f"{box.name}-copy"
    box.s3.create_bucket(Bucket=copy)
    set_versioning(box.s3, copy, "Enabled")
    for body in b"one", b"two", b"three", None:
        box.put("dir/k", body) if body else box.undo("dir/k")
        box.cluster.ctl("mirror", "--delete", f"gfs:{box.top}", f"{folder}/local")
        for _ in range(2):
            box.cluster.ok("mirror", "--delete", f"{folder}/local", f"gfs:/buckets/{copy}")
        copied = history(box.s3, copy, "dir/k")
        assert [each[1] for each in copied] == box.bodies("dir/k")
        assert copied[body is None:] == box.history("dir/k")[body is None:]
