"""A snapshot may take longer than the timeout while it advances."""

import os
import subprocess
import time

import pytest

from daemon import BIN
from waiting import SLOW

FILES = 20000  # in one turn of its loop, the master scans 1000 or copies 500


@pytest.mark.parametrize("timeout_s, turn_ms", [(3 * SLOW, 80 * SLOW), (15, 350)],
                         ids=["copy", "scan outlasts a lease"])
def test_a_slow_master_gets_more_time(make_cluster, timeout_s, turn_ms):
    cluster = make_cluster(servers=0, master_options=["--lease-ms", "1000"])
    master = cluster.master
    master.kill()
    os.rename(master.data, master.data + ".unused")
    subprocess.run([os.path.join(BIN, "gfs-grow"), "names", "--data", master.data,
                    "--files", str(FILES)], check=True, stdout=subprocess.DEVNULL)
    master.start()
    names = ["/" + name for name in cluster.ok("ls", "/").text.split()]
    cluster.ok("mkdir", "/tree")
    cluster.ok("mv", *names, "/tree/")
    master.kill()
    master.prefix = ["strace", "-D", "-o", os.devnull, "-e", "trace=/^epoll_p?wait",
                     "-e", f"inject=/^epoll_p?wait:delay_enter={turn_ms}ms"]
    master.start()

    began = time.monotonic()
    done = cluster.ok("--timeout", timeout_s, "--progress", "always", "snapshot", "/tree", "/copy")
    assert time.monotonic() - began > timeout_s and "files and directories copied" in done.err
    assert cluster.ok("ls", "/copy").text == cluster.ok("ls", "/tree").text
    master.kill()
