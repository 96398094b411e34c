"""Direct stripes: atomic files and S3 uploads are coded by their client, without replicas."""

import contextlib
import os

import pytest

import wire
from cluster import BLOCK, MIB, random_bytes
from coding import DIR, chunks, is_coded, make_coded, part_servers, set_code
from test_libgfs_inodes import scene
from test_python import gfs

PATH = f"{DIR}/file"
WRITE_PART, READ = 208, 203
INVAL, CORRUPT, NO_CHUNK, SHORT = 1, 42, 43, 47


def make_small(make_cluster, code="2+1", servers=3, **options):
    return make_coded(make_cluster, code, servers, **options)


def used_bytes(cluster):
    return sum(server["used"] for server in cluster.server_list())


def were_direct(cluster, path):
    """For each chunk. Conversion makes the parts after the chunk, and a client before it."""
    return [bool(chunk.get("parts")) and chunk["parts"][0]["handle"] < chunk["handle"]
            for chunk in chunks(cluster, path)]


def test_put_writes_parts_of_any_length_that_decode(make_cluster):
    cluster = make_small(make_cluster, "4+2", 6)
    sizes = [1, BLOCK + 1, 4 * BLOCK, 2 * MIB, 2 * MIB + 3 * BLOCK - 1, 9 * MIB + 5]
    data = random_bytes(max(sizes))
    for size in sizes:
        cluster.put_bytes(data[:size], f"{DIR}/{size}", "--chunk-size", "4M")
        assert is_coded(cluster, f"{DIR}/{size}") and all(were_direct(cluster, f"{DIR}/{size}"))
        cluster.ok("scrub", f"{DIR}/{size}")
    cluster.put_bytes(data, "/replicated", "--chunk-size", "4M")
    assert is_coded(cluster, "/replicated", "none")
    assert (cluster.ok("checksum", "/replicated").text.split()[0]
            == cluster.ok("checksum", f"{DIR}/{len(data)}").text.split()[0])
    for server in part_servers(cluster, chunks(cluster, f"{DIR}/{len(data)}")[0])[:2]:
        server.kill()
    for size in sizes:
        assert cluster.get_bytes(f"{DIR}/{size}") == data[:size], size


def test_what_cannot_or_shall_not_be_coded_gets_replicas(make_cluster):
    cluster = make_small(make_cluster)
    data = random_bytes(5 * MIB)
    cluster.ok("set", "code_min_bytes", "3M")
    cluster.put_bytes(data, f"{DIR}/tail", "--chunk-size", "4M")
    assert were_direct(cluster, f"{DIR}/tail") == [True, False]
    cluster.put_bytes(data[:3 * MIB - 1], f"{DIR}/small")
    assert is_coded(cluster, f"{DIR}/small", "none")
    set_code(cluster, "2+1", after_s=3600)
    cluster.put_bytes(data, f"{DIR}/hot")
    assert is_coded(cluster, f"{DIR}/hot", "none")

    set_code(cluster, "2+1")
    cluster.servers[0].kill()
    for name in ("unnoticed", "noticed"):
        cluster.put_bytes(data, f"{DIR}/{name}")
        assert is_coded(cluster, f"{DIR}/{name}", "none")
        cluster.wait_servers_up(2)
    for name in ("tail", "hot", "unnoticed", "noticed"):
        assert cluster.get_bytes(f"{DIR}/{name}") == data
    assert cluster.get_bytes(f"{DIR}/small") == data[:3 * MIB - 1]


def test_an_atomic_file_can_be_read_and_overwritten_before_it_is_published(make_cluster):
    cluster = make_small(make_cluster)
    data = bytearray(random_bytes(7 * MIB))
    flags = gfs.OpenFlags.READ | gfs.OpenFlags.WRITE | gfs.OpenFlags.CREATE | gfs.OpenFlags.ATOMIC
    with (gfs.connect(cluster.master.addr) as fs,
          fs.open_raw(PATH, flags, chunk_size=4 * MIB) as file):
        file.write(data[:3 * MIB])
        assert file.seek(0, os.SEEK_END) == 3 * MIB
        assert file.pread(4 * MIB, 0) == data[:3 * MIB]
        file.write(data[3 * MIB:])
        data[5 * MIB:5 * MIB + 5] = b"again"
        file.pwrite(b"again", 5 * MIB)
        file.publish()
    assert cluster.get_bytes(PATH) == data


@pytest.mark.usefixtures("no_credentials")
def test_s3_parts_are_coded_in_place_in_any_order(make_cluster, make_site):
    cluster = make_small(make_cluster)
    site = make_site(cluster, "--root", DIR).start()
    s3 = site.gateway.client(site.key)
    s3.create_bucket(Bucket="bucket")
    data = random_bytes(26 * MIB)
    s3.put_object(Bucket="bucket", Key="whole", Body=data[:3 * MIB])
    assert were_direct(cluster, f"{DIR}/bucket/whole") == [True]
    for part_bytes, order, expected in ((8 * MIB, (1, 4, 3, 2), [True] * 4),
                                        (9 * MIB, (1, 3, 2), [True, False, False, False])):
        where = {"Bucket": "bucket", "Key": str(part_bytes)}
        where["UploadId"] = s3.create_multipart_upload(**where)["UploadId"]
        etags = {}
        for number in order:
            body = data[(number - 1) * part_bytes:number * part_bytes]
            etags[number] = s3.upload_part(**where, PartNumber=number, Body=body)["ETag"]
        s3.complete_multipart_upload(**where, MultipartUpload={
            "Parts": [{"PartNumber": number, "ETag": etags[number]} for number in sorted(order)]})
        assert s3.get_object(Bucket="bucket", Key=where["Key"])["Body"].read() == data
        assert were_direct(cluster, f"{DIR}/bucket/{part_bytes}") == expected
    assert site.gateway.metric("gfs_s3_multipart_copied_bytes_total") == 0


def test_a_claimed_range_is_coded_unless_another_client_writes_there(make_cluster, folder):
    cluster = make_small(make_cluster)
    with scene(cluster, folder, "claims", "space.c"):
        pass
    assert were_direct(cluster, f"{DIR}/kept") == [True]
    assert were_direct(cluster, f"{DIR}/broken") == [False]


def write_part(peer, offset, cells, first=0, last=0, crc=None):
    """The error, or 0."""
    crc = wire.crc32c(cells) if crc is None else crc
    try:
        values = (77, offset, crc.to_bytes(4, "little"), first, last)
        peer.call(WRITE_PART, b"".join(wire.field(*each) for each in enumerate(values, 1)), cells)
    except wire.Refused as refusal:
        return refusal.code
    return 0


def test_a_part_has_no_gaps_and_never_changes_once_complete(no_credentials, make_cluster):
    peer = wire.Peer(make_cluster(servers=1).servers[0].port, wire.ROLE_CLIENT)
    cell = random_bytes(BLOCK)
    crc = wire.crc32c(cell)
    read = wire.field(1, 77) + wire.field(2, 1) + wire.field(3, BLOCK) + wire.field(4, 3)
    with contextlib.closing(peer):
        assert write_part(peer, BLOCK, b"end", last=1) == NO_CHUNK
        assert write_part(peer, 0, cell, first=1, crc=crc ^ 1) == CORRUPT
        assert write_part(peer, 0, b"short", first=1) == INVAL
        assert write_part(peer, 1, b"end", first=1, last=1) == INVAL
        assert write_part(peer, 0, cell, first=1, crc=crc) == 0
        assert write_part(peer, 2 * BLOCK, b"end", last=1) == SHORT
        with pytest.raises(wire.Refused):
            peer.call(READ, read)
        assert write_part(peer, BLOCK, b"end", last=1) == 0
        assert write_part(peer, BLOCK, b"new", last=1) == 0
        assert peer.call(READ, read)[1] == b"end"


def test_a_server_that_has_never_registered_stores_no_part(no_credentials, make_cluster):
    cluster = make_cluster(servers=0)
    cluster.master.kill()
    with contextlib.closing(wire.Peer(cluster.add_server().port, wire.ROLE_CLIENT)) as peer:
        assert write_part(peer, 0, b"all", first=1, last=1) == NO_CHUNK
