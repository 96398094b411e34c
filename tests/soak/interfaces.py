"""The ways in which a user puts, gets and removes a whole file. Each raises OSError on failure,
and `get` returns None for a missing file."""

import base64
import hashlib
import http.client
import os
import re
import subprocess
from urllib.parse import quote

from botocore import auth, awsrequest, credentials

from machine import S3_ADDR

TEAM = 3000
USERS = {"ann": (2001, [TEAM]), "bob": (2002, [TEAM]), "eve": (2003, [2003])}
BUCKETS = ["plain", "versioned", "locked"]  # of the team
PAGES, PAGE_BYTES = 640, 4096  # of the file that both machines overwrite
QUOTA_BYTES = 3 << 20
TIMEOUT_S = 60


class Mount:
    """Faults may only delay its calls."""

    def __init__(self, root, is_async=False):
        self.root, self.is_async = root, is_async

    def put(self, path, data, source):
        temporary = f"{self.root}{os.path.dirname(path)}/new-{source.getrandbits(48):x}"
        with open(temporary, "xb") as file:
            file.write(data)
        os.rename(temporary, self.root + path)
        self.flush()

    def get(self, path):
        try:
            with open(self.root + path, "rb") as file:
                return file.read()
        except FileNotFoundError:
            return None

    def remove(self, path):
        os.unlink(self.root + path)
        self.flush()

    def flush(self):
        """With `async`, the fsync of a directory acknowledges all earlier changes."""
        if self.is_async:
            fd = os.open(self.root, os.O_RDONLY)
            try:
                os.fsync(fd)
            finally:
                os.close(fd)


class Gfsctl:
    def __init__(self, program, *options):
        self.argv = [program, *options]

    def run(self, *args, data=b""):
        done = subprocess.run([*self.argv, *args], input=data, capture_output=True)
        if done.returncode != 0:
            text = done.stderr.decode(errors="replace")
            raise (FileNotFoundError if "no such file" in text.lower() else OSError)(text)
        return done.stdout

    def put(self, path, data, source):
        self.run("put", "--force", "-", path, data=data)

    def get(self, path):
        try:
            return self.run("cat", path)
        except FileNotFoundError:
            return None

    def remove(self, path):
        self.run("rm", path)


class Python:
    def __init__(self, package):
        self.package, self.client = package, None

    @property
    def fs(self):
        self.client = self.client or self.package.connect()
        return self.client

    def put(self, path, data, source):
        self.fs.write(path, data)

    def get(self, path):
        try:
            return self.fs.read(path)
        except FileNotFoundError:
            return None

    def remove(self, path):
        self.fs.unlink(path)


class S3:
    """The gateway of this machine. `version` is the id in the last response."""

    def __init__(self, key):
        self.signer = auth.S3SigV4Auth(credentials.Credentials(*key), "s3", "us-east-1")
        self.version = None

    def send(self, method, target, body=b"", headers=None):
        digest = base64.b64encode(hashlib.md5(body).digest()).decode()
        request = awsrequest.AWSRequest(method, f"http://{S3_ADDR}{target}", data=body,
                                        headers={"Content-MD5": digest, **(headers or {})})
        self.signer.add_auth(request)
        connection = http.client.HTTPConnection(S3_ADDR, timeout=TIMEOUT_S)
        try:
            connection.request(method, target, body, dict(request.headers))
            response = connection.getresponse()
            return response.status, response.headers, response.read()
        except http.client.HTTPException as failure:
            raise OSError(repr(failure)) from failure
        finally:
            connection.close()

    def call(self, method, path, body=b"", query="", headers=None):
        target = path.removeprefix("/buckets") + query
        status, found, answer = self.send(method, target, body, headers)
        self.version = found["x-amz-version-id"]
        if status >= 300 or (method == "POST" and b"<Error>" in answer):
            kind = FileNotFoundError if b"<Code>NoSuchKey" in answer else OSError
            raise kind(f"{method} {target}: {status} {answer[:300]!r}")
        return found, answer

    def put(self, path, data, source):
        if source.randrange(4):
            self.call("PUT", path, data)
            return
        upload = re.search(b"<UploadId>(.*?)<", self.call("POST", path, query="?uploads")[1])[1]
        query = f"?uploadId={quote(upload.decode(), safe='')}"
        etag = self.call("PUT", path, data, query + "&partNumber=1")[0]["ETag"]
        self.call("POST", path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                  f"<ETag>{etag}</ETag></Part></CompleteMultipartUpload>".encode(), query)

    def get(self, path, version=None):
        try:
            return self.call("GET", path, query=f"?versionId={version}" if version else "")[1]
        except FileNotFoundError:
            self.version = None
            return None

    def remove(self, path):
        self.call("DELETE", path)
        self.version = None

    def versions(self, path):
        _, _, bucket, key = path.split("/", 3)
        listing = self.call("GET", f"/{bucket}", query=f"?prefix={quote(key, safe='')}&versions")[1]
        assert b"<IsTruncated>true" not in listing
        return [re.search("<VersionId>(.*?)<", entry)[1]
                for entry in re.findall("<Version>.*?</Version>", listing.decode(), re.S)]
