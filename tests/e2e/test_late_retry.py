"""A client loses a reply, and retries after more operations than the master has slots."""

import concurrent.futures
import contextlib
import os
import sys

from daemon import ROOT
from link import Link
from waiting import wait_until

sys.path.insert(0, os.path.join(ROOT, "python"))

import gfs  # noqa: E402

SLOTS = 65536


def test_a_removal_is_not_repeated(make_cluster):
    def lose_replies(sock):
        if sock.getpeername()[1] == port:
            link.cut()
        else:
            Link.read(link, sock)

    cluster = make_cluster(servers=0)
    port = int(cluster.master.addr.rsplit(":", 1)[1])
    with contextlib.closing(Link(cluster.master.addr)) as link, \
            concurrent.futures.ThreadPoolExecutor() as pool, \
            gfs.connect(link.addr, timeout_ms=120_000) as late, \
            gfs.connect(cluster.master.addr) as busy:
        busy.create_many(["/f"])
        late.stat("/f")
        link.read = lose_replies
        removal = pool.submit(late.unlink, "/f")
        try:
            wait_until(link.is_cut.is_set, "the reply is on its way")
            busy.create_many(["/f"])
            busy.create_many([f"/{number}" for number in range(SLOTS + 1000)])
            cluster.master.restart()
        finally:
            link.read = link.drop
            link.mend()
            wait_until(lambda: not link.pairs, "the connection is broken")
            del link.read
        removal.result()
        assert busy.exists("/f")
