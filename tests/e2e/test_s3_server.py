"""gfs-s3 as a server: starting, HTTPS, addressing, monitoring, and clients that misbehave."""

import contextlib
import http.client
import json
import os
import re
import select
import signal
import socket
import ssl
import struct
import subprocess
import urllib.error

import pytest

from cluster import MIB, random_bytes
from daemon import BIN, tail
from gateways import error_of, make_certificate, site_without_credentials
from test_http import HTTP, metrics
from waiting import SLOW, wait_until

GATEWAY_OPTIONS = ("--domain", "s3.test,eu.s3.test")
PATIENT = ("--client-timeout-s", "600")
RECEIVED = "gfs_s3_received_bytes_total"


def code_of(body):
    return re.search(rb"<Code>(\w+)</Code>", body)[1].decode()


def begin_put(gateway, key, target, length, connection=None, **headers):
    """A connection on which the headers of a PUT have been sent."""
    connection = connection or gateway.connect()
    connection.putrequest("PUT", target)
    for name, value in gateway.sign(key, "PUT", target, headers).items():
        connection.putheader(name, value)
    connection.putheader("Content-Length", length)
    connection.endheaders()
    return connection


def result_of(connection):
    response = connection.getresponse()
    body = response.read()
    connection.close()
    return response.status, code_of(body) if body else None


def keys_of(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


@pytest.fixture(scope="module")
def certificate(site):
    return make_certificate(site.cluster.folder, "gateway")


@site_without_credentials
def test_a_wrong_start_gets_one_line(site, certificate):
    locked = os.path.join(site.cluster.folder, "locked.pem")
    subprocess.run(["openssl", "pkey", "-in", certificate[1], "-aes256", "-passout", "pass:secret",
                    "-out", locked], check=True, capture_output=True)
    for args, status, said in (
            (["--root", "buckets"], 2, "not an absolute path"),
            (["--domain", "s3.test:7490"], 2, "plain host name"),
            (["--domain", "*.s3.test"], 2, "plain host name"),
            (["--domain", ".s3.test"], 2, "plain host name"),
            (["--trusted-proxies", "proxy.test"], 2, "IP addresses and ranges"),
            (["--tls-key", certificate[1]], 2, "needs both"),
            (["--tls-certificate", "/none", "--tls-key", certificate[1]], 1, "/none: No such file"),
            (["--tls-certificate", certificate[1], "--tls-key", certificate[0]], 1, "cannot use"),
            (["--tls-certificate", certificate[0], "--tls-key", locked], 1, "has a passphrase"),
            (["--listen", site.gateway.addr], 1, "Address already in use"),
            (["--listen", "0.0.0.0:0"], 1, "--credential FILE"),
            (["--http", "0.0.0.0:0"], 1, "--credential FILE")):
        listen = [] if "--listen" in args else ["--listen", "127.0.0.1:0"]
        done = subprocess.run([os.path.join(BIN, "gfs-s3"), "--master", site.cluster.master.addr,
                               *listen, *args], capture_output=True, text=True, timeout=60 * SLOW)
        assert (done.returncode, done.stdout) == (status, ""), done
        assert said in done.stderr and done.stderr.count("\n") == 1, done


def test_https_carries_objects_and_errors(site, bucket, certificate):
    gateway = site.add_gateway("--tls-certificate", certificate[0], "--tls-key", certificate[1])
    client, data = gateway.client(site.key, verify=certificate[0]), random_bytes(MIB)
    client.put_object(Bucket=bucket, Key="k", Body=data, ChecksumAlgorithm="CRC32")
    assert client.get_object(Bucket=bucket, Key="k")["Body"].read() == data
    connection = http.client.HTTPSConnection(
        gateway.addr, timeout=60 * SLOW, context=ssl.create_default_context(cafile=certificate[0]))
    begin_put(gateway, site.key, f"/{bucket}?tagging", MIB, connection).send(b"<" * MIB)
    assert result_of(connection) == (400, "MalformedXML")


def test_the_host_can_name_the_bucket(site, s3, bucket):
    for host, target in ((f"{bucket}.s3.test:80", "/a/b"), (f"{bucket}.EU.s3.test", "/c"),
                         ("eu.s3.test", f"/{bucket}/d"), ("others3.test", f"/{bucket}/e")):
        assert site.gateway.send(site.key, "PUT", target, b"x", {"Host": host})[0] == 200
    assert keys_of(s3, bucket) == ["a/b", "c", "d", "e"]


def test_an_unknown_subresource_is_not_taken_for_the_plain_operation(site, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    for method, target in (("DELETE", "?website"), ("PUT", "/k?torrent"), ("PUT", "?logging"),
                           ("DELETE", "/k?retention"), ("POST", "/k?restore")):
        status, _, body = site.gateway.send(site.key, method, f"/{bucket}{target}")
        assert (status, code_of(body)) == (501, "NotImplemented"), target
    assert site.gateway.send(site.key, "PATCH", f"/{bucket}/k")[0] == 405
    assert site.gateway.send(site.key, "GET", f"/{bucket}/k?x-id=GetObject")[2] == b"kept"


def test_requests_past_a_limit_are_refused(site, s3, bucket):
    deep = b"<Delete>" * 1000 + b"</Delete>" * 1000
    entities = b'<!DOCTYPE d [<!ENTITY e "k">]><Delete><Object><Key>&e;</Key></Object></Delete>'
    many = b"<Delete>" + b"<a/>" * 60000 + b"</Delete>"
    headers = {f"x-{number}": "1" for number in range(200)}
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    for method, target, body, extra, code in (
            ("POST", "?delete", deep, None, "MalformedXML"),
            ("POST", "?delete", entities, None, "MalformedXML"),
            ("POST", "?delete", many, None, "MalformedXML"),
            ("POST", "?delete", b"<!--" + b"x" * MIB, None, "MalformedXML"),
            ("POST", "?delete", b" " * (5 * MIB), None, "MaxMessageLengthExceeded"),
            ("PUT", "/new", b"x", headers, "RequestHeaderSectionTooLarge"),
            ("PUT", "/new?" + "&".join(headers), b"x", None, "RequestHeaderSectionTooLarge"),
            ("PUT", "/" + "k" * 1025, b"x", None, "KeyTooLongError"),
            ("PUT", "/k%00x", b"x", None, "InvalidURI"),
            ("PUT", "/k%ff", b"x", None, "InvalidURI"),
            ("PUT", "/k%2", b"x", None, "InvalidURI")):
        status, _, said = site.gateway.send(site.key, method, f"/{bucket}{target}", body, extra)
        assert (status, code_of(said)) == (400, code), target[:20]
    assert keys_of(s3, bucket) == ["k"]


def test_a_refused_upload_is_not_asked_for_its_body(site):
    connection = begin_put(site.gateway, site.key, "/missing/k", 1 << 30, Expect="100-continue")
    assert connection.sock.recv(12, socket.MSG_PEEK | socket.MSG_WAITALL) == b"HTTP/1.1 404"
    assert result_of(connection) == (404, "NoSuchBucket")


def test_a_short_or_stalled_body_stores_nothing(site, s3, bucket):
    short = begin_put(site.gateway, site.key, f"/{bucket}/short", 2 * MIB)
    short.send(b"x" * MIB)
    short.sock.shutdown(socket.SHUT_WR)
    assert result_of(short) == (400, "IncompleteBody")
    stalled = begin_put(site.add_gateway("--client-timeout-s", "1"), site.key, f"/{bucket}/k", 2)
    stalled.send(b"x")
    assert result_of(stalled) == (400, "RequestTimeout")
    assert keys_of(s3, bucket) == []


def test_a_body_needs_one_clear_end(site, s3, bucket):
    def put(framing, body):
        connection = site.gateway.connect()
        connection.putrequest("PUT", f"/{bucket}/k")
        for header in (*site.gateway.sign(site.key, "PUT", f"/{bucket}/k").items(), *framing):
            connection.putheader(*header)
        connection.endheaders(body)
        return connection

    chunked, whole = ("Transfer-Encoding", "chunked"), b"1\r\nx\r\n0\r\n\r\n"
    assert result_of(put([("Content-Length", 1), ("Content-Length", 2)], b"xy"))[0] == 400
    assert result_of(put([chunked, ("Transfer-Encoding", "gzip")], whole))[0] == 501
    cut = put([chunked], whole[:6])
    cut.sock.shutdown(socket.SHUT_WR)
    assert result_of(cut) == (400, "IncompleteBody")
    assert keys_of(s3, bucket) == []
    with put([chunked, ("Content-Length", 1)], whole).getresponse() as response:
        assert response.status == 200 and response.will_close


def test_long_xml_bodies_share_a_limit(site, bucket):
    gateway, target = site.add_gateway(*PATIENT), f"/{bucket}?delete"
    start = b"<Delete>" + (b"<a>" + b"x" * 8000 + b"</a>") * 500
    end = b"<Object><Key>k</Key></Object></Delete>"
    held = [gateway.connect() for _ in range(9)]
    for connection in held:
        headers = {**gateway.sign(site.key, "POST", target), "Content-Length": len(start + end)}
        with contextlib.suppress(ConnectionError):
            connection.request("POST", target, start, headers)
    answered = select.select([connection.sock for connection in held], [], [], 60 * SLOW)[0]
    assert answered[0].recv(12) == b"HTTP/1.1 503"
    for connection in held:
        connection.close()
    wait_until(lambda: gateway.send(site.key, "POST", target, start + end)[0] == 200, "room", 60)


def begin_slowly(gateway, key, method, target, body):
    """A connection on which the request has been admitted, and lacks the last byte."""
    received = gateway.metric(RECEIVED)
    connection = gateway.connect()
    connection.request(method, target, body[:-1],
                       {**gateway.sign(key, method, target), "Content-Length": len(body)})
    wait_until(lambda: gateway.metric(RECEIVED) == received + len(body) - 1, "it has begun", 60)
    return connection


def test_versioning_holds_at_once_on_other_gateways_and_for_running_uploads(site, s3, bucket):
    other = site.add_gateway(*PATIENT)
    slow = begin_slowly(other, site.key, "PUT", f"/{bucket}/k", b"333")
    assert other.send(site.key, "PUT", f"/{bucket}/k", b"1")[0] == 200
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert other.send(site.key, "PUT", f"/{bucket}/k", b"22")[0] == 200
    slow.send(b"3")
    assert result_of(slow) == (200, None)
    versions = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert [each["Size"] for each in versions] == [3, 2, 1]


def test_a_slow_body_does_not_prolong_public_access(site, s3, bucket):
    other = site.add_gateway(*PATIENT)
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    body = b"<Delete><Object><Key>k</Key></Object></Delete>"
    slow = [begin_slowly(other, None, method, f"/{bucket}{target}", body) for method, target in (
        ("PUT", "/k"), ("GET", "/k"), ("DELETE", "/k"), ("POST", "?delete"))]
    s3.put_bucket_acl(Bucket=bucket, ACL="private")
    for connection in slow:
        connection.send(body[-1:])
        assert result_of(connection) == (403, "AccessDenied")
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"kept"


def test_idle_connections_keep_nobody_out(site, s3, bucket):
    gateway = site.add_gateway()
    idle = [socket.create_connection(("127.0.0.1", gateway.port)) for _ in range(200)]
    try:
        wait_until(lambda: gateway.metric("gfs_s3_connections") == len(idle), "all accepted", 60)
        assert gateway.send(site.key, "PUT", f"/{bucket}/k", b"x")[0] == 200
        assert gateway.terminate() == 0
    finally:
        for connection in idle:
            connection.close()


def test_threads_are_reused_up_to_the_limit_and_spare_ones_end(site, bucket):
    gateway = site.add_gateway("--conn-max", "100")

    def threads():
        return len(os.listdir(f"/proc/{gateway.pid}/task"))

    def connect(number):
        return socket.create_connection(("127.0.0.1", gateway.port), timeout=60 * SLOW,
                                        source_address=(f"127.0.0.{number + 1}", 0))

    def wait_for(count):
        wait_until(lambda: gateway.metric("gfs_s3_connections") == count, f"{count} are open", 60)

    for _ in range(2):
        with contextlib.ExitStack() as stack:
            for number in range(100):
                stack.enter_context(connect(number))
            wait_for(100)
            most = threads()
            assert gateway.send(site.key, "GET", "/")[0] == 503
        wait_for(0)
        wait_until(lambda: threads() <= most - 30, "spare threads end", 60)
    assert gateway.log(1000).count("event=limit_near limit=conn_max used=80 max=100") == 2
    assert gateway.send(site.key, "PUT", f"/{bucket}/k", b"x")[0] == 200


def test_sigterm_lets_a_running_upload_finish(site, s3, bucket):
    gateway = site.add_gateway()
    upload = begin_put(gateway, site.key, f"/{bucket}/k", 2)
    upload.send(b"x")
    wait_until(lambda: gateway.metric("gfs_s3_received_bytes_total") == 1, "it has begun", 60)
    gateway.signal(signal.SIGTERM)
    upload.send(b"y")
    assert result_of(upload) == (200, None)
    assert gateway.wait() == 0
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"xy"


def test_metrics_audit_and_log_tell_what_happened(site, bucket):
    audit = os.path.join(site.cluster.folder, "audit")
    gateway = site.add_gateway("--audit-dir", audit, "--log-level", "debug")
    key = 'a" result=forged\n\x1b<b>'
    gateway.client(site.key).put_object(Bucket=bucket, Key=key, Body=b"12345")
    assert error_of(gateway.client(None).get_object, Bucket=bucket, Key="k")[0] == 403
    for labels in ('operation="PutObject",status="2xx"', 'operation="GetObject",status="4xx"'):
        wait_until(lambda: gateway.metric(f"gfs_s3_requests_total{{{labels}}}") == 1, labels, 60)
    assert gateway.metric("gfs_s3_received_bytes_total") == 5
    assert gateway.terminate() == 0
    lines = [json.loads(line) for line in tail(f"{audit}/audit.log").splitlines()]
    assert {(line.get("who"), line["what"], line["key"], line["result"]) for line in lines} == {
        ("ann", "PutObject", key, "OK"), (None, "GetObject", "k", "AccessDenied")}
    log = gateway.log(10000)
    assert log.count("event=s3_request") == 2 and "result=forged" not in log


def test_the_audit_log_names_each_deleted_key_and_a_client_that_is_gone(site, bucket):
    audit = os.path.join(site.cluster.folder, "audit-more")
    gateway = site.add_gateway("--audit-dir", audit, *PATIENT)
    connection = begin_put(gateway, site.key, f"/{bucket}/c", 2)
    connection.send(b"x")
    wait_until(lambda: gateway.metric(RECEIVED) == 1, "the PUT has begun", 60)
    address = "%s:%d" % connection.sock.getsockname()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()
    gateway.client(site.key).delete_objects(Bucket=bucket, Delete={
        "Objects": [{"Key": "a"}, {"Key": "b", "VersionId": "wrong"}], "Quiet": True})
    wait_until(lambda: gateway.metric("gfs_s3_requests_active") == 0, "both have ended", 60)
    assert gateway.terminate() == 0
    lines = [json.loads(line) for line in tail(f"{audit}/audit.log").splitlines()]
    assert sorted((line["what"], line.get("key"), line["result"]) for line in lines) == [
        ("DeleteObjects", "a", "OK"), ("DeleteObjects", "b", "InvalidArgument"),
        ("PutObject", "c", "IncompleteBody")]
    assert [line["from"] for line in lines if line["what"] == "PutObject"] == [address]


def test_the_log_gives_the_cause_of_a_denial(site, bucket):
    gateway = site.add_gateway()
    assert gateway.send({**site.key, "secret_key": "wrong"}, "GET", "/")[0] == 403
    assert gateway.send(site.key, "GET", "/" + bucket,
                        headers={"x-amz-expected-bucket-owner": "1"})[0] == 403
    assert gateway.terminate() == 0
    log = gateway.log(10000)
    assert re.search(f'path="/" .* cause="access key {site.key["access_key"]} of ann"', log)
    assert 'cause="The bucket has another owner."' in log


def test_an_upload_can_follow_an_empty_one(site, s3, bucket):
    """boto3 sends both with "Expect: 100-continue", on one connection unless it is closed."""
    for body in b"", b"full", b"", b"":
        assert s3.put_object(Bucket=bucket, Key="k", Body=body)["ETag"]
    _, headers, _ = site.gateway.send(site.key, "PUT", f"/{bucket}/k",
                                      headers={"Expect": "100-continue"})
    assert headers["Connection"] == "close"


def test_an_upload_says_when_the_masters_memory_for_metadata_is_used_up(make_cluster, make_site):
    site = make_site(make_cluster(master_options=(*HTTP, "--xattr-memory", "64K"))).start()
    assert site.gateway.send(site.key, "PUT", "/bucket")[0] == 200

    def put(key):
        return site.gateway.send(site.key, "PUT", f"/bucket/{key}",
                                 headers={"x-amz-meta-a": "a" * 2000})
    count = next(key for key in range(64) if put(key)[0] != 200)
    status, _, body = put(count)
    assert status == 507 and b"--xattr-memory" in body
    assert not site.cluster.exists(f"/buckets/bucket/{count}")
    figures = metrics(site.cluster.master)
    assert figures["gfs_master_xattr_limit_bytes"] == {"": 65536}
    assert 2000 * count < figures["gfs_master_xattr_bytes"][""] <= 65536

    assert site.gateway.send(site.key, "DELETE", "/bucket/0")[0] == 204
    site.cluster.ok("trash", "purge", "/")
    wait_until(lambda: put(count)[0] == 200, "there is room again")


def test_it_is_ready_while_the_master_answers(make_cluster, make_site):
    cluster = make_cluster(servers=1)
    gateway = make_site(cluster).add_gateway()

    def status(path):
        try:
            return gateway.page(path) and 200
        except urllib.error.HTTPError as error:
            return error.code
    wait_until(lambda: status("/readyz") == 200, "it is ready", 60)
    cluster.master.kill()
    wait_until(lambda: status("/readyz") == 503, "it is not ready", 60)
    assert status("/healthz") == 200
    cluster.master.start()
    wait_until(lambda: status("/readyz") == 200, "it is ready again", 60)


@pytest.mark.parametrize("signo", [signal.SIGKILL, signal.SIGSTOP])
def test_it_stops_although_the_master_does_not_answer(make_cluster, make_site, folder, signo):
    cluster = make_cluster(servers=1)
    site = make_site(cluster, "--timeout-s", "3600", "--lifecycle-interval-ms", "100",
                     "--audit-dir", f"{folder}/audit").start()
    gateway = site.gateway
    assert gateway.send(site.key, "PUT", "/bucket")[0] == 200
    cluster.master.may_be_dead = True
    cluster.master.signal(signo)
    with pytest.raises(TimeoutError):
        connection = gateway.connect()
        connection.timeout = 1.5
        connection.request("GET", "/bucket/k")
        connection.getresponse()
    gateway.signal(signal.SIGINT)  # a second signal ends the wait for requests
    assert gateway.terminate() == 0
    assert "event=s3_calls_abandoned" in gateway.log()
    assert "CreateBucket" in tail(f"{folder}/audit/audit.log")
    cluster.master.kill()
