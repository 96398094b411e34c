"""Host names that move to other addresses. Programs see only the test's own /etc/hosts."""

import os
import signal
import socket
import subprocess

import pytest

from cluster import MASTER_OPTIONS
from daemon import BIN, Daemon
from host_names import Hosts, new_ip
from masters import GroupCluster
from waiting import SLOW, wait_until

pytestmark = pytest.mark.root

PORT = 7399  # new_addr() leaves it free
NAMES = ["a.test", "b.test", "c.test"]


class NamedGroup(GroupCluster):
    def __init__(self, folder, hosts):
        super().__init__(folder, servers=0, master_options=["--goal", "1"],
                         addrs=[f"{name}:{PORT}" for name in NAMES])
        self.hosts = hosts
        for master in self.masters:
            master.prefix = hosts.prefix

    def ctl_argv(self, *args):
        return self.hosts.prefix + super().ctl_argv(*args)


@pytest.fixture
def hosts(folder):
    return Hosts(folder)


@pytest.fixture
def group(folder, hosts):
    """Like pods, its last master gets its name only after the others have started."""
    made = NamedGroup(os.path.join(folder, "group"), hosts)
    try:
        hosts.move(*NAMES[:2])
        for master in made.masters[:2]:
            wait_until(master.spawn().listening, "it listens")
        hosts.move(NAMES[2])
        made.masters[2].spawn()
        made.wait_whole()
        yield made
        assert not made.finish()
    finally:
        for daemon in made.daemons():
            print(f"--- {daemon.name}\n{daemon.log()}")
        made.kill_all()


def shell(hosts, masters):
    """A long-lived client."""
    return subprocess.Popen([*hosts.prefix, f"{BIN}/gfsctl", "--master", masters, "shell"],
                            stdin=subprocess.PIPE, text=True, bufsize=1)


def test_everybody_follows_when_all_masters_move(group, hosts):
    server = group.add_server(start=False)
    server.prefix = hosts.prefix
    server.start()
    with shell(hosts, group.master.addr) as client:
        client.stdin.write("mkdir /before\n")
        wait_until(lambda: group.exists("/before"), "the first command")
        for name, master in zip(NAMES, group.masters):
            master.kill()
            hosts.move(name)
            wait_until(master.spawn().listening, "it listens")
        group.wait_whole()
        client.stdin.write("mkdir /after\n")
    assert client.returncode == 0 and group.exists("/after")
    group.wait_servers_up(1)
    group.put_bytes(b"data", "/f")


def test_running_masters_swap_addresses(group, hosts):
    first, second = (hosts.ips[name] for name in NAMES[:2])
    group.masters[0].kill()
    hosts.set({NAMES[0]: second, NAMES[1]: first})
    wait_until(lambda: "restarts itself to listen" in group.masters[1].log(100), "the move")
    wait_until(lambda: f"event=serving addr={first}:" in group.masters[1].log(100), "its restart")
    group.masters[0].spawn()
    group.wait_whole()


def test_a_failed_lookup_keeps_the_address(group, hosts):
    unknown, moved, survivor = group.masters  # the last has known all addresses since its start
    if group.wait_leader() is survivor:  # a leader would restart itself
        group.ok("masters", "transfer")
        group.wait_leader([unknown, moved])
        group.wait_whole()
    ip = hosts.ips[NAMES[0]]
    unknown.kill()
    moved.kill()
    hosts.set({NAMES[0]: None, NAMES[1]: new_ip()})
    wait_until(lambda: "event=master_moved" in survivor.log(100), "a round of lookups")
    own = Hosts(group.folder)  # only the first master itself knows its name
    own.set({**hosts.ips, NAMES[0]: ip})
    unknown.prefix = own.prefix
    unknown.spawn()
    group.wait_leader([survivor])


def test_a_deposed_leader_rejoins_while_no_name_resolves(group, hosts):
    leader = group.wait_leader()
    ips = dict(hosts.ips)
    numeric = ",".join(f"{ip}:{PORT}" for ip in ips.values())
    hosts.set(dict.fromkeys(NAMES))
    leader.signal(signal.SIGSTOP)
    try:
        group.ok("--master", numeric, "--timeout", "60", "mkdir", "/elected")
    finally:
        leader.signal(signal.SIGCONT)
    wait_until(lambda: "event=loaded" in leader.log(200).partition("leads_no_more")[2],
               "it has caught up after its restart", 30)
    hosts.set(ips)
    group.wait_whole()


def test_a_client_leaves_an_address_that_is_silent(hosts, folder):
    """The former address of a pod does not refuse connections."""
    old, new = new_ip(), new_ip()
    hosts.set({"master.test": old})
    master = Daemon("gfs-master", "master", folder, MASTER_OPTIONS)
    master.addr = f"{old}:{PORT}"
    try:
        master.start()
        with shell(hosts, f"master.test:{PORT}") as client:
            client.stdin.write("mkdir /before\n")
            stat = [f"{BIN}/gfsctl", "--master", master.addr, "test", "-d", "/before"]
            wait_until(lambda: subprocess.run(stat).returncode == 0, "the first command")
            master.terminate()
            with socket.create_server((old, PORT)):
                master.addr = f"{new}:{PORT}"
                master.start()
                hosts.set({"master.test": new})
                client.stdin.write("mkdir /after\n")
                client.stdin.close()
                assert client.wait(60 * SLOW) == 0
    finally:
        master.kill()


def test_a_chunkserver_follows_its_own_name_only_to_where_it_listens(make_cluster, hosts):
    cluster = make_cluster(servers=0, master_options=["--goal", "1"])
    hosts.move("server.test")
    server = cluster.add_server("--advertise", "server.test", start=False)
    server.prefix = hosts.prefix
    server.start()
    cluster.wait_servers_up(1)
    hosts.set({"server.test": server.addr.rpartition(":")[0]})
    wait_until(lambda: [(s["addr"], s["state"]) for s in cluster.server_list()] ==
               [(server.addr, "up")], "the move")
    cluster.put_bytes(b"data", "/f")
    hosts.move("server.test")
    wait_until(lambda: "event=address_kept" in server.log(100), "the next lookup")
    assert [s["addr"] for s in cluster.server_list()] == [server.addr]
    assert cluster.get_bytes("/f") == b"data"
