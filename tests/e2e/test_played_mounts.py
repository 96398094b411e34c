"""The played mounts of gfs-grow against a real master."""

import json
import os
import signal
import subprocess

from daemon import BIN
from waiting import wait_until


def test_played_mounts_reconnect_reclaim_and_die(make_cluster):
    cluster = make_cluster(servers=1, master_options=("--session-timeout-ms", "5000"))
    cluster.ok("mkdir", "/d0")
    cluster.ok("touch", *(f"/d0/f{number:07}" for number in range(10)))
    argv = [os.path.join(BIN, "gfs-grow"), "mounts", "--master", cluster.master.addr,
            "--credential", os.environ.get("GFS_CREDENTIAL", ""), "--clients", "20",
            "--files", "10", "--stats-per-s", "50"]

    def has_locks(count):
        return cluster.ok("locks").text.count("/d0/f") == count

    with subprocess.Popen(argv, stdout=subprocess.PIPE) as player:
        try:
            wait_until(lambda: has_locks(2), "every tenth mount has a lock", 60)
            player.send_signal(signal.SIGUSR1)
            cluster.master.restart()
            wait_until(lambda: has_locks(2), "the locks are reclaimed", 60)
            player.send_signal(signal.SIGUSR2)
            wait_until(lambda: has_locks(1), "the dead mount expires", 60)
        finally:
            player.terminate()
        last = json.loads(player.stdout.readlines()[-1])
    assert (last["sessions"], last["expired"]) == (19, 0)
    assert last["stats"] and last["renewals"] and last["keepalives"]
