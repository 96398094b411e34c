"""A daemon whose certificate is no longer valid says so, and so does the cluster."""

import os
import re
import shutil
import signal

import pytest

from authority import credentials
from gateways import Gateway
from masters import GroupCluster, in_use
from waiting import SLOW, wait_until

BRIEF_S = 12 * SLOW  # enough to start daemons with it
BRIEF = ("--for", f"{BRIEF_S}s")
EXPIRED = re.compile(r'event=credential_expired at="\d{4}-[^"]* UTC" .*gfsctl security renew')


def install(credential, path):
    os.replace(shutil.copy(credential, path + ".new"), path)
    return path


def reason(cluster):
    """What `servers` says of the only chunkserver."""
    return "".join(server["why"] for server in cluster.server_list())


def assert_explained(cluster, words):
    wait_until(lambda: words in reason(cluster), f"{words!r} in gfsctl servers", 30)
    why = cluster.ctl("why", cluster.servers[0].addr)
    assert words in why.text and "start it" not in why.text, why
    assert "chunkserver_credential_invalid" in cluster.ok("events").text


def test_a_chunkserver_and_a_gateway_expire(authority, make_cluster, folder):
    cluster = make_cluster(servers=0, master_options=credentials(authority)["master_options"])
    path = f"{folder}/server.cred"
    install(authority.issue("chunkserver", "brief", *BRIEF), path)
    server = cluster.add_server("--credential", path)
    gateway = Gateway(cluster, "s3", ["--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-2000", "--directory", "/", *BRIEF)])
    cluster.servers.append(gateway)  # so that it is stopped with the cluster
    gateway.start()
    wait_until(lambda: "expires in 0 days" in cluster.ok("servers").err, "a heartbeat")
    for daemon in (server, gateway):
        wait_until(lambda: EXPIRED.search(daemon.log(100)), "the date in its log", 30)
    assert_explained(cluster, "gfsctl security renew")

    server.kill()
    assert server.spawn().wait() == 1 and "expired at" in server.log(2)
    cluster.master.restart()
    assert_explained(cluster, "expired at")

    install(authority.issue("chunkserver", "brief"), path)
    server.start()
    cluster.wait_servers_up(1)
    assert reason(cluster) == ""
    server.terminate()
    wait_until(lambda: "start it" in cluster.ctl("why", server.addr).text, "the usual advice")


def test_a_chunkserver_of_a_group_is_revoked_and_a_member_expires(authority, folder):
    path = f"{folder}/master.cred"
    cluster = GroupCluster(f"{folder}/group", servers=1, **credentials(authority))
    member = cluster.masters[2]
    install(authority.issue("master", "m"), path)
    member.args[member.args.index("--credential") + 1] = path
    # It must not lead: a deposed leader restarts itself, and fails to with an expired credential.
    member.args += ["--election-ms", "60000"]
    own = install(authority.issue("chunkserver", "gone"), f"{folder}/server.cred")
    cluster.server_options[-1] = own
    for group in in_use(cluster):
        authority.revoke("gone")
        install(authority.issue("master", "m", *BRIEF), path)
        member.restart()  # its connections would keep the former certificate
        wait_until(lambda: EXPIRED.search(member.log(1000)), "the date in its log", 30)
        wait_until(lambda: any("expired at" in m["state"]
                               for m in group.master_list(group.masters[0])),
                   "the reason in gfsctl masters")
        assert_explained(group, "was revoked")
        wait_until(lambda: "event=credential_refused" in group.servers[0].log(1000), "its own log")

        for master in group.masters[:2]:  # only the refused one answers in time
            master.signal(signal.SIGSTOP)
        assert "no master" in group.fails("--timeout", "4", "stat", "/").err
        for master in group.masters[:2]:
            master.signal(signal.SIGCONT)

        install(authority.issue("master", "m"), path)
        group.wait_whole()


@pytest.mark.fuse
def test_a_mount_expires(authority, make_cluster, make_mount):
    cluster = make_cluster(servers=0, **credentials(authority))
    mount = make_mount(cluster, "--credential", authority.user("brief", *BRIEF))
    wait_until(lambda: EXPIRED.search(mount.log()), "the date in its log", 30)
    mount.kill()
