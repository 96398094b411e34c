"""How the cluster and gfsctl talk to identity providers: secrets, proxies, keys and outages."""

import contextlib
import http.server
import json
import select
import socket
import ssl
import subprocess
import sys
import urllib.parse
from pathlib import Path

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cryptography.hazmat.primitives.asymmetric import rsa

from company import (LoginProvider, Provider, Server, Signer, code_of, running_company,
                     unique)
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from waiting import wait_until

SECRET = "very:secret+&=word"


@pytest.fixture(scope="module")
def cluster():
    with running_company() as made:
        made.ok("set", "audit", "all")
        yield made


@pytest.fixture
def site(cluster):
    yield cluster
    cluster.ctl("oidc", "rm", "corp")


def add(site, provider, *options, secret=None):
    return site.ctl("oidc", "add", "corp", provider.url, "--client-id", "gfs", *options,
                    *["--client-secret-file", "-"] if secret else [],
                    stdin=f"{secret}\r\n".encode())


def device_login(site):
    return site.ctl("login", "--oidc", *site.ok("oidc", "token").lines,
                    "--to", site.path(unique("device")), timeout_s=120)


def is_failing(site):
    return "identity provider" in site.ctl("status").text


@pytest.mark.parametrize("secret", [None, SECRET])
def test_the_device_flow_has_pkce_and_outlasts_faults(site, secret):
    with LoginProvider(unique("person"), secret) as provider:
        assert add(site, provider, secret=secret).code == 0
        provider.faults = {"/device": [(503, None)],
                           "/token": [(503, None), (400, {"error": "authorization_pending"}),
                                      provider.HANG]}
        login = device_login(site)
        assert login.code == 0 and provider.person in login.text, login
        assert f"open {provider.url} and" in login.err and "503; trying again" in login.err
        provider.faults["/token"] = [(400, {"error": "access_denied"})]
        assert "corp: access_denied" in device_login(site).err


@pytest.mark.parametrize("method", ["client_secret_basic", "client_secret_post"])
def test_the_master_keeps_the_client_secret(site, method):
    with LoginProvider(unique("person"), SECRET, method) as provider:
        assert add(site, provider, secret="mis/taken+word").code == 0
        refused = device_login(site)
        assert "invalid_client" in refused.err and "taken" not in refused.err
        assert is_failing(site) and "--client-secret-file" in site.ok("oidc").text
        assert add(site, provider, secret=SECRET).code == 0
        assert "kept --client-secret-file" in add(site, provider, "--scopes", "openid").err
        site.fail_over()
        assert device_login(site).code == 0 and not is_failing(site)
        assert site.json("oidc")[0]["has_secret"]
        assert SECRET not in site.ok("--json", "oidc").text + site.ok("events").text
        for path in Path(site.folder).rglob("*"):
            with contextlib.suppress(OSError):
                assert SECRET.encode() not in path.read_bytes(), path
        provider.secret = None
        assert add(site, provider, "--reset", "client-secret-file").code == 0
        assert device_login(site).code == 0 and not site.json("oidc")[0]["has_secret"]


def test_a_rotation_keeps_the_secret_and_asks_people_to_log_in():
    with running_company() as site, LoginProvider("ann", SECRET) as provider:
        assert add(site, provider, secret=SECRET).code == 0
        assert site.log_in(provider.token("ann"), "ann").code == 0
        site.ok("ca", "rotate", timeout_s=180)
        assert "run gfsctl login --oidc" in site.run_as("ann", "ls", "/").err
        assert site.ctl("login", "--oidc", "--to", site.path("ann")).code == 0
        assert site.run_as("ann", "ls", "/").code == 0


class Tunnel(http.server.BaseHTTPRequestHandler):
    """To the test's provider, whatever the request names."""

    def do_CONNECT(self):
        self.server.count += 1
        with socket.create_connection(self.server.target) as far, contextlib.suppress(OSError):
            self.send_response(200)
            self.end_headers()
            other = {far: self.connection, self.connection: far}
            while data := (one := select.select(list(other), [], [])[0][0]).recv(65536):
                other[one].sendall(data)

    def log_message(self, *_):
        pass


def serve_tls(provider, folder):
    key, certificate = folder / "key.pem", folder / "certificate.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key,
                    "-out", certificate, "-subj", "/CN=provider", "-addext",
                    "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    provider.socket = context.wrap_socket(provider.socket, server_side=True)
    provider.url = provider.url.replace("http:", "https:")
    return certificate


def test_only_the_option_chooses_the_masters_proxy(site, tmp_path, monkeypatch):
    with LoginProvider(unique("person")) as provider, Server() as proxy:
        proxy.RequestHandlerClass, proxy.target, proxy.count = Tunnel, provider.server_address, 0
        certificate = serve_tls(provider, tmp_path)
        with monkeypatch.context() as patch:
            patch.setenv("https_proxy", proxy.url)
            patch.setenv("no_proxy", "other.invalid")
            site.fail_over()
            assert "the master cannot use the provider" in add(site, provider).err
            assert add(site, provider, "--ca-file", certificate).code == 0
        assert proxy.count == 0
        assert add(site, provider, "--proxy", proxy.url).code == 0 and proxy.count >= 2
        before = proxy.count
        assert device_login(site).code == 0 and proxy.count >= before + 2
        assert "password" in add(site, provider, "--proxy", proxy.url.replace("//", "//a:b@")).err
    assert "the master cannot use the provider" in add(site, provider).err
    assert add(site, provider, "--reset", "proxy").code == 1


def test_status_warns_while_the_master_cannot_fetch_keys(site):
    with Provider() as provider:
        assert add(site, provider).code == 0 and not is_failing(site)
        provider.status = 503
        provider.rotate()

        def reason():
            return site.log_in(provider.token(name), name).err

        name = unique("person")
        wait_until(lambda: "cannot fetch the provider's keys" in reason(), "the refusal says so")
        assert is_failing(site)
        provider.status = 200
        wait_until(lambda: reason() == "", "it has recovered")
        assert not is_failing(site)


def test_keys_either_work_or_are_refused_at_once(site):
    def add_key(**changed):
        keys = {"keys": [{**signer.keys()["keys"][0], **changed}]}
        return site.ctl("oidc", "add", "corp", signer.url, "--client-id", "gfs", "--keys-file", "-",
                        stdin=json.dumps(keys).encode())

    signer = Signer("https://keys.invalid")
    for changed in {"n": signer.keys()["keys"][0]["n"] + "=="}, {"p": None, "d": None, "alg": ""}:
        assert add_key(**changed).code == 0
        site.sign_in(signer.token("lea"))
    for changed in {"n": None}, {"key_ops": None, "use": "enc"}, {"alg": "RSA-OAEP"}, {"kty": "EC"}:
        assert "2,048 bits" in add_key(**changed).err, changed
    signer.key = rsa.generate_private_key(65537, 1024)
    assert "2,048 bits" in add_key().err


def test_repeating_add_keeps_what_it_does_not_name(site):
    with Provider() as provider:
        add(site, provider, "--required-group", "staff", "--admin-group", "ops", "--for", "1h",
            "--groups-claim", "teams", "--policy-claim", "p", "--name-claim", "email",
            "--directory", "/", "--scopes", "openid,email")
        before = site.json("oidc")
        s3 = site.sign_in(provider.token("ann", teams=["staff"]))
        assert "--required-group" in site.ok("oidc", "add", "corp", provider.url).err
        assert site.json("oidc") == before and "requires the group staff" in site.ok("oidc").text
        assert code_of(site.sign_in, token=provider.token("guest")) == "InvalidIdentityToken"
        assert code_of(s3.list_buckets) == "OK"
        for wrong in "nothing", "client-id", "required-group --required-group x":
            assert add(site, provider, "--reset", *wrong.split()).code == 2
        assert add(site, provider, "--reset=--required-group,for", "--admin-group", "").code == 0
        assert site.json("oidc") == [
            {**before[0], "required_group": "", "admin_group": "", "session_s": 12 * 3600}]


def test_sts_takes_get(site):
    def signed(action):
        request = AWSRequest("GET", f"{site.gateway.url}/?Action={action}")
        key = Credentials(site.owner_key["access_key"], site.owner_key["secret_key"])
        SigV4Auth(key, "sts", "us-east-1").add_auth(request)
        return site.gateway.send(None, "GET", f"/?Action={action}", headers=dict(request.headers))

    with Provider() as provider:
        add(site, provider)
        query = urllib.parse.urlencode({"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken":
                                        provider.token("big", filler="x" * 8000)})
        status, headers, body = site.gateway.send(None, "GET", f"/?{query}")
        assert (status, headers["cache-control"]) == (200, "no-store") and b"AccessKeyId" in body
    assert b"<ErrorResponse" in site.gateway.send(None, "GET", f"/?{query}x")[2]
    assert b"user/owner" in signed("GetCallerIdentity")[2]
    assert b"--admin" in signed("ListAccessKeys")[2]
    assert site.gateway.send(None, "GET", "/?Action=GetCallerIdentity")[0] == 403
    assert b"ListAllMyBuckets" in site.gateway.send(site.owner_key, "GET", "/")[2]
    assert query[-40:] not in site.gateway.log()


@pytest.mark.root
def test_a_master_stops_while_its_name_servers_are_silent(folder):
    with machines_on(Switch(), folder, ForegroundMachine) as add_machine:
        machine = add_machine()
        (machine.folder / "resolv").write_text("nameserver 127.0.0.53\noptions timeout:30\n")
        script = ("import socket, sys; s = socket.socket(type=socket.SOCK_DGRAM); "
                  "s.bind(('127.0.0.53', 53)); print(flush=True); "
                  "s.recv(512); print(flush=True); sys.stdin.read()")
        with subprocess.Popen(machine.host.wrap([sys.executable, "-c", script]), bufsize=0,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as silent:
            assert silent.stdout.readline()
            machine.begin("unshare --mount sh -ec 'mount --bind resolv /etc/resolv.conf; "
                          "exec gfsctl init --masters 1 d'").banner()
            machine.attempt("timeout 3 gfsctl oidc add corp https://idp.test --client-id gfs")
            assert select.select([silent.stdout], [], [], 30)[0], "the master looks the name up"
            machine.stop()
        assert "killing" not in machine.errors()
