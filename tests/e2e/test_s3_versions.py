"""Versioned buckets of gfs-s3."""

import concurrent.futures
import random

import pytest

from gateways import error_of
from versions import history as versions_of, set_versioning

KEYS = ["a", "a\x01", "a\x01\x01b", "a-b", "a/", "a/b", "a/c/d", "z" * 1024]


@pytest.fixture
def versioned(s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    return bucket


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def pages(s3, bucket, **options):
    markers = {}
    while True:
        page = s3.list_object_versions(Bucket=bucket, **markers, **options)
        yield page
        if not page["IsTruncated"]:
            return
        markers = {"KeyMarker": page["NextKeyMarker"],
                   "VersionIdMarker": page.get("NextVersionIdMarker", "")}


def listed(s3, bucket, **options):
    """The versions and the delete markers, each as (key, id, is latest), and the prefixes."""
    versions, markers, prefixes = [], [], []
    for page in pages(s3, bucket, **options):
        for name, found in ("Versions", versions), ("DeleteMarkers", markers):
            found += [(each["Key"], each["VersionId"], each["IsLatest"])
                      for each in page.get(name, [])]
        prefixes += [each["Prefix"] for each in page.get("CommonPrefixes", [])]
    return versions, markers, prefixes


class Model:
    """For each key a list of (id, body), newest first. A delete marker has no body."""

    def __init__(self):
        self.keys = {key: [] for key in KEYS}

    def remove(self, key, version):
        self.keys[key] = [each for each in self.keys[key] if each[0] != version]

    def add(self, key, version, body):
        self.remove(key, version)
        self.keys[key].insert(0, (version, body))

    def listed(self, Prefix, Delimiter):
        versions, markers, prefixes = [], [], []
        for key in sorted(key for key in KEYS if self.keys[key] and key.startswith(Prefix)):
            if Delimiter and Delimiter in key[len(Prefix):]:
                prefixes.append(key[:key.index(Delimiter, len(Prefix)) + len(Delimiter)])
                continue
            for index, (version, body) in enumerate(self.keys[key]):
                (markers if body is None else versions).append((key, version, index == 0))
        return versions, markers, sorted(set(prefixes))


def check_key(s3, bucket, key, history):
    if history and history[0][1] is not None:
        assert read(s3, bucket, key) == history[0][1]
    else:
        assert error_of(s3.get_object, Bucket=bucket, Key=key)[0] == 404


def test_random_requests_agree_with_a_model(s3, bucket):
    rng = random.Random(1)
    model = Model()
    for step in range(90):
        if step >= 10 and step % 20 == 10:
            set_versioning(s3, bucket, "Enabled" if step % 40 == 10 else "Suspended")
        key = rng.choice(KEYS[:2] if rng.random() < 0.4 else KEYS)
        history = model.keys[key]
        choice = rng.random()
        if choice < 0.5:
            body = str(step).encode()
            put = s3.put_object(Bucket=bucket, Key=key, Body=body)
            model.add(key, put.get("VersionId", "null"), body)
        elif choice < 0.7 or not history:
            deleted = s3.delete_object(Bucket=bucket, Key=key)
            assert deleted.get("DeleteMarker", False) == (step >= 10)
            if step >= 10:
                model.add(key, deleted["VersionId"], None)
            else:
                model.remove(key, "null")
        else:
            version, body = history[0] if rng.random() < 0.6 else rng.choice(history)
            if body is not None:
                assert read(s3, bucket, key, VersionId=version) == body
            deleted = s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
            assert deleted.get("DeleteMarker", False) == (body is None)
            model.remove(key, version)
        check_key(s3, bucket, key, model.keys[key])
        if step % 9 == 8:
            query = {"Prefix": rng.choice(["", "", "a", "a/", "a\x01"]),
                     "Delimiter": rng.choice(["", "", "/", "b", "\x01"])}
            assert listed(s3, bucket, MaxKeys=rng.choice([1, 3, 1000]),
                          **query) == model.listed(**query)
    assert listed(s3, bucket, MaxKeys=2) == model.listed("", "")


def test_a_delete_marker_hides_the_file_and_can_be_undone(site, s3, versioned):
    at = {"Bucket": versioned, "Key": "dir/k"}
    old = s3.put_object(Body=b"old", Metadata={"m": "1"}, **at)["VersionId"]
    s3.put_object(Body=b"new", **at)
    marker = s3.delete_object(**at)["VersionId"]
    assert not site.cluster.exists(f"/buckets/{versioned}/dir")
    status, headers, _ = site.gateway.send(site.key, "HEAD", f"/{versioned}/dir/k")
    assert (status, headers["x-amz-delete-marker"]) == (404, "true")
    assert error_of(s3.get_object, VersionId=marker, **at) == (405, "MethodNotAllowed")
    assert error_of(s3.get_object, VersionId="null", **at) == (404, "NoSuchVersion")
    assert error_of(s3.get_object, VersionId="../k", **at) == (400, "InvalidArgument")
    assert error_of(s3.delete_bucket, Bucket=versioned) == (409, "BucketNotEmpty")

    site.cluster.ok("trash", "purge", f"/buckets/{versioned}")
    s3.delete_object(VersionId=marker, **at)
    assert site.cluster.get_bytes(f"/buckets/{versioned}/dir/k") == b"new"
    tags = [{"Key": "t", "Value": "1"}]
    s3.put_object_tagging(VersionId=old, Tagging={"TagSet": tags}, **at)
    assert s3.get_object_tagging(**at)["TagSet"] == []
    copied = s3.copy_object(CopySource={"VersionId": old, **at}, **at)
    assert copied["CopySourceVersionId"] == old != copied["VersionId"]
    got = s3.get_object(**at)
    assert (got["Body"].read(), got["Metadata"], got["TagCount"]) == (b"old", {"m": "1"}, 1)
    copy, original = (site.cluster.json("stat", f"/buckets/{versioned}/{name}")["chunks"][0]
                      for name in ("dir/k", f".s3/versions/dir/k\x01\x01{old}"))
    assert copy["handle"] == original["handle"]


def test_anonymous_requests_cannot_delete_versions(site, s3, versioned):
    at = {"Bucket": versioned, "Key": "k"}
    old, new = (s3.put_object(Body=body, **at)["VersionId"] for body in (b"old", b"new"))
    s3.put_bucket_acl(Bucket=versioned, ACL="public-read-write")
    anybody = site.gateway.client(None)
    assert error_of(anybody.delete_object, VersionId=new, **at)[0] == 403
    done = anybody.delete_objects(Bucket=versioned,
                                  Delete={"Objects": [{"Key": "k", "VersionId": old}]})
    assert done["Errors"][0]["Code"] == "AccessDenied"
    assert len(listed(s3, versioned)[0]) == 2


def test_versions_are_kept_below_a_directory_with_a_quota(site, s3, versioned):
    s3.put_object(Bucket=versioned, Key="limited/k", Body=b"old")
    site.cluster.ok("policy", "set", f"/buckets/{versioned}/limited", "quota_bytes=1G")
    s3.put_object(Bucket=versioned, Key="limited/k", Body=b"new")
    s3.delete_object(Bucket=versioned, Key="limited/k")
    assert [body for _, body in versions_of(s3, versioned, "limited/k")] == [None, b"new", b"old"]


def test_an_object_stays_if_its_version_cannot_be_kept(site, s3, versioned):
    version = s3.put_object(Bucket=versioned, Key="dir/k", Body=b"old")["VersionId"]
    site.cluster.ok("policy", "set", f"/buckets/{versioned}", "quota_files=5")
    assert error_of(s3.put_object, Bucket=versioned, Key="dir/k") == (403, "QuotaExceeded")
    assert listed(s3, versioned) == ([("dir/k", version, True)], [], [])
    assert read(s3, versioned, "dir/k") == b"old"
    assert site.cluster.ok("ls", f"/buckets/{versioned}/.s3/versions").out == b""


def test_a_bucket_at_its_quota_of_files_can_be_emptied(site, s3, versioned):
    s3.put_object(Bucket=versioned, Key="dir/k", Body=b"old")
    site.cluster.ok("mkdir", f"/buckets/{versioned}/other")
    for key in "other/by-s3", "other/by-gfsctl":
        site.cluster.put_bytes(b"old", f"/buckets/{versioned}/{key}")
    site.cluster.ok("policy", "set", "--force", f"/buckets/{versioned}", "quota_files=2")
    site.cluster.ok("rm", f"/buckets/{versioned}/other/by-gfsctl")
    s3.delete_object(Bucket=versioned, Key="other/by-s3")
    marker = s3.delete_object(Bucket=versioned, Key="dir/k")["VersionId"]
    for key in "dir/k", "other/by-s3", "other/by-gfsctl":
        assert [body for _, body in versions_of(s3, versioned, key)] == [None, b"old"]
    for key in "dir/k", "missing":  # these markers would hide nothing
        assert error_of(s3.delete_object, Bucket=versioned, Key=key) == (403, "QuotaExceeded")
    s3.delete_object(Bucket=versioned, Key="dir/k", VersionId=marker)
    assert read(s3, versioned, "dir/k") == b"old"


def test_changes_by_other_means(site, s3, versioned):
    path = f"/buckets/{versioned}/k"
    site.cluster.put_bytes(b"file", path)
    first = s3.head_object(Bucket=versioned, Key="k")["VersionId"]
    second = s3.put_object(Bucket=versioned, Key="k", Body=b"second")["VersionId"]
    third = s3.put_object(Bucket=versioned, Key="k", Body=b"third")["VersionId"]
    site.cluster.ok("rm", path)
    assert listed(s3, versioned)[0] == [("k", each, False) for each in (third, second, first)]
    assert read(s3, versioned, "k", VersionId=first) == b"file"
    s3.delete_object(Bucket=versioned, Key="k", VersionId=first)
    assert not site.cluster.exists(path)


def test_a_version_that_a_crash_left_with_two_names_counts_once(site, s3, versioned):
    at = {"Bucket": versioned, "Key": "k"}
    old, new = (s3.put_object(Body=body, **at)["VersionId"] for body in (b"old", b"new"))
    top = f"/buckets/{versioned}"
    site.cluster.ok("ln", f"{top}/k", f"{top}/.s3/versions/k\x01\x01{new}")
    assert listed(s3, versioned, MaxKeys=1)[0] == [("k", new, True), ("k", old, False)]
    s3.delete_object(VersionId=new, **at)
    assert listed(s3, versioned)[0] == [("k", old, True)] and read(s3, versioned, "k") == b"old"


@pytest.mark.parametrize("before", [None, "Suspended"])
@pytest.mark.parametrize("change", ["put_object", "delete_object", "delete_objects"])
def test_a_gateway_with_an_outdated_setting_loses_no_version(site, s3, bucket, before, change):
    """Unlike PutBucketVersioning, gfsctl does not wait for the gateway's cache to expire."""
    def set_status(status):
        site.cluster.ok("setfattr", "-n", "system.s3.versioning", "-v", status,
                        f"/buckets/{bucket}")

    if before:
        set_status(before)
    s3.put_object(Bucket=bucket, Key="a", Body=b"old")
    set_status("Enabled")
    what = {"Delete": {"Objects": [{"Key": "a"}]}} if change == "delete_objects" else {"Key": "a"}
    assert "Errors" not in getattr(s3, change)(Bucket=bucket, **what)
    listing = s3.list_object_versions(Bucket=bucket)
    entries = listing.get("Versions", []) + listing.get("DeleteMarkers", [])
    assert sorted((each["VersionId"] == "null", each["IsLatest"]) for each in entries) == [
        (False, True), (True, False)]


def test_a_page_may_end_with_a_restored_version(site, s3, versioned, folder):
    def put():
        return s3.put_object(Bucket=versioned, Key="k", Body=b"x")["VersionId"]

    url, ids = f"gfs:/buckets/{versioned}", [put(), put()]
    site.cluster.ok("mirror", "--archive", url, f"{folder}/archive")
    ids += [put(), put()]
    site.cluster.ok("mirror", "--archive", "--force", f"{folder}/archive", url)
    for count in 1, 2, 3, 4:
        assert listed(s3, versioned, MaxKeys=count)[0] == [
            ("k", ids[number], number == 1) for number in (1, 3, 2, 0)]


def test_deleting_each_page_empties_the_bucket(s3, versioned):
    for key in "aaaaabbb":
        s3.put_object(Bucket=versioned, Key=key)
    s3.delete_object(Bucket=versioned, Key="b")
    for page in pages(s3, versioned, MaxKeys=2):
        found = page.get("Versions", []) + page.get("DeleteMarkers", [])
        s3.delete_objects(Bucket=versioned, Delete={
            "Objects": [{"Key": each["Key"], "VersionId": each["VersionId"]} for each in found]})
    s3.delete_bucket(Bucket=versioned)


def test_concurrent_requests_on_two_gateways_lose_no_version(site, s3, versioned):
    clients = [s3, site.add_gateway().client(site.key)]
    at = {"Bucket": versioned, "Key": "k"}

    def work(number):
        rng = random.Random(number)
        client = clients[number % 2]
        kept = []
        for _ in range(8):
            choice = rng.random()
            if choice < 0.4 and kept:
                client.delete_object(VersionId=kept.pop(), **at)
            else:
                kept.append((client.put_object if choice < 0.8 else client.delete_object)(
                    **at)["VersionId"])
        return kept

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        kept = sorted(sum(pool.map(work, range(8)), []))
    versions, markers, _ = listed(s3, versioned)
    assert sorted(each[1] for each in versions + markers) == kept
    assert [each[1] for each in versions + markers if each[2]] == kept[:1]  # newer ids sort first


def test_undeleting_an_emptied_bucket_restores_the_newest_versions(site, s3, versioned):
    for key, body in ("k", b"old"), ("k", b"new"), ("deleted", b"gone"):
        s3.put_object(Bucket=versioned, Key=key, Body=body)
    s3.delete_object(Bucket=versioned, Key="deleted")
    before = versions_of(s3, versioned, "k")
    newest_first = [{"Key": key, "VersionId": version} for key in ("deleted", "k")
                    for version, _ in versions_of(s3, versioned, key)]
    deleted = s3.delete_objects(Bucket=versioned, Delete={"Objects": newest_first})["Deleted"]
    assert [one["VersionId"] for one in deleted] == [one["VersionId"] for one in newest_first]
    s3.delete_bucket(Bucket=versioned)
    site.cluster.ok("undelete", "-r", f"/buckets/{versioned}")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=versioned)["Contents"]] == ["k"]
    assert read(s3, versioned, "k") == b"new" and versions_of(s3, versioned, "k") == before


def test_versions_are_listed_with_milliseconds(s3, versioned):
    """rclone names a version after its time, and skips those with the same name."""
    for _ in range(5):
        s3.put_object(Bucket=versioned, Key="k")
    times = [one["LastModified"] for one in s3.list_object_versions(Bucket=versioned)["Versions"]]
    assert any(time.microsecond for time in times) and times == sorted(times, reverse=True)
    assert s3.head_object(Bucket=versioned, Key="k")["LastModified"] == times[0].replace(
        microsecond=0)
