"""Running out of something is told, and loses nothing: what is there is there again afterwards."""

import os

from cluster import MIB, random_bytes
from waiting import wait_until

FILES = 8


def test_a_start_with_few_descriptors_loses_nothing(cluster):
    contents = [random_bytes(3 * MIB + i, seed=i) for i in range(FILES)]
    for i, data in enumerate(contents):
        cluster.put_bytes(data, f"/f{i}", "--chunk-size", "1M")
    for server in cluster.servers:
        assert server.terminate() == 0
        server.prefix = ["prlimit", "--nofile=24:24"]
        server.spawn()
        server.may_be_dead = True
    for server in cluster.servers:
        wait_until(lambda: server.listening() or not server.is_alive(), "it serves or has ended")
        server.kill()
        server.prefix = []
        server.start()
    cluster.wait_servers_up(len(cluster.servers))
    for i, data in enumerate(contents):
        cluster.wait_replicas_ok(f"/f{i}", 3)
        assert cluster.get_bytes(f"/f{i}") == data
    for server in cluster.servers:
        names = os.listdir(os.path.join(server.data, "store"))
        assert not [name for name in names if name.endswith(".bad")]
