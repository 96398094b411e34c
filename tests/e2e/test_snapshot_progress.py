"""A snapshot may take longer than the timeout while it advances."""

import os
import subprocess
import time

from daemon import BIN
from waiting import SLOW

TIMEOUT_S = 3 * SLOW
FILES = 20000  # the master copies 500 in one turn of its loop
TURN_MS = 80 * SLOW


def test_a_slow_master_gets_more_time(make_cluster):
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
                     "-e", f"inject=/^epoll_p?wait:delay_enter={TURN_MS}ms"]
    master.start()

    began = time.monotonic()
    done = cluster.ok("--timeout", TIMEOUT_S, "--progress", "always", "snapshot", "/tree", "/copy")
    assert time.monotonic() - began > TIMEOUT_S and "files and directories copied" in done.err
    assert cluster.ok("ls", "/copy").text == cluster.ok("ls", "/tree").text
    master.kill()
