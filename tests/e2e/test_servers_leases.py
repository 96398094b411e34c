"""Slow and failing servers are kept from chunks and leases; so are those that will be away."""

import os
import signal
import threading

import pytest

from cluster import random_bytes
from test_servers import info
from waiting import wait_until

SLOW_OPTIONS = ["--slow-ms", "50", "--slow-after-s", "1"]


@pytest.fixture
def slow_cluster(make_cluster, folder):
    """(cluster, slow server, set_delay): reads of /f take the delay on one of three servers."""
    delays = os.path.join(folder, "delays")
    open(delays, "w").close()
    cluster = make_cluster(servers=2, master_options=SLOW_OPTIONS)
    slow = cluster.add_server("--debug-delay-file", delays)
    cluster.wait_servers_up(3)
    cluster.put_bytes(random_bytes(100_000), "/f")
    handle = cluster.json("stat", "/f")["chunks"][0]["handle"]

    def set_delay(delay_ms):
        told = slow.log(1000).count("debug_delays_loaded")
        with open(delays, "w") as file:
            file.write(f"{handle}:{delay_ms}\n" if delay_ms else "")
        slow.signal(signal.SIGHUP)
        wait_until(lambda: slow.log(1000).count("debug_delays_loaded") > told, "delays are read")

    return cluster, slow, set_delay


class Readers:
    """gfsctl scrub of a file, again and again: every replica is read."""

    def __init__(self, cluster, path):
        self.over = False
        self.thread = threading.Thread(target=self.run, args=(cluster, path))

    def run(self, cluster, path):
        while not self.over:
            cluster.ctl("scrub", path)
            cluster.ctl("get", path, "-")

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *args):
        self.over = True
        self.thread.join()


def stays_slow(cluster, server, why):
    """Whether it alone counts as slow, for that reason. If so, that holds until slow_after_s is set."""
    def is_so():
        slow = [one for one in cluster.json("servers") if one["slow"]]
        return [one["addr"] for one in slow] == [server.addr] and why in slow[0]["why"]
    if not is_so():
        return False
    cluster.ok("set", "slow_after_s", "3600")
    if is_so():
        return True
    cluster.ok("set", "slow_after_s", "1")
    return False


def test_a_slow_server_gets_no_chunks_until_it_is_quick(slow_cluster):
    cluster, slow, set_delay = slow_cluster
    set_delay(120)
    with Readers(cluster, "/f"):
        wait_until(lambda: stays_slow(cluster, slow, "slow: a read takes"), "it alone is slow", 30)
        cluster.put_bytes(b"x", "/n", "--goal", "2")
        assert slow not in cluster.replicas("/n")[0]
        assert info(cluster, slow)["state"] == "up"
        cluster.ok("set", "slow_after_s", "1")
        set_delay(0)
        wait_until(lambda: not info(cluster, slow)["slow"], "quick again", 45)
    assert "event=server_slow" in cluster.master.log(1000)
    assert "event=server_quick" in cluster.master.log(1000)


def holder(cluster, path):
    """The addresses of a chunk's good replicas, and its version."""
    chunk = cluster.json("stat", path)["chunks"][0]
    return chunk["version"]


def test_leases_leave_a_server_that_is_drained(make_cluster):
    cluster = make_cluster(servers=4)
    cluster.ok("touch", "/log")
    feed = cluster.popen("append", "--lines", "/log", stdin=-1, stdout=-3, stderr=-3)
    try:
        def append():
            feed.stdin.write(b"line\n")
            feed.stdin.flush()
        append()
        wait_until(lambda: cluster.json("stat", "/log")["size"], "a record")
        cluster.wait_replicas_ok("/log", 3)
        first = cluster.replicas("/log")[0]
        version = holder(cluster, "/log")
        server = first[0]
        cluster.ok("drain", server.addr)
        wait_until(lambda: info(cluster, server).get("drain", {}).get("chunks") is not None,
                   "counted")
        append()
        cluster.ok("undrain", server.addr)
        for one in first:
            cluster.ok("maintenance", "--for", "1h", "--force", one.addr)
            append()
            cluster.ok("maintenance", "--end", one.addr)
        wait_until(lambda: holder(cluster, "/log") > version, "a round")
        append()
    finally:
        feed.stdin.close()
        assert feed.wait(30) == 0
    assert cluster.ok("cat", "--records", "/log").text == "line\n" * 6


def test_a_new_master_waits_for_its_servers_before_it_calls_a_drain_blocked(make_cluster):
    cluster = make_cluster(servers=4, master_options=["--startup-wait-ms", "600000"])
    cluster.put_bytes(b"x", "/f")
    holders = cluster.replicas("/f")[0]
    server, [spare] = list(holders)[0], set(cluster.servers) - set(holders)
    spare.kill()
    cluster.ok("drain", "--force", server.addr)
    cluster.master.restart()
    wait_until(lambda: info(cluster, server).get("drain", {}).get("chunks") == 1, "it is counted")
    assert "lower the goal" not in info(cluster, server)["why"]


def test_a_drain_that_has_nowhere_to_go_says_so(cluster):
    cluster.put_bytes(b"x", "/f")
    server = cluster.servers[0]
    drain = cluster.popen("drain", "--wait", server.addr, stdout=-1, stderr=-1)
    try:
        line = drain.stderr.readline().decode()
        assert "1 of 1 chunk cannot be moved" in line, line
        assert "1 of 1 chunk cannot be moved" in cluster.ok("why", server.addr).text
        shown = info(cluster, server)
        assert shown["drain"]["chunks"] == shown["drain"]["blocked_chunks"] == 1
        assert not shown["drain"]["drained"]
        # The time is unknown once it was tried to find a place for it.
        wait_until(lambda: cluster.json("repair")["eta_s"] is None, "no time is promised")
        assert cluster.json("repair")["left_chunks"] == 1
        drain.send_signal(signal.SIGINT)
        assert drain.wait(60) == -signal.SIGINT
        assert info(cluster, server)["duty"] == "draining"  # it goes on
    finally:
        drain.kill()
        drain.wait()
    cluster.ok("rm", "--now", "/f")
    assert "drained" in cluster.ok("drain", "--wait", server.addr).text
    shown = info(cluster, server)
    assert shown["drain"]["drained"] and "can be stopped" in shown["why"]
    assert "can be stopped" in cluster.ok("why", server.addr).text
    cluster.master.restart()
    cluster.wait_servers_up(3)
    assert "drained" in cluster.ok("drain", "--wait", server.addr).text


def test_a_drain_moves_everything_and_says_when_it_is_done(make_cluster):
    """Also a chunk that is being written all the time; nothing is lost when it is gone for good."""
    cluster = make_cluster(servers=4)
    data = {f"/f{i}": random_bytes(300_000, i) for i in range(8)}
    for path, wanted in data.items():
        cluster.put_bytes(wanted, path)
    cluster.ok("touch", "/log")
    feed = cluster.popen("append", "--lines", "/log", stdin=-1, stdout=-3, stderr=-3)
    lines = 0
    try:
        def append():
            nonlocal lines
            lines += 1
            feed.stdin.write(b"line\n")
            feed.stdin.flush()
        append()
        wait_until(lambda: cluster.json("stat", "/log")["size"], "a record")
        server = cluster.replicas("/log")[0][0]
        drain = cluster.popen("drain", "--wait", server.addr, stdout=-1, stderr=-3)
        cluster.master.restart()

        def is_over():
            append()
            return drain.poll() is not None
        wait_until(is_over, "drained", 40)
        assert drain.returncode == 0 and b"drained" in drain.stdout.read()
    finally:
        feed.stdin.close()
        assert feed.wait(30) == 0
    ident = info(cluster, server)["id"]
    for path in [*data, "/log"]:
        assert all(server not in good and len(good) == 3 for good in cluster.replicas(path))
    server.kill()
    wait_until(lambda: cluster.count_up() == 3, "down")
    cluster.ok("forget", ident)
    for path, wanted in data.items():
        assert cluster.get_bytes(path) == wanted
    assert cluster.ok("cat", "--records", "/log").text == "line\n" * lines
    kinds = [event["event"] for event in cluster.json("events")]
    assert kinds.index("server_drained") < kinds.index("server_forgotten")


def test_a_server_in_maintenance_is_waited_for(make_cluster):
    cluster = make_cluster(servers=6, master_options=["--repair-grace-s", "0"])

    def holders(path):
        return set(cluster.replicas(path)[0])
    cluster.put_bytes(random_bytes(100_000), "/away")
    for i in range(50):
        cluster.put_bytes(random_bytes(100_000), "/dead", "--force")
        if holders("/dead") != holders("/away"):
            break
    away = (holders("/away") - holders("/dead")).pop()
    dead = (holders("/dead") - holders("/away")).pop()
    cluster.ok("maintenance", "--for", "1h", away.addr)
    away.kill()
    dead.kill()
    wait_until(lambda: cluster.count_up() == 4, "down")
    cluster.wait_replicas_ok("/dead", 3)  # the one is made anew elsewhere, not the other
    assert len(holders("/away")) == 2
    cluster.ok("maintenance", "--end", away.addr)
    cluster.wait_replicas_ok("/away", 3)
    assert away not in holders("/away")
