"""No wrong clock outlasts its correction, in a cluster that init has made."""

import json
import os
import subprocess
import types
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import BIN, PLAIN_BIN
from daemon import with_clock
from enrolled import EnrolledCluster
from masters import in_use, new_addr
from test_clocks import Clock
from waiting import SLOW, wait_until

GFSCTL = os.path.join(PLAIN_BIN or BIN, "gfsctl")
DAY_S = 86400


class Site:
    """One machine, whose programs all get the same clock."""

    def __init__(self, folder):
        self.folder, self.addr, self.proc, self.env = folder, new_addr(), None, None

    def start(self, offset):
        self.stop()
        self.env = dict(with_clock(offset), HOME=self.folder, FAKETIME_FORCE_MONOTONIC_FIX="0")
        self.env.pop("GFS_CREDENTIAL", None)
        self.proc = subprocess.Popen(
            [GFSCTL, "--json", "init", "--masters", "1", "--listen", self.addr, "disk"],
            cwd=self.folder, env=self.env, stdout=subprocess.PIPE)
        assert json.loads(self.proc.stdout.readline())["servers"] == 1

    def ctl(self, *args, **options):
        return subprocess.run([GFSCTL, "--master", self.addr, *args], env=self.env, check=True,
                              stdout=subprocess.PIPE, timeout=60 * SLOW, **options).stdout

    def stop(self):
        if self.proc:
            self.proc.terminate()
            self.proc.communicate(timeout=60 * SLOW)
            self.proc = None


@pytest.fixture
def site(folder):
    made = Site(str(folder))
    yield made
    made.stop()


@pytest.mark.parametrize("clocks", [["+0", "+40d"], ["+0", "-400d"], ["+400d"], ["-50y"]],
                         ids=" ".join)
def test_the_cluster_works_once_its_clock_is_right(site, clocks):
    for offset in clocks:
        site.start(offset)
        site.ctl("put", "--force", "--goal", "1", "-", "/f", input=b"kept")
    site.start("+0")
    assert site.ctl("cat", "/f") == b"kept"
    with open(f"{site.folder}/disk/credentials/master/credential", "rb") as file:
        lasts = subprocess.run(["openssl", "x509", "-checkend", str(91 * DAY_S)], stdin=file,
                               capture_output=True)
    assert b"will expire" in lasts.stdout


def test_the_ca_rotates_itself_in_its_last_year(site):
    def authority():
        status = json.loads(site.ctl("--json", "ca", "status"))
        return status["fingerprint"], status["rotation"]

    site.start("+0")
    first = authority()
    site.ctl("set", "credential_grace_s", "3650d")
    site.start("+3300d")
    wait_until(lambda: (now := authority())[0] != first[0] and now[1] == first[1], "a new CA", 120)
    site.start("+0")
    site.ctl("put", "--goal", "1", "-", "/f", input=b"kept")


@pytest.mark.fuse
def test_a_mount_waits_while_the_masters_clock_is_ahead(folder, make_mount):
    for cluster in in_use(EnrolledCluster(folder, servers=0)):
        clock = Clock(types.SimpleNamespace(folder=folder, master=cluster.masters[0]))
        mount = make_mount(cluster, "--credential", cluster.admin)
        os.mkdir(mount / "before")
        clock.set("+400d")
        with ThreadPoolExecutor() as pool:
            made = pool.submit(os.mkdir, mount / "during")
            try:
                wait_until(lambda: made.done() or cluster.masters[0].log(99).count("expired") > 5,
                           "the mount is refused again and again")
            finally:
                clock.set("+0")
            made.result()
        assert mount.finish() == 0
