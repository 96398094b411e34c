"""What releases with metadata format 4 add to the recording (kept.py), as teams.tar.xz.

It has the state directories of two clusters from `gfsctl init`. The first has accounts, a provider,
events, a webhook with a backlog, buckets with access rules, and a directory whose standby is in the
second. An incremental archive of the first lies beside them.
"""

import contextlib
import fcntl
import json
import types
from pathlib import Path

import jwt
from cryptography.hazmat.primitives import serialization

from company import Signer, code_of, web_identity
from daemon import FIXED_ADDRESSES_LOCK
from gateways import Gateway
from kept_secure import TEN_YEARS_S, Machines, begin
from waiting import wait_until

# These addresses are stored, so the tests take turns with them.
IPS = {"primary": "127.71.70.21", "standby": "127.71.70.22", "empty": "127.71.70.23"}
S3_ADDR = IPS["primary"] + ":7490"
HOOK = ("127.71.70.24", 7480)
HOOK_TOKEN = "kept-token"
ISSUER = "https://login.invalid"  # never called, because its keys are fixed
ARCHIVE = ("mirror", "--archive", "--delete", "--incremental", "--passphrase-file", "passphrase",
           "gfs:/", "archive")
SSE_C = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
# Who may read which object, and by which stored rule.
READS = {("eve", "team/open"): "OK",  # the named policy of her group
         ("eve", "team/denied"): "AccessDenied",  # the bucket's Deny by tag
         ("eve", "acl/private"): "AccessDenied",
         ("eve", "acl/granted"): "OK",  # the object's ACL
         ("bob", "team/open"): "AccessDenied",  # he has left the group
         ("bob", "shared/file"): "OK",  # gfsctl s3 share
         ("bob", "unshared/file"): "AccessDenied",  # the same mode without it
         ("joe", "acl/private"): "OK",  # his own named policy
         ("old", "shared/file"): "InvalidAccessKeyId"}  # disabled


def start(folder, stack, name):
    """A cluster of one machine, which is new if the folder has no such directory."""
    machine = Machines(folder)
    state = Path(folder, name)
    if not state.exists():
        state.mkdir()
        (state / "master.conf").write_text(f"credential_lifetime_s = {TEN_YEARS_S}\ngoal = 1\n"
                                           "replication_interval_ms = 200\n")
    machine.env["HOME"] = str(Path(folder, "home", name))
    Path(machine.env["HOME"]).mkdir(parents=True, exist_ok=True)
    s3 = ["--s3", S3_ADDR] if name == "primary" else []
    banner = begin(machine, stack, name, "init", "--listen", IPS[name], "--masters", "1", *s3)
    machine.env["GFS_CREDENTIAL"] = banner["credential"]
    return machine


@contextlib.contextmanager
def running(folder, *names):
    with open(FIXED_ADDRESSES_LOCK) as turn, contextlib.ExitStack() as stack:
        fcntl.flock(turn, fcntl.LOCK_EX)
        yield [start(folder, stack, name) for name in names]


def client(key, **options):
    return Gateway.client(types.SimpleNamespace(url=f"http://{S3_ADDR}"), key, **options)


def sign_in(folder, subject, name):
    """The keys of a person, whose token has the group `Editors`."""
    signer = Signer(ISSUER)
    claims = signer.claims(name, sub=subject, groups=["Editors"])
    token = jwt.encode(claims, Path(folder, "provider.key").read_text(), "RS256", {"kid": "kept"})
    return web_identity(client(None, service="sts"), token)


def read(key, path):
    bucket, name = path.split("/")
    return code_of(client(key).get_object, Bucket=bucket, Key=name)


def fill_accounts(machine):
    """Returns each user's S3 key."""
    def add_policy(name, resource):
        machine.ok("s3", "policy", "add", name, "-", stdin=json.dumps({"Statement": {
            "Effect": "Allow", "Action": "s3:GetObject",
            "Resource": f"arn:aws:s3:::{resource}"}}).encode())

    keys = {}
    for user in ("ann", "eve", "bob", "joe", "old"):
        machine.ok("user", "add", user)
        keys[user] = machine.json("s3", "key", "add", user, "--name", f"laptop of {user}",
                                  "--expires", "3650d")
    add_policy("read-team", "team/*")
    add_policy("read-acl", "acl/*")
    machine.ok("group", "add", "editors", "--claim", "Editors")
    machine.ok("group", "attach", "editors", "read-team")
    machine.ok("group", "join", "editors", "eve", "bob")
    machine.ok("group", "leave", "editors", "bob")
    machine.ok("group", "add", "removed")
    machine.ok("group", "rm", "removed")
    machine.ok("user", "attach", "joe", "read-acl")
    machine.ok("user", "disable", "old")

    signer = Signer(ISSUER)
    signer.kid = "kept"
    (machine.folder / "provider.key").write_bytes(signer.key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption()))
    (machine.folder / "jwks.json").write_text(json.dumps(signer.keys()))
    machine.ok("oidc", "add", "corp", ISSUER, "--client-id", "gfs", "--keys-file", "jwks.json",
               "--required-group", "Editors", "--admin-group", "Operators", "--for", "2h")
    sign_in(machine.folder, "first", "pat")
    return keys


def fill_buckets(machine, s3):
    for bucket in ("team", "acl", "shared", "unshared", "notified"):
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket="team", Key="open", Body=b"open")
    s3.put_object(Bucket="team", Key="denied", Body=b"denied", Tagging="secret=yes")
    s3.put_object(Bucket="team", Key="encrypted", Body=b"encrypted", **SSE_C)
    s3.put_bucket_policy(Bucket="team", Policy=json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::team/*",
        "Condition": {"StringEquals": {"s3:ExistingObjectTag/secret": "yes"}}}}))
    s3.put_bucket_ownership_controls(Bucket="team", OwnershipControls={
        "Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]})
    s3.put_public_access_block(Bucket="team",
                               PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    s3.put_object(Bucket="acl", Key="private", Body=b"private")
    s3.put_object(Bucket="acl", Key="granted", Body=b"granted", ACL="authenticated-read")
    s3.put_object(Bucket="acl", Key="public", Body=b"public", ACL="public-read")
    for bucket in ("shared", "unshared"):
        s3.put_object(Bucket=bucket, Key="file", Body=b"file")
        machine.ok("chmod", "-R", "a+rX", f"/buckets/{bucket}")
    machine.ok("s3", "share", "/buckets/shared")

    (machine.folder / "hook.token").write_text(HOOK_TOKEN)
    machine.ok("webhook", "add", "hook", "http://%s:%d/kept" % HOOK, "--token-file", "hook.token")
    s3.put_bucket_notification_configuration(Bucket="notified", NotificationConfiguration={
        "QueueConfigurations": [{
            "Id": "pictures", "QueueArn": "arn:gfs:sqs::hook:webhook",
            "Events": ["s3:ObjectCreated:*"],
            "Filter": {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}}]})
    for key in ("waiting.jpg", "filtered.txt"):  # no receiver listens
        s3.put_object(Bucket="notified", Key=key, Body=b"data")


def replicate(source, target, name):
    """Writes a file, and waits for a complete round that has it."""
    def has_arrived():  # each round removes the snapshot of the one before
        return any(target.ctl("test", "-e", f"{snapshot['path']}/{name}").returncode == 0
                   for snapshot in target.json("snapshots", "list", "/paired")
                   if snapshot["name"].startswith("replication-"))
    source.ok("put", "-", f"/paired/{name}", stdin=name.encode())
    wait_until(has_arrived, f"the standby has {name}", 60)
    assert target.ok("cat", f"/paired/{name}") == name.encode()


def fill_files(primary, standby):
    primary.ok("mkdir", "/watched", "/paired")
    primary.ok("policy", "set", "/watched", "events=on")
    for name in ("one", "two"):
        primary.ok("put", "-", f"/watched/{name}", stdin=name.encode())
    primary.ok("replication", "start", "/paired", "-",
               stdin=standby.ok("replication", "token", "/paired"))
    replicate(primary, standby, "recorded")
    primary.ok(*ARCHIVE)
    primary.ok("mv", "/watched/one", "/watched/moved")
    primary.ok("chmod", "600", "/watched/moved")
    primary.ok("rm", "/watched/two")
    primary.ok(*ARCHIVE)


def accounts(machine):
    """What an archive keeps too."""
    listings = ("user", "ls"), ("group", "ls"), ("group", "ls", "editors"), ("oidc", "ls"), \
        ("s3", "policy", "ls"), ("s3", "policy", "show", "read-team"), ("s3", "key", "ls")
    found = {" ".join(args): machine.json(*args) for args in listings}
    for user in found["user ls"] + found["group ls editors"]:
        if user["identity"]:
            user["problem"] = ""  # a recorded sign-in ends after two hours
    return found


def events(machine, *options):
    return [json.loads(line)
            for line in machine.ok("watch", "--no-follow", *options, "/watched").splitlines()]


def settings(s3):
    calls = {"team": (s3.get_bucket_policy, s3.get_bucket_ownership_controls,
                      s3.get_public_access_block),
             "notified": (s3.get_bucket_notification_configuration,)}
    found = [call(Bucket=bucket) for bucket in calls for call in calls[bucket]]
    found.append(s3.get_object_acl(Bucket="acl", Key="granted"))
    return [{name: value for name, value in reply.items() if name != "ResponseMetadata"}
            for reply in found]


def seen(primary, standby, keys):
    def only(listing, *names):
        return [{name: each[name] for name in names} for each in listing]
    return {"accounts": accounts(primary), "events": events(primary),
            "settings": settings(client(keys["ann"])),
            "webhooks": only(primary.json("webhook", "ls"),
                             "name", "url", "directory", "backlog", "lost"),
            "pairs": [only(side.json("replication"), "path", "role", "peer")
                      for side in (primary, standby)]}


def check_access(keys):
    assert {(user, path): read(keys[user], path) for user, path in READS} == READS
    assert (read(None, "acl/public"), read(None, "acl/granted")) == ("OK", "AccessDenied")
    encrypted = client(keys["ann"]).get_object(Bucket="team", Key="encrypted", **SSE_C)
    assert encrypted["Body"].read() == b"encrypted"


def record(folder):
    """Returns the names to pack."""
    Path(folder, "passphrase").write_text("correct horse\n")
    with running(folder, "primary", "standby") as (primary, standby):
        keys = fill_accounts(primary)
        fill_buckets(primary, client(keys["ann"]))
        fill_files(primary, standby)
        check_access(keys)
        Path(folder, "seen.json").write_text(json.dumps(
            {"folder": folder, "keys": keys, "seen": seen(primary, standby, keys)}))
    return ["seen.json", "passphrase", "provider.key", "archive", "primary", "standby"]
