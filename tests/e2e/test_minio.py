"""The same changes on MinIO and here, and MinIO's client. `minio` and `mc` must be on PATH."""

import contextlib
import os
import subprocess
import types

import pytest

from company import Receiver, becomes, running_company
from gateways import Gateway
from procedures import spans
from test_providers import free_port, serving
from waiting import wait_until

KEY = {"access_key": "dummy", "secret_key": "dummydummy"}
ARN = "arn:minio:sqs::hook:webhook"
RANDOM = {"eventTime", "sequencer", "versionId", "x-amz-request-id"}


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        made.ok("s3", "key", "add", "owner", "--access-key", KEY["access_key"],
                "--secret-key-file", "-", stdin=KEY["secret_key"].encode())
        yield made


@contextlib.contextmanager
def mc(home, url, *args, **options):
    env = {**os.environ, "HOME": str(home), "MC_HOST_s": url.replace("//", "//dummy:dummydummy@")}
    env["MC_HOST_t"] = env["MC_HOST_s"]  # mc takes it for another site
    with subprocess.Popen(["mc", *args], env=env, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def flatten(value, path=()):
    if not isinstance(value, dict) or path[-1:] == ("userMetadata",):
        return {path: "any" if path[-1] in RANDOM else value}
    return {where: leaf for key, one in value.items()
            for where, leaf in flatten(one, (*path, key)).items()}


def events_of(url, receiver, home):
    s3, at = Gateway.client(types.SimpleNamespace(url=url), KEY), {"Bucket": "same"}
    becomes("OK", s3.create_bucket, **at)
    for _ in range(2):
        with mc(home, url, "event", "add", "-p", "s/same", ARN, "--event", "put,delete") as adding:
            assert adding.wait() == 0
    assert len(s3.get_bucket_notification_configuration(**at)["QueueConfigurations"]) == 1
    events = []

    def change(call, key, **args):
        result = call(**at, Key=key, **args)
        wait_until(lambda: receiver.messages, "its event")
        message = receiver.messages.pop()
        events.append(flatten({**message, "Records": message["Records"][0]}))
        return result.get("VersionId")

    change(s3.put_object, "a b/é+x", Body=b"abc", Metadata={"c": "d"})
    change(s3.copy_object, "c", CopySource="same/a b/é+x")
    change(s3.put_object_tagging, "c", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    change(s3.delete_object_tagging, "c")
    upload = s3.create_multipart_upload(**at, Key="m")["UploadId"]
    etag = s3.upload_part(**at, Key="m", UploadId=upload, PartNumber=1, Body=b"x")["ETag"]
    change(s3.complete_multipart_upload, "m", UploadId=upload,
           MultipartUpload={"Parts": [{"ETag": etag, "PartNumber": 1}]})
    change(s3.delete_object, "c")
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    version = change(s3.put_object, "v", Body=b"1")
    change(s3.delete_object, "v")
    change(s3.delete_object, "v", VersionId=version)
    return events


def test_events_differ_only_as_the_manual_says(site, tmp_path):
    port = free_port()
    with Receiver() as receiver, serving(
            port, "minio", "server", "--quiet", "--address", f"127.0.0.1:{port}", tmp_path / "data",
            env={**os.environ, "HOME": str(tmp_path), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                 "MINIO_ROOT_USER": KEY["access_key"], "MINIO_ROOT_PASSWORD": KEY["secret_key"],
                 "MINIO_NOTIFY_WEBHOOK_ENABLE_hook": "on",
                 "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook": receiver.url}) as minio:
        site.ok("webhook", "add", "hook", receiver.url)
        both = [events_of(url, receiver, tmp_path) for url in (minio, site.gateway.url)]
    named = set(spans("reference/watch.md", "Differences from MinIO")) - {"eventName"}
    assert [(ours["EventName",], path, theirs.get(path), ours.get(path))
            for theirs, ours in zip(*both) for path in theirs | ours
            if theirs.get(path) != ours.get(path) and path[-1] not in named] == []


def test_mc_mirrors_both_ways_without_echoes(site, tmp_path):
    s3, url = site.owner, site.gateway.url
    one, other = site.bucket(), site.bucket()
    for bucket in one, other:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})

    def history(bucket, key):
        found = s3.list_object_versions(Bucket=bucket, Prefix=key)
        return len(found.get("Versions", [])), len(found.get("DeleteMarkers", []))

    wait_until(lambda: site.gateway.metric("gfs_s3_listeners") == 0, "earlier listeners have gone")
    with mc(tmp_path / "a", url, "mirror", "--active-active", f"s/{one}", f"t/{other}"), mc(
            tmp_path / "b", url, "mirror", "--active-active", f"t/{other}", f"s/{one}"):
        wait_until(lambda: site.gateway.metric("gfs_s3_listeners") == 2, "both listen", 60)
        for number in range(10):
            s3.put_object(Bucket=one, Key="often", Body=b"%d" % number)
        wait_until(lambda: history(other, "often") == (10, 0), "each upload is copied")
        s3.delete_object(Bucket=one, Key="often")
        wait_until(lambda: history(other, "often")[1] > 0, "the deletion is copied")
        s3.put_object(Bucket=other, Key="last")
        wait_until(lambda: history(one, "last")[0] > 0, "all that came before is handled")
    assert history(one, "often") == (10, 1)


def test_mc_watches_and_mirrors(site, tmp_path):
    bucket, url, copy, log = site.bucket(), site.gateway.url, tmp_path / "copy", tmp_path / "log"
    copy.mkdir()
    with open(log, "w") as out, mc(tmp_path / "a", url, "watch", f"s/{bucket}", stdout=out), mc(
            tmp_path / "b", url, "mirror", "--watch", "--remove", f"s/{bucket}", copy):
        wait_until(lambda: site.gateway.metric("gfs_s3_listeners") == 2 and (copy / "k").exists(),
                   "both listen", 60)
        site.ok("mv", f"/buckets/{bucket}/k", f"/buckets/{bucket}/a b+é")
        wait_until(lambda: os.listdir(copy) == ["a b+é"], "the copy follows")
        wait_until(lambda: "a b+é" in log.read_text(), "mc watch shows it")
        site.ok("mv", site.large_tree(), f"/buckets/{bucket}/tree")
        wait_until(lambda: len(list(copy.glob("tree/*/*"))) == 2200, "it has compared all", 60)
