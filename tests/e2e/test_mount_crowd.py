"""More callers than the mount has threads, in calls that wait for the kernel's page cache."""

import os
import subprocess
import sys

import pytest

from daemon import ROOT
from mounts import write
from programs.crowd import FIRST, NEXT
from waiting import SLOW

pytestmark = pytest.mark.fuse

CALLERS = 100  # 4 threads read requests, and an inode admits 32 reads or queries at once


@pytest.mark.parametrize("call, content", [("append", FIRST + NEXT), ("lock", FIRST),
                                           ("unlock", b"FIRST line\n"), ("seek", b"FIRST line\n")])
def test_the_mount_goes_on(make_cluster, make_mount, folder, call, content):
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    mount = make_mount(cluster)
    source = os.path.join(folder, "crowd")
    os.mkdir(source)
    for number in range(CALLERS):
        write(os.path.join(source, f"file{number}"), FIRST)
    cluster.ok("put", "-r", source, "/")
    crowd = subprocess.Popen([sys.executable, os.path.join(ROOT, "tests/e2e/programs/crowd.py"),
                              mount / "crowd", str(mount.daemon_pid()), str(CALLERS), call])
    try:
        assert crowd.wait(40 * SLOW) == 0
    finally:
        if crowd.poll() is None:  # nothing else frees the processes of a deadlocked mount
            subprocess.run(["umount", "-i", "-c", "-f", mount.path], check=False)
            crowd.kill()
    assert cluster.ok("cat", "/crowd/*").out == content * CALLERS


@pytest.mark.parametrize("call", ["read", "ask_for_lock"])
def test_a_crowd_on_one_file(make_cluster, make_mount, call):
    cluster = make_cluster(servers=1, master_options=["--min-replicas", "1"])
    cluster.put_bytes(FIRST, "/file")
    mount = make_mount(cluster)
    server = cluster.servers[0] if call == "read" else cluster.master
    subprocess.run([sys.executable, os.path.join(ROOT, "tests/e2e/programs/one_file.py"),
                    mount / "file", str(server.pid), str(CALLERS), call],
                   check=True, timeout=60 * SLOW)
