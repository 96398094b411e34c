"""The console's pages for teams, and its tags, sorting and downloads of folders."""

import io
import json
import zipfile

import jwt
import pytest

from company import LoginProvider, running_company
from test_s3_console import browser, page  # noqa: F401
from waiting import wait_until

FIRST_NAME = "document.querySelector('tbody bdi')?.textContent"


@pytest.fixture(scope="module")
def site():
    with running_company() as made:
        yield made


def test_an_administrator_builds_a_team(page, site):  # noqa: F811
    url, bucket = site.gateway.url, site.bucket()
    page.sign_in(url, site.json("s3", "key", "add", "owner", "--admin"), "view=user")
    page.sees("--directory /")
    page.sign_in(url, site.json("s3", "key", "add", "owner", "--admin", "--directory", "/"))
    page.sees("4 B")
    page.screenshot("bucket-sizes")
    for tab, kind, name in ("Policies", "policy", "get"), ("Groups", "group", "staff"), (
            "Users", "user", "ann"):
        page.click(tab)
        page.click(f"Create {kind}")
        page.type("Name", name)
        if kind == "policy":
            page.type("Policy in JSON", json.dumps({"Statement": [
                {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}))
        page.confirm("Save")
        if kind != "policy":
            page.click(f"Add a {'policy' if kind == 'group' else 'group'} to {name}")
            page.confirm("Add")
        page.screenshot(tab.lower())
    page.click("Access keys")
    page.click("Create key")
    page.type("User", "ann")
    page.type("What it is for", "<b>laptop")
    page.choose("Expires", "2099-01-01")
    page.click("Create")
    key = {"secret_key": page.read("Secret key"), "access_key": page.read("Access key")}
    page.confirm("Done")
    page.sees("<b>laptop")
    page.sees("2099")
    site.gateway.client(key).get_object(Bucket=bucket, Key="k")
    page.click("Users")
    page.click("Disable")
    page.confirm("Disable")
    assert "disabled" in site.ok("user", "ls", "ann").text


def test_a_client_secret_and_signing_out_at_the_provider(page, site):  # noqa: F811
    with LoginProvider("Zoë", "s3cret") as provider:
        site.ok("oidc", "add", "corp", provider.url, "--client-id", "gfs",
                "--client-secret-file", "-", stdin=b"s3cret")
        page.sign_in(site.gateway.url, site.owner_key)
        page.click("Sign out")
        page.click("Sign in with corp")
        page.sees("Sign out")
        assert provider.logouts == []
        page.load(f"{site.gateway.url}/_console/")
        page.click("Sign out")
        wait_until(lambda: provider.logouts, "the provider ends its session")
        hint = jwt.decode(provider.logouts[0]["id_token_hint"], provider.key.public_key(),
                          ["RS256"], audience="gfs")
        assert (hint["sub"], provider.logouts[0]["client_id"]) == ("id-Zoë", "gfs")
        page.load(f"{site.gateway.url}/_console/")
        page.sees("Sign in with corp")
        site.ok("oidc", "rm", "corp")
    admin = site.json("s3", "key", "add", "owner", "--admin", "--directory", "/")
    page.sign_in(site.gateway.url, admin, "view=user")
    page.sees("Zoë")


def test_sorting_paging_tags_and_zip_files(page, site, tmp_path):  # noqa: F811
    bucket, s3 = site.bucket(), site.owner
    objects = {"d/é.txt": b"text", "d/sub/b": bytes(range(256)) * 20000, "d/../up": b""}
    for key, body in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    site.ok("mkdir", f"/buckets/{bucket}/many")
    site.ok("touch", *(f"/buckets/{bucket}/many/{number:04}" for number in range(1100)))
    site.ok("truncate", 9, f"/buckets/{bucket}/many/1050")
    page.sign_in(site.gateway.url, site.owner_key, f"bucket={bucket}")
    page.click("Download d/")
    page.sees("3 objects")
    name, data = page.download("Download", tmp_path / "zip")
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        assert (name, {one: archive.read(one) for one in archive.namelist()}) == (
            "d.zip", {key.replace("..", "%2E2E"): body for key, body in objects.items()})
    page.click("many/")
    page.click("All pages")
    page.choose("Page", "6")
    page.until(f"{FIRST_NAME} === '1000'")
    page.click("Size")
    page.click("Size")
    page.until(f"{FIRST_NAME} === '1050'")
    page.screenshot("sorted")
    page.click(bucket)
    page.click("k")
    page.click("Add tag")
    page.type("Key", "team")
    page.type("Value", "red")
    page.confirm("Save")
    page.screenshot("tags")
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [
        {"Key": "team", "Value": "red"}]


def test_show_deleted_stays_on_in_a_deleted_folder(page, site):  # noqa: F811
    bucket = site.bucket()
    site.owner.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    site.owner.put_object(Bucket=bucket, Key="gone/file")
    site.owner.delete_object(Bucket=bucket, Key="gone/file")
    page.sign_in(site.gateway.url, site.owner_key, f"bucket={bucket}")
    page.click("Show deleted")
    page.click("gone/")
    page.shows_names("file")
