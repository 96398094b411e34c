"""Bytes that a killed writer never committed still move the mtime, which backups go by."""

import os
import signal
import subprocess
import sys

import pytest

from cluster import PLAIN_LIB
from test_mount_faults import PYTHON
from waiting import wait_until

WAIT_S = 120
WRITER = """
import gfs, sys
file = gfs.connect(sys.argv[1]).open("/f", "r+b", 0, session={session})
idle = gfs.connect(sys.argv[1]).open("/idle", "r+b", 0, session={session})
if {syncs}:
    file.write(b"o")
    file.sync()
file.write(b"n" * (2 << 20))
sys.stdin.read()
"""


@pytest.mark.parametrize("session, syncs", [(False, False), (True, False), (True, True)])
def test_the_mtime_shows_the_writes_of_a_killed_writer(make_cluster, tmp_path, session, syncs):
    cluster = make_cluster(master_options=["--lease-ms", "2000", "--session-timeout-ms", "3000"])
    old = tmp_path / "old"
    old.mkdir()
    for name in ("f", "idle"):
        (old / name).write_bytes(b"o" * (4 << 20))
        os.utime(old / name, (1e9, 1e9))
    cluster.ok("mirror", old, "gfs:/")
    env = dict(os.environ, PYTHONPATH=PYTHON, GFS_LIBRARY=f"{PLAIN_LIB}/libgfs.so")
    script = WRITER.format(session=session, syncs=syncs)

    def mtime(path):
        return cluster.json("stat", path)["mtime"]
    with subprocess.Popen([sys.executable, "-B", "-c", script, cluster.master.addr], env=env,
                          stdin=subprocess.PIPE) as writer:
        idle = mtime("/idle")
        wait_until(lambda: b"n" in cluster.get_bytes("/f"), "a replica has new bytes", WAIT_S)
        before = mtime("/f") if syncs else idle
        writer.send_signal(signal.SIGKILL)
    wait_until(lambda: mtime("/f") != before, "the mtime has moved", WAIT_S)
    wait_until(lambda: cluster.json("sessions") == [], "the sessions have ended", WAIT_S)
    assert mtime("/idle") == idle
