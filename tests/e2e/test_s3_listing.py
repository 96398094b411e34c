"""ListObjects in both versions, against a sorted flat list of the keys."""

import itertools
import os
import random
import urllib.parse
import xml.etree.ElementTree

import pytest

from gateways import error_of

# They sort on both sides of "/", and make names that a directory cannot hold.
PIECES = ["a", "a", "b", "/", "/", "/", "-", ".", "0", " ", "+", "&", "\x01", "é", "\U0001f600",
          ".s3"]
FIXED_KEYS = ["a", "a-b", "a.b", "a/", "a/b", "a//b", "a0", "/", ".", "../x", ".s3/versions/x",
              "x" * 300, "x" * 300 + "/y", "x" * 299 + "-"]


def random_text(rng, most):
    return "".join(rng.choices(PIECES, k=rng.randint(1, most)))


def expected(keys, prefix, delimiter, after):
    """(name, is a common prefix) in order. Code points sort as their UTF-8 does."""
    entries = set()
    for key in (key for key in keys if key.startswith(prefix)):
        end = key.find(delimiter, len(prefix)) if delimiter else -1
        entries.add((key[:end + len(delimiter)], True) if end >= 0 else (key, False))
    return sorted(entry for entry in entries if entry[0] > after)


class Page:
    """A raw response, which costs a fraction of what boto3 does."""

    def __init__(self, site, bucket, query):
        text = urllib.parse.urlencode({**query, "encoding-type": "url"},
                                      quote_via=urllib.parse.quote)
        status, _, body = site.gateway.send(site.key, "GET", f"/{bucket}?{text}")
        assert status == 200, body
        self.root = xml.etree.ElementTree.fromstring(body)
        keys, prefixes = self.all("{*}Contents/{*}Key"), self.all("{*}CommonPrefixes/{*}Prefix")
        assert keys == sorted(keys) and prefixes == sorted(prefixes)
        self.entries = sorted([(key, False) for key in keys] + [(each, True) for each in prefixes])
        self.is_truncated = self.root.findtext("{*}IsTruncated") == "true"

    def all(self, path):
        return [urllib.parse.unquote_plus(each.text) for each in self.root.iterfind(path)]


def listed(site, bucket, version, prefix, delimiter, after, limit):
    query = {"prefix": prefix, "delimiter": delimiter, "max-keys": limit}
    query.update({"marker": after} if version == 1 else {"list-type": 2, "start-after": after})
    entries = []
    while True:
        page = Page(site, bucket, query)
        assert page.entries or not entries, "the page before was wrongly truncated"
        entries += page.entries
        if not page.is_truncated:
            return entries
        assert len(page.entries) == limit and len(entries) < 1000
        if version == 2:
            query["continuation-token"] = page.root.findtext("{*}NextContinuationToken")
        else:
            query["marker"], = page.all("{*}NextMarker") if delimiter else page.entries[-1][:1]


@pytest.mark.parametrize("seed", [1, 2])
def test_against_the_model(site, bucket, seed):
    rng = random.Random(seed)
    keys = sorted({random_text(rng, 6) for _ in range(70)} | set(FIXED_KEYS))
    rng.shuffle(keys)

    def send(method, key):
        return site.gateway.send(site.key, method, f"/{bucket}/{urllib.parse.quote(key)}")[0]

    assert {send("PUT", key) for key in keys} == {200}
    assert {send("DELETE", keys.pop()) for _ in range(15)} == {204}
    questions = [("", delimiter, "", 7) for delimiter in ("", "/")]
    for _ in range(50):
        prefix = rng.choice(keys)[:rng.randint(0, 3)]
        after = rng.choice(["", rng.choice(keys), rng.choice(keys)[:2],
                            prefix + random_text(rng, 2)])
        questions.append((prefix, rng.choice(["", "/", "/", random_text(rng, 2)]), after,
                          rng.choice([2, 11, 1000])))
    for number, question in enumerate(questions):
        assert listed(site, bucket, 1 + number % 2, *question) == expected(keys, *question[:3]), \
            question


def test_what_an_entry_shows(site, s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="a +%/é", Body=b"data")["ETag"]
    site.cluster.put_bytes(b"by hand", f"/buckets/{bucket}/file")
    site.cluster.ok("mkdir", "-p", f"/buckets/{bucket}/empty/dir")
    site.cluster.ok("ln", "-s", "file", f"/buckets/{bucket}/link")
    first, second = s3.list_objects(Bucket=bucket)["Contents"]
    assert (first["Key"], first["ETag"], first["Size"]) == ("a +%/é", etag, 4)
    assert first["Owner"] == {"ID": str(site.key["uid"]), "DisplayName": "ann"}
    head = s3.head_object(Bucket=bucket, Key="file")
    assert (second["Key"], second["ETag"], second["LastModified"]) == (
        "file", head["ETag"], head["LastModified"])
    assert "Owner" not in s3.list_objects_v2(Bucket=bucket)["Contents"][0]
    assert s3.list_objects_v2(Bucket=bucket, FetchOwner=True)["Contents"] == [first, second]
    assert s3.list_objects_v2(Bucket=bucket, Prefix="a +%")["Prefix"] == "a +%"


def test_limits_and_bad_parameters(site, s3, bucket):
    site.cluster.ok("touch", *(f"/buckets/{bucket}/{number:04}" for number in range(1001)))
    page = Page(site, bucket, {"list-type": 2, "max-keys": 5000})
    assert len(page.entries) == 1000 and page.is_truncated
    page = Page(site, bucket, {"max-keys": 0})
    assert not page.entries and not page.is_truncated
    for wrong in ({"MaxKeys": -1}, {"ContinuationToken": "?"}, {"EncodingType": "hex"},
                  {"StartAfter": "x" * 3000}):
        assert error_of(s3.list_objects_v2, Bucket=bucket, **wrong) == (400, "InvalidArgument")


def test_names_that_are_not_utf8_are_objects_and_hide_no_other(site, s3, bucket):
    keys = {b"a\x80": "a\ufffd~80", "aé".encode(): "aé", b"a\xe9/\xff": "a\ufffd~E9/\ufffd~FF",
            "a\ufffd~80".encode(): "a\ufffd~~80", b"a\xff": "a\ufffd~FF", b"b": "b"}
    top = f"/buckets/{bucket}/"
    site.cluster.ok("mkdir", top + os.fsdecode(b"a\xe9"))
    site.cluster.ok("touch", *(top + os.fsdecode(name) for name in keys))
    keys = list(keys.values())
    for operation, element in (("list_objects", "Contents"), ("list_objects_v2", "Contents"),
                               ("list_object_versions", "Versions")):
        pages = s3.get_paginator(operation).paginate(Bucket=bucket, MaxKeys=1)
        assert [page[element][0]["Key"] for page in itertools.islice(pages, 10)] == keys
    directory, = s3.list_objects(Bucket=bucket, Delimiter="/")["CommonPrefixes"]
    assert s3.list_objects(Bucket=bucket, **directory)["Contents"][0]["Key"] == keys[2]

    s3.put_object(Bucket=bucket, Key=keys[0], Body=b"data")
    s3.copy_object(Bucket=bucket, Key=keys[2], CopySource={"Bucket": bucket, "Key": keys[0]})
    assert [s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys] == [
        b"data", b"", b"data", b"", b"", b""]
    keys.append("\ufffd~C3\ufffd~A9")
    s3.put_object(Bucket=bucket, Key=keys[-1])
    assert [each["Key"] for each in s3.list_objects(Bucket=bucket)["Contents"]] == keys
    s3.delete_object(Bucket=bucket, Key=keys.pop(0))
    objects = [{"Key": key} for key in keys]
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})["Deleted"] == objects
    s3.delete_bucket(Bucket=bucket)
