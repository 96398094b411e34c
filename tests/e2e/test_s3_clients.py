"""Debian's S3 clients against gfs-s3, with their default settings wherever possible."""

import copy
import json
import os
import random
import re
import socket
import subprocess
import time
from pathlib import Path

import pytest

import guide
from daemon import ROOT
from gateways import error_of, make_certificate
from versions import set_versioning
from waiting import SLOW, wait_until

GATEWAY_OPTIONS = ("--part-wait-ms", "60000")
MIB = 1 << 20


def contents(top):
    return {str(path.relative_to(top)): path.read_bytes()
            for path in top.rglob("*") if path.is_file()}


@pytest.fixture
def tree(folder):
    """Its large file is a multipart upload for each client."""
    top = Path(folder) / "tree"
    (top / "dir/deep").mkdir(parents=True)
    for name, size in {"empty": 0, "a b+c%20&é": 10, "dir.txt": 1, "dir/deep/file": 70000,
                       "dir/large": 9 * MIB}.items():
        (top / name).write_bytes(random.Random(size).randbytes(size))
        # Last-Modified has whole seconds, so a brand-new file can look newer than its upload.
        os.utime(top / name, (time.time() - 2,) * 2)
    return top


@pytest.fixture
def run(site, folder):
    """Runs a program of /usr/bin that knows only this gateway and its key."""
    key = site.key
    env = {"HOME": folder, "PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8",
           "AWS_EC2_METADATA_DISABLED": "true", "AWS_DEFAULT_REGION": "us-east-1",
           "AWS_ACCESS_KEY_ID": key["access_key"], "AWS_SECRET_ACCESS_KEY": key["secret_key"]}

    def run(program, *words, **more_env):
        done = subprocess.run(["/usr/bin/" + program, *map(str, words)], env={**env, **more_env},
                              cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=180 * SLOW)
        assert done.returncode == 0, done.stdout + done.stderr
        assert site.gateway.metric("gfs_s3_multipart_copied_bytes_total") == 0
        return done.stdout

    return run


@pytest.mark.fuse
def test_the_s3_page_of_the_guide(folder, no_credentials):
    output, = guide.follow(folder, "s3.md")
    assert "/photos/2026/cat.jpg?X-Amz-" in output and "governance" in output


def test_awscli(site, run, tree):
    def aws(*words):
        return run("aws", "--endpoint-url", site.gateway.url, "s3", *words)

    aws("mb", "s3://aws")
    aws("sync", tree, "s3://aws/first")
    assert site.cluster.get_bytes("/buckets/aws/first/dir/large") == contents(tree)["dir/large"]
    aws("mv", "--recursive", "s3://aws/first", "s3://aws/second")
    aws("sync", "s3://aws/second", "back")
    assert contents(tree.parent / "back") == contents(tree)
    aws("rb", "--force", "s3://aws")
    assert not site.cluster.exists("/buckets/aws")


def test_s3cmd(site, run, tree):
    (tree.parent / ".s3cfg").write_text(
        f"[default]\nhost_base = {site.gateway.addr}\nhost_bucket = {site.gateway.addr}\n"
        f"access_key = {site.key['access_key']}\nsecret_key = {site.key['secret_key']}\n"
        "use_https = False\nmultipart_chunk_size_mb = 5\n")
    run("s3cmd", "mb", "s3://s3cmd")
    run("s3cmd", "sync", f"{tree}/", "s3://s3cmd/")
    assert "upload" not in run("s3cmd", "sync", f"{tree}/", "s3://s3cmd/")
    assert site.gateway.send(None, "GET", "/s3cmd/empty")[0] == 403
    run("s3cmd", "setacl", "--acl-public", "s3://s3cmd")
    assert site.gateway.send(None, "GET", "/s3cmd/empty")[0] == 200
    run("s3cmd", "setacl", "--acl-private", "s3://s3cmd/empty")
    assert site.gateway.send(None, "GET", "/s3cmd/empty")[0] == 403
    run("s3cmd", "setacl", "--acl-public", "s3://s3cmd/empty")
    assert site.gateway.send(None, "GET", "/s3cmd/empty")[0] == 200
    assert "*anon*: READ" in run("s3cmd", "info", "s3://s3cmd", "s3://s3cmd/empty")
    run("s3cmd", "sync", "s3://s3cmd/", "back/")
    assert contents(tree.parent / "back") == contents(tree)
    run("s3cmd", "rb", "--recursive", "s3://s3cmd")
    assert not site.cluster.exists("/buckets/s3cmd")


def test_rclone(site, run, tree):
    (tree.parent / "rclone.conf").write_text(
        f"[gfs]\ntype = s3\nprovider = Other\nendpoint = {site.gateway.url}\n"
        f"access_key_id = {site.key['access_key']}\nsecret_access_key = {site.key['secret_key']}\n"
        "upload_cutoff = 5M\n")

    def rclone(*words):
        return run("rclone", "--config", "rclone.conf", *words)

    rclone("sync", tree, "gfs:rclone")
    (tree / "dir/deep/file").rename(tree / "moved")
    (tree / "empty").write_text("no longer")
    rclone("sync", "--track-renames", tree, "gfs:rclone")
    rclone("check", tree, "gfs:rclone")
    rclone("check", "--download", tree, "gfs:rclone")
    assert {each["Path"] for each in json.loads(rclone("lsjson", "gfs:rclone/dir"))} == {"large"}
    rclone("purge", "gfs:rclone")
    assert not site.cluster.exists("/buckets/rclone")


@pytest.mark.parametrize("writing", [[], ["--write-only"]])
def test_clients_work_with_keys_that_have_a_scope(site, run, tree, bucket, writing):
    def using(*options):
        key = site.add_key("ann", "--bucket", bucket, "--prefix", "in/", *options)
        return {"AWS_ACCESS_KEY_ID": key["access_key"], "AWS_SECRET_ACCESS_KEY": key["secret_key"]}

    (tree.parent / "rclone.conf").write_text(
        f"[gfs]\ntype = s3\nprovider = Other\nendpoint = {site.gateway.url}\nenv_auth = true\n"
        "upload_cutoff = 5M\n")
    aws = ("aws", "--endpoint-url", site.gateway.url, "s3", "sync")
    rclone = ("rclone", "--config", "rclone.conf", "--retries", "1", "sync")
    writer, reader = using(*writing), using("--read-only")
    run(*aws, tree, f"s3://{bucket}/in", **writer)
    assert run(*aws, tree, f"s3://{bucket}/in", **writer) == ""
    run(*rclone, f"gfs:{bucket}/in", "by-rclone", **reader)
    run(*rclone, "by-rclone", f"gfs:{bucket}/in/again", **writer)
    run(*aws, f"s3://{bucket}/in/again", "back", **reader)
    assert contents(tree.parent / "back") == contents(tree)


def test_awscli_with_temporary_credentials(site, run, tree, bucket):
    aws = ("aws", "--endpoint-url", site.gateway.url)
    given = json.loads(run(*aws, "sts", "assume-role", "--role-arn", "arn:aws:iam:::role/any",
                           "--role-session-name", "test"))["Credentials"]
    run(*aws, "s3", "sync", tree, f"s3://{bucket}", AWS_ACCESS_KEY_ID=given["AccessKeyId"],
        AWS_SECRET_ACCESS_KEY=given["SecretAccessKey"], AWS_SESSION_TOKEN=given["SessionToken"])
    assert site.cluster.get_bytes(f"/buckets/{bucket}/dir/large") == contents(tree)["dir/large"]


@pytest.mark.parametrize("is_versioned", [False, True])
def test_a_sync_fetches_a_file_that_was_edited_by_other_means(site, s3, bucket, run, folder,
                                                              is_versioned):
    remote = f":s3,provider=Other,env_auth,endpoint='{site.gateway.url}':{bucket}"
    path = Path(folder, "local", "k")
    path.parent.mkdir()
    path.write_bytes(b"before")
    os.utime(path, (1000, 1000))
    if is_versioned:
        set_versioning(s3, bucket, "Enabled")
    run("rclone", "copy", "--s3-upload-cutoff=0", "--metadata", "--metadata-set=mine=stays",
        "local", remote)
    for size in 3, 6:
        site.cluster.ok("truncate", str(size), f"/buckets/{bucket}/k")
    if is_versioned:  # archiving gives the edited file a valid record again
        marker = s3.delete_object(Bucket=bucket, Key="k")["VersionId"]
        s3.delete_object(Bucket=bucket, Key="k", VersionId=marker)
    run("rclone", "sync", remote, "local")
    assert path.read_bytes() == b"bef\0\0\0"
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"]["mine"] == "stays"


def test_restic(site, run, tree):
    def restic(*words):
        return run("restic", "--no-cache", "--repo", f"s3:{site.gateway.url}/restic", *words,
                   RESTIC_PASSWORD="test")

    restic("init")
    restic("backup", "tree")
    assert "no errors were found" in restic("check", "--read-data")
    restic("restore", "latest", "--target", "back")
    assert contents(tree.parent / "back/tree") == contents(tree)


@pytest.fixture
def nginx(site, folder):
    """The gateway as clients see it through the manual's configuration, and the certificate."""
    chain, key = make_certificate(folder, "nginx")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    page = Path(ROOT, "docs/reference/s3-proxy.md").read_text()
    text = re.search("```nginx\n(.*?)```", page, re.S)[1]
    for old, new in {"127.0.0.1:7490": site.gateway.addr, "listen 443": f"listen 127.0.0.1:{port}",
                     "/etc/nginx/s3.pem": chain, "/etc/nginx/s3.key": key}.items():
        assert old in text
        text = text.replace(old, new)
    paths = "".join(f"{kind}_temp_path {folder}/{kind};"
                    for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    Path(folder, "nginx.conf").write_text(f"daemon off; master_process off; pid {folder}/pid;"
                                          f"events {{}} http {{ access_log off; {paths} {text} }}")
    command = ["/usr/sbin/nginx", "-e", "stderr", "-c", f"{folder}/nginx.conf"]
    with subprocess.Popen(command) as proc:
        try:
            wait_until(Path(folder, "pid").exists, "nginx listens", 60)
            outside = copy.copy(site.gateway)
            outside.scheme, outside.addr = "https", f"127.0.0.1:{port}"
            yield outside, chain
        finally:
            proc.terminate()


def test_nginx(site, bucket, nginx):
    outside, chain = nginx
    s3, data = outside.client(site.key, verify=chain), random.Random(1).randbytes(3 * MIB)
    for key in "a//b", "a/../c", "a b+c%20&é?":
        s3.put_object(Bucket=bucket, Key=key, Body=data, Metadata={"a_b.c": "d"})
        got = s3.get_object(Bucket=bucket, Key=key)
        assert (got["Body"].read(), got["Metadata"]) == (data, {"a_b.c": "d"})
    s3.put_object(Bucket=bucket, Key="k", Metadata={"m": "x" * 2000}, ContentDisposition="y" * 1900)
    assert s3.get_object(Bucket=bucket, Key="k")["ContentDisposition"] == "y" * 1900

    names = {"Bucket": bucket, "Key": "k"}
    names["UploadId"] = s3.create_multipart_upload(**names)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(PartNumber=1, Body=data, **names)["ETag"]}
    done = s3.complete_multipart_upload(MultipartUpload={"Parts": [part]}, **names)
    assert done["Location"] == f"{outside.url}/{bucket}/k"

    def forge(request, **_):
        request.headers["X-Forwarded-For"] = "203.0.113.9"

    anonymous = outside.client(None, verify=chain)
    anonymous.meta.events.register("before-send", forge)
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k") == (403, "AccessDenied")
    wait_until(lambda: f'path="/{bucket}/k"' in site.gateway.log(), "the denial is logged", 60)
    assert "203.0.113.9" not in site.gateway.log()
