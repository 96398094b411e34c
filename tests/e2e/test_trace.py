"""Where the time of requests goes: gfsctl --trace, and what daemons log of slow ones."""

import json
import re
import shlex
import signal

from cluster import MIB, random_bytes
from waiting import wait_until

LINE = re.compile(r" *([\d.]+) +([\d.]+) +([\d.]+) +([\d.]+) +([\d.]+) +([\d.]+) +([\d.]+)  ( *)([A-Z_]+) (\S+)")


def traced(cluster, *args, **options):
    """{(request, depth): [request]} of a command's trace, and its id."""
    done = cluster.ok("--json", "--trace", *args, **options)
    trace = json.loads(done.err)
    assert trace["left_out"] == 0
    found = {}
    for request in trace["requests"]:
        found.setdefault((request["request"], request["depth"]), []).append(request)
        assert request["result"] == "OK" or request["request"] == "LOOKUP"
        assert request["served_us"] <= request["took_us"]
    return trace["trace"], found


def test_a_trace_shows_every_server_that_took_part(make_cluster):
    cluster = make_cluster()
    addrs = {server.addr for server in cluster.servers}
    _, found = traced(cluster, "put", "-", "/f", stdin=random_bytes(MIB))
    along = [found["PUSH", depth] for depth in range(3)]
    assert [{push["server"] for push in pushes} <= addrs for pushes in along] == [True] * 3
    assert len({pushes[0]["server"] for pushes in along}) == 3
    write, = found["WRITE", 0]
    applied = found["APPLY", 1]
    assert {write["server"]} | {apply["server"] for apply in applied} == addrs
    assert write["sync_us"] > 0 and all(apply["sync_us"] > 0 for apply in applied)
    assert all(apply["at_us"] >= write["at_us"] for apply in applied)
    grants = [grant for (name, depth), grants in found.items() if name == "GRANT_LEASE" for grant in grants]
    assert len(grants) == 1 and grants[0]["depth"] == 1 and grants[0]["server"] == write["server"]
    assert any(request["server"] == cluster.master.addr and request["sync_us"] > 0
               for request in found["PUBLISH", 0])
    cluster.ok("touch", "/log")
    _, found = traced(cluster, "append", "/log", stdin=b"a record")
    assert ("APPENDED", 1) in found and ("APPLY", 1) in found


def test_a_trace_is_a_table_for_people(make_cluster):
    cluster = make_cluster(servers=0)
    done = cluster.ok("--trace", "mkdir", *[f"/d{i}" for i in range(50)])
    lines = done.err.splitlines()
    assert re.fullmatch(r"trace [0-9a-f]{16}, in ms", lines[0]) and "request" in lines[1]
    rows = [LINE.match(line) for line in lines[2:-1]]
    # Requests that timers send may be among them.
    assert all(rows) and re.fullmatch("5[0-9] requests; the slowest 5 of each kind are shown", lines[-1])
    began = [float(row[1]) for row in rows if not row[8] and row[9] not in ("PING", "OPS_ACK", "TENANT_REPORT")]
    assert len(began) == 5 and began == sorted(began)
    assert cluster.ok("ls", "/").err == ""


def test_slow_requests_are_logged_with_where_the_time_went(make_cluster, tmp_path):
    delays = tmp_path / "delays"
    delays.write_text("")
    cluster = make_cluster(servers=1, server_options=["--debug-delay-file", delays, "--slow-request-ms", "250"])
    server = cluster.servers[0]
    cluster.put_bytes(random_bytes(1000), "/f", "--goal", "1")
    cluster.get_bytes("/f")
    delays.write_text(f"{cluster.json('stat', '/f')['chunks'][0]['handle']}:300")
    server.signal(signal.SIGHUP)
    wait_until(lambda: server.log(1000).count("debug_delays_loaded") > 0, "delays are read")
    done = cluster.ok("--json", "--trace", "cat", "/f")
    trace = json.loads(done.err)["trace"]

    def slow_reads():
        return [dict(word.split("=", 1) for word in shlex.split(line)[1:])
                for line in server.log(1000).splitlines() if "event=slow_request type=READ" in line]
    words = wait_until(lambda: [read for read in slow_reads() if read.get("trace") == trace], "its line")[0]
    assert all(float(read["took_ms"]) >= 250 for read in slow_reads())  # the first only after a stall
    assert words["result"] == "OK"
    assert 300 <= float(words["store_ms"]) <= float(words["took_ms"])
