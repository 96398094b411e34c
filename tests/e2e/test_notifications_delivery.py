"""S3 notifications arrive, or the operator and the receiver learn that they do not."""

import contextlib
import os
import subprocess

import pytest

from company import Receiver, running_company, unique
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


@pytest.mark.fuse
@pytest.mark.skipif(os.geteuid() != 0, reason="it acts as other users")
def test_an_event_from_a_shared_mount_names_its_user(site, hook):
    name, _ = site.user("--uid", 4242)
    site.ok("chmod", "777", hook.top)
    for uid in 4242, 4243:
        subprocess.run(["touch", str(uid)], cwd=site.files(hook.top), user=uid, group=uid,
                       extra_groups=[], check=True)
    assert {one["userIdentity"]["principalId"] for one in hook.take(2)} == {name, "4243"}
