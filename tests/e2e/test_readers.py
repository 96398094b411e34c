"""gfsctl readers and access agree with what happens, for every way to a file."""

import pytest

from company import code_of, running_company, unique
from daemon import BIN


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        yield made


def said(site, path, user, *options):
    return site.json("readers", "--bin", BIN, *options, path, user)[0]


def home(site):
    top = unique("/home")
    site.ok("mkdir", "-p", f"{top}/ann")
    site.put_bytes(b"pay", f"{top}/ann/pay")
    site.ok("chmod", "-R", "755", top)
    return top


def test_every_name_of_an_object_gives_the_same_answer(site):
    (user, _), bucket, top = site.user(), site.bucket(), home(site)
    site.ok("user", "attach", user, site.add_policy(("Allow", "s3:GetObject", f"{bucket}/d/k")))
    site.owner.put_object(Bucket=bucket, Key="d/k")
    site.ok("ln", "-s", f"/buckets/{bucket}", f"{top}/dir")
    site.ok("ln", "-s", f"/buckets/{bucket}/d/k", f"{top}/soft")
    site.ok("ln", "-s", "/buckets", f"{top}/root")
    site.ok("ln", f"/buckets/{bucket}/d/k", f"{top}/ann/hard")
    site.ok("chmod", "700", f"{top}/ann")
    for path in (f"//buckets//{bucket}/d//k", f"/buckets/./{bucket}/d/../d/k",
                 f"{top}/../buckets/{bucket}/d/k/", f"{top}/dir/d/k", f"{top}/soft",
                 f"{top}/ann/hard"):
        answer = said(site, path, user)
        assert (answer["files"], answer["s3"]) == (False, True), path
    for root in "//buckets/.", f"{top}/root":
        assert said(site, f"{top}/soft", user, "--directory", root)["s3"]
    assert not said(site, f"/buckets/{bucket}/d/../k", user)["s3"]
    site.ok("ln", f"/buckets/{bucket}/k", f"{top}/open")
    assert said(site, f"/buckets/{bucket}/k", user)["files"]
    site.ok("rm", f"{top}/open", f"/buckets/{bucket}/d/k")
    assert not said(site, f"/buckets/{bucket}/k", user)["files"]
    assert not said(site, f"{top}/ann/hard", user)["s3"]


def test_versions_count(site):
    (user, s3), bucket = site.user(), site.bucket()
    site.ok("user", "attach", user,
            site.add_policy(("Allow", "s3:GetObjectVersion", f"{bucket}/k")))
    site.owner.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    at = {"Bucket": bucket, "Key": "k"}
    for version in "null", site.owner.put_object(**at)["VersionId"]:
        assert code_of(s3.get_object, **at, VersionId=version) == "OK"
    files = [one["path"] for one in site.json("find", f"/buckets/{bucket}", "--type", "f")]
    assert [said(site, path, user)["s3"] for path in files] == [True, True]


@pytest.mark.parametrize("change", ["chmod", "move", "replace"])
def test_snapshots_count(site, change):
    (user, _), top = site.user(), home(site)
    site.ok("snapshots", "create", top, 'a "b"')
    site.ok("chmod", "700", f"{top}/ann")
    path = f"{top}/ann/pay"
    if change == "move":
        path = f"/buckets/{site.bucket()}/pay"
        site.ok("mv", f"{top}/ann/pay", path)
    elif change == "replace":
        site.ok("rm", path)
        site.put_bytes(b"more pay", path)
    old = f'{top}/.snapshots/a "b"/ann/pay'
    assert (site.run_as(user, "cat", path).code, site.run_as(user, "cat", old).out) == (1, b"pay")
    answer = said(site, path, user)
    assert answer["files"] and f"the snapshot {top}/.snapshots/a " in answer["files_why"]
    assert said(site, old, user)["files"]
    site.ok("chmod", "700", top)
    assert [said(site, one, user)["files"] for one in (path, old)] == [False, False]


def test_the_reason_is_the_permission_that_has_decided(site):
    (user, _), path = site.user(), f"{home(site)}/ann/pay"
    assert said(site, path, user)["files_why"] == "its mode for others"
    site.ok("setfacl", f"u:{user}:r", path)
    assert said(site, path, user)["files_why"] == "its POSIX ACL"


def test_access_agrees_with_reading(site):
    (user, _), top = site.user(), home(site)
    site.ok("ln", "-s", "ann", f"{top}/dir")
    site.ok("ln", "-s", "ann/pay", f"{top}/soft")
    for change in ("chmod", "644", f"{top}/ann/pay"), ("chmod", "600", f"{top}/ann/pay"), (
            "chmod", "644", f"{top}/ann/pay"), ("user", "disable", user):
        site.ok(*change)
        for name in "ann/pay", "ann//pay", "ann/../ann/./pay", "dir/pay", "soft":
            rights = {one["right"]: one["allowed"]
                      for one in site.json("access", f"{top}/{name}", user)}
            assert rights["read"] == (site.run_as(user, "cat", f"{top}/{name}").code == 0), (
                change, name)


def test_access_knows_what_no_permission_allows(site):
    def allowed(path):
        return [one["right"] for one in site.json("access", path, user) if one["allowed"]]

    (user, _), top = site.user(), home(site)
    site.ok("chown", "-R", user, top)
    site.ok("snapshots", "create", top, "s")
    site.ok("retention", "set", f"{top}/ann/pay", "legal_hold=on")
    assert "remove" not in allowed("/") and "write" in allowed(f"{top}/ann")
    assert "remove" not in allowed(f"{top}/ann")
    for path in "ann/pay", ".snapshots/s/ann/pay":
        assert allowed(f"{top}/{path}") == ["find", "read", "own"]
    site.ok("policy", "set", top, "private_snapshots=on")
    assert allowed(f"{top}/.snapshots/s/ann/pay") == []
    assert site.run_as(user, "access", f"{top}/.snapshots/s/ann/pay").text.count("yes") == 0
