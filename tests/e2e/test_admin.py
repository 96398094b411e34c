"""Options of a running master; events; both over restarts."""

import json
import os
import re
import signal
import subprocess

import pytest

from cluster import Cluster
from daemon import ROOT
from waiting import wait_until


def options(cluster):
    return {option["name"]: option for option in cluster.json("options")}


def events(cluster, *args):
    return cluster.json("events", *args)


def names(cluster):
    return [event["event"] for event in events(cluster)]


def restart_master(cluster, how="kill"):
    getattr(cluster.master, how)()
    cluster.master.start()


# ---- options ------------------------------------------------------------------------------------
def test_an_option_is_set_kept_and_unset(cluster):
    assert options(cluster)["collect_delay_s"]["value"] == "30"
    assert options(cluster)["collect_delay_s"]["source"] == "default"
    assert options(cluster)["heartbeat_ms"]["source"] == "start"
    assert "= 7 (was 30)" in cluster.ok("set", "collect-delay-s", "7").text
    changed = cluster.json("set", "log_level", "debug")
    assert changed == {"name": "log_level", "value": "debug", "before": "info"}
    cluster.ok("set", "dead_missed", "9")  # over the command line's
    restart_master(cluster)
    now = options(cluster)
    assert (now["collect_delay_s"]["value"], now["collect_delay_s"]["source"]) == ("7", "set")
    assert now["collect_delay_s"]["start_value"] == "30"
    assert (now["dead_missed"]["value"], now["log_level"]["value"]) == ("9", "debug")
    cluster.ok("unset", "dead_missed")
    assert "= 30 (was 7)" in cluster.ok("unset", "collect_delay_s").text
    restart_master(cluster)
    now = options(cluster)
    assert (now["collect_delay_s"]["value"], now["collect_delay_s"]["source"]) == ("30", "default")
    assert (now["dead_missed"]["value"], now["dead_missed"]["source"]) == ("30", "start")
    assert now["log_level"]["source"] == "set"


@pytest.mark.parametrize("name, value, words", [
    ("collect_delay_s", "x", ["collect_delay_s", "x", "not a duration"]),
    ("collect_delay_s", "31536001", ["out of range", "0 to 31536000"]),
    ("min_replicas", "0", ["out of range"]), ("min_replicas", "", ["not a whole number"]),
    ("log_level", "loud", ["debug, info, warn or error"]),
    ("no_such", "1", ["no_such", "not an option", "collect_delay_s", "log_level"]),
    ("listen", "127.0.0.1:1", ["listen", "at start only", "collect_delay_s", " and more; see"]),
    ("chunk_size", "1M", ["at start only"]), ("", "1", ["name is missing"]),
], ids=lambda value: str(value)[:20])
def test_what_cannot_be_set_is_said_and_changes_nothing(one, name, value, words):
    before = options(one)
    failed = one.fails("set", name, value)
    for word in words:
        assert word in failed.err, failed
    assert options(one) == before


@pytest.fixture(scope="module")
def one(tmp_path_factory):
    """A master alone, for tests that leave nothing behind."""
    cluster = Cluster(str(tmp_path_factory.mktemp("admin") / "cluster"), servers=0).start()
    yield cluster
    assert not cluster.finish()


def test_every_option_of_the_table_is_shown(one):
    with open(os.path.join(ROOT, "master/core/service/master_options.tbl")) as table:
        rows = re.findall(r"^OPT(_LIVE)?\((\w+),", table.read(), re.M)
    shown = options(one)
    assert list(shown) == [name for _, name in rows]
    assert {name: option["live"] for name, option in shown.items()} == {
        name: bool(live) for live, name in rows}
    text = one.ok("options").text
    assert all(name in text for name in shown)


def test_a_changed_option_counts_at_once(make_cluster):
    """Fewer replicas than min_replicas cannot be written, until it is lowered."""
    cluster = make_cluster(servers=2, master_options=["--lease-ms", "3000"])
    cluster.put_bytes(b"x", "/f", "--goal", "2")
    cluster.servers[0].kill()
    cluster.wait_servers_up(1)
    cluster.ok("touch", "/g")
    cluster.fails("--timeout", "1", "append", "/g", stdin=b"one")
    cluster.ok("set", "min_replicas", "1")
    cluster.ok("append", "/g", stdin=b"two")


# ---- events -------------------------------------------------------------------------------------
def test_events_tell_what_happened_over_restarts(cluster):
    wait_until(lambda: names(cluster).count("chunkserver_reported") == 3, "three reported")
    cluster.put_bytes(b"x" * 100, "/f")
    cluster.wait_replicas_ok("/f", 3)
    cluster.servers[1].kill()
    wait_until(lambda: "chunks_under_replicated" in names(cluster), "an event of it")
    seen = events(cluster)
    down = [event for event in seen if event["event"] == "chunkserver_down"]
    assert [event["fields"]["addr"] for event in down] == [cluster.servers[1].addr]
    assert down[0]["level"] == "warn" and down[0]["fields"]["why"] == "connection closed"
    assert [event["sequence"] for event in seen] == sorted({event["sequence"] for event in seen})
    restart_master(cluster)
    again = events(cluster)
    assert again[:len(seen)] == seen
    assert [event["event"] for event in again[len(seen):]].count("master_started") == 1
    cluster.servers[1].start()
    wait_until(lambda: cluster.servers[1].addr in
               [event["fields"].get("addr") for event in events(cluster)[len(seen):]
                if event["event"] == "chunkserver_up"], "it is back")
    restart_master(cluster, "terminate")
    assert names(cluster).count("master_started") == 3


def test_the_last_events_and_text(make_cluster):
    cluster = make_cluster(servers=0)
    cluster.ok("set", "collect_delay_s", "9")
    last = events(cluster, "-n", "1")
    assert [event["event"] for event in last] == ["option_set"]
    assert last[0]["fields"] == {"name": "collect_delay_s", "value": "9", "before": "30"}
    lines = cluster.ok("events", "-n2").lines
    assert len(lines) == 2
    assert lines[1].endswith(" info  option_set name=collect_delay_s value=9 before=30"
                             f' msg="{last[0]["msg"]}"')
    assert last[0]["msg"] == "an option was changed by gfsctl set or unset"
    assert cluster.ok("events", "-n", "0").text == ""
    assert events(cluster, "-n", "0") == []


def test_followed_events_come_line_by_line(make_cluster):
    cluster = make_cluster(servers=0)
    follower = cluster.popen("--json", "events", "-f", stdout=subprocess.PIPE)
    assert json.loads(follower.stdout.readline())["event"] == "master_started"
    cluster.ok("set", "collect_delay_s", "9")
    assert json.loads(follower.stdout.readline())["event"] == "option_set"
    restart_master(cluster)
    assert json.loads(follower.stdout.readline())["event"] == "master_started"
    follower.send_signal(signal.SIGINT)
    assert follower.wait(60) == -signal.SIGINT
    follower.stdout.close()


def test_old_events_go(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--events-max", "100"])
    for number in range(120):
        if number == 60:
            restart_master(cluster)  # and no burst is cut
        cluster.ok("set", "collect_delay_s", number)

    def kept():
        """A listing also has the events that happen while it is read."""
        listed = events(cluster)
        return listed if len(listed) == 100 else None

    for _ in range(2):
        sets = [event for event in wait_until(kept, "100 events") if event["event"] == "option_set"]
        assert sets[-1]["fields"]["value"] == "119"
        restart_master(cluster)


def test_each_kind_of_event_is_documented():
    with open(os.path.join(ROOT, "include/gfs_events.tbl")) as table:
        kinds = re.findall(r"^EVENT\(\w+, (\w+),", table.read(), re.M)
    with open(os.path.join(ROOT, "docs/reference/events.md")) as file:
        described = re.findall(r"^\| `(\w+)` \|", file.read(), re.M)
    assert kinds and [kind for kind in kinds if kind not in described] == []
