"""gfs-chunkserver --convert: a data directory goes to the other medium while its cluster goes on."""

import glob
import os
import re
import subprocess

import pytest

from cluster import MIB, SERVER_OPTIONS, random_bytes
from daemon import BIN
from test_encryption import new_key
from waiting import SLOW, wait_until

HAS = SERVER_OPTIONS[-1]
OTHER = {"leveldb": "segment", "segment": "leveldb"}[HAS]
SMALL = ["--data-db-max-bytes", "16M", "--write-buffer", "4M"]  # several databases
FAST = ["--repair-grace-s", "1"]  # a server that was away misses versions
PROGRESS = re.compile(r": \d+ of about \d+ MiB moved to \w+$")  # only if it takes long


def command(server, medium, *more):
    return [os.path.join(BIN, "gfs-chunkserver"), "--data", server.data, "--convert", medium,
            *SMALL, *more]


def convert(server, medium, *more):
    return subprocess.run(command(server, medium, *more), capture_output=True, text=True,
                          timeout=60 * SLOW)


def media(server):
    return {"segment" if os.path.exists(f"{path}/segment") else "leveldb"
            for path in glob.glob(f"{server.data}/store/data-*") if os.path.isdir(path)}


def expect_unfinished(server):
    """The signal has to arrive between the first database and the last."""
    assert media(server) == {HAS, OTHER}


def fails(done, *words):
    """One line on stderr that has the words, and nothing done."""
    assert done.returncode == 1 and done.stdout == "", done
    assert done.stderr.count("\n") == 1 and all(word in done.stderr for word in words), done
    return True


def fill(cluster):
    """What there is of files, by path."""
    data = {f"/f{number}": random_bytes(20 * MIB, number) for number in range(4)}
    for path, content in data.items():
        cluster.put_bytes(content, path, "--chunk-size", "4M")
    cluster.ok("snapshot", "/f0", "/before")
    data["/before"] = data["/f0"]
    cluster.ok("truncate", str(5 * MIB + 1), "/f0")
    cluster.ok("truncate", str(9 * MIB), "/f0")
    data["/f0"] = data["/f0"][:5 * MIB + 1] + bytes(4 * MIB - 1)
    cluster.ok("touch", "/records")
    cluster.ok("append", "--lines", "/records", stdin=b"one\ntwo\n")
    return data


def expect_all(cluster, data):
    for path, content in data.items():
        assert cluster.get_bytes(path) == content, path


@pytest.mark.parametrize("encrypted", [False, True], ids=["clear", "encrypted"])
def test_one_of_three_is_converted_while_the_others_serve(make_cluster, folder, encrypted):
    key = ["--data-key", new_key(os.path.join(folder, "key"))] if encrypted else []
    cluster = make_cluster(master_options=FAST, server_options=SMALL + key)
    data = fill(cluster)
    server, *others = cluster.servers
    assert fails(convert(server, OTHER, *key), "is in use by another process", str(server.pid))
    server.terminate()
    assert media(server) == {HAS}

    # Killed in the middle, whatever the others do meanwhile.
    with subprocess.Popen(command(server, OTHER, *key), stdout=subprocess.PIPE) as half:
        wait_until(lambda: OTHER in media(server), "a database on the other medium")
        half.kill()
        said = half.stdout.read()
    expect_unfinished(server)
    assert said == b""
    cluster.put_bytes(b"written meanwhile", "/meanwhile")
    cluster.ok("append", "--lines", "/records", stdin=b"three\n")
    data["/meanwhile"] = b"written meanwhile"

    done = convert(server, OTHER, *key)
    assert done.returncode == 0, done
    assert all(PROGRESS.search(line) for line in done.stderr.splitlines()), done
    assert done.stdout.count("\n") == 1 and f"moved to {OTHER}" in done.stdout, done
    assert media(server) == {OTHER}
    again = convert(server, OTHER, *key)
    assert again.returncode == 0 and f"is on {OTHER} already" in again.stdout, again

    # It serves all of it, alone.
    server.args[server.args.index("--data-log") + 1] = OTHER
    server.start()
    cluster.wait_servers_up(3)
    for path in [*data, "/records"]:
        cluster.wait_replicas_ok(path, 3)
    for other in others:
        other.kill()
    expect_all(cluster, data)
    assert cluster.ok("cat", "--records", "/records").lines == ["one", "two", "three"]


def test_a_server_may_run_in_the_middle(make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1", "--min-replicas", "1"],
                           server_options=SMALL)
    data = fill(cluster)
    server = cluster.servers[0]
    server.kill()
    with subprocess.Popen(command(server, OTHER), stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as half:
        wait_until(lambda: OTHER in media(server), "a database on the other medium")
        half.terminate()
        said = half.communicate(timeout=20 * SLOW)[1]
    expect_unfinished(server)
    assert half.returncode == 1 and "repeat the command to resume" in said, said
    server.start()
    cluster.wait_servers_up(1)
    expect_all(cluster, data)
    data["/later"] = random_bytes(20 * MIB, 9)
    cluster.put_bytes(data["/later"], "/later")
    server.kill()
    for medium in (OTHER, HAS):
        assert convert(server, medium).returncode == 0
        assert media(server) == {medium}
    server.start()
    cluster.wait_servers_up(1)
    expect_all(cluster, data)


def test_what_cannot_be_converted_is_told_in_one_line(make_cluster, folder):
    cluster = make_cluster(servers=1)
    server = cluster.servers[0]
    server.terminate()
    for args, words in ((["--convert", "tape"], "neither leveldb nor segment"),
                        (["--convert", OTHER, "--data-log", HAS], "change --data-log")):
        done = subprocess.run([server.command("127.0.0.1:0")[0], "--data", server.data, *args],
                              capture_output=True, text=True, timeout=20 * SLOW)
        assert done.returncode == 2 and words in done.stderr, done
        assert done.stderr.count("\n") == 1, done
    server.data = os.path.join(folder, "nothing")
    assert fails(convert(server, OTHER), "nothing to convert")
    assert not os.path.exists(server.data)


def test_the_list_of_servers_has_each_ones_medium(make_cluster):
    cluster = make_cluster(servers=1)
    other = cluster.add_server("--data-log", OTHER)
    cluster.wait_servers_up(2)
    assert {server["addr"]: server["data_log"] for server in cluster.json("servers")} == {
        cluster.servers[0].addr: HAS, other.addr: OTHER}
    assert [OTHER in line for line in cluster.ok("servers").lines if other.addr in line] == [True]
