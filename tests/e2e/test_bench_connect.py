"""gfs-connect, the client of bench/connections, counts only connections that were served."""

import os
import subprocess

import pytest

import wire
from authority import Authority, credentials
from cluster import Cluster
from daemon import BIN
from waiting import SLOW


@pytest.mark.parametrize("kind", ["full", "resumed"])
def test_connections_count_if_their_request_is_served(folder, kind):
    authority = Authority(os.path.join(folder, "authority"))
    ann = authority.user("ann")
    cluster = Cluster(os.path.join(folder, "cluster"), servers=0, **credentials(authority))

    def connect(path):
        frames = wire.hello() + wire.frame(wire.LOOKUP, wire.field(1, path), request=2)
        return subprocess.run([os.path.join(BIN, "gfs-connect"), str(cluster.master.port), ann,
                               kind, str(SLOW)], input=frames, capture_output=True,
                              timeout=30 * SLOW)

    try:
        cluster.master.start()
        served, refused = connect(b"/"), connect(b"/missing")
    finally:
        cluster.kill_all()
    assert served.returncode == 0 and int(served.stdout) > 1, served.stderr
    assert refused.returncode == 1 and b"refused" in refused.stderr and not refused.stdout
