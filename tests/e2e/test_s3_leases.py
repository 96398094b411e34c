"""A file with a valid ETag has no writer."""

import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import wire
from test_python import gfs
from waiting import wait_until

RECORD = "user.s3.object"


def test_a_lease_that_waits_for_a_copy_drops_an_etag_set_meanwhile(site, s3, bucket):
    cluster, path = site.cluster, f"/buckets/{bucket}/k"
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"old")["ETag"]
    cluster.ok("snapshot", path, "/copy")
    cluster.ok("set", "set_version_timeout_ms", 60000)
    cluster.ok("set", "dead_missed", 1000)
    inode = int(cluster.json("stat", path)["inode"])
    writer = wire.Peer(cluster.master.port, wire.ROLE_CLIENT)
    with closing(writer), gfs.connect(cluster.master.addr) as fs, ThreadPoolExecutor() as pool:
        record = fs.getxattr(path, RECORD)
        try:
            for server in cluster.servers:
                server.signal(signal.SIGSTOP)
            lease = pool.submit(writer.call, wire.LEASE, wire.field(1, inode))
            wait_until(lambda: fs.getxattr(path, RECORD) != record, "the request has arrived")
            fs.setxattr(path, RECORD, record)
            assert not lease.done()
        finally:
            for server in cluster.servers:
                server.signal(signal.SIGCONT)
        lease.result()
    assert s3.head_object(Bucket=bucket, Key="k")["ETag"] != etag
