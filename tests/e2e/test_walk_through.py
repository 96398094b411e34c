"""docs/guide/cluster.md on three machines, then short-lived credentials and the loss of each.

`make packages-test` runs the page as written, from the packages and under systemd. Elsewhere the
same commands run in the foreground.
"""

import json
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import botocore.config
import pytest

from daemon import ROOT
from hosts import Switch
from machine_rig import ForegroundMachine, SystemdMachine, machines_on
from procedures import blocks
from waiting import SLOW, pause, wait_until

pytestmark = [pytest.mark.root, pytest.mark.fuse]

KIND = SystemdMachine if os.environ.get("MACHINE_ROOT") else ForegroundMachine
LIFETIME_S = 10
PAGE = (Path(ROOT) / "docs/guide/cluster.md").read_text()
INSTALL, INIT, JOIN, USE, MEANWHILE, RETURN, GROW = re.findall(r"```sh\n(.*?)```", PAGE, re.S)


class Site:
    def __init__(self, add):
        self.nodes = [add() for _ in range(3)]
        self.follow(INSTALL)
        token = self.follow(INIT).split()[-2]
        self.follow(JOIN.replace("TOKEN", token))
        self.key = dict(re.findall(r"(AWS_\w+)=(\S+)", self.follow(USE)))

    def follow(self, block):
        place, commands = block.split("\n", 1)
        numbers = re.findall(r"node(\d)", place) or "123"
        return "".join(self.nodes[int(number) - 1].follow(commands) for number in numbers)

    def s3(self):
        """For a thread that has entered a machine's network."""
        return boto3.session.Session().client(
            "s3", endpoint_url="http://127.0.0.1:7490", region_name="us-east-1",
            aws_access_key_id=self.key["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=self.key["AWS_SECRET_ACCESS_KEY"],
            config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={}))

    def work(self, node, until):
        node.host.enter()
        s3, bucket = self.s3(), "b" + os.urandom(4).hex()
        s3.create_bucket(Bucket=bucket)
        while True:
            text = os.urandom(2000).hex()
            s3.put_object(Bucket=bucket, Key="a", Body=text.encode())
            # An open must see the new object. The stat of cp may still see the old one.
            assert node.run(f"cd /mnt/gfs/buckets/{bucket}; cat a >b; cd\n"
                            f"gfsctl cat /buckets/{bucket}/b") == text
            assert s3.get_object(Bucket=bucket, Key="b")["Body"].read() == text.encode()
            if time.monotonic() > until:
                return
            pause(0.2)

    def load(self, nodes, seconds=0):
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(lambda node: self.work(node, time.monotonic() + seconds), nodes))

    def wait_until_healthy(self):
        def is_healthy(node):
            done = node.attempt("grep -q '/mnt/gfs ' /proc/mounts; gfsctl status")
            self.status = done.stdout + done.stderr
            return done.returncode == 0
        try:
            wait_until(lambda: all(map(is_healthy, self.nodes)), "the cluster is healthy", 90)
        finally:
            print(self.status)


@pytest.fixture
def site(folder, monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    signal.alarm(600 * SLOW)
    with machines_on(Switch(), folder, KIND) as add:
        yield Site(add)


def test_the_page_is_true_and_any_machine_may_be_lost(site):
    first, second, third = site.nodes
    assert len(json.loads(first.run("gfsctl --json masters"))) == 3
    assert "authentication" in first.attempt(
        f"GFS_CREDENTIAL= gfsctl --master {first.ip} ls /").stderr
    first.cut_power()
    site.follow(MEANWHILE)
    site.load([second, third])
    wait_until(lambda: third.attempt("gfsctl status").returncode == 1, "status shows the loss")
    first.switch_on()
    site.wait_until_healthy()
    site.follow(RETURN)
    for lost in (second, third):
        lost.cut_power()
        site.load([node for node in site.nodes if node is not lost])
        lost.switch_on()
        site.wait_until_healthy()
    site.follow(GROW)
    assert len(json.loads(first.run("gfsctl --json servers"))) == 4


def test_credentials_expire_under_load_and_the_first_machine_is_replaced(site):
    first, second, _ = site.nodes
    second.run(f"gfsctl set credential_lifetime_s {LIFETIME_S}")

    def expires_soon(node, role):
        state = "/var/lib/gfs/machine" if KIND is SystemdMachine else "state"
        return b"will expire" in subprocess.run(
            ["openssl", "x509", "-noout", "-checkend", str(2 * LIFETIME_S)], capture_output=True,
            input=node.run(f"cat {state}/credentials/{role}/credential").encode()).stdout

    for node in site.nodes:
        for role in ("master", "chunkserver", "s3", "mount"):
            wait_until(lambda: expires_soon(node, role), f"{role} has a short lifetime", 90)
    site.load(site.nodes, 2 * LIFETIME_S)

    first.cut_power()
    first.wipe()
    wait_until(lambda: " down" in second.run("gfsctl servers"), "its chunkserver is down", 40)
    [steps] = blocks("guide/running.md", "Replacing a machine")
    token = second.run(steps.replace("10.0.0.1", first.ip)).split()[-1]
    first.switch_on()
    for block in (INSTALL, JOIN):
        first.follow(block.split("\n", 1)[1].replace("TOKEN", token))
    site.wait_until_healthy()
    assert len(json.loads(first.run("gfsctl --json masters"))) == 3
    first.run("cmp /mnt/gfs/hello /etc/os-release")
    site.load([first])
