"""gfs-s3 and HTTP: proxies, certificates, the limit on connections, and rules of the protocol."""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from authority import credentials
from cluster import Cluster
from daemon import tail
from gateways import Gateway, make_certificate
from hosts import Switch
from waiting import SLOW, wait_until

FORWARDED = {"X-Forwarded-For": "198.51.100.1, 203.0.113.9", "X-Forwarded-Proto": "https"}


def location(site, gateway, bucket, headers):
    """Of a completed upload."""
    s3, names = gateway.client(site.key), {"Bucket": bucket, "Key": "k"}
    upload = s3.create_multipart_upload(**names)["UploadId"]
    etag = s3.upload_part(UploadId=upload, PartNumber=1, Body=b"x", **names)["ETag"]
    body = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
            "</CompleteMultipartUpload>")
    said = gateway.send(site.key, "POST", f"/{bucket}/k?uploadId={upload}", body, headers)[2]
    return re.search("<Location>(.*)</Location>", said.decode())[1]


@pytest.mark.parametrize("options, scheme, client", [
    ((), "https", r"203\.0\.113\.9"),
    (("--trusted-proxies", "10.0.0.0/8, ::1"), "http", r"127\.0\.0\.1:\d+")])
def test_forwarded_headers_of_trusted_proxies(site, bucket, options, scheme, client):
    audit = os.path.join(site.cluster.folder, bucket)
    gateway = site.add_gateway("--audit-dir", audit, *options)
    assert location(site, gateway, bucket, FORWARDED) == f"{scheme}://{gateway.addr}/{bucket}/k"
    assert gateway.send(None, "GET", f"/{bucket}/k", headers=FORWARDED)[0] == 403
    assert gateway.terminate() == 0
    assert re.search(f"event=s3_request .* from={client} ", gateway.log(100))
    denial, = (line for line in map(json.loads, tail(f"{audit}/audit.log").splitlines())
               if line["what"] == "GetObject")
    assert re.fullmatch(client, denial["from"])


def test_a_signature_holds_behind_a_proxy_that_replaces_the_host(site, bucket):
    signed = site.gateway.sign(site.key, "PUT", f"/{bucket}/k", {"Host": "s3.test:8443"})
    for forwarded, status in ("s3.test:8443", 200), ("other.test", 403):
        headers = {**signed, "Host": site.gateway.addr, "X-Forwarded-Host": forwarded}
        assert site.gateway.send(None, "PUT", f"/{bucket}/k", b"x", headers)[0] == status


def test_the_certificate_follows_its_files(site, folder, tmp_path, monkeypatch):
    # GnuTLS 3.7 leaks a certificate when it refuses a damaged chain.
    (tmp_path / "leaks").write_text("leak:gnutls_certificate_set_x509_key_mem\n")
    monkeypatch.setenv("LSAN_OPTIONS", f"suppressions={tmp_path}/leaks:print_suppressions=0:"
                                       "fast_unwind_on_malloc=0")
    old, new = ([Path(path).read_text() for path in make_certificate(folder, name)]
                for name in ("old", "new"))
    chain, key = Path(folder, "old.pem"), Path(folder, "old.key")
    gateway = site.add_gateway("--tls-certificate", chain, "--tls-key", key)

    def served():
        return ssl.get_server_certificate(("127.0.0.1", gateway.port), timeout=60 * SLOW)

    def ask(connection):
        connection.request("GET", "/")
        assert b"AccessDenied" in connection.getresponse().read()

    early = http.client.HTTPSConnection(gateway.addr, timeout=60 * SLOW,
                                        context=ssl.create_default_context(cadata=old[0]))
    ask(early)
    expired = subprocess.check_output(
        ["openssl", "x509", "-in", chain, "-signkey", key, "-days", "-1"], text=True)
    for texts in ((expired, old[1]), (new[0], old[1]), (new[0] + old[0][:200], new[1]),
                  (new[0], ""), ("", new[1])):
        refusals = gateway.log(100).count("result=kept")
        chain.write_text(texts[0])
        key.write_text(texts[1])
        gateway.signal(signal.SIGHUP)
        wait_until(lambda: gateway.log(100).count("result=kept") > refusals, "a refusal", 60)
        assert served() == old[0]
    chain.write_text(new[0])
    wait_until(lambda: served() == new[0], "it loads the files without a signal", 60)
    ask(early)
    early.close()
    assert [served() for _ in range(4)] == [new[0]] * 4


@pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")
def test_plain_http_to_other_machines_gets_a_warning(authority, folder):
    cluster = Cluster(folder, servers=0, **credentials(authority))
    credential = authority.issue("gateway", "s3", "--caller-uids", "1000-1999", "--directory", "/")
    chain, key = make_certificate(folder, "s3")
    with contextlib.closing(Switch()) as switch, contextlib.ExitStack() as stack:
        host = switch.add_host()

        def start(daemon, ip):
            daemon.prefix, daemon.listen = host.wrap([]), f"{ip}:0"
            stack.callback(daemon.kill)
            return daemon.start()

        def warns(name, ip, *options):
            gateway = start(Gateway(cluster, name, ("--credential", credential, *options)), ip)
            assert gateway.terminate() == 0
            return "event=s3_plain_http" in gateway.log()

        start(cluster.master, "127.0.0.1")
        assert warns("open", host.ip)
        assert not warns("local", "127.0.0.1")
        assert not warns("https", host.ip, "--tls-certificate", chain, "--tls-key", key)


@pytest.mark.parametrize("size", [10, 1 << 20])
def test_a_304_has_the_length_of_the_object_and_no_body(site, s3, bucket, size):
    s3.put_object(Bucket=bucket, Key="k", Body=bytes(size))
    with contextlib.closing(site.gateway.connect()) as connection:
        for method in "GET", "HEAD", "GET":
            connection.request(method, f"/{bucket}/k", headers=site.gateway.sign(
                site.key, method, f"/{bucket}/k", {"If-None-Match": "*"}))
            response = connection.getresponse()
            assert (response.status, response.headers["Content-Length"]) == (304, str(size))
            assert response.read() == b"" and not response.will_close


def test_a_target_in_absolute_form_names_the_host(site, s3, bucket):
    def get(url, host, target):
        headers = site.gateway.sign(site.key, "GET", target, {"Host": host})
        return site.gateway.send(None, "GET", url, headers={**headers, "Host": "ignored"})[::2]

    s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    virtual = f"{bucket}.localhost"
    assert get(f"http://h:81/{bucket}/k?x-id=a", "h:81", f"/{bucket}/k?x-id=a") == (200, b"data")
    assert get(f"HTTPS://{virtual}:443/k", virtual, "/k") == (200, b"data")
    assert b"<Key>k</Key>" in get(f"http://{virtual}?list-type=2", virtual, "/?list-type=2")[1]
    for wrong in "http:///", "http://ann@h/", "ftp://h/":
        assert b"InvalidURI" in get(wrong, "h", "/")[1]


@pytest.mark.parametrize("proxies, share", [("none", 28), ("127.0.0.2", 31)])
def test_one_address_cannot_hold_every_connection(site, folder, proxies, share):
    chain, key = make_certificate(folder, "s3")
    gateway = site.add_gateway("--conn-max", "32", "--trusted-proxies", proxies,
                               "--tls-certificate", chain, "--tls-key", key)
    context = ssl.create_default_context(cafile=chain)
    with contextlib.ExitStack() as stack:
        def ask(host, method="GET", body=None):
            """On a new connection, which stays open."""
            connection = http.client.HTTPSConnection(gateway.addr, timeout=60 * SLOW,
                                                     context=context,
                                                     source_address=(f"127.0.0.{host}", 0))
            stack.callback(connection.close)
            connection.request(method, "/", body, gateway.sign(site.key, method, "/"))
            response = connection.getresponse()
            if b"<Code>SlowDown</Code>" in response.read():
                assert response.will_close and response.headers["Retry-After"]
            return response.status

        assert [ask(2) for _ in range(share + 2)] == [200] * share + [503] * 2
        assert [ask(host) for host in range(3, 36 - share)] == [200] * (32 - share) + [503]
        assert ask(2, "PUT", bytes(1 << 20)) == 503
        assert gateway.metric("gfs_s3_connections") == 32
        stack.close()
        wait_until(lambda: ask(2) == 200, "there is room again", 60)


def test_a_flood_of_silent_connections_keeps_nobody_out(site):
    gateway = site.add_gateway("--conn-max", "16")
    with contextlib.ExitStack() as stack:
        for _ in range(200):
            stack.enter_context(socket.create_connection(("127.0.0.1", gateway.port),
                                                         source_address=("127.0.0.2", 0)))
        assert gateway.send(site.key, "GET", "/")[0] == 200


def test_the_extension_gives_the_type_of_a_file(site, s3, bucket):
    def type_of(key):
        return s3.head_object(Bucket=bucket, Key=key)["ContentType"]

    unknown = "binary/octet-stream"
    site.cluster.ok("mkdir", f"/buckets/{bucket}/d.html")
    for key, expected in {"a.html": "text/html", "a.b.JPG": "image/jpeg", "html": unknown,
                          "a.nonesuch": unknown, "a.": unknown, "d.html/a": unknown,
                          "d.html/.png": unknown}.items():
        site.cluster.put_bytes(b"", f"/buckets/{bucket}/{key}")
        assert type_of(key) == expected, key
    s3.put_object_tagging(Bucket=bucket, Key="a.html", Tagging={"TagSet": []})
    s3.copy_object(Bucket=bucket, Key="copy.html", CopySource=f"{bucket}/a.html")
    assert type_of("a.html") == type_of("copy.html") == "text/html"
    s3.put_object(Bucket=bucket, Key="untyped.html")
    s3.put_object(Bucket=bucket, Key="typed.html", ContentType="a/b")
    assert (type_of("untyped.html"), type_of("typed.html")) == (unknown, "a/b")
