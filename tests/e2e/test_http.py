"""What daemons tell over HTTP: /metrics, /healthz, /readyz, and what the master's page asks for."""

import glob
import json
import os
import re
import socket
import subprocess
import time
import urllib.error
import urllib.request

import pytest

from authority import credentials
from cluster import MIB, random_bytes
from daemon import BIN, ROOT
from masters import GroupCluster, in_use
from waiting import wait_until

HTTP = ["--http", "127.0.0.1:0"]
SAMPLE = re.compile(r'([a-z_]+)(?:\{((?:[a-z]+="[^"\\]*",?)+)\})? (\S+)')
STRANGERS = 400
FILES = 300
CLIENT_SILENCE_S = 0.8  # then a client sends its data again


def get(daemon, path):
    """(status, text)"""
    try:
        with urllib.request.urlopen(f"http://{daemon.http()}{path}", timeout=60) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except urllib.error.URLError as error:
        return None, str(error)


def metrics(daemon):
    """{name: {labels: value}}, of text that keeps the rules of the format."""
    status, text = get(daemon, "/metrics")
    assert status == 200
    found, kinds, name = {}, {}, None
    for line in text.splitlines():
        if line.startswith("# HELP "):
            name = line.split()[2]
            assert name not in found, f"{name} is told twice"
            found[name] = {}
        elif line.startswith("# TYPE "):
            assert line.split()[2] == name
            kinds[name] = line.split()[3]
        else:
            match = SAMPLE.fullmatch(line)
            assert match, line
            part = match[1].removeprefix(name)
            assert part in ("", "_bucket", "_sum", "_count"), line
            assert (part != "") == (kinds[name] == "histogram"), line
            key = part + (match[2] or "")
            assert key not in found[name], line
            found[name][key] = float(match[3])
    assert all(name.endswith("_total") == (kind == "counter") for name, kind in kinds.items())
    return found


def declared(*tables):
    names = set()
    for table in tables:
        with open(os.path.join(ROOT, table)) as lines:
            names |= set(re.findall(r"^METRIC(?:_EACH)?\((\w+)", lines.read(), re.M))
    return names


def test_every_figure_that_is_documented_is_told(make_cluster):
    cluster = make_cluster(master_options=HTTP, server_options=HTTP)
    common = ["common/metrics/common_metrics.tbl", "common/metrics/process_metrics.tbl"]
    assert set(metrics(cluster.master)) == declared(
        "master/master_metrics.tbl", "master/health_metrics.tbl", "master/cluster/status/service_metrics.tbl",
        "master/objects/tenants/tenant_metrics.tbl", *common)
    assert set(metrics(cluster.servers[0])) == declared(
        "chunkserver/chunkserver_metrics.tbl", *common)
    tables = glob.glob(os.path.join(ROOT, "**", "*_metrics.tbl"), recursive=True)
    with open(os.path.join(ROOT, "docs", "reference", "metrics.md")) as docs:
        documented = set(re.findall(r"^\| `(\w+)`", docs.read(), re.M))
    assert documented == declared(*[t for t in tables if not t.startswith(os.path.join(ROOT, "build"))])


def test_dashboard_and_alerts_ask_for_figures_that_there_are():
    known = declared(*glob.glob(os.path.join(ROOT, "[mc]*", "**", "*_metrics.tbl"), recursive=True))
    with open(os.path.join(ROOT, "deploy/grafana/gfs.dashboard.json")) as file:
        panels = [panel for panel in json.load(file)["panels"] if panel["type"] != "row"]
    with open(os.path.join(ROOT, "deploy/prometheus/gfs.rules.yaml")) as file:
        asked = re.findall(r"expr: (.*(?:\n {10}.*)*)", file.read())
    asked += [target["expr"] for panel in panels for target in panel["targets"]]
    assert len(asked) > len(panels) > 20
    for expression in asked:
        names = re.findall(r"\b(?:gfs|process)_\w+", expression)
        assert names, expression
        for name in names:
            assert name.removesuffix("_bucket") in known, f"{name} in {expression}"
    cells = [(panel["gridPos"]["x"] + x, panel["gridPos"]["y"] + y) for panel in panels
             for x in range(panel["gridPos"]["w"]) for y in range(panel["gridPos"]["h"])]
    assert len(cells) == len(set(cells)) and max(x for x, _ in cells) < 24


def test_the_figures_follow_what_happens(make_cluster):
    cluster = make_cluster(master_options=HTTP, server_options=HTTP)
    began = time.monotonic()
    cluster.put_bytes(random_bytes(3 * MIB), "/f")
    may_repeat = time.monotonic() - began >= CLIENT_SILENCE_S
    for told in map(metrics, cluster.servers):
        assert told["gfs_chunkserver_chunks"][""] == 1
        assert told["gfs_chunkserver_written_bytes_total"][""] == 3 * MIB
        pushed = told["gfs_received_bytes_total"]['type="PUSH"']
        assert pushed == 3 * MIB or (may_repeat and pushed > 3 * MIB)
        commits = told["gfs_chunkserver_commit_seconds"]
        assert 0 < commits["_count"] == commits['_bucketle="+Inf"'] and commits["_sum"] > 0
    cluster.get_bytes("/f")
    cluster.fails("stat", "/missing")
    told = metrics(cluster.master)
    assert told["gfs_master_files"][""] == 1 and told["gfs_master_file_bytes"][""] == 3 * MIB
    assert told["gfs_master_leads"][""] == 1
    assert told["gfs_requests_total"]['type="LOOKUP",result="error"'] >= 1

    def commits_agree():
        now = metrics(cluster.master)
        return now["gfs_master_journal_commit_seconds"]["_count"] == now["gfs_master_journal_commits_total"][""]
    wait_until(commits_agree, "every commit is timed")
    times = told["gfs_request_seconds"]
    assert times['_count' + 'type="CREATE"'] == times['_bucket' + 'type="CREATE",le="+Inf"'] == 1
    wait_until(lambda: metrics(cluster.master)["gfs_master_replicas"]['state="ok"'] == 3, "replicas are counted")
    cluster.servers[0].kill()
    wait_until(lambda: metrics(cluster.master)["gfs_master_chunkservers"]['state="down"'] == 1,
               "the master tells that one is down")


def test_ready_means_that_it_can_be_used(make_cluster):
    cluster = make_cluster(servers=1, master_options=HTTP, server_options=HTTP)
    server = cluster.servers[0]
    assert get(cluster.master, "/readyz") == (200, "ok\n")
    wait_until(lambda: get(server, "/readyz") == (200, "ok\n"), "it has the master's answer")
    cluster.master.kill()
    wait_until(lambda: get(server, "/readyz") == (503, "not registered with a master\n"), "it is not ready")
    assert get(server, "/healthz") == (200, "ok\n")
    cluster.master.start()
    wait_until(lambda: get(server, "/readyz")[0] == 200, "it is ready again")


def test_what_is_no_request_for_a_page_is_refused(make_cluster):
    cluster = make_cluster(servers=1, master_options=HTTP)
    assert get(cluster.master, "/none")[0] == 404
    assert get(cluster.master, "/metrics/")[0] == 404
    host, port = cluster.master.http().split(":")
    for said in (b"\0" * 100, b"POST /metrics HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello",
                 b"GET /metrics HTTP/1.1\r\nX: " + b"x" * 20000 + b"\r\n\r\n", b"DELETE / HTTP/1.1\r\n\r\n"):
        with socket.create_connection((host, int(port)), 1) as sock:
            try:
                sock.sendall(said)
                sock.shutdown(socket.SHUT_WR)
                assert b" 200 " not in sock.recv(100)
            except OSError:
                pass  # closed at once, or once it was idle
    assert get(cluster.master, "/healthz")[0] == 200


def api(daemon, what):
    status, text = get(daemon, "/api/" + what)
    return status, json.loads(text)


def test_the_page_is_told_what_a_client_is(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    name = "/" + "<i>\\\"é\x7f\n".replace("é", "\udcff")  # of all bytes that need care, one that is no UTF-8
    cluster.put_bytes(random_bytes(3 * MIB), name, "--chunk-size", "1M")
    cluster.wait_replicas_ok(name, 3)
    status, told = api(cluster.master, "readdir?path=/&limit=10")
    assert status == 200 and [entry["name"] for entry in told["entries"]] == [
        os.fsencode(name[1:]).decode("latin-1")]
    inode = told["entries"][0]["attr"]["inode"]
    status, told = api(cluster.master, f"chunks?inode={inode}&limit=10&all_replicas=true")
    assert [len(chunk["replicas"]) for chunk in told["chunks"]] == [3, 3, 3]
    assert {server["addr"] for server in api(cluster.master, "servers")[1]["servers"]} == {
        server.addr for server in cluster.servers}
    assert api(cluster.master, "statfs")[1]["files"] == 1
    assert api(cluster.master, "lookup?path=/missing") == (503, {"error": "NOT_FOUND", "detail": ""})
    assert get(cluster.master, "/api/remove?path=/x")[0] == 404
    assert "<title>GFS</title>" in get(cluster.master, "/")[1]


def test_with_credentials_the_page_shows_what_everybody_may_see(authority, make_cluster):
    options = credentials(authority)
    cluster = make_cluster(**{**options, "master_options": options["master_options"] + HTTP})
    for name, mode in (("open", "755"), ("secret", "700")):
        cluster.ok("mkdir", f"/{name}")
        cluster.put_bytes(b"1", f"/{name}/f")
        cluster.ok("chmod", mode, f"/{name}")
    inodes = {name: cluster.json("stat", f"/{name}/f")["inode"] for name in ("open", "secret")}
    cluster.ok("snapshot", "/secret", "/copy")

    def told(what):
        status, text = get(cluster.master, "/api/" + what)
        return status, json.loads(text).get("error")

    assert api(cluster.master, "readdir?path=/open&limit=10")[1]["entries"][0]["name"] == "f"
    assert told("lookup?path=/open/f") == told(f"chunks?inode={inodes['open']}&limit=1") == (200, None)
    for what in ("readdir?path=/secret", "lookup?path=/secret/f", f"chunks?inode={inodes['secret']}&limit=1",
                 "readdir?path=/open&past=true"):
        assert told(what) == (503, "ACCESS"), what
    events = api(cluster.master, "events?last=30&limit=30")[1]["events"]
    assert [event["text"] for event in events if event["name"] == "snapshot"] == [""]
    assert told("top?history=true") == told("repair") == (200, None)
    cluster.ok("mkdir", "/unlisted")
    cluster.put_bytes(b"1", "/unlisted/f")
    cluster.ok("chmod", "711", "/unlisted")
    cluster.servers[0].kill()
    assert told("fsck?path=/secret") == (503, "ACCESS")
    found = wait_until(lambda: api(cluster.master, "fsck?path=/")[1].get("found"), "degraded chunks")
    assert sorted(chunk["path"] for chunk in found) == ["", "", "", "/open/f"]
    entry, = api(cluster.master, "readdir?path=/open&count_replicas=true")[1]["entries"]
    assert entry["replicas_counted"] and entry["replicas"] == 2


def test_of_many_chunkservers_the_page_is_told_those_that_need_a_look(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    addrs = sorted(server.addr for server in cluster.servers)
    last = next(server for server in cluster.servers if server.addr == addrs[-1])
    last.kill()
    wait_until(lambda: cluster.count_up() == 2, "one is down")
    told = api(cluster.master, "servers?limit=2")[1]
    assert [(server["addr"], server["state"]) for server in told["servers"]] == [(addrs[-1], "down"), (addrs[0], "up")]
    assert told["left_off"] == 1
    told = api(cluster.master, "servers")[1]
    assert len(told["servers"]) == 3 and told["left_off"] == 0


def test_every_master_of_a_group_shows_the_same(folder):
    for group in in_use(GroupCluster(os.path.join(folder, "group"), servers=1, master_options=HTTP)):
        group.wait_whole()
        group.ok("mkdir", "/d")
        for master in group.masters:
            # A stall may cause an election, during which the answer is an error.
            assert wait_until(lambda: api(master, "statfs")[1].get("directories"), "an answer") == 2
            assert len(wait_until(lambda: api(master, "masters")[1].get("masters"), "an answer")) == 3
            wait_until(lambda: get(master, "/readyz") == (200, "ok\n"), "it is ready")
        wait_until(lambda: sum(metrics(master)["gfs_master_leads"][""] for master in group.masters) == 1,
                   "one leader")
        group.masters[0].kill()
        wait_until(lambda: metrics(group.masters[1])["gfs_master_masters"] == {'state="up"': 2, 'state="down"': 1},
                   "the others tell monitoring that one is down")


@pytest.mark.parametrize("role", ["master", "server"])
def test_strangers_on_it_take_nothing_from_the_service(make_cluster, role):
    """Each holds a descriptor for ten seconds; the service needs some all the time."""
    cluster = make_cluster(servers=0, master_options=HTTP, server_options=HTTP)
    cluster.master.kill()
    victim = cluster.master if role == "master" else cluster.add_server(start=False)
    victim.prefix = ["prlimit", f"--nofile={FILES}:{FILES}"]
    cluster.master.start()
    if role == "master":
        cluster.add_server()
    else:
        victim.start()
    cluster.wait_servers_up(1)
    host, port = victim.http().split(":")
    crowd = []
    for _ in range(STRANGERS):
        sock = socket.socket()
        sock.setblocking(False)
        sock.connect_ex((host, int(port)))
        crowd.append(sock)
    for turn in range(5):
        cluster.put_bytes(random_bytes(100_000, turn), f"/f{turn}", "--goal", "1")
    for sock in crowd:
        sock.close()
    wait_until(lambda: get(victim, "/healthz")[0] == 200, "it answers again")


def test_a_port_that_is_taken_is_told(tmp_path):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        addr = "127.0.0.1:%d" % taken.getsockname()[1]
        for program in ("gfs-master", "gfs-chunkserver"):
            done = subprocess.run([os.path.join(BIN, program), "--data", str(tmp_path / program),
                                   "--listen", "127.0.0.1:0", "--http", addr],
                                  capture_output=True, text=True, timeout=60)
            assert done.returncode == 1
            assert addr in done.stderr and "Address already in use" in done.stderr, done.stderr
