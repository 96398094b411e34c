"""Credentials come to a running cluster, are renewed, and end."""

import concurrent.futures
import os
import re
import signal
import socket
import sys
import threading
import time
import urllib.request

import pytest

import wire
from authority import credentials
from cluster import MIB, random_bytes
from daemon import ROOT
from masters import GroupCluster, in_use
from test_stolen_server import DATA, PATH, Thief
from waiting import SLOW, wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

QUICK = ["--lease-ms", "1000", "--repair-grace-s", "1"]


@pytest.fixture(params=["one master", "a group"])
def open_cluster(request, authority, no_credentials, make_cluster, folder):
    if request.param == "a group":
        yield from in_use(GroupCluster(os.path.join(folder, "group"), master_options=QUICK))
    else:
        yield make_cluster(master_options=QUICK)


def under_load(cluster, data, change):
    """One client reads and appends all through the change, and sees no error."""
    over = threading.Event()

    def work():
        count = 0
        with gfs.connect(cluster.master.addr) as fs, fs.open_raw("/f") as file:
            while not over.wait(0.02):
                assert file.pread(len(data), 0) == data
                cluster.ok("append", "/log", stdin=b"x")
                count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(work)
        try:
            change()
        finally:
            over.set()
        return done.result()


def test_a_running_cluster_is_switched_over(open_cluster, authority, monkeypatch):
    cluster, data = open_cluster, random_bytes(2 * MIB)
    cluster.put_bytes(data, "/f", "--chunk-size", "1M")
    cluster.put_bytes(DATA, PATH)
    cluster.ok("touch", "/log")
    cluster.ok("append", "/log", stdin=b"x")
    for daemon in cluster.daemons():
        role = daemon.program.removeprefix("gfs-")
        daemon.args += ["--credential", authority.issue(role, daemon.name), "--switching", None]

    def restart_all(step):
        for daemon in [cluster.servers[0]] + [one for one in cluster.daemons()
                                              if one is not cluster.servers[0]]:
            daemon.args[-1] = step
            assert daemon.terminate() == 0
            daemon.start()
            cluster.wait_servers_up(3)
            cluster.wait_replicas_ok("/log", 3)

    count = 1 + under_load(cluster, data, lambda: restart_all("accept"))
    assert "the master runs with --switching" in cluster.ok("servers").err
    monkeypatch.setenv("GFS_CREDENTIAL", authority.user("ann", "--groups", "admin"))
    count += under_load(cluster, data, lambda: (restart_all("connect"), restart_all("no")))
    assert cluster.ok("cat", "--records", "/log").out == b"x\n" * count
    cluster.wait_replicas_ok("/f", 3)
    wait_until(lambda: not cluster.ok("servers").err, "no warning")
    logs = "".join(daemon.log(10000) for daemon in cluster.daemons())
    for chunk in cluster.json("stat", "/f")["chunks"]:
        def servers_in(event):
            return set(re.findall(rf"event={event} .*handle={chunk['handle']} addr=(\S+)", logs))

        # Only a server that was stopped in the middle of a round may have to catch up.
        assert servers_in("replica_joined") <= servers_in("lease_step_failed")
        assert not servers_in("replica_bad")
    for daemon in cluster.daemons():  # as a client from before there were credentials
        with socket.create_connection((daemon.addr.split(":")[0], daemon.port), 10) as sock:
            sock.sendall(wire.hello())
            assert b"authentication required; pass --credential FILE" in wire.read_frame(sock)[2]
    if not isinstance(cluster, GroupCluster):
        # A round that the restarts made necessary would raise the version, as the thief wants to.
        handle = cluster.json("stat", PATH)["chunks"][0]["handle"]
        wait_until(lambda: not re.search(b"will be compared|change is in progress",
                                         cluster.ok("why", handle).out), "the chunk is settled")
        Thief(cluster, authority).claims_in_vain()


def test_insecure_daemons_are_warned_of(no_credentials, make_cluster):
    cluster = make_cluster(servers=1, master_options=["--insecure"], server_options=["--insecure"])
    wait_until(lambda: cluster.ok("servers").err.count("runs with --insecure") == 2, "two warnings")


def test_the_end_is_warned_of_until_the_file_changes(authority, make_cluster):
    options = {name: given + ["--http", "127.0.0.1:0"] for name, given in credentials(authority).items()}
    for role in ("master", "chunkserver"):
        authority.issue(role, "node", "--for", "20d")
    cluster = make_cluster(servers=1, **options)

    def days_left(daemon):
        with urllib.request.urlopen(f"http://{daemon.http()}/metrics") as answer:
            end = re.search(rb"^gfs_credential_end_time_seconds (.*)", answer.read(), re.M)[1]
        return round((float(end) - time.time()) / 86400)

    wait_until(lambda: cluster.ok("servers").err.count("expires in 19 days") == 2, "two warnings")
    assert [days_left(daemon) for daemon in cluster.daemons()] == [20, 20]
    authority.run("renew", authority.path, "node")
    wait_until(lambda: not cluster.ok("servers").err, "no warning")
    assert [days_left(daemon) for daemon in cluster.daemons()] == [365, 365]


def test_a_chunkserver_leaves_a_revoked_master(authority, make_cluster):
    cluster = make_cluster(servers=1, master_options=["--credential", authority.issue("master", "a")],
                           server_options=["--credential", authority.issue("chunkserver", "b")])
    # From then on the master only answers.
    wait_until(lambda: "event=namespace_told" in cluster.master.log(100), "its last request")
    authority.revoke("a")
    cluster.servers[0].signal(signal.SIGHUP)
    wait_until(lambda: "master a was revoked" in cluster.servers[0].log(100), "its line")
    wait_until(lambda: cluster.count_up() == 0, "it has left")


def test_a_connection_ends_with_its_credential(authority, make_cluster):
    cluster = make_cluster(servers=0, **credentials(authority))

    def is_answered():
        peer.sock.sendall(wire.frame(wire.PING))
        try:
            return wire.read_frame(peer.sock) is not None
        except ConnectionResetError:  # it was closed with the ping unread
            return False

    peer = wire.Peer(cluster.master.port, wire.ROLE_CLIENT,
                     authority.user("brief", "--for", f"{8 * SLOW}s"))
    assert is_answered()
    wait_until(lambda: not is_answered(), "its end")
    wait_until(lambda: "expired" in cluster.master.log(), "the reason in the log")
