"""What operators want of chunkservers: names, drain, maintenance, forget; two with one id."""

import os
import shutil

from cluster import MIB, random_bytes
from waiting import wait_until


def info(cluster, server):
    return next((one for one in cluster.json("servers") if one["addr"] == server.addr), None)


def wait_down(cluster, server):
    server.kill()
    wait_until(lambda: info(cluster, server)["state"] == "down", f"{server.name} down")


def wait_reported(cluster):
    """After a start of the master: every server is back with all it has."""
    cluster.wait_servers_up(len(cluster.servers))

    def reports():
        since_start = cluster.master.log(10000).rpartition("event=serving")[2]
        return since_start.count("event=chunkserver_reported")
    wait_until(lambda: reports() >= len(cluster.servers), "reports")


def test_drained_servers_get_no_chunks_over_restarts(cluster):
    server = cluster.servers[0]
    ident = info(cluster, server)["id"]
    done = cluster.json("drain", ident[:8])
    assert (done["id"], done["addr"]) == (ident, server.addr)
    cluster.ok("drain", server.addr)  # again: it is done already
    cluster.put_bytes(b"x", "/a")
    assert server not in cluster.replicas("/a")[0]

    cluster.master.restart()
    wait_reported(cluster)
    assert info(cluster, server)["duty"] == "draining"
    cluster.put_bytes(b"x", "/b")
    assert server not in cluster.replicas("/b")[0]
    assert "drain" in cluster.ok("servers").text
    refused = cluster.fails("maintenance", "--for", "1h", server.addr).err
    assert "being drained; undrain it first" in refused

    assert "in service" in cluster.ok("undrain", ident.upper()).text
    assert info(cluster, server)["duty"] == "in service"
    cluster.put_bytes(b"x", "/c")
    assert server in cluster.replicas("/c")[0]


def test_servers_are_known_after_a_restart_of_the_master(cluster):
    wait_down(cluster, cluster.servers[0])
    before = {one["id"]: one["addr"] for one in cluster.json("servers")}
    cluster.master.restart()
    cluster.wait_servers_up(2)
    assert {one["id"]: one["addr"] for one in cluster.json("servers")} == before
    assert info(cluster, cluster.servers[0])["state"] == "down"
    assert cluster.json("df")["servers_down"] == 1


def down_for_s(cluster, server):
    verdict = cluster.json("why", server.addr)["state"]
    return int(verdict.split()[2]) if verdict.startswith("down for") else 0


def test_a_grace_goes_on_over_a_restart_of_the_master(cluster):
    server = cluster.servers[0]
    wait_down(cluster, server)
    wait_until(lambda: down_for_s(cluster, server) >= 3, "some time")
    cluster.master.restart()
    assert down_for_s(cluster, server) >= 3
    server.start()
    wait_reported(cluster)
    cluster.master.restart()
    wait_reported(cluster)
    assert down_for_s(cluster, server) == 0


def test_maintenance_ends_and_is_not_for_all_replicas(cluster):
    first, second, third = cluster.servers
    cluster.put_bytes(random_bytes(MIB), "/f", "--goal", "2")
    holders = cluster.replicas("/f")[0]
    other = next(one for one in cluster.servers if one not in holders)
    handle = cluster.json("stat", "/f")["chunks"][0]["handle"]
    cluster.ok("maintenance", "--for", "1h", holders[0].addr)
    cluster.ok("maintenance", "--for", "2h", other.addr)
    said = cluster.fails("maintenance", "--for", "1h", holders[1].addr).err
    assert handle in said and "--force" in said, said
    assert info(cluster, holders[1])["duty"] == "in service"
    cluster.ok("maintenance", "--end", other.addr)

    cluster.master.restart()
    wait_reported(cluster)
    shown = info(cluster, holders[0])
    assert shown["duty"] == "maintenance"
    assert 3500_000 < shown["maintenance_left_ms"] <= 3600_000
    cluster.fails("maintenance", "--for", "1h", holders[1].addr)
    cluster.ok("maintenance", "--for", "1h", "--force", holders[1].addr)
    assert info(cluster, holders[1])["duty"] == "maintenance"
    cluster.ok("maintenance", "--for", "1s", "--force", holders[1].addr)
    wait_until(lambda: info(cluster, holders[1])["duty"] == "in service", "it ended")
    assert info(cluster, holders[0])["duty"] == "maintenance"
    assert cluster.ctl("maintenance", other.addr).code == 2
    assert cluster.ctl("maintenance", "--for", "1x", other.addr).code == 2


def test_forget(make_cluster):
    cluster = make_cluster(servers=2, master_options=["--min-replicas", "1"])
    server = cluster.servers[0]
    ident = info(cluster, server)["id"]
    assert "is up" in cluster.fails("forget", ident).err
    assert "no such chunkserver" in cluster.fails("forget", "zz").err
    cluster.put_bytes(b"twice", "/two", "--goal", "2")
    cluster.ok("drain", cluster.servers[1].addr)
    cluster.put_bytes(b"once", "/one", "--goal", "1")
    cluster.ok("undrain", cluster.servers[1].addr)
    wait_down(cluster, server)
    handle = cluster.json("stat", "/one")["chunks"][0]["handle"]
    assert handle in cluster.fails("forget", ident).err
    assert info(cluster, server)["state"] == "down"

    cluster.ok("forget", "--force", ident)
    assert info(cluster, server) is None
    assert cluster.json("df")["servers_down"] == 0
    cluster.master.restart()
    cluster.wait_servers_up(1)
    assert info(cluster, server) is None
    server.spawn()
    assert server.wait() == 1 and "--rejoin" in server.log(10)
    assert info(cluster, server) is None
    server.args += ["--rejoin"]
    server.start()  # with replicas that are as good as ever
    wait_until(lambda: "forgotten_server_back" in cluster.ok("events").text, "it is told")
    cluster.wait_replicas_ok("/one", 1)
    cluster.wait_replicas_ok("/two", 2)
    assert cluster.get_bytes("/one") == b"once"
    assert info(cluster, server)["id"] == ident


def test_a_forgotten_server_that_comes_back_in_the_same_run(make_cluster):
    cluster = make_cluster(servers=2, master_options=["--min-replicas", "1"])
    server = cluster.servers[0]
    cluster.put_bytes(b"twice", "/two", "--goal", "2")
    ident = info(cluster, server)["id"]
    cluster.ok("drain", ident)
    wait_down(cluster, server)
    cluster.ok("forget", ident)
    wait_until(lambda: len(cluster.json("stat", "/two")["chunks"][0]["replicas"]) == 1, "dropped")
    server.args += ["--rejoin"]
    server.start()
    cluster.wait_replicas_ok("/two", 2)
    assert info(cluster, server)["duty"] == "in service"
    assert "forgotten_server_back" in cluster.master.log(200)


def test_names_that_fit_several(cluster):
    old = cluster.servers[0]
    ident = info(cluster, old)["id"]
    wait_down(cluster, old)
    new = cluster.add_server(start=False)
    new.addr = old.addr  # another server where the old one was
    new.start()
    wait_until(lambda: cluster.count_up() == 3, "the new one up")
    assert cluster.json("drain", new.addr)["id"] != ident
    cluster.ok("undrain", new.addr)
    cluster.ok("scrub", info(cluster, cluster.servers[1])["id"][:8])
    new.kill()
    wait_until(lambda: cluster.count_up() == 2, "the new one down")
    said = cluster.fails("forget", new.addr).err
    assert ident in said and "several" in said, said
    cluster.ok("forget", ident)
    assert cluster.json("forget", new.addr)["id"] != ident


def test_an_empty_directory_in_the_place_of_one_with_chunks_is_refused(cluster):
    """As when a disk is not mounted; with the disk back, or the old one forgotten, all is well."""
    server = cluster.servers[0]
    ident = info(cluster, server)["id"]
    cluster.put_bytes(b"x", "/f")
    wait_down(cluster, server)
    os.rename(server.data, server.data + ".unmounted")

    def refused():
        server.spawn()
        assert server.wait() == 1
        said = [line for line in server.log(50).splitlines() if "event=address_held" in line][-1]
        assert f"gfsctl forget {ident}" in said and "not mounted" in said
        assert [one["id"] for one in cluster.json("servers") if one["addr"] == server.addr] == [ident]
    refused()
    assert f"gfsctl forget {ident[:8]}" in info(cluster, server)["why"]
    assert "ADDRESS_HELD" in cluster.ok("events").text
    cluster.master.restart()  # it has not met the old one since
    cluster.wait_servers_up(2)
    refused()

    os.rename(server.data, server.data + ".empty")
    os.rename(server.data + ".unmounted", server.data)
    server.start()
    cluster.wait_replicas_ok("/f", 3)
    assert info(cluster, server)["why"] == ""

    wait_down(cluster, server)
    os.rename(server.data + ".empty", server.data + "2")
    server.data += "2"
    refused()
    cluster.ok("forget", ident)
    server.start()
    cluster.wait_servers_up(3)
    assert info(cluster, server)["id"] != ident
    assert cluster.get_bytes("/f") == b"x"


def test_a_copied_data_directory_is_refused(cluster):
    cluster.put_bytes(b"x", "/f")
    first = cluster.servers[0]
    wait_down(cluster, first)
    copy = cluster.add_server(data=first.data + "-copy", start=False)
    shutil.copytree(first.data, copy.data)
    first.start()
    cluster.wait_servers_up(3)
    ident = info(cluster, first)["id"]
    copy.start()
    for daemon in (cluster.master, copy):
        wait_until(lambda: any(all(word in line for word in
                                   (ident, first.addr, copy.addr, "DUPLICATE_SERVER"))
                               for line in daemon.log(50).splitlines()),
                   f"both named by {daemon.name}")
    assert info(cluster, copy) is None
    assert info(cluster, first)["state"] == "up"
    assert copy.addr in info(cluster, first)["why"]
    assert cluster.get_bytes("/f") == b"x"
    assert os.path.exists(copy.data)


def test_versions_from_the_future_change_nothing(cluster):
    """The master's directory is put back to an old state by hand."""
    cluster.put_bytes(b"x" * 1000, "/f")
    cluster.ok("touch", "/log")
    cluster.ok("append", "/log", stdin=b"one")
    master = cluster.master
    master.kill()
    shutil.copytree(master.data, master.data + ".old")
    for _ in range(3):  # told only by versions of a later start than that of the old copy
        master.start()
        master.kill()
    master.start()
    wait_reported(cluster)
    cluster.ok("append", "/log", stdin=b"two")
    master.kill()
    os.rename(master.data, master.data + ".now")
    os.rename(master.data + ".old", master.data)

    master.start()
    server = cluster.servers[0]
    wait_until(lambda: "cannot have made" in (info(cluster, server) or {"why": ""})["why"], "told")
    assert "event=impossible_chunk" in master.log(1000)
    assert cluster.get_bytes("/f") == b"x" * 1000
    assert not any(cluster.replicas("/log"))
    master.kill()
    os.rename(master.data, master.data + ".old")
    os.rename(master.data + ".now", master.data)
    master.start()
    wait_reported(cluster)
    cluster.wait_replicas_ok("/log", 3)
    assert cluster.ok("cat", "--records", "/log").text == "one\ntwo\n"
    assert info(cluster, server)["why"] == ""
