"""Completions and copies that take long, here because the chunkservers are frozen."""

import contextlib
import http.client
import signal
import ssl
from xml.etree import ElementTree

from authority import credentials
from gateways import make_certificate
from test_s3_multipart import COPIED, LAST, Upload
from waiting import SLOW, wait_until


def upload_to_copy(site, s3, bucket):
    """An upload whose only part was sent twice, and the body that completes it."""
    upload = Upload(site, s3, bucket)
    upload.put(1, b"x")
    upload.put(1, LAST)
    return upload, ("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                    f"<ETag>{upload.etags[1]}</ETag></Part></CompleteMultipartUpload>")


@contextlib.contextmanager
def frozen_chunkservers(site):
    try:
        for server in site.cluster.servers:
            server.signal(signal.SIGSTOP)
        yield
    finally:
        for server in site.cluster.servers:
            server.signal(signal.SIGCONT)


def test_slow_requests_send_white_space_and_repeats_copy_nothing(site, s3, bucket, folder):
    chain, key = make_certificate(folder, "s3")
    plain = site.add_gateway("--whitespace-ms", "1")
    secure = site.add_gateway("--whitespace-ms", "1", "--tls-certificate", chain, "--tls-key", key)
    s3.put_object(Bucket=bucket, Key="source", Body=LAST)
    upload, body = upload_to_copy(site, s3, bucket)

    def send(connection, gateway, method="POST", target=upload.target(), body=body, **headers):
        connection.request(method, target, body, gateway.sign(site.key, method, target, headers))
        return connection

    old = plain.connect()
    old._http_vsn_str = "HTTP/1.0"
    tls = http.client.HTTPSConnection(secure.addr, timeout=60 * SLOW,
                                      context=ssl.create_default_context(cafile=chain))
    copy = {"x-amz-copy-source": f"{bucket}/source", "x-amz-checksum-algorithm": "SHA256"}
    with frozen_chunkservers(site):
        impatient = send(plain.connect(), plain)
        wait_until(lambda: site.cluster.json("locks"), "the first request copies", 60)
        connections = [send(old, plain), send(tls, secure),
                       send(plain.connect(), plain, "PUT", f"/{bucket}/copy", "", **copy),
                       send(plain.connect(), plain, "PUT", f"/{bucket}/source", "", **copy,
                            **{"If-Match": "other"})]
        responses = [connection.getresponse() for connection in connections]
        impatient.close()
        for response in responses:
            assert response.status == 200 and response.headers["x-amz-request-id"]
            assert response.readline().startswith(b"<?xml") and response.read(1) == b" "
    roots = [ElementTree.fromstring(response.read()) for response in responses]
    assert [root.tag.split("}")[-1] for root in roots] == [
        *["CompleteMultipartUploadResult"] * 2, "CopyObjectResult", "Error"]
    assert upload.holds(LAST) and plain.metric(COPIED) + secure.metric(COPIED) == len(LAST)


def test_a_repeat_takes_over_from_a_gateway_that_dies(authority, make_cluster, make_site):
    cluster = make_cluster(**credentials(authority))
    cluster.ok("set", "session_timeout_ms", "3000")
    cluster.ok("mkdir", "/buckets")
    cluster.ok("chmod", "1777", "/buckets")
    site = make_site(cluster, "--whitespace-ms", "1", "--credential", authority.issue(
        "gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/buckets"))
    first, second = site.add_gateway(), site.add_gateway()
    key = cluster.json("s3", "key", "add", "ann", "--uid", "1000", "--gids", "1000")
    s3 = second.client(key)
    s3.create_bucket(Bucket="box")
    upload, body = upload_to_copy(site, s3, "box")

    def complete(gateway):
        connection = gateway.connect()
        connection.request("POST", upload.target(), body,
                           gateway.sign(key, "POST", upload.target()))
        return connection

    with frozen_chunkservers(site), contextlib.closing(complete(first)):
        wait_until(lambda: cluster.json("locks"), "the first request copies", 60)
        complete(second).getresponse().close()
        wait_until(lambda: second.metric("gfs_s3_requests_active") == 0,
                   "a repeat stops waiting when its client has gone", 60)
        response = complete(second).getresponse()
        first.kill()
    assert b"<CompleteMultipartUploadResult" in response.read()
    assert upload.holds(LAST) and second.metric(COPIED) == len(LAST)
