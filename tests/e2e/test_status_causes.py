"""gfsctl status names the cause of a problem, and only while it lasts."""

import os
from pathlib import Path

from cluster import PLAIN_BIN
from daemon import BIN, with_clock
from enrolled import EnrolledCluster
from masters import in_use
from waiting import wait_until


def test_a_new_cluster_does_not_wait_for_a_forgotten_server(make_cluster):
    cluster = make_cluster(servers=4, master_options=["--repair-grace-s", "600"])
    cluster.put_bytes(b"data", "/file")
    holder = next(row["addr"] for row in cluster.json("servers")
                  if row["addr"] in cluster.ok("--json", "stat", "/file").text)
    next(server for server in cluster.servers if server.addr == holder).kill()
    wait_until(lambda: "waiting for chunkservers" in cluster.ctl("status").text, "it waits", 60)
    cluster.ok("forget", holder)
    wait_until(lambda: cluster.ctl("status").code == 0, "the chunk is repaired", 60)


def test_a_wrong_clock_is_named(folder):
    for cluster in in_use(EnrolledCluster(folder, servers=2)):
        server, clock = cluster.servers[0], Path(folder, "clock")
        clock.write_text("+0\n")
        server.kill()
        server.bin = PLAIN_BIN or BIN
        server.env = dict(with_clock(""), FAKETIME_TIMESTAMP_FILE=str(clock), FAKETIME_NO_CACHE="1")
        del server.env["FAKETIME"]
        server.start()
        wait_until(lambda: cluster.ctl("status").code == 0, "it is back", 60)
        for offset, is_named in (("+10d", True), ("+0", False)):
            Path(folder, "next").write_text(offset + "\n")
            os.rename(Path(folder, "next"), clock)
            wait_until(lambda: ("clock out of step" in cluster.ctl("status").text) == is_named,
                       f"status follows the clock to {offset}", 60)
