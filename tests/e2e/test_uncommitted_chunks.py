"""A chunkserver fills up or dies under a writer whose acknowledged bytes are not committed."""

import pytest

from cluster import MIB, random_bytes
from test_python import gfs
from waiting import wait_until


@pytest.mark.parametrize("fault", ["full", "down"])
def test_another_server_takes_over(make_cluster, fault):
    cluster = make_cluster(servers=3)
    cluster.ok("mkdir", "/d")
    cluster.ok("policy", "set", "/d", "goal=2")
    data = random_bytes(50 * MIB)
    with gfs.connect(cluster.master.addr) as fs, fs.open("/d/f", "wb", buffering=0) as file:
        file.write(data[:48 * MIB])  # more than a writer keeps
        [chunk] = cluster.json("stat", "/d/f")["chunks"]
        assert chunk["length"] == 0
        [server] = [one for one in cluster.servers if one.addr == chunk["replicas"][0]["addr"]]
        server.kill()
        if fault == "full":
            server.args += ["--free-min", "1000T"]
            server.start()
        wait_until(lambda: cluster.json("df")[f"servers_{fault}"] == 1, "the master knows it")
        file.write(data[48 * MIB:])
    assert cluster.get_bytes("/d/f") == data
    assert cluster.json("stat", "/d/f")["chunks"][0]["handle"] == chunk["handle"]
    assert cluster.json("scrub", "--compare", "/d/f")["equal"] == 1
