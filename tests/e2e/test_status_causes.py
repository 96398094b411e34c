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

        def shown():
            return [each["check"] for each in cluster.ctl("--json", "status").json()["problems"]
                    if not each["cause"] and each["check"] != "writes_fail"]

        # At 400 days, the master's certificate seems to have expired.
        for offset in ("+10d", "+0", "+400d", "+0"):
            Path(folder, "next").write_text(offset + "\n")
            os.rename(Path(folder, "next"), clock)
            if offset == "+400d":
                wait_until(lambda: "its clock is wrong" in cluster.ok("servers").text, "down", 60)
            wait_until(lambda: shown() == ([] if offset == "+0" else ["clock_skew"]),
                       f"status follows the clock to {offset}", 60)
