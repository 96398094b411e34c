"""Configuration files of running daemons: SIGHUP, --check-config, and the format of the log."""

import json
import os
import signal
import subprocess

from daemon import BIN
from waiting import wait_until


def write(path, text):
    with open(path, "w") as file:
        file.write(text)


def reload(daemon):
    """What the daemon says of it, {(event, name): line}."""
    before = daemon.log(10000).count("\n")

    def told():
        return daemon.log(10000).splitlines()[before:]
    daemon.signal(signal.SIGHUP)
    wait_until(lambda: any("event=reloaded" in line for line in told()), "it has reloaded")
    found = {}
    for line in told():
        words = dict(word.split("=", 1) for word in line.split() if "=" in word)
        if words.get("event") in ("option_changed", "option_needs_restart", "option_overridden"):
            found[words["event"], words["name"]] = line
    return found


def test_a_master_takes_over_what_can_change(make_cluster, tmp_path):
    config = str(tmp_path / "master.conf")
    write(config, "repair_copies = 10\n")
    cluster = make_cluster(servers=1, master_options=["--config", config])
    write(config, "repair_copies = 20\nlog_level = debug\ngoal = 2\ncollect_delay_s = 7\n")
    cluster.ok("set", "collect_delay_s", "5")
    told = reload(cluster.master)
    assert set(told) == {("option_changed", "repair_copies"), ("option_changed", "log_level"),
                         ("option_needs_restart", "goal"), ("option_overridden", "collect_delay_s")}
    values = {option["name"]: option["value"] for option in cluster.json("options")}
    assert (values["repair_copies"], values["goal"], values["collect_delay_s"]) == ("20", "3", "5")
    cluster.ok("unset", "collect_delay_s")
    values = {option["name"]: option["value"] for option in cluster.json("options")}
    assert values["collect_delay_s"] == "7"


def test_a_chunkserver_takes_over_what_can_change(make_cluster, tmp_path):
    config = str(tmp_path / "server.conf")
    write(config, "log_format = text\n")
    cluster = make_cluster(servers=1, server_options=["--config", config])
    server = cluster.servers[0]
    write(config, "scrub_rate = 1M\nstore_threads = 3\n")
    assert set(reload(server)) == {("option_changed", "scrub_rate"),
                                   ("option_needs_restart", "store_threads")}
    write(config, "scrub_rate = 1X\n")
    server.signal(signal.SIGHUP)
    wait_until(lambda: "event=reload_failed" in server.log(100), "it says what is wrong")
    assert f"{config}:1: scrub_rate" in server.log(100) and server.is_alive()


def test_the_log_can_be_json(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--log-format=json"],
                           server_options=["--log-format", "json"])
    cluster.put_bytes(b"x", "/f", "--goal", "1")
    for daemon in cluster.daemons():
        events = [json.loads(line) for line in daemon.log(10000).splitlines()]
        assert events and all({"time", "level", "event"} <= set(event) for event in events)
        assert {event["event"] for event in events} & {"serving", "started"}


def test_a_configuration_is_checked_without_a_start(tmp_path):
    config, data = str(tmp_path / "conf"), str(tmp_path / "data")
    for program in ("gfs-master", "gfs-chunkserver"):
        for text, code, says in (("", 0, "the configuration is good"),
                                 ("lissten = 127.0.0.1:1\n", 2, "did you mean listen?"),
                                 ("labels = A\n", 2, "label")):
            write(config, f"data = {data}\r\n{text}")
            done = subprocess.run([os.path.join(BIN, program), "--check-config", "--config", config],
                                  capture_output=True, text=True, timeout=60)
            assert done.returncode == code and says in done.stdout + done.stderr, done
    assert not os.path.exists(data)


def test_what_would_not_start_is_no_good_configuration(tmp_path):
    data = str(tmp_path / "data")
    public = ["--listen", "0.0.0.0:0"]
    wrong = [("gfs-master", ["--data", data, "--peers", "127.0.0.1:7400,127.0.0.1:7401"], "3, 5, 7 or 9")]
    for program in ("gfs-master", "gfs-chunkserver"):
        wrong += [(program, ["--data", data, *public], "--credential FILE"),
                  (program, ["--data", data, "--credential", str(tmp_path / "none")], "none"),
                  (program, ["--data", f'"{data}"'], "cannot create directory")]
    for program, options, says in wrong:
        done = subprocess.run([os.path.join(BIN, program), "--check-config", *options], capture_output=True,
                              text=True, timeout=60)
        assert done.returncode == 2 and says in done.stderr and not done.stdout, done
    done = subprocess.run([os.path.join(BIN, "gfs-master"), "--check-config", "--data", data, *public, "--insecure"],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done
