"""Version numbers, and `gfsctl upgrade` on the recorded data of a release.

test_downgrade.py does the same beside that release's programs.
"""

import json
import os
import re
import shutil
import subprocess

import botocore.exceptions
import pytest

import coding
import kept
from daemon import BIN, ROOT
from gateways import Site
from masters import wait_refusal
from released import FORMAT, VERSION, unpack
from session_wire import message
from test_backup import backup_file
from test_coded_recovery import FAST
from test_format import Client
from test_rebuild import lose_master, rebuild, wait_told
from test_s3_encryption import SSE_C
from waiting import wait_until

OLD = "fe6a8277"
ADVICE = "run gfsctl upgrade finish"
NEW_COMMANDS = [("policy", "set", "--force", "/docs/empty", "code=2+1"),
                ("policy", "set", "/docs/empty", "retain_s=60"),
                ("s3", "key", "add", "bob", "--read-only")]
FORMAT_4_COMMANDS = [("policy", "set", "/docs", "snapshots=1h"), ("snapshots", "create", "/"),
                     ("policy", "set", "/docs", "events=on"),
                     ("webhook", "add", "hook", "http://127.0.0.1:1"),
                     ("s3", "key", "add", "app", "--uid", "2000", "--expires", "1d")]


def output(*argv, **options):
    return subprocess.check_output(argv, text=True, **options).strip()


@pytest.mark.parametrize("program", ["gfs-master", "gfs-chunkserver", "gfsctl", "gfs-mount",
                                     "gfs-s3", "gfs-bench"])
def test_a_program_names_its_version_and_commit(program):
    assert re.fullmatch(rf"{program} {VERSION} \(commit ([0-9a-f]{{8}}|unknown)\)",
                        output(os.path.join(BIN, program), "--version"))


def test_an_archive_knows_its_commit_even_inside_another_repository(tmp_path):
    def git(*args):
        return output("git", "-c", "user.name=test", "-c", "user.email=test@gfs.example", *args,
                      cwd=tmp_path)

    (tmp_path / "tools").mkdir()
    for name in (".gitattributes", "tools/commit.sh"):
        shutil.copy(os.path.join(ROOT, name), tmp_path / name)
    (tmp_path / "tools/commit").write_text("$Format:%H$\n")
    git("init", "-q")
    git("add", ".")
    git("commit", "-qm", "first")
    first = git("rev-parse", "HEAD")[:8]
    assert output(tmp_path / "tools/commit.sh") == first
    git("archive", "--prefix=archive/", "-o", "source.tar", "HEAD")
    git("commit", "-qm", "second", "--allow-empty")
    output("tar", "xf", "source.tar", cwd=tmp_path)
    assert output(tmp_path / "archive/tools/commit.sh") == first
    shutil.copytree(tmp_path / "tools", tmp_path / "copy/tools")
    assert output(tmp_path / "copy/tools/commit.sh") == "unknown"


def test_a_new_cluster_has_nothing_to_finish(cluster):
    state = cluster.json("upgrade")
    assert state["finished"] and cluster.json("upgrade", "finish") == state
    assert cluster.json("masters", "format") == {"format": FORMAT}
    for daemons in (state["daemons"], cluster.json("masters") + cluster.json("servers")):
        assert {each["addr"]: each["version"] for each in daemons} == {
            daemon.addr: VERSION for daemon in cluster.daemons()}
    assert cluster.ctl("upgrade", "finnish").code == 2
    cluster.master.restart()
    assert cluster.json("upgrade")["finished"]
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    assert cluster.json("upgrade")["finished"]


@pytest.fixture
def upgraded(no_credentials, folder):
    cluster = kept.new_cluster("single", unpack(OLD, "data.tar.xz", folder))
    cluster.master.args += coding.MASTER_OPTIONS + FAST
    try:
        kept.start(cluster, "single")
        yield cluster
        wrong = cluster.finish()
    finally:
        cluster.kill_all()
    assert not wrong, wrong


def test_new_formats_wait_for_the_command(upgraded):
    assert "gfsctl upgrade finish" in upgraded.ok("upgrade").text
    for command in NEW_COMMANDS:
        assert ADVICE in upgraded.fails(*command).err
    client = Client(upgraded.master)
    client.ok("CREATE", message(b"/f"))
    for number in range(1023):
        client.ok("LINK", message(0, b"/f", 0, b"/link%d" % number))
    assert ADVICE in upgraded.fails("ln", "/f", "/one-more").err

    absent = upgraded.servers[0]
    absent.terminate()
    upgraded.master.restart()
    obstacle = f"chunkserver {absent.addr} is down"
    wait_until(lambda: obstacle in upgraded.json("upgrade")["obstacle"], "the others are back")
    wait_refusal(upgraded, obstacle, "--timeout", "1", "upgrade", "finish")
    absent.start()
    upgraded.wait_servers_up(3)
    state = upgraded.json("upgrade")
    assert (state["finished"], state["format"], state["obstacle"]) == (False, 2, "")

    for _ in range(2):
        upgraded.ok("upgrade", "finish")
    upgraded.master.kill()
    upgraded.master.start()
    state = upgraded.json("upgrade")
    assert (state["finished"], state["format"]) == (True, FORMAT)
    for command in (*NEW_COMMANDS, ("ln", "/f", "/one-more")):
        upgraded.ok(*command)


def test_what_the_previous_release_offered_needs_no_command(no_credentials, folder):
    cluster = kept.new_cluster("single", unpack("7bab253e", "data.tar.xz", folder))
    try:
        kept.start(cluster, "single")
        for command in NEW_COMMANDS:
            cluster.ok(*command)
        for command in FORMAT_4_COMMANDS:
            assert ADVICE in cluster.fails(*command).err
        assert ADVICE in cluster.fails("replication", "token", "/docs/empty").err
        state = cluster.json("upgrade")
        assert (state["finished"], state["format"], state["obstacle"]) == (False, 3, "")
        assert cluster.json("upgrade", "finish")["format"] == FORMAT
        for command in FORMAT_4_COMMANDS:
            cluster.ok(*command)
    finally:
        cluster.kill_all()


def test_a_deny_that_a_downgrade_would_weaken_waits_for_the_command(no_credentials, folder):
    def deny(actions, **more):
        return {"Effect": "Deny", "Action": actions, "Resource": "arn:aws:s3:::*/*", **more}

    def put(bucket, statement):
        s3.put_bucket_policy(Bucket=bucket,
                             Policy=json.dumps({"Statement": {**statement, "Principal": "*"}}))

    def add_key(statement):
        return cluster.ctl("s3", "key", "add", "ann", "--policy", "-",
                           stdin=json.dumps({"Statement": statement}).encode())

    def enable(bucket):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})

    cluster = kept.new_cluster("single", unpack("7bab253e", "data.tar.xz", folder))
    site = Site(cluster)
    try:
        kept.start(cluster, "single")
        s3 = site.start().gateway.client(site.key)
        plain, both = deny("s3:GetObject"), deny(["s3:GetObject", "s3:GetObjectVersion"])
        by_tag = deny("s3:Get*", Condition={"StringEquals": {"s3:ExistingObjectTag/a": "b"}})
        for bucket in "flat", "versioned":
            s3.create_bucket(Bucket=bucket)
        enable("versioned")
        put("flat", plain)
        put("versioned", both)
        assert add_key(both).code == 0 and ADVICE in add_key(plain).err
        calls = (lambda: enable("flat"), lambda: put("versioned", plain),
                 lambda: put("flat", by_tag))
        for call in calls:
            with pytest.raises(botocore.exceptions.ClientError, match=f"NotImplemented.*{ADVICE}"):
                call()
        cluster.ok("upgrade", "finish")
        for call in calls:
            call()
        assert add_key(plain).code == 0
    finally:
        site.finish()
        cluster.kill_all()


def test_s3_encryption_locks_and_access_rules_wait_for_the_command(upgraded):
    site = Site(upgraded)
    try:
        s3 = site.start().gateway.client(site.key)
        for bucket in ("one", "two"):
            s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket="two", VersioningConfiguration={"Status": "Enabled"})
        s3.put_bucket_acl(Bucket="one", ACL="public-read")
        deny = ('{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", '
                '"Resource": "arn:aws:s3:::two/*"}}')
        calls = [lambda: s3.put_object(Bucket="one", Key="k", Body=b"secret", **SSE_C),
                 lambda: s3.put_object(Bucket="one", Key="k", ACL="private"),
                 lambda: s3.put_bucket_policy(Bucket="two", Policy=deny),
                 lambda: s3.put_bucket_ownership_controls(Bucket="two", OwnershipControls={
                     "Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}),
                 lambda: s3.put_object(Bucket="two", Key="k", Body=b"secret", **SSE_C),
                 lambda: s3.create_multipart_upload(Bucket="one", Key="k", **SSE_C),
                 lambda: s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)]
        for call in (*calls,
                     lambda: s3.put_object(Bucket="one", Key="k", ServerSideEncryption="AES256")):
            with pytest.raises(botocore.exceptions.ClientError, match=f"NotImplemented.*{ADVICE}"):
                call()
        assert "Contents" not in s3.list_objects_v2(Bucket="one")
        assert "locked" not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
        other = site.add_key("bob")
        upgraded.ok("chmod", "755", "/buckets/two")  # this shares it in the previous release
        upgraded.ok("upgrade", "finish")
        for call in calls:
            call()
        assert site.gateway.send(other, "GET", "/two")[0] == 200
    finally:
        site.finish()


def test_a_backup_from_before_the_finish_finds_files_that_were_coded_since(upgraded):
    for index, server in enumerate(upgraded.servers):
        server.args += ["--host", f"machine{index}"]
        server.restart()
    upgraded.wait_servers_up(3)
    data = kept.text_of(1 << 20)
    upgraded.put_bytes(data, "/docs/empty/f")
    backup = backup_file(upgraded)
    upgraded.ok("upgrade", "finish")
    coding.set_code(upgraded, "2+1", "/docs/empty")
    coding.wait_coded(upgraded, "/docs/empty/f", "2+1")
    wait_told(upgraded)
    wait_until(lambda: "event=chunks_deleted" in upgraded.master.log(1000), "replicas are deleted")
    lose_master(upgraded)
    output(os.path.join(BIN, "gfs-master"), "--data", upgraded.master.data, "--restore", backup)
    upgraded.master.start()
    wait_until(lambda: upgraded.json("upgrade")["format"] == 3, "the master finds the parts", 60)
    assert upgraded.get_bytes("/docs/empty/f") == data
