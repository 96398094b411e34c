"""gfsctl status, and its verdict on the status page and in the metrics."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest

from authority import credentials
from daemon import ROOT
from enrolled import EnrolledCluster
from gateways import Gateway
from masters import GroupCluster, in_use
from mounts import make_mount, write  # noqa: F401
from test_http import HTTP, get, metrics
from waiting import wait_until

QUICK = ["--session-timeout-ms", "2000"]
DAY_S = 86400


def status(cluster, *options):
    result = cluster.ctl("--json", *options, "status")
    report = result.json()
    assert result.code == result.err.count("not healthy") == bool(report["problems"]), result
    assert report["healthy"] == (result.code == 0)
    assert all(finding["next"] for finding in report["problems"] + report["hints"])
    return report


def checks(findings):
    return {finding["check"]: finding for finding in findings}


def wait_status(cluster, *problems, options=(), **counts):
    """The first report with exactly these problems, and with lists of these lengths."""
    def matches():
        report = status(cluster, *options)
        print(report["problems"])
        return (set(checks(report["problems"])) == set(problems)
                and all(len(report[key]) == count for key, count in counts.items()) and report)
    return wait_until(matches, f"the status has {problems} and {counts}", 30)


def on_page(master):
    return json.loads(get(master, "/api/status")[1])


def wait_same_everywhere(master, report):
    expected = set(checks(report["problems"] + report["hints"]))

    def agree():
        page, scraped = on_page(master), metrics(master)
        failed = {labels.split('"')[1] for labels, count
                  in scraped["gfs_master_health_findings"].items() if count}
        verdict = ["healthy", "warning", "critical"][int(scraped["gfs_master_health"][""])]
        return (set(checks(page["findings"])) == failed == expected
                and page["health"] == verdict == report["health"])
    wait_until(agree, "the page and the metrics agree with gfsctl")


@pytest.fixture
def start_gateway():
    gateways = []

    def start(cluster, *args):
        gateways.append(Gateway(cluster, f"s3-{len(gateways)}", args))
        return gateways[-1].start()
    yield start
    for gateway in gateways:
        gateway.kill()


def test_from_healthy_to_unreachable(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    cluster.put_bytes(b"data", "/file")
    report = wait_status(cluster, masters=1, chunkservers=3, gateways=0, backups=0)
    assert set(checks(report["hints"])) == {"no_backup", "one_machine"}
    assert report["space"]["writable"] == pytest.approx(cluster.json("df")["free"] / 3, rel=0.2)
    wait_same_everywhere(cluster.master, report)
    version = cluster.ok("version").text.split()[1]
    text = cluster.ok("status").text
    assert f"masters      1 up; version {version}" in text
    assert f"chunkservers 3 up; version {version}" in text and "last backup  never" in text

    cluster.ok(*checks(report["hints"])["no_backup"]["next"].split()[1:], cwd=cluster.folder)
    assert re.search(r"last backup  archive of / \d+ s ago", cluster.ok("status").text)
    cluster.ok("backup", "--archive", "DIR", cwd=cluster.folder)  # the guide's command goes on

    cluster.ok("mkdir", "-p", "/team/one")
    cluster.ok("policy", "set", "/team", "quota_files=1")
    wait_until(lambda: "quota_near" in checks(wait_status(cluster)["hints"]), "a hint is given")

    cluster.servers[0].kill()
    report = wait_status(cluster, "chunkserver_down", "chunks_degraded")
    detail = checks(report["problems"])["chunkserver_down"]["detail"]
    assert any(server.addr in detail and server.data in detail for server in cluster.servers)
    wait_same_everywhere(cluster.master, report)
    for problem in report["problems"]:
        assert f"next: {problem['next']}" in cluster.fails("status").text
        cluster.ok(*problem["next"].split()[1:])
    cluster.servers[1].kill()
    report = wait_status(cluster, "writes_fail", "chunkserver_down", "chunks_degraded")
    assert (report["health"], report["space"]["writable"]) == ("critical", 0)

    for stop in (lambda: cluster.master.signal(signal.SIGSTOP), cluster.master.kill):
        stop()
        down = status(cluster, "--timeout", "300ms")
        assert cluster.master.addr in checks(down["problems"])["unreachable"]["detail"]
        assert down.keys() == report.keys() and down["space"] is None


@pytest.mark.usefixtures("no_credentials")
def test_gateways_mounts_and_backups(make_cluster, make_mount, start_gateway, folder):  # noqa: F811
    cluster = make_cluster(master_options=HTTP + QUICK)
    mounts = [make_mount(cluster) for _ in range(2)]
    gateways = [start_gateway(cluster) for _ in range(3)]
    report = wait_status(cluster, gateways=3, mounts=2)
    assert {each["addr"] for each in report["gateways"]} == {each.addr for each in gateways}
    assert {each["path"] for each in report["mounts"]} == {each.path for each in mounts}
    assert {(each["host"], each["version"]) for each in report["mounts"] + report["gateways"]} == {
        (socket.gethostname(), cluster.ok("version").text.split()[1])}
    cluster.fails("status", "clear", report["gateways"][0]["id"])
    assert cluster.ctl("status", "clear", "12").code == cluster.ctl("status", "/file").code == 2

    cluster.ok("set", "sessions_max", "2")

    def problems_with_two_sessions():
        for mount in mounts:
            write(mount / "file", b"")
        return status(cluster)["problems"]
    assert "gfsctl set sessions_max" in wait_until(problems_with_two_sessions, "a limit")[0]["next"]
    cluster.ok("unset", "sessions_max")
    cluster.fails("backup", os.path.join(folder, "missing"))
    assert status(cluster)["backups"] == []
    cluster.ok("backup", folder)

    mounts[0].finish()
    gateways[0].terminate()
    for victim in mounts[1:] + gateways[1:]:
        victim.kill()
    wait_until(lambda: [each["count"] for each in status(cluster)["problems"]] == [2, 1],
               "three are down")
    cluster.ok("mkdir", "/durable")
    cluster.master.restart()
    report = wait_status(cluster, "gateway_down", "mount_down", gateways=2, mounts=1, backups=1)
    wait_same_everywhere(cluster.master, report)
    assert metrics(cluster.master)["gfs_master_daemons"]['role="gateway",state="down"'] == 2
    dead = report["mounts"][0]["id"]
    assert re.search(f"{dead} mount +down .*mount1", cluster.fails("status", "--details").text)

    gateways[1].start()
    cluster.ok("status", "clear", dead)
    wait_until(lambda: [each["count"] for each in status(cluster)["problems"]] == [1], "one is")
    assert cluster.json("status", "clear") == {"cleared": 1}
    wait_status(cluster, gateways=1, mounts=0)
    cluster.ok("set", "backup_max_age_s", "1")
    wait_status(cluster, "backup_old")
    cluster.ok("set", "backup_max_age_s", "0")
    wait_status(cluster)

    # The backup has five gateways and mounts. One of the gateways runs, as another process.
    cluster.master.kill()
    shutil.rmtree(cluster.master.data)
    subprocess.run([*cluster.master.command(cluster.master.addr), "--restore", folder], check=True)
    cluster.master.start()
    wait_status(cluster, gateways=1, mounts=0)


def test_a_recent_metadata_backup_does_not_hide_an_old_archive(make_cluster, tmp_path):
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    cluster.ok("mkdir", "/.gfs-partial-notes")
    cluster.ok("mirror", "--archive", "gfs:/", tmp_path / "archive")
    assert (tmp_path / "archive/.gfs-partial-notes").is_dir()
    cluster.ok("set", "backup_max_age_s", "2")

    def problems():
        cluster.ok("backup", tmp_path)
        return [problem["check"] for problem in status(cluster)["problems"]]
    wait_until(lambda: problems() == ["archive_old"], "status warns", 30)


@pytest.mark.usefixtures("no_credentials")
def test_failover_and_loss_of_the_majority(folder, start_gateway):
    for group in in_use(GroupCluster(folder, servers=2, master_options=HTTP + QUICK)):
        group.wait_whole()
        stays, dies = start_gateway(group), start_gateway(group)
        wait_status(group, gateways=2)
        group.ok("backup", folder)
        backup, = wait_status(group)["backups"]
        group.wait_leader().kill()
        dies.kill()
        report = wait_status(group, "master_down", "gateway_down")
        assert {each["addr"]: each["state"] for each in report["gateways"]} == {
            stays.addr: "up", dies.addr: "down"}
        assert report["backups"][0]["time"] == backup["time"]
        wait_same_everywhere(group.wait_leader(), report)

        group.wait_leader().kill()
        last, = (master for master in group.masters if master.is_alive())
        for masters in (group.master.addr, last.addr):
            report = wait_status(group, "no_leader", "master_down",
                                 options=["--master", masters, "--timeout", "500ms"])
            assert report["problems"][1]["summary"] == "2 masters of 3 down"
        assert checks(on_page(last)["findings"]).keys() == {"no_leader", "master_down"}


def test_credentials_and_privacy(authority, make_cluster, make_mount, start_gateway):  # noqa: F811
    options = credentials(authority)
    options["master_options"] += HTTP
    cluster = make_cluster(servers=2, **options)
    mount = make_mount(cluster)
    report = wait_status(cluster, mounts=1)
    assert all(report[role][0]["credential_expires"] > time.time() + 30 * DAY_S
               for role in ("masters", "mounts"))
    cluster.ok("mkdir", "/buckets")
    start_gateway(cluster, "--credential", authority.issue(
        "gateway", "s3", "--for", "5d", "--caller-uids", "1000-199999", "--directory", "/buckets"))
    report = wait_status(cluster, "credential_expiring")
    assert re.fullmatch("gateway .* in [45] days", report["problems"][0]["detail"])

    as_user = ["--credential", authority.user("bob")]
    for shown in (status(cluster, *as_user), on_page(cluster.master)):
        assert shown["health"] == "warning" and mount.path not in json.dumps(shown)
    assert "admin" in cluster.fails(*as_user, "status", "clear").err

    authority.run("renew", authority.path)
    wait_status(cluster)

    text = cluster.ok("help", "status").text
    assert "Usage: gfsctl [OPTION...] status" in text and "130" in text


def test_short_credentials_that_renew_themselves_are_healthy(folder, start_gateway):
    options = ["--credential-lifetime-s", "600", *HTTP]
    for cluster in in_use(EnrolledCluster(folder, master_options=options)):
        cluster.ok("mkdir", "/buckets")
        token = cluster.token("--role", "gateway", "--caller-uids", "1000-199999",
                              "--directory", "/buckets")
        gateway = start_gateway(cluster, "--credential", cluster.login(token, "s3.cred"))
        wait_until(lambda: "all renew automatically" in cluster.ctl("status").text, "they do")
        report = wait_status(cluster, gateways=1)
        for daemon in report["masters"] + report["chunkservers"] + report["gateways"]:
            assert daemon["credential_renews"] and daemon["credential_expires"] < time.time() + 601
        assert gateway.metric("gfs_s3_credential_renews") == 1
        assert cluster.ok("status").err == ""


def test_an_incomplete_cluster_is_told_to_grow(folder):
    for cluster in in_use(EnrolledCluster(folder, count=3, master_options=["--goal", "3"])):
        cluster.wait_whole()
        cluster.ok("masters", "remove", cluster.follower().addr)
        wait_until(
            lambda: "gfsctl join" in wait_status(cluster, "writes_fail")["problems"][0]["next"],
            "a daemon has reported that the masters issued its credential")
        wait_until(lambda: "two_masters" in checks(wait_status(cluster, "writes_fail")["hints"]),
                   "the master that answers knows of the removal")


def test_every_check_is_documented():
    with open(os.path.join(ROOT, "common/health/checks.tbl")) as table:
        declared = re.findall(r"^CHECK\(\w+, (\w+), (\w+)", table.read(), re.M)
    with open(os.path.join(ROOT, "docs/reference/status.md")) as page:
        rows = re.findall(r"^\| `(\w+)` \| (critical|warning|hint) ", page.read(), re.M)
    assert rows == [(name, level.lower()) for name, level in declared] != []
