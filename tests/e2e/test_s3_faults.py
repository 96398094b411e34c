"""Processes die during uploads: every 200 is kept, and nothing partial is visible."""

import contextlib
import itertools
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
import pytest

from cluster import MIB, random_bytes
from gateways import Gateway
from masters import GroupCluster, in_use
from waiting import wait_until

SIZES = (1, 4096, MIB + 1)
FAILURES = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError)


@pytest.fixture
def group(folder):
    yield from in_use(GroupCluster(os.path.join(folder, "group")))


class Writer:
    """Replaces one object over and over, and adds a new one each time."""

    def __init__(self, name, size):
        self.name = name
        self.size = size
        self.acknowledged = {}  # by key, the last number
        self.count = 0

    def body(self, number):
        return random_bytes(self.size, number)

    def put(self, client, key, number):
        fields = {"Bucket": "faults", "Key": key}
        metadata = {"number": str(number)}
        if number % 2:
            client.put_object(**fields, Body=self.body(number), Metadata=metadata)
            return
        fields["UploadId"] = client.create_multipart_upload(**fields, Metadata=metadata)["UploadId"]
        etag = client.upload_part(**fields, PartNumber=1, Body=self.body(number))["ETag"]
        client.complete_multipart_upload(
            **fields, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})

    def run(self, clients, go, is_over):
        for number in itertools.count(1):
            go.acquire()
            if is_over.is_set():
                return
            for key in (f"{self.name}/same", f"{self.name}/{number}"):
                try:
                    self.put(clients[-1], key, number)
                    self.acknowledged[key] = number
                except FAILURES:
                    pass
            self.count += 1


def test_every_200_survives_losing_a_gateway_a_chunkserver_and_the_leader(group, make_site):
    site = make_site(group).start()
    clients = [site.gateway.client(site.key)]
    clients[0].create_bucket(Bucket="faults")
    spare = site.add_gateway().client(site.key)
    writers = {Writer(f"w{size}", size): threading.Semaphore(0) for size in SIZES}
    is_over = threading.Event()

    def during_uploads(fault):
        before = {writer: writer.count for writer in writers}
        for go in writers.values():
            go.release(4)
        wait_until(lambda: any(writer.count > before[writer] for writer in writers), "uploads", 60)
        fault()
        wait_until(lambda: all(writer.count == before[writer] + 4 for writer in writers),
                   "their end", 60)

    with ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.run, clients, go, is_over) for writer, go in writers.items()]
        try:
            during_uploads(lambda: (site.gateway.kill(), clients.append(spare)))
            during_uploads(group.servers[0].kill)
            during_uploads(lambda: group.wait_leader().kill())
            during_uploads(lambda: None)
        finally:
            is_over.set()
            for go in writers.values():
                go.release()
    for run in runs:
        run.result()

    for writer in writers:
        listed = spare.list_objects_v2(Bucket="faults", Prefix=f"{writer.name}/")["Contents"]
        found = {}
        for key in (entry["Key"] for entry in listed):
            response = spare.get_object(Bucket="faults", Key=key)
            found[key] = int(response["Metadata"]["number"])
            assert response["Body"].read() == writer.body(found[key]), key
        assert all(found.get(key, 0) >= number for key, number in writer.acknowledged.items())
        assert writer.acknowledged[f"{writer.name}/same"] > 12, "it works again after the faults"


def test_a_download_without_chunkservers_is_refused_before_its_status(cluster, make_site):
    site = make_site(cluster).start()
    sizes = (MIB // 2, 2 * MIB)
    assert site.gateway.send(site.key, "PUT", "/faults")[0] == 200
    for size in sizes:
        assert site.gateway.send(site.key, "PUT", f"/faults/{size}", bytes(size))[0] == 200
    for server in cluster.servers:
        server.kill()
    hasty = Gateway(cluster, "s3-hasty", ("--timeout-s", "1"))
    site.gateways.append(hasty)

    def starts():  # the limit also applies to its first request to the master
        with contextlib.suppress(AssertionError):
            return hasty.start()

    wait_until(starts, "the gateway starts", 60)
    assert [hasty.send(site.key, "GET", f"/faults/{size}")[0] for size in sizes] == [503, 503]
