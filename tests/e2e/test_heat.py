"""A chunk that is read far more than others has more replicas for as long."""

import subprocess
from contextlib import contextmanager

from cluster import MIB, random_bytes
from waiting import SLOW, wait_until


def hot(cool_s):
    return ["--heat-reads-s", "5", "--heat-replicas", "1", "--heat-cool-s", str(cool_s),
            "--repair-grace-s", "1"]


@contextmanager
def reading(cluster, path):
    paths = " ".join([path] * 10)  # on a loaded machine a start takes longer than the reads
    reader = subprocess.Popen(
        ["sh", "-c", f"while :; do '{cluster.ctl_argv()[0]}' --master {cluster.master.addr} cat {paths} "
         ">/dev/null; done"], start_new_session=True)
    try:
        yield
    finally:
        reader.kill()
        reader.wait()


def replica_count(cluster, path):
    return [len(good) for good in cluster.replicas(path)]


def test_a_hot_chunk_gets_a_replica_more_and_loses_it(make_cluster):
    cluster = make_cluster(servers=3, master_options=hot(cool_s=1))
    data = random_bytes(MIB)
    for path in ("/hot", "/cold"):
        cluster.put_bytes(data, path, "--goal", "1")
    with reading(cluster, "/hot"):
        wait_until(lambda: replica_count(cluster, "/hot") == [2], "one replica more", 30 * SLOW)
        assert "chunk_hot" in cluster.ok("events").text
        assert replica_count(cluster, "/cold") == [1]
        cluster.ok("fsck")  # it is as it should be
    # It would cool by itself; this is quicker.
    cluster.ok("set", "heat_reads_s", "1000000")
    wait_until(lambda: "chunk_cool" in cluster.ok("events").text, "it has cooled", 60 * SLOW)
    cluster.ok("fsck")  # nor is it while what is too much is removed
    wait_until(lambda: replica_count(cluster, "/hot") == [1], "one replica again", 60 * SLOW)
    assert cluster.get_bytes("/hot") == data


def test_what_is_hot_keeps_its_replicas_over_a_restart_of_the_master(make_cluster):
    cluster = make_cluster(servers=3, master_options=hot(cool_s=3600))
    cluster.put_bytes(random_bytes(MIB), "/hot", "--goal", "1")
    with reading(cluster, "/hot"):
        wait_until(lambda: replica_count(cluster, "/hot") == [2], "one replica more", 30 * SLOW)
    cluster.master.restart()
    cluster.wait_servers_up(3)
    # What waits for no heat is done by then: another chunk's replica that is one too many has gone.
    cluster.put_bytes(random_bytes(MIB), "/cold", "--goal", "2")
    cluster.ok("setgoal", "1", "/cold")
    wait_until(lambda: replica_count(cluster, "/cold") == [1], "one replica less", 60 * SLOW)
    assert replica_count(cluster, "/hot") == [2]
