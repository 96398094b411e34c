"""A cluster with a CA and a gateway, an identity provider, and a receiver of webhooks."""

import base64
import contextlib
import hashlib
import http.server
import json
import tempfile
import threading
import time
import urllib.parse
from pathlib import Path

import jwt
from botocore.exceptions import ClientError
from cryptography.hazmat.primitives.asymmetric import rsa

from gateways import Gateway
from pairs import NUMBERS, Side
from waiting import wait_until


def unique(stem):
    return f"{stem}{next(NUMBERS)}"


def code_of(call, **args):
    try:
        call(**args)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "OK"


def becomes(code, call, **args):
    """Gateways cache keys."""
    wait_until(lambda: code_of(call, **args) == code, code)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, reply = self.server.answer(self, body)
        location, reply = (reply, None) if isinstance(reply, str) else ("/moved", reply)
        data = json.dumps(reply).encode() if reply else b""
        self.send_response(status)
        self.send_header("Content-Length", len(data))
        self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_HEAD = do_GET

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, host="127.0.0.1", port=0):
        super().__init__((host, port), Handler)
        self.url, self.status = f"http://{host}:{self.server_port}", 200
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Receiver(Server):
    def __init__(self, *args):
        self.messages, self.notices, self.requests = [], [], []
        super().__init__(*args)

    def answer(self, request, body):
        status = self.status
        self.requests.append((request.path, request.headers.get("Authorization")))
        if status == 200 and body:
            message = json.loads(body)
            (self.messages if message.get("Records") else self.notices).append(message)
        return status, None

    def take(self, count):
        """In the order of the changes, and without repetitions."""
        def distinct():
            return sorted({one["Records"][0]["s3"]["object"]["sequencer"]: one["Records"][0]
                           for one in list(self.messages)}.items())
        wait_until(lambda: len(distinct()) >= count, f"{count} events", 60)
        records = [record for _, record in distinct()]
        self.messages.clear()
        return records


class Signer:
    def __init__(self, issuer):
        self.url = issuer
        self.rotate()

    def rotate(self):
        self.key, self.kid = rsa.generate_private_key(65537, 2048), unique("key")

    def keys(self):
        public = json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(self.key.public_key()))
        return {"keys": [{**public, "kid": self.kid}]}

    def claims(self, name, **more):
        now = int(time.time())
        claims = {"iss": self.url, "sub": f"id-{name}", "aud": "gfs", "iat": now, "exp": now + 600,
                  "preferred_username": name, **more}
        return {key: value for key, value in claims.items() if value is not None}

    def token(self, name, **more):
        return jwt.encode(self.claims(name, **more), self.key, "RS256", {"kid": self.kid})


class Provider(Server, Signer):
    def __init__(self):
        Server.__init__(self)
        self.rotate()

    def answer(self, request, body):
        return self.status, self.keys() if request.path == "/keys" else {
            "issuer": self.url, "jwks_uri": f"{self.url}/keys"}


class LoginProvider(Provider):
    """Signs `person` in at once, by the device flow or the code flow. Both need PKCE."""

    HANG = 400, {"error": "too_late"}

    def __init__(self, person, secret=None, method="client_secret_basic"):
        self.person, self.secret, self.method = person, secret, method
        self.faults = {"/device": [], "/token": []}  # the next answers; HANG waits for a time-out
        self.asked, self.logouts = {}, []
        super().__init__()

    def knows_client(self, request, form):
        if self.secret is None or self.method == "client_secret_post":
            return (form["client_id"], form.get("client_secret")) == ("gfs", self.secret)
        pair = base64.b64decode(request.headers.get("Authorization", "").removeprefix("Basic "))
        return [urllib.parse.unquote(one) for one in pair.decode().split(":")] == [
            "gfs", self.secret]

    def grant(self, request, path, form):
        if self.faults[path]:
            fault = self.faults[path].pop(0)
            if fault is self.HANG:
                request.rfile.read()
            return fault
        if not self.knows_client(request, form):
            return 401, {"error": "invalid_client", "error_description": f"got {form}"}
        if path == "/device":
            self.asked = form
            return 200, {"device_code": "d", "user_code": "ABCD", "verification_url": self.url,
                         "interval": "1", "expires_in": 600}
        digest = hashlib.sha256(form.get("code_verifier", "").encode()).digest()
        if (self.asked.get("code_challenge_method"), self.asked.get("code_challenge")) != (
                "S256", jwt.utils.base64url_encode(digest).decode()):
            return 400, {"error": "invalid_grant", "error_description": "PKCE"}
        return 200, {"id_token": self.token(self.person, nonce=self.asked.get("nonce"))}

    def answer(self, request, body):
        path, _, query = request.path.partition("?")
        form = dict(urllib.parse.parse_qsl(query or body.decode()))
        if path in self.faults:
            return self.grant(request, path, form)
        if path == "/authorize":
            self.asked = form
            return 302, f"{form['redirect_uri']}?code=c&state={form['state']}"
        if path == "/logout":
            self.logouts.append(form)
            return 302, form["post_logout_redirect_uri"]
        status, reply = super().answer(request, body)
        return status, reply if path == "/keys" else {
            **reply, "token_endpoint_auth_methods_supported": [self.method],
            **{f"{name}_endpoint": f"{self.url}/{end}" for name, end in [
                ("authorization", "authorize"), ("token", "token"),
                ("device_authorization", "device"), ("end_session", "logout")]}}


def web_identity(sts, token, **args):
    got = sts.assume_role_with_web_identity(
        RoleArn="arn:aws:iam::0:role/any", RoleSessionName="test", WebIdentityToken=token, **args)
    names = {"access_key": "AccessKeyId", "secret_key": "SecretAccessKey", "token": "SessionToken"}
    return {ours: got["Credentials"][theirs] for ours, theirs in names.items()}


class Company(Side):
    def add_gateway(self):
        name = unique("s3-")
        credential = self.login(self.token("--role", "gateway"), f"{name}.cred", "--name", name,
                                "--caller-uids", "1-4294967294", "--directory", "/")
        self.gateways.append(Gateway(self, name, ["--credential", credential]))
        return self.gateways[-1].start()

    def open_buckets(self):
        self.ok("upgrade", "finish")
        self.ok("mkdir", "-p", "/buckets")
        self.ok("chmod", "1777", "/buckets")
        self.gateway = self.add_gateway()
        self.sts = self.gateway.client(None, service="sts")
        self.owner_key = self.json("s3", "key", "add", "owner", "--uid", 2000)
        self.owner = self.gateway.client(self.owner_key)

    def bucket(self):
        """A private one, with the object `k`."""
        name = unique("bucket")
        self.owner.create_bucket(Bucket=name)
        self.owner.put_object(Bucket=name, Key="k", Body=b"data")
        return name

    def large_tree(self):
        top = unique("/large")
        self.ok("mkdir", "-p", f"{top}/0")
        self.ok("touch", *(f"{top}/0/{number}" for number in range(200)))
        for number in range(1, 11):
            self.ok("snapshot", f"{top}/0", f"{top}/{number}")
        return top

    def user(self, *options):
        name = unique("user")
        self.login(self.token(name, *options), name)
        return name, self.gateway.client(self.json("s3", "key", "add", name))

    def run_as(self, name, *args):
        return self.ctl("--credential", self.path(name), *args)

    def sign_in(self, token, **args):
        return self.gateway.client(web_identity(self.sts, token, **args))

    def log_in(self, token, name):
        first = [] if Path(self.path(name)).exists() else self.ok("oidc", "token").lines
        return self.ctl("login", "--oidc", *first, "--id-token", "-", "--to", self.path(name),
                        stdin=f"{token}\r\n".encode())

    def add_policy(self, *statements):
        name = unique("policy")
        text = json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": effect, "Action": action, "Resource": f"arn:aws:s3:::{resource}"}
            for effect, action, resource in statements]})
        self.ok("s3", "policy", "add", name, "-", stdin=text.encode())
        return name

    def fail_over(self):
        leader = self.wait_leader()
        leader.kill()
        leader.start()
        self.wait_leader()
        self.wait_servers_up(len(self.servers))


@contextlib.contextmanager
def running_company(masters=1):
    with tempfile.TemporaryDirectory(prefix="gfs-company-") as folder:
        made = Company(folder, masters)
        try:
            made.start().open_buckets()
            yield made
            mounted, made.mounted = made.mounted, None
            assert mounted is None or mounted.finish() == 0
            assert made.finish() == []
        finally:
            if made.mounted:
                made.mounted.finish()
            made.kill_all()
