"""Each daemon does real work under the restrictions of its systemd unit.

strace makes the system calls that the unit forbids fail, and records them, together with the calls
whose arguments the unit restricts. So a call is found even if the daemon ignores its failure.
"""

import functools
import glob
import os
import re
import secrets
import signal
import subprocess
import urllib.request

import pytest

from cluster import BIN, MIB, PLAIN_BIN, random_bytes
from daemon import ROOT
from gateways import Gateway
from host_names import Hosts
from masters import GroupCluster, in_use

pytestmark = pytest.mark.root

INSPECTED = {"socket", "mmap", "mprotect", "openat", "mincore"}
# Libraries read these, and take the usual value if they cannot.
OPTIONAL_FILES = {"/proc/sys/vm/overcommit_memory", "/proc/sys/crypto/fips_enabled"}


@functools.cache
def expand(word):
    if not word.startswith("@"):
        return {word}
    listing = subprocess.run(["systemd-analyze", "syscall-filter", word], capture_output=True,
                             text=True, check=True).stdout
    return set().union(*map(expand, re.findall(r"^ +(@?[\w-]+)$", listing, re.M)))


class Unit:
    def __init__(self, program):
        [path] = glob.glob(f"{ROOT}/deploy/{program}*.service")
        with open(path) as file:
            lines = re.findall(r"^(\w+)=(.*)$", file.read(), re.M)
        self.settings = dict(lines)
        self.calls = set(expand("@default"))
        for words in (value for name, value in lines if name == "SystemCallFilter"):
            calls = set().union(*map(expand, words.lstrip("~").split()))
            self.calls = self.calls - calls if words.startswith("~") else self.calls | calls

    def prefix(self, trace):
        def all_but(calls):
            return "!" + ",".join("?" + call for call in sorted(calls))
        error = self.settings["SystemCallErrorNumber"]
        return ["setpriv", "--no-new-privs", "--bounding-set=-all", "strace", "-D", "-f", "-qq",
                "--seccomp-bpf", "-o", trace, "-e", "trace=" + all_but(self.calls - INSPECTED),
                "-e", f"inject={all_but(self.calls)}:error={error}"]

    def forbids(self, call, arguments):
        if call == "socket":
            return arguments.split(",")[0] not in self.settings["RestrictAddressFamilies"].split()
        if call in ("mmap", "mprotect") and self.settings.get("MemoryDenyWriteExecute") == "yes":
            return "PROT_EXEC" in arguments and (call == "mprotect" or "PROT_WRITE" in arguments)
        if call == "openat" and self.settings.get("ProcSubset") == "pid":
            path = re.search(r'"(/proc/(?!self/|thread-self/|\d)[^"]*)"', arguments)
            return path is not None and path[1] not in OPTIONAL_FILES
        return call not in self.calls


def confine(daemon, hosts):
    daemon.trace = daemon.data + ".trace"
    daemon.prefix = hosts.prefix + Unit(daemon.program).prefix(daemon.trace)
    daemon.bin = PLAIN_BIN or BIN  # sanitizers make calls of their own
    daemon.env["ASAN_OPTIONS"] = "detect_leaks=0"  # which needs ptrace
    return daemon


def calls_of(daemon):
    with open(daemon.trace) as file:
        return set(re.findall(r"^\d+ +(\w+)\((.*)$", file.read(), re.M))


def work(group, gateway):
    data = random_bytes(3 * MIB)
    group.put_bytes(data, "/f")
    assert group.get_bytes("/f") == data
    for daemon in group.daemons():
        daemon.signal(signal.SIGHUP)
    group.ok("scrub", "/f")
    group.ok("backup", group.folder)
    key = group.json("s3", "key", "add", "ann", "--uid", "1000", "--gids", "1000")
    assert gateway.send(key, "PUT", "/bucket")[0] == 200
    assert gateway.send(key, "PUT", "/bucket/key", data)[0] == 200
    assert gateway.send(key, "GET", "/bucket/key")[2] == data
    for daemon in group.daemons():
        urllib.request.urlopen(f"http://{daemon.http()}/metrics").close()
    group.ok("masters", "transfer", group.follower().addr)
    group.wait_whole()
    group.depose(group.wait_leader())
    group.wait_whole()


@pytest.mark.parametrize("is_secure", [False, True])
def test_no_daemon_needs_what_its_unit_forbids(is_secure, request, folder, no_credentials,
                                               monkeypatch):
    monkeypatch.delenv("GFS_ALWAYS_TLS")
    common = ["--http", "127.0.0.1:0", "--audit", "all"]
    options = {"master": common + ["--goal", "2"], "chunkserver": list(common), "gateway": []}
    if is_secure:
        authority = request.getfixturevalue("authority")
        with open(os.open(f"{folder}/key", os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
            file.write(secrets.token_hex(32))
        for role in ("master", "chunkserver"):
            options[role] += ["--credential", authority.issue(role),
                              "--data-key-command", f"cat {folder}/key"]
        callers = ["--caller-uids", "1000", "--caller-gids", "1000", "--directory", "/"]
        options["gateway"] += ["--credential", authority.issue("gateway", "s3", *callers)]
    cluster = GroupCluster(f"{folder}/group", servers=0, master_options=options["master"],
                           server_options=options["chunkserver"])
    hosts = Hosts(folder)
    for master in cluster.masters:
        confine(master, hosts)
    for group in in_use(cluster):
        # libc sorts the addresses of a name that has several.
        with open(hosts.path, "w") as file:
            file.writelines(f"{one.addr.split(':')[0]} masters.test\n" for one in group.masters)
        by_name = ["--master", f"masters.test:{group.masters[0].port}"]
        for backend in ("leveldb", "segment"):
            confine(group.add_server(*by_name, "--data-log", backend, start=False), hosts).start()
        group.wait_servers_up(2)
        group.ok("chmod", "1777", "/")
        gateway = confine(Gateway(group, "s3", by_name + options["gateway"]), hosts)
        try:
            work(group, gateway.start())
            assert gateway.terminate() == 0
        finally:
            gateway.kill()
    for daemon in [*cluster.daemons(), gateway]:
        unit = Unit(daemon.program)
        assert [call for call in calls_of(daemon) if unit.forbids(*call)] == [], daemon.name
    # The work has reached the two fast paths.
    assert any("AF_NETLINK" in arguments for _, arguments in calls_of(gateway))
    assert is_secure or any(call == "mincore" for call, _ in calls_of(cluster.servers[1]))


def test_the_unit_of_backups_can_write_an_archive_anywhere():
    hiding = {"ProtectSystem", "ProtectHome", "PrivateTmp", "ReadOnlyPaths", "InaccessiblePaths"}
    assert not hiding & set(Unit("gfs-backup").settings)
