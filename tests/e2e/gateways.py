"""gfs-s3 under test.

The tests of a file share one cluster and gateway, `site`, and each gets a new `bucket`.
"""

import http.client
import itertools
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request
import zlib

import pytest

from authority import drop_credentials
from cluster import Cluster
from daemon import Daemon
from waiting import SLOW

os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull,
                  AWS_SHARED_CREDENTIALS_FILE=os.devnull, NO_PROXY="*", no_proxy="*")

BUCKET_NUMBERS = itertools.count()
FIRST_UID = 100000  # that an authority gives


class Gateway(Daemon):
    def __init__(self, cluster, name, args):
        super().__init__("gfs-s3", name, cluster.folder,
                         ["--master", cluster.master.addr, "--http", "127.0.0.1:0", *args])
        self.cluster = cluster
        self.scheme = "https" if "--tls-key" in self.args else "http"

    def command(self, listen):
        return [*self.prefix, os.path.join(self.bin, self.program), "--listen", listen, *self.args,
                *self.credential_args()]

    def start(self):
        """With credentials, the administrator makes the directory of the buckets."""
        if self.proc is None and self.credential_args():
            root = self.args[self.args.index("--root") + 1] if "--root" in self.args else "/buckets"
            self.cluster.ok("mkdir", "-p", root)
            self.cluster.ok("chmod", "1777", root)
        return super().start()

    @property
    def url(self):
        return f"{self.scheme}://{self.addr}"

    def client(self, key, verify=None, service="s3", **config):
        """A boto3 client that does not retry. Without a key it is anonymous."""
        import boto3  # slow to import, and conftest.py loads this file for every test
        import botocore.config
        version = "s3v4" if service == "s3" else "v4"
        config = {"signature_version": version if key else botocore.UNSIGNED,
                  "s3": {"addressing_style": "path"}, "retries": {"total_max_attempts": 1},
                  "read_timeout": 60 * SLOW, "max_pool_connections": 64, **config}
        key = key or {"access_key": "none", "secret_key": "none"}
        return boto3.client(service, endpoint_url=self.url, region_name="us-east-1",
                            verify=verify, aws_access_key_id=key["access_key"],
                            aws_secret_access_key=key["secret_key"],
                            aws_session_token=key.get("token"),
                            config=botocore.config.Config(**config))

    def connect(self):
        return http.client.HTTPConnection(self.addr, timeout=60 * SLOW)

    def send(self, key, method, target, body=b"", headers=None):
        """Sends a request as it is written, signed unless key is None: (status, headers, body)."""
        connection = self.connect()
        try:
            headers = self.sign(key, method, target, headers)
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            is_endless = response.headers["content-type"] == "text/event-stream"
            return response.status, response.headers, b"" if is_endless else response.read()
        finally:
            connection.close()

    def sign(self, key, method, target, headers=None):
        """The headers with a SigV4 signature that leaves the body out."""
        from botocore import auth, awsrequest, credentials
        if key is None:
            return dict(headers or {})
        request = awsrequest.AWSRequest(method, self.url + target, headers=headers)
        signer = auth.S3SigV4Auth(credentials.Credentials(key["access_key"], key["secret_key"]),
                                  "s3", "us-east-1")
        payload = request.headers.get("x-amz-content-sha256", "UNSIGNED-PAYLOAD")
        signer.payload = lambda _: payload
        signer.add_auth(request)
        return dict(request.headers)

    def page(self, path):
        with urllib.request.urlopen(f"http://{self.http()}{path}", timeout=60 * SLOW) as response:
            return response.read().decode()

    def metric(self, name):
        """The value of a name with its labels; 0 if it is absent."""
        found = re.search(f"^{re.escape(name)} (.*)$", self.page("/metrics"), re.MULTILINE)
        return float(found[1]) if found else 0


class Site:
    """A running cluster and its gateways. `gateway` is the first, and `key` is user ann's."""

    def __init__(self, cluster, *args):
        self.cluster = cluster
        self.gateways = []
        self.args = args

    def start(self):
        self.gateway = self.add_gateway()
        self.key = self.add_key("ann")
        return self

    def add_gateway(self, *args):
        self.gateways.append(Gateway(self.cluster, f"s3-{len(self.gateways)}", self.args + args))
        return self.gateways[-1].start()

    def ids_of(self, user, options=()):
        """Options for a key of a user whom the default CA does not know. Ann also runs gfsctl."""
        if "--uid" in options or "--credential" in self.args or not Daemon.credentials:
            return []
        other = 2 * FIRST_UID + zlib.crc32(user.encode()) // 2
        return ["--uid", FIRST_UID if user == "ann" else other]

    def add_key(self, user, *options):
        return self.cluster.json("s3", "key", "add", user, *self.ids_of(user, options), *options)

    def import_key(self, user, access_key, secret_key, *options):
        self.cluster.ok("s3", "key", "add", user, "--access-key", access_key,
                        "--secret-key-file", "-", *self.ids_of(user, options), *options,
                        stdin=secret_key.encode())
        return {"access_key": access_key, "secret_key": secret_key}

    def finish(self):
        try:
            for gateway in self.gateways:
                print(f"--- {gateway.name}\n{gateway.log(25)}")
            wrong = [gateway.check_end() for gateway in self.gateways]
            assert not any(wrong), "\n".join(filter(None, wrong))
        finally:
            for gateway in self.gateways:
                gateway.kill()


@pytest.fixture
def make_site(make_cluster):
    """make_site(cluster, *options of every gateway) -> a Site for one test, not yet started."""
    sites = []

    def make(cluster, *args):
        sites.append(Site(cluster, *args))
        return sites[-1]

    yield make
    for each in sites:
        each.finish()


@pytest.fixture(scope="module")
def site(request):
    """Its gateways get the options in the test file's GATEWAY_OPTIONS."""
    folder = tempfile.mkdtemp(prefix="gfs-e2e-")
    os.chmod(folder, 0o755)
    patch = pytest.MonkeyPatch()
    if hasattr(request, "param"):
        drop_credentials(patch)
    cluster = Cluster(folder)
    made = Site(cluster, *getattr(request.module, "GATEWAY_OPTIONS", ()))
    try:
        cluster.start()
        yield made.start()
        made.finish()
        wrong = cluster.finish()
        assert not wrong, "\n".join(wrong)
    finally:
        patch.undo()
        for gateway in made.gateways:
            gateway.kill()
        cluster.kill_all()
        shutil.rmtree(folder, ignore_errors=True)


site_without_credentials = pytest.mark.parametrize("site", ["open"], indirect=True)


@pytest.fixture(scope="module")
def s3(site):
    return site.gateway.client(site.key)


@pytest.fixture
def bucket(s3):
    name = f"bucket-{next(BUCKET_NUMBERS)}"
    s3.create_bucket(Bucket=name)
    return name


def make_certificate(folder, name):
    """The paths of a self-signed certificate for 127.0.0.1, and of its key."""
    paths = [os.path.join(folder, name + ending) for ending in (".pem", ".key")]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-out", paths[0], "-keyout", paths[1]],
                   check=True, capture_output=True)
    return paths


def error_of(call, **arguments):
    """The HTTP status and S3 code with which a boto3 call fails."""
    from botocore.exceptions import ClientError
    with pytest.raises(ClientError) as caught:
        call(**arguments)
    response = caught.value.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]["Code"]
