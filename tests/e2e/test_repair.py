"""Replicas that are lost come back by themselves, those too many go."""

import pytest

from cluster import MIB, random_bytes
from waiting import wait_until

QUICK = ["--repair-grace-s", "1"]


@pytest.fixture
def four(make_cluster):
    return make_cluster(servers=4, master_options=QUICK)


def put_files(cluster, count, *options):
    files = {}
    for index in range(count):
        path = f"/f{index}"
        files[path] = random_bytes(2 * MIB + 4321 * index, seed=index)
        cluster.put_bytes(files[path], path, "--chunk-size", "1M", *options)
    return files


def good(cluster, path, count):
    return all(len(ok) == count for ok in cluster.replicas(path))


def test_chunks_of_a_server_that_never_comes_back_are_at_goal_again(four):
    files = put_files(four, 4)
    four.servers[1].kill()
    four.wait_servers_up(3)
    for path, data in files.items():
        wait_until(lambda: good(four, path, 3), f"{path} at goal", timeout_s=20)
        assert all(four.servers[1] not in ok for ok in four.replicas(path))
    four.servers[0].kill()  # what was copied is read, and two of three are enough to write
    for path, data in files.items():
        assert four.get_bytes(path) == data


def test_goal_up_and_down(four):
    files = put_files(four, 2, "--goal", "2")
    four.ok("setgoal", "-R", "4", "/")
    for path in files:
        wait_until(lambda: good(four, path, 4), f"{path} on all servers")
    four.ok("setgoal", "-R", "2", "/")
    for path, data in files.items():
        wait_until(lambda: good(four, path, 2), f"{path} at goal 2")
        wait_until(lambda: four.chunk_total() == (2 + 3) * 2, "superfluous replicas deleted")
        assert four.get_bytes(path) == data


def test_file_written_while_servers_are_missing_gets_its_replicas_later(make_cluster):
    cluster = make_cluster(servers=2, master_options=QUICK)
    files = put_files(cluster, 2, "--goal", "3")
    cluster.add_server()
    for path, data in files.items():
        wait_until(lambda: good(cluster, path, 3), f"{path} at goal")
        assert cluster.get_bytes(path) == data


def test_short_absence_starts_no_copies(make_cluster):
    cluster = make_cluster(servers=4, master_options=["--repair-grace-s", "3600", "--lease-ms", "2000"])
    put_files(cluster, 2)
    # A chunk that the kill leaves in doubt would wait only five seconds for the server.
    for chunk in cluster.json("stat", "/f0")["chunks"] + cluster.json("stat", "/f1")["chunks"]:
        wait_until(lambda: "its primary is" not in cluster.ok("why", chunk["handle"]).text, "no lease")
    cluster.servers[0].kill()
    cluster.wait_servers_up(3)
    cluster.servers[0].start()
    cluster.wait_servers_up(4)
    for path in ("/f0", "/f1"):
        cluster.wait_replicas_ok(path, 3)
    assert "replica_joined" not in cluster.master.log(1000)


def status(cluster):
    return cluster.json("repair")


def chunks_of(cluster, name):
    return next(cls for cls in status(cluster)["classes"] if cls["class"] == name)["chunks"]


def test_repair_is_paced_and_tells_how_long_it_will_take(make_cluster):
    cluster = make_cluster(servers=4, master_options=QUICK + ["--repair-target-rate", "200K"])
    put_files(cluster, 4)
    cluster.servers[1].kill()

    def under_way():
        now = status(cluster)
        return now["bytes_copied"] and now["copies"] and now["eta_s"] and now
    running = wait_until(under_way, "something copied, and a time for the rest")
    assert running["left_chunks"] > 0 and running["eta_s"] > 0
    copy = running["copies"][0]
    assert copy["class"] == "two_copies" and copy["path"].startswith("/f")
    assert running["target_rate"] == 200 * 1024 and running["source_rate"] == 0
    wait_until(lambda: "limited by repair_target_rate" in cluster.ok("repair").text, "the limit named")

    def is_shown():
        handles = [copy["handle"] for copy in status(cluster)["copies"]]
        lines = cluster.ok("repair").text.splitlines()
        return any("two_copies" in line and line.startswith(tuple(handles)) for line in lines)
    wait_until(is_shown, "a copy that is under way in both")


def test_copies_that_are_not_needed_any_more_are_let_go(make_cluster):
    cluster = make_cluster(servers=4, master_options=QUICK + ["--repair-target-rate", "100K"])
    put_files(cluster, 2)
    cluster.servers[0].kill()
    wait_until(lambda: status(cluster)["bytes_copied"] > 0, "a copy under way")
    cluster.servers[0].start()
    for path in ("/f0", "/f1"):
        cluster.wait_replicas_ok(path, 3)
    wait_until(lambda: not status(cluster)["copies"], "no copy under way")
    assert status(cluster)["copies_dropped"] > 0
    wait_until(lambda: cluster.chunk_total() == (2 + 3) * 3, "half made copies deleted")


def test_last_copies_come_first(make_cluster):
    cluster = make_cluster(servers=4, master_options=["--repair-grace-s", "3600"])
    put_files(cluster, 2, "--goal", "2")
    cluster.servers[2].kill()
    for path in ("/f0", "/f1"):  # no grace for what has one copy
        wait_until(lambda: good(cluster, path, 2), f"{path} at goal")


def test_racks_that_come_later_are_used(make_cluster):
    cluster = make_cluster(servers=3, racks=["a", "a", "b"], master_options=QUICK)
    put_files(cluster, 2)
    cluster.add_server("--rack", "c")
    late = cluster.servers[3]
    for path in ("/f0", "/f1"):
        wait_until(lambda: all(late in ok for ok in cluster.replicas(path)), f"{path} in rack c")
        wait_until(lambda: good(cluster, path, 3), f"{path} at goal")
    wait_until(lambda: cluster.chunk_total() == (2 + 3) * 3, "one of rack a gone")
    wait_until(lambda: chunks_of(cluster, "spread") == 0, "nothing left to spread")


def test_drained_server_is_emptied(four):
    files = put_files(four, 3)
    victim = four.servers[0]
    four.ok("drain", victim.addr)
    # Its count of chunks is that of its last heartbeat, which may be older than the files.
    wait_until(lambda: all(victim not in ok for path in files for ok in four.replicas(path)),
               "no replica on it")
    wait_until(lambda: next(server["chunks"] for server in four.json("servers")
                            if server["addr"] == victim.addr) == 0, "nothing left on it")
    for path, data in files.items():
        four.wait_replicas_ok(path, 3)
        assert four.get_bytes(path) == data


def test_rates_are_changed_while_copies_run(make_cluster):
    cluster = make_cluster(servers=4, master_options=QUICK + ["--repair-target-rate", "1K"])
    files = put_files(cluster, 2)
    cluster.servers[1].kill()
    wait_until(lambda: status(cluster)["copies"], "a copy under way")
    cluster.ok("set", "repair_target_rate", "64M")
    for path in files:
        wait_until(lambda: good(cluster, path, 3), f"{path} at goal")


@pytest.mark.root
def test_new_server_is_filled_until_all_are_even(make_cluster, small_disk):
    cluster = make_cluster(servers=0, master_options=QUICK + ["--balance-margin", "5"])
    for _ in range(2):
        cluster.add_server(data=small_disk("160m"))
    cluster.wait_servers_up(2)
    for index in range(12):
        cluster.put_bytes(random_bytes(3 * MIB, seed=index), f"/f{index}", "--chunk-size", "1M",
                          "--goal", "2")
    cluster.add_server(data=small_disk("160m"))

    def counts():
        return [server["chunks"] for server in cluster.server_list()]
    # 5 % of 160 MiB, and what is under way
    wait_until(lambda: sum(counts()) == 72 and max(counts()) - min(counts()) <= 10,
               "chunks moved", timeout_s=30)
    assert sum(cls["chunks"] for cls in status(cluster)["classes"]
               if cls["class"] in ("last_copy", "two_copies", "below_goal")) == 0
