"""Chores about sign-in, groups and events, among the faults."""

import json
import re
import time
from xml.sax.saxutils import unescape

from company import Receiver, Signer
from interfaces import S3
from model import Wrong
from waiting import pause

CHORE_S = 25
KEY_CACHE_S = 3
RULES = ("<NotificationConfiguration><QueueConfiguration><Queue>arn:gfs:sqs::soak:webhook</Queue>"
         "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>"
         "</QueueConfiguration></NotificationConfiguration>")


def follow_events(cluster, current, source):
    """Events stay on everywhere. Those of one folder must be exactly its changes."""
    folder, wanted = f"events{current.number}", []
    top = f"/buckets/plain/{folder}"
    with cluster.admin.entered():
        receiver = Receiver(cluster.admin.ip)

    def delivered():
        objects = [one["Records"][0]["s3"]["object"] for one in list(receiver.messages)]
        return {int(one["sequencer"], 16) for one in objects if one["key"].startswith(f"{folder}/")}

    with receiver:
        cluster.insist("policy", "set", "/", "events=on")
        cluster.insist("webhook", "add", "soak", receiver.url)
        cluster.s3("PUT", "/plain?notification", RULES.encode())
        cluster.insist("mkdir", "-p", top)
        ends = time.monotonic() + CHORE_S
        while time.monotonic() < ends:
            old, new = f"{top}/{len(wanted)}", f"{top}/{len(wanted)}.moved"
            receiver.status = source.choice([200, 200, 503])
            cluster.insist("put", "hosts", old, done_if="exists")
            cluster.insist("mv", old, new, done_if="no such")
            wanted += [("created", old), ("moved_from", old), ("moved_to", new)]
            pause(0.3)
        receiver.status = 200
        events = [one for one in map(json.loads, cluster.insist(
            "watch", "--no-follow", top).splitlines()) if one["path"] != top]
        if [(one["event"], one["path"]) for one in events] != wanted:
            raise Wrong(1, f"the events of {wanted} are {events}")
        cluster.wait_for(lambda: delivered() == {one["cursor"] for one in events},
                         "the webhook has the same events")
        cluster.s3("PUT", "/plain?notification", b"<NotificationConfiguration/>")
        cluster.insist("webhook", "rm", "soak", done_if="no such")


def read_as(cluster, token):
    """The status of a download with credentials for the token; None: a fault has spoilt it."""
    form = f"Action=AssumeRoleWithWebIdentity&WebIdentityToken={token}".encode()
    try:
        with cluster.clients[0].host.entered():
            status, _, body = S3(["none", "none"]).send(
                "POST", "/", form, {"Content-Type": "application/x-www-form-urlencoded"})
            key = re.findall("<(?:AccessKeyId|SecretAccessKey|SessionToken)>(.*?)<", body.decode())
            return S3(map(unescape, key)).send("GET", "/private/secret")[0] if key else status
    except OSError:
        return None


def change_teams(cluster, current, source):
    """A person gets and loses a group, by the provider and by commands."""
    name, group = f"person{current.number}", f"group{current.number}"
    signer, top = Signer(f"https://{name}.invalid"), f"/{group}"
    cluster.insist("oidc", "add", name, signer.url, "--client-id", "gfs", "--keys-file",
                   cluster.write_secret("jwks", json.dumps(signer.keys())))
    for command in (f"group add {group}", f"group attach {group} readonly", f"mkdir -p {top}",
                    f"chown :{group} {top}", f"chmod 770 {top}"):
        cluster.insist(*command.split())
    (cluster.folder / "home" / name).mkdir()

    def as_person(*args):
        return cluster.ctl(*args, user=name)

    for groups, command, may_read in [
        ([group], "", True), ([], "", False), ([], f"group join {group} {name}", True),
        ([group], source.choice([f"group leave {group} {name}", f"user disable {name}"]), False),
    ]:
        token = signer.token(name, groups=groups)
        cluster.insist("login", "--oidc", cluster.json("oidc", "token")["token"], "--id-token",
                       cluster.write_secret("id-token", token), run=as_person)
        if command:
            cluster.insist(*command.split())
        pause(KEY_CACHE_S)
        if may_read:
            cluster.wait_for(lambda token=token: read_as(cluster, token) == 200, f"{name} reads")
            cluster.insist("ls", top, run=as_person, done_if="certificate")  # the CA may rotate
        elif read_as(cluster, token) == 200 or as_person("ls", top).returncode == 0:
            raise Wrong(3, f"{name} reads with the groups {groups}, after '{command}'")
    cluster.insist("oidc", "rm", name, done_if="no provider")


def disable_user(cluster, current, source):
    """A local user loses a group or is disabled, and then gets the access back."""
    name, group = f"member{current.number}", f"crew{current.number}"
    cluster.log_in(name, cluster.token(name))
    key = cluster.json("s3", "key", "add", name)
    for command in (f"group add {group}", f"group attach {group} readonly", f"mkdir -p /{group}",
                    f"chown :{group} /{group}", f"chmod 770 /{group}"):
        cluster.insist(*command.split())

    def successes():
        """As a file and in S3."""
        try:
            with cluster.clients[0].host.entered():
                s3 = S3([key["access_key"], key["secret_key"]])
                status = s3.send("GET", "/private/secret")[0]
        except OSError:
            status = None
        return cluster.ctl("ls", f"/{group}", user=name).returncode == 0, status == 200

    join = f"group join {group} {name}"
    takes, gives = source.choice([(f"user disable {name}", f"user enable {name}"),
                                  (f"group leave {group} {name}", join)])
    for command in join, takes, gives:
        cluster.insist(*command.split())
        if command != takes:
            cluster.wait_for(lambda: all(successes()), f"{name} reads after '{command}'")
            continue
        pause(KEY_CACHE_S)
        if any(successes()):
            raise Wrong(3, f"{name} reads after '{command}'")
