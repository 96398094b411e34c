"""gfsctl serve with buckets and a first key, as deploy/compose-s3.yaml runs it."""

import os
import re
from pathlib import Path

import yaml

from daemon import ROOT
from gateways import Gateway, error_of
from test_s3_key_kinds import key_of
from test_serve import ANY_PORT, data, refused, serve  # noqa: F401

SAMPLE = Path(ROOT, "deploy", "compose-s3.yaml").read_text()
SERVICE = yaml.safe_load(SAMPLE)["services"]["s3"]


class Endpoint:
    client = Gateway.client

    def __init__(self, text):
        self.url = "http://" + re.search(r"S3 endpoint: (\S+)", text)[1]


def test_every_start_applies_the_buckets_and_the_key(serve, data, monkeypatch):  # noqa: F811
    words = [word.replace("0.0.0.0:7490", "127.0.0.1:0") for word in SERVICE["command"][2:-1]]

    def start(key, *more):
        monkeypatch.setenv("GFS_S3_ACCESS_KEY", key["access_key"])
        monkeypatch.setenv("GFS_S3_SECRET_KEY", key["secret_key"])
        one = serve(*ANY_PORT, *words, *more, data)
        assert key["secret_key"] not in one.text + one.err.read_text()
        return one, Endpoint(one.text)

    first = {"access_key": SERVICE["environment"]["GFS_S3_ACCESS_KEY"],
             "secret_key": SERVICE["environment"]["GFS_S3_SECRET_KEY"]}
    data.mkdir(parents=True)
    (data / "s3.conf").write_text("root = /srv/s3/  # not the default\n")
    one, endpoint = start(first)
    endpoint.client(first).put_object(Bucket="uploads", Key="key", Body=b"data")
    assert one.ctl("cat", "/srv/s3/uploads/key") == "data"
    assert error_of(endpoint.client(None).get_object, Bucket="uploads", Key="key")[0] == 403
    session = key_of(endpoint.client(first, service="sts").get_session_token())

    for key, working, revoked in (
            (first, session, None), ({**first, "secret_key": "another secret"}, None, session),
            ({**first, "access_key": "renamed"}, None, first)):
        assert one.stop() == 0
        one, endpoint = start(key, "--bucket", "second", "--bucket", "second")
        s3 = endpoint.client(working or key)
        assert [each["Name"] for each in s3.list_buckets()["Buckets"]] == ["second", "uploads"]
        assert revoked is None or error_of(endpoint.client(revoked).list_buckets)[0] in (400, 403)
        assert [(each["access_key"], each["admin"]) for each in one.json("s3", "key", "ls")] == [
            (key["access_key"], True)]


def test_mistakes_start_nothing(data, monkeypatch):  # noqa: F811
    s3 = (*ANY_PORT, "--s3", "127.0.0.1:0")
    assert "needs --s3" in refused(*ANY_PORT, "--bucket", "one", data)
    assert "invalid name" in refused(*s3, "--bucket", "one,two", data)
    monkeypatch.setenv("GFS_S3_ACCESS_KEY", "developer")
    assert "both" in refused(*s3, data)
    monkeypatch.setenv("GFS_S3_SECRET_KEY", "short")
    assert "GFS_S3_SECRET_KEY: a secret key has 8" in refused(*s3, data)
    assert not os.path.exists(data)


def test_the_manual_shows_the_sample():
    assert SAMPLE[SAMPLE.index("services:"):] in Path(ROOT, "docs/reference/serve.md").read_text()
