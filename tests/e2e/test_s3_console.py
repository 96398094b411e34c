"""The S3 console in a browser, on a cluster with credentials, over plain HTTP."""

import hashlib
import hmac
import http.server
import json
import re
import threading
import urllib.parse

import pytest

from cluster import MIB, random_bytes
from console_page import HOST, Console
from test_s3_auth import site  # noqa: F401
from test_encryption import new_key
from waiting import wait_until


@pytest.fixture(scope="module")
def browser():
    made = Console()
    yield made
    made.close()


@pytest.fixture(scope="module")
def url(site):  # noqa: F811
    return site.gateway.url.replace("127.0.0.1", HOST)


@pytest.fixture
def page(browser):
    yield browser
    assert browser.faults() == []


@pytest.fixture
def enter(page, site, url, bucket):  # noqa: F811
    """Signs in at a place in the test's bucket."""
    def sign_in(key=site.key, **place):
        page.sign_in(url, key, urllib.parse.urlencode({"bucket": bucket, **place}))
        page.sees("Sign out")
    return sign_in


def contents(s3, bucket):
    return {entry["Key"]: s3.get_object(Bucket=bucket, Key=entry["Key"])["Body"].read()
            for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])}


def put(s3, bucket, objects):
    for key, body in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)


def test_signing_in_and_out(page, site, url, bucket):  # noqa: F811
    page.load(url)
    page.sees("This connection is not encrypted")
    assert page.value("[location.pathname, typeof crypto.subtle]") == ["/_console/", "undefined"]
    page.sign_in(url, {**site.key, "secret_key": "wrong"})
    page.sees("The secret key is wrong")
    page.screenshot("sign-in")
    page.type("Secret key", site.key["secret_key"])
    page.press("Enter")
    page.sees(bucket)
    page.load(url)
    page.sees(bucket)
    kept = page.value("JSON.stringify([sessionStorage, localStorage, document.cookie, location])")
    assert site.key["access_key"] in kept and site.key["secret_key"] not in kept
    page.click("Sign out")
    page.sees("Secret key")
    assert page.value("sessionStorage.length + localStorage.length") == 0

    key = site.add_key("ann")
    page.sign_in(url, key)
    page.sees(bucket)
    site.cluster.ok("s3", "key", "rm", key["access_key"])
    wait_until(lambda: site.gateway.send(key, "GET", "/")[0] == 403, "the key is refused")
    page.click(bucket)
    page.sees("Sign in again")


def test_the_hash_at_every_length_of_padding(page, url):
    page.load(url)
    page.value("""import('./sha256.js').then(({hex, hmac, sha256}) => window.digests =
        Array.from({length: 200}, (_, n) => 'é'.repeat(n % 3) + 'x'.repeat(n))
            .map((text) => hex(sha256(text)) + hex(hmac(text, text))))""")
    texts = [("é" * (n % 3) + "x" * n).encode() for n in range(200)]
    assert page.until("window.digests") == [
        hashlib.sha256(text).hexdigest() + hmac.digest(text, text, "sha256").hex()
        for text in texts]


class Proxy(http.server.BaseHTTPRequestHandler):
    """Serves the gateway below /storage."""

    def forward(self):
        connection = self.server.gateway.connect()
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        connection.request(self.command, self.path.removeprefix("/storage"), body, self.headers)
        response = connection.getresponse()
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            self.send_header(name, value)
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(response.read())
        connection.close()

    do_GET = do_HEAD = do_POST = forward


def test_behind_a_proxy_and_with_a_wrong_clock(page, site, s3, bucket):  # noqa: F811
    put(s3, bucket, {"a b": b"text"})
    late = page.tell("Page.addScriptToEvaluateOnNewDocument",
                     source="{ const now = Date.now; Date.now = () => now() - 3e8; }")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.gateway = site.gateway
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            page.sign_in(f"http://{HOST}:{proxy.server_port}/storage", site.key, f"bucket={bucket}")
            page.click("Share a b")
            link = page.read("Link")
            assert f"/storage/{bucket}/a%20b?" in link
            page.value(f"fetch({json.dumps(link)}).then(async (r) => window.got = await r.text())")
            assert page.until("window.got") == "text"
        finally:
            proxy.shutdown()
            page.tell("Page.removeScriptToEvaluateOnNewDocument", **late)


def test_browsing_and_deleting_a_folder(page, enter, s3, bucket):
    names = [f"{number:03}" for number in range(203)]
    put(s3, bucket, {"top": b"", "logs/": b"", "logs/old/a": b""})
    put(s3, bucket, {f"logs/{name}": b"" for name in names})
    enter()
    page.shows_names("logs/", "top")
    page.click("logs/")
    page.shows_names(*names[:199])
    page.click("Show more")
    page.shows_names(*names[:199], "old/", *names[199:])
    page.type("Name begins with", "20")
    page.shows_names("200", "201", "202")
    page.click(bucket)
    page.click("Select logs/")
    page.click("Delete")
    page.screenshot("delete")
    page.confirm("Delete")
    page.sees("Deleted 205 objects")
    page.shows_names("top")
    assert contents(s3, bucket) == {"top": b""}


def test_the_keyboard_alone_creates_a_folder(page, enter, s3, bucket):
    enter()
    page.sees("Nothing is here yet")
    stops = []
    while "New folder" not in stops and len(stops) < 12:
        page.press("Tab")
        stops.append(page.value("document.activeElement.textContent"))
    page.press("Enter")
    page.press("Escape")
    page.until("document.activeElement.textContent === 'New folder' && "
               "!document.querySelector('[aria-busy]')")
    page.press("Enter")
    page.tell("Input.insertText", text="new")
    page.press("Enter")
    page.until(f"document.activeElement.textContent === '{bucket} / new'")
    assert contents(s3, bucket) == {"new/": b""}


def test_uploads_and_downloads(page, enter, s3, bucket, tmp_path):
    files = {"note é.txt": b"first", "large": random_bytes(33 * MIB), "tree/a/b": b"b",
             "tree/empty": b""}
    for path, data in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_bytes(data)
    (tmp_path / "tree/hollow").mkdir()
    enter(prefix="in/")
    page.sees("Drop files")  # the menu comes before the page that takes them
    page.drop(tmp_path / "tree", tmp_path / "note é.txt", tmp_path / "large")
    page.sees("5 of 5 files")
    page.shows_names("tree/", "large", "note é.txt")
    expected = {f"in/{path}": data for path, data in {**files, "tree/hollow/": b""}.items()}
    assert contents(s3, bucket) == expected
    assert s3.head_object(Bucket=bucket, Key="in/large")["ETag"].endswith('-3"')
    assert s3.head_object(Bucket=bucket, Key="in/note é.txt")["ContentType"] == "text/plain"

    (tmp_path / "note é.txt").write_bytes(b"second")
    page.pick("Upload files", tmp_path / "note é.txt", tmp_path / "large")
    page.sees("Already there: 2 files")
    page.screenshot("upload")
    assert page.download("Download note é.txt", tmp_path / "1") == ("note é.txt", b"first")
    page.click("Replace")
    page.sees("Upload complete")
    assert page.download("Download note é.txt", tmp_path / "2") == ("note é.txt", b"second")
    page.pick("Upload folder", tmp_path / "tree/a")
    page.shows_names("a/", "tree/", "large", "note é.txt")


def test_a_failed_or_cancelled_upload_leaves_nothing(page, enter, site, s3, bucket,  # noqa: F811
                                                     tmp_path):
    (tmp_path / "large").write_bytes(bytes(17 * MIB))
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "quota_bytes=1M")
    enter()
    page.pick("Upload files", tmp_path / "large")
    page.sees("QuotaExceeded")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    site.cluster.ok("policy", "set", f"/buckets/{bucket}", "quota_bytes=1G")
    network = {"offline": False, "latency": 0, "downloadThroughput": -1}
    page.tell("Network.enable")
    page.tell("Network.emulateNetworkConditions", uploadThroughput=100_000, **network)
    try:
        page.click("Try again")
        page.until("document.querySelector('#uploads progress').value > 0")
        assert len(s3.list_multipart_uploads(Bucket=bucket)["Uploads"]) == 1
        page.click("Cancel")
        page.until("document.querySelector('#uploads').hidden")
    finally:
        page.tell("Network.emulateNetworkConditions", uploadThroughput=-1, **network)
        page.tell("Network.disable")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    assert contents(s3, bucket) == {}


ODD_KEYS = ["..", ".", "../up", "a/../b", "a//b", "/first", "100% +plus", "%2F", "q?x=1&y#z",
            "<img src=x onerror=alert(1)>", "\"it's\" &amp; \\", "two\r\nlines\x01", " blank ",
            "\u202egpj.exe", "שלום 😀"]


def test_names_stay_text_and_name_the_right_object(page, enter, s3, bucket):
    objects = {key: key.encode().hex().encode() for key in ODD_KEYS}
    for key, body in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body, ContentType="text/plain")
    enter()
    page.sees("U+202Egpj.exe")
    page.screenshot("names")
    assert page.value("document.querySelectorAll('main img').length") == 0
    for key, body in objects.items():
        *folders, name = key.split("/")
        for folder in folders:
            page.click(folder + "/")
        page.on(f"Share {name}", "(button) => !button.closest('tr').querySelector('a').click()")
        page.until(f"document.querySelector('pre').textContent === '{body.decode()}'")
        page.click(bucket)
    page.sees("U+202Egpj.exe")
    page.click("Select all")
    page.click("Delete")
    page.confirm("Delete")
    page.sees("Nothing is here yet")
    assert contents(s3, bucket) == {}
    page.click("Trash")
    page.sees("Kept until")
    page.click("Select all")
    page.click("Restore selected")
    page.sees(f"Restored {len(objects)} objects")
    assert contents(s3, bucket) == objects


PROBE = """try { document.documentElement.id = 'read ' + sessionStorage.length; }
           catch (error) { document.documentElement.id = error.name; }"""
DOCUMENTS = {
    "text/html": f"<script>{PROBE}</script>",
    "video/mp4, text/html": f"<script>{PROBE}</script>",
    "image/svg+xml": f"<svg xmlns='http://www.w3.org/2000/svg'><script>{PROBE}</script></svg>",
}


@pytest.mark.parametrize("kind", DOCUMENTS)
def test_a_shared_document_runs_outside_the_console(page, enter, s3, bucket, kind):
    s3.put_object(Bucket=bucket, Key="page", Body=DOCUMENTS[kind], ContentType=kind)
    enter()
    page.click("page")
    page.sees("Preview")
    assert page.value("document.documentElement.id") == ""
    page.click("Share")
    link = page.read("Link")
    page.screenshot("share")
    page.load(link)
    assert page.value("[document.documentElement.id, origin]") == ["SecurityError", "null"]


def test_restoring_versions(page, enter, s3, bucket):
    enter(view="settings")
    page.click("Enable versioning")
    page.sees("Suspend versioning")
    for body in (b"one", b"two"):
        put(s3, bucket, {"a+b c": body, "a+b c2": b""})
    s3.delete_object(Bucket=bucket, Key="a+b c")
    page.click("Objects")
    page.shows_names("a+b c2")
    page.click("Show deleted")
    page.click("a+b c")
    page.sees("No object has this key now")
    page.click("Restore")
    page.sees("Properties")
    page.sees("delete marker")
    page.screenshot("versions")
    assert contents(s3, bucket)["a+b c"] == b"two"
    page.value("document.querySelector('tbody tr:last-child button:last-child').click()")
    page.confirm("Delete")
    page.until("document.querySelectorAll('tbody tr').length === 3")

    page.click("Settings")
    page.click("Delete bucket")
    page.type(f"Type {bucket} to confirm", bucket)
    page.click("Delete")
    page.sees("BucketNotEmpty")
    page.click("Delete all its objects and versions first")
    page.confirm("Delete")
    assert bucket not in [each["Name"] for each in s3.list_buckets()["Buckets"]]


def test_what_is_public_is_marked_and_restoring_publishes_nothing(page, enter, site,  # noqa: F811
                                                                  s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for body in (b"one", b"two"):
        s3.put_object(Bucket=bucket, Key="hidden", Body=body, ACL="private")
    put(s3, bucket, {"open": b""})
    enter(view="settings")
    page.sees("This bucket is public")
    page.click("Objects")
    page.click("open")
    page.sees("Anybody can read it")
    page.click(bucket)
    page.click("hidden")
    page.click("Restore")
    page.sees("is now the current one")
    assert contents(s3, bucket)["hidden"] == b"one"
    assert site.gateway.send(None, "GET", f"/{bucket}/hidden")[0] == 403


def test_a_restored_version_stays_encrypted(page, enter, site, s3, bucket, tmp_path):  # noqa: F811
    data_key = new_key(str(tmp_path / "data.key"))
    for host in "ab":
        site.cluster.add_server("--data-key", data_key, "--host", host)
    site.cluster.wait_servers_up(len(site.cluster.servers))
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="key", Body=b"one", ServerSideEncryption="AES256")
    put(s3, bucket, {"key": b"two"})
    enter()
    page.click("key")
    page.click("Restore")
    page.sees("is now the current one")
    assert s3.head_object(Bucket=bucket, Key="key")["ServerSideEncryption"] == "AES256"


def test_an_object_with_a_customer_key_can_be_deleted(page, enter, s3, bucket):
    s3.put_object(Bucket=bucket, Key="sealed", SSECustomerAlgorithm="AES256",
                  SSECustomerKey="k" * 32)
    enter()
    page.click("sealed")
    page.sees("encrypted with a customer's key")
    page.click("Delete")
    page.confirm("Delete")
    page.sees("Nothing is here yet")


def test_restoring_a_replaced_object_keeps_both(page, enter, s3, bucket):
    for body in (b"old", b"new"):
        put(s3, bucket, {"docs/plan.txt": body})
    enter(view="trash")
    page.sees("Kept until")
    page.screenshot("trash")
    page.click("Restore docs/plan.txt")
    page.confirm("Restore")
    assert contents(s3, bucket) == {"docs/plan.txt": b"new", "docs/plan (restored).txt": b"old"}


def test_lifecycle_rules_and_the_policy(page, enter, site, s3, bucket):  # noqa: F811
    theirs = {"ID": "a<b", "Status": "Enabled", "Expiration": {"Days": 9}, "Filter": {
        "And": {"Prefix": "x&", "Tags": [{"Key": "k", "Value": "v"}]}}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [theirs]})
    put(s3, bucket, {"open": b"text"})
    enter(view="settings")
    page.click("Add rule")
    page.type("Name", "logs")
    page.type("Prefix", "logs/")
    page.click("Add")
    page.sees("A Rule needs an action")
    page.type("Days until objects are deleted", "30")
    page.screenshot("rule")
    page.confirm("Add")
    page.sees("delete objects after 30 days")
    page.click("Disable")
    page.sees("disabled")
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [
        {**theirs, "Status": "Disabled"},
        {"ID": "logs", "Status": "Enabled", "Expiration": {"Days": 30},
         "Filter": {"Prefix": "logs/"}}]
    page.screenshot("settings")

    page.type("Policy in JSON", "{}")
    page.click("Save policy")
    page.sees("MalformedPolicy")
    page.click("Example: public downloads")
    page.click("Save policy")
    page.sees("This bucket is public")
    page.screenshot("policy")
    assert site.gateway.send(None, "GET", f"/{bucket}/open")[0] == 200
    page.type("Policy in JSON", " ")
    page.click("Save policy")
    page.sees("The policy is removed")
    assert site.gateway.send(None, "GET", f"/{bucket}/open")[0] == 403


def test_object_lock(page, site, s3, url):  # noqa: F811
    page.sign_in(url, site.key)
    page.click("Create bucket")
    page.type("Name", "locked")
    page.click("Enable object lock (cannot be undone)")
    page.confirm("Create")
    page.click("Settings")
    page.click("Change default retention")
    page.choose("Default retention of new versions", "GOVERNANCE")
    page.type("Period", "2")
    page.confirm("Save")
    page.sees("retained for 2 days in governance mode")
    put(s3, "locked", {"a": b"text"})
    page.click("Objects")
    page.click("a")
    page.click("Set legal hold")
    page.sees("Remove legal hold")
    page.click("Set retention")
    page.choose("Retain through", "2099-01-31")
    page.confirm("Save")
    page.sees("2099")
    page.screenshot("lock")
    head = s3.head_object(Bucket="locked", Key="a")
    assert head["ObjectLockLegalHoldStatus"] == "ON"
    assert head["ObjectLockRetainUntilDate"].isoformat() == "2099-01-31T23:59:59+00:00"
    page.click("Settings")
    page.click("Delete bucket")
    page.type("Type locked to confirm", "locked")
    page.click("Delete all its objects and versions first")
    page.click("Delete")
    page.sees("0 deleted, 1 refused")


def test_an_administrator_manages_keys_and_quotas(page, enter, site, s3, url,  # noqa: F811
                                                  bucket):
    put(s3, bucket, {"shared/a": b"text", "other": b""})
    admin = site.add_key("carol", "--uid", "1002", "--gids", "1002", "--admin")
    enter(admin, view="settings")
    page.click("Change quota")
    page.type("Size", "1.5")
    page.confirm("Save")
    page.sees("4 B of 1.5 GiB")
    page.screenshot("quota")
    page.click("Access keys")
    page.click("Create key")
    page.type("User", "ann")
    page.choose("Access", "read-only")
    page.type("Only this bucket", bucket)
    page.type("Only this prefix", "shared/")
    page.screenshot("new-key")
    page.click("Create")
    key = {"access_key": page.read("Access key"), "secret_key": page.read("Secret key")}
    page.screenshot("secret")
    page.confirm("Done")
    page.sees(f"Read only in {bucket}/shared/")
    page.screenshot("keys")
    assert key["secret_key"] not in page.value("document.body.innerHTML")

    page.sign_in(url, key)
    page.click(f"{bucket}/shared/")
    page.shows_names("a")
    assert "Access keys" not in page.text()
    page.click("Select a")
    page.click("Delete")
    page.click("Delete")
    page.sees("AccessDenied")

    page.sign_in(url, admin, "view=keys")
    page.click(f"Delete the key {key['access_key']}")
    page.confirm("Delete")
    assert key["access_key"] not in site.cluster.ok("s3", "key", "ls").text


def test_a_temporary_key_that_cannot_list_buckets(page, site, s3, url, bucket):  # noqa: F811
    put(s3, bucket, {"d/a": b"text"})
    policy = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:*",
                                       "Resource": f"arn:aws:s3:::{bucket}*"}})
    form = urllib.parse.urlencode({"Action": "AssumeRole", "Policy": policy}).encode()
    reply = site.gateway.send(site.key, "POST", "/", form, {
        "content-type": "application/x-www-form-urlencoded",
        "x-amz-content-sha256": hashlib.sha256(form).hexdigest()})[2].decode()
    given = dict(re.findall(r"<(\w+)>([^<]+)</", reply))
    page.sign_in(url, {"access_key": given["AccessKeyId"], "secret_key": given["SecretAccessKey"],
                       "token": given["SessionToken"]})
    page.sees("This key cannot list buckets")
    page.screenshot("by-name")
    page.type("Open a bucket by name", f"{bucket}/d")
    page.press("Enter")
    page.click("Share a")
    link = page.read("Link").removeprefix(url)
    assert site.gateway.send(None, "GET", link, headers={"host": url[7:]})[2] == b"text"


def test_another_user_is_refused_on_every_page(page, enter, site, s3, bucket):  # noqa: F811
    put(s3, bucket, {"private": b"text"})
    enter(site.add_key("bob", "--uid", "1001", "--gids", "1001"))
    for tab in ("Objects", "Trash", "Settings"):
        page.click(tab)
        page.until(f"document.querySelector('.tabs [aria-current]').textContent === '{tab}'")
        page.sees("AccessDenied")
        assert "private" not in page.text()


def test_it_fits_on_a_phone_in_the_dark(page, enter, s3, bucket):
    put(s3, bucket, {"a" * 90: b"text", "folder/b": b""})
    page.tell("Emulation.setEmulatedMedia",
              features=[{"name": "prefers-color-scheme", "value": "dark"}])
    size = {"height": 760, "deviceScaleFactor": 1, "mobile": False}
    page.tell("Emulation.setDeviceMetricsOverride", width=380, **size)
    try:
        enter()
        for label, text in (("Settings", "Lifecycle rules"), ("Objects", "2 items"),
                            ("a" * 90, "Properties")):
            page.click(label)
            page.sees(text)
            page.screenshot(f"phone-{text.split()[-1]}")
            assert page.value("document.documentElement.scrollWidth") <= 380
        assert page.value("getComputedStyle(document.body).backgroundColor") == "rgb(20, 24, 30)"
    finally:
        page.tell("Emulation.setDeviceMetricsOverride", width=1100, **size)
        page.tell("Emulation.setEmulatedMedia", features=[])
