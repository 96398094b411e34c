"""Plays histories on two real clusters, each with a gateway and a shared mount.

The histories of a batch advance together, so they share failovers, restores and switches. Each has
its own provider, users, groups and policies. They share the files, through ACL entries.
"""

import contextlib
import json
import re
import shutil
import subprocess
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from xml.sax.saxutils import unescape

import world
from company import Company, Provider
from daemon import BIN
from histories import History, events
from mounts import Mount
from pairs import Pair, two_sides
from test_backup import GFS_MASTER, backup_file
from test_rebuild import wait_told
from waiting import pause, wait_until

BATCH = 15  # a cluster has at most 16 providers
LENGTH = 8
KEY_CACHE_S = 3
OWNER, KEEPER = 2000, 2001  # of the buckets, and of the users' files
EVERYBODY = "plain"  # without any group, a token would keep those of the one before
OBJECTS = {path: f"{'closed' if path == 'private' else 'open'}/{path}" for path in world.PATHS}
FILES = [f"buckets/{name}" for name in OBJECTS.values()]
SHARED_STEPS = ("follow", "switch", "failover", "back_up", "restore")


def document(name):
    effect, paths = ("Deny", world.DENIES) if name in world.DENIES else ("Allow", world.ALLOWS)
    resources = [f"arn:aws:s3:::{OBJECTS[path]}" for path in sorted(paths[name])]
    return json.dumps({"Statement": [
        {"Effect": effect, "Action": "s3:GetObject", "Resource": resources}]}).encode()


def send(side, key, *request):
    """A gateway answers 503 while it has no master."""
    headers = {"Content-Type": "application/x-www-form-urlencoded"} if request[0] == "POST" else {}
    if key and key.get("token"):
        headers["X-Amz-Security-Token"] = key["token"]

    def answer():
        status, _, body = side.gateway.send(key, *request, headers=headers)
        return status < 500 and (status, body.decode())
    return wait_until(answer, f"an answer to {request[:2]}")


class Player:
    """The back end of one history. Its methods are the model's, and return the acceptance."""

    def __init__(self, sides, history, provider):
        self.sides, self.history, self.provider, self.said = sides, history, provider, ""
        self.held, self.tokens, self.ids = {}, {}, {}

    def name(self, name):
        return name if name == "readonly" else f"{name}{self.history.seed}"

    def names(self, names):
        return [self.name(one) for one in sorted(names)]

    def run(self, step):
        return getattr(self, step[0])(self.sides[step[1]], *step[2:])

    def ctl(self, side, *args, **options):
        self.said = side.ctl(*args, **options)
        assert self.said.code in (0, 1), self.said
        return self.said.code == 0

    # ---- accounts ----
    def add_provider(self, side, client):
        return self.ctl(side, "oidc", "add", self.name("corp"), self.provider.url, "--client-id",
                        client, "--policy-claim", "policies", "--required-group",
                        self.name(world.REQUIRED), "--admin-group", self.name(world.ADMINS))

    def remove_provider(self, side):
        return self.ctl(side, "oidc", "rm", self.name("corp"))

    def add_groups(self, side):
        return all(self.ctl(side, "group", "add", name, "--provider", self.name("corp"))
                   for name in self.names(world.GROUPS))

    def add_user(self, side, user):
        return self.ctl(side, "user", "add", self.name(user))

    def prepare(self, side, user):
        return self.ctl(side, "user", "add", self.name(user), "--provider", self.name("corp"),
                        "--subject", f"id-{self.name(user)}")

    def add_policy(self, side, name, kind):
        return self.ctl(side, "s3", "policy", "add", self.name(name), "-", stdin=document(kind))

    def remove_policy(self, side, name):
        return self.ctl(side, "s3", "policy", "rm", self.name(name))

    def disable(self, side, user):
        return self.ctl(side, "user", "disable", self.name(user))

    def enable(self, side, user):
        return self.ctl(side, "user", "enable", self.name(user))

    def revoke(self, side, user):
        return self.ctl(side, "ca", "revoke", self.name(user))

    def join(self, side, group, user):
        return self.ctl(side, "group", "join", self.name(group), self.name(user))

    def leave(self, side, group, user):
        return self.ctl(side, "group", "leave", self.name(group), self.name(user))

    def attach(self, side, holder, policy, action="attach"):
        kind = "user" if holder in world.USERS else "group"
        return self.ctl(side, kind, action, self.name(holder), self.name(policy))

    def detach(self, side, holder, policy):
        return self.attach(side, holder, policy, "detach")

    # ---- what clients hold ----
    def add_credential(self, side, way):
        groups = "--groups", ",".join([EVERYBODY, *self.names(way.groups)])
        self.held[way] = side.path(self.name(f"{way.number}-"))
        return (self.ctl(side, "token", "create", self.name(way.user), *groups) and
                self.ctl(side, "login", self.said.text.strip(), "--to", self.held[way]))

    def add_caller(self, side, way):
        return True

    def add_key(self, side, way):
        if self.ctl(side, "--json", "s3", "key", "add", self.name(way.user)):
            self.held[way] = self.said.json()
        return way in self.held

    def remove_key(self, side, key):
        return self.ctl(side, "s3", "key", "rm", "--access-key", self.held[key]["access_key"])

    def import_key(self, side, key):
        held = self.held[key]
        return self.ctl(side, "s3", "key", "add", self.name(key.user), "--secret-key-file", "-",
                        "--access-key", held["access_key"], stdin=held["secret_key"].encode())

    def ask_sts(self, side, way, key, **form):
        query = urllib.parse.urlencode({"RoleArn": "arn:aws:iam::0:role/any", **form,
                                        "RoleSessionName": "test", "DurationSeconds": 43200})
        status, self.said = send(side, key, "POST", "/", query.encode())
        found = re.findall("<(?:AccessKeyId|SecretAccessKey|SessionToken)>(.*?)<", self.said)
        self.held[way] = dict(zip(("access_key", "secret_key", "token"), map(unescape, found)))
        return status == 200

    def add_session(self, side, way):
        sts = side.gateway.client(self.held[way.key], service="sts")
        try:
            got = sts.get_session_token()["Credentials"]
        except sts.exceptions.ClientError as error:
            self.said = error
            return False
        self.held[way] = {"access_key": got["AccessKeyId"], "secret_key": got["SecretAccessKey"],
                          "token": got["SessionToken"]}
        return True

    def sign_in(self, side, way, token):
        if token not in self.tokens:
            self.tokens[token] = self.provider.token(
                self.name(token.user), aud=["first", "second"], exp=int(time.time()) + 86400,
                groups=self.names(token.groups), policies=self.names(token.policies))
        if way.kind == "web":
            return self.ask_sts(side, way, None, Action="AssumeRoleWithWebIdentity",
                                WebIdentityToken=self.tokens[token])
        self.held[way] = side.path(self.name(f"{way.number}-"))
        return self.ctl(side, "login", "--oidc", side.finder, "--id-token", "-", "--to",
                        self.held[way], stdin=self.tokens[token].encode())

    # ---- what really happens ----
    def read(self, side, way):
        """Each file holds its name."""
        if way.kind == "mount":
            uid, gids = self.ids[way.user], ",".join(str(self.ids[one]) for one in way.groups)
            argv = ["setpriv", f"--reuid={uid}", f"--regid={uid}", f"--groups={gids}", "cat"]
            done = subprocess.run([*argv, *FILES], cwd=side.files("/"), capture_output=True)
            return set(done.stdout.decode().split())
        if way not in self.held:
            return set()
        if not way.is_s3:
            paths = [f"/{one}" for one in FILES]
            return set(side.ctl("--credential", self.held[way], "cat", *paths).text.split())
        answers = [send(side, self.held[way], "GET", f"/{name}") for name in OBJECTS.values()]
        return {body.strip() for status, body in answers if status == 200}

    def compare(self, at, listed, changed_s):
        """A gateway may take until its cache expires; all else changes with the next request."""
        side, cluster = self.sides[at], self.history.model.clusters[at]

        def settled(way):
            while True:
                is_final = not way.is_s3 or time.monotonic() > changed_s + KEY_CACHE_S
                paths = self.read(side, way)
                if is_final or paths == cluster.reads(way, self.history.model.now):
                    return paths
                pause(0.3)

        ways = sorted(self.history.ways(at), key=lambda way: way.is_s3)
        readers = {user: tuple({path for path in world.PATHS
                                if listed[path].get(self.name(user), {}).get(how)}
                               for how in ("files", "s3")) for user in world.USERS}
        self.history.compare(at, {way: settled(way) for way in ways}, readers)


class Batch:
    def __init__(self, sides, players, pool):
        self.sides, self.players, self.pool = sides, players, pool
        self.pair, self.backups = Pair(sides, "/"), {}

    def prepare(self):
        for side in self.sides:
            side.gateway = side.add_gateway()
            token = side.token("--role", "gateway", "--caller-uids", "1-4294967294",
                               "--directory", "/")
            credential = side.login(token, "mount.cred", "--name", "mount")
            side.mounted = Mount(side.master.addr, side.path("mount"),
                                 ["--credential", credential, "-o", "allow_other"])
        side = self.pair.a
        side.ok("mkdir", "-p", "/buckets/open", "/buckets/closed")
        for path, name in OBJECTS.items():
            side.put_bytes(f"{path}\n".encode(), f"/buckets/{name}")
            side.ok("chmod", "644" if path == "public" else "600", f"/buckets/{name}")
        side.ok("chown", "-R", f"{OWNER}:{OWNER}", "/buckets/open", "/buckets/closed")
        side.ok("chown", KEEPER, *(f"/buckets/{OBJECTS[user]}" for user in world.USERS))
        side.ok("chmod", "700", "/buckets/closed")
        side.ok("s3", "share", "/buckets/open")
        side.ok("group", "add", EVERYBODY)
        self.pair.start("--force")
        self.pair.b.kill_services()

    def give_files(self):
        side = self.pair.a
        ids = {one["name"]: one["uid"] for one in side.json("user")}
        ids |= {one["name"]: one["gid"] for one in side.json("group")}
        for name in *world.USERS, *world.TEAMS:
            for player in self.players:
                player.ids[name] = ids[player.name(name)]
            entries = [f"{'u' if name in world.USERS else 'g'}:{player.ids[name]}:r"
                       for player in self.players]
            side.ok("setfacl", ",".join(entries), f"/buckets/{OBJECTS[name]}")

    # ---- steps of whole clusters; the standby's service runs only in the first two ----
    def follow(self):
        self.pair.b.serve()
        self.pair.sync()
        self.pair.b.kill_services()

    def switch(self, is_planned):
        old, new = self.pair.a, self.pair.b
        if is_planned:
            new.serve()
            self.pair.sync()
        self.pair.switch(is_planned)
        if not is_planned:
            new.serve()
            demoted = old.ctl("replication", "demote", "/")
            if demoted.code != 0:
                assert "may take access away" in demoted.err, demoted
                old.ok("replication", "demote", "--force", "/")
        self.pair.sync()
        old.kill_services()

    def failover(self, at):
        self.sides[at].fail_over()

    def back_up(self, at):
        self.backups[at] = backup_file(self.sides[at])

    def restore(self, at):
        side = self.sides[at]
        master, = side.masters
        wait_told(side)
        master.kill()
        shutil.rmtree(master.data)
        subprocess.run([GFS_MASTER, "--data", master.data, "--restore", self.backups[at],
                        "--credential", master.credential], check=True, capture_output=True)
        master.start()
        side.wait_servers_up(1)
        wait_told(side)
        side.ok("rollback", "finish")

    # ---- playing ----
    def advance(self, lists):
        """Plays one list of steps for each history."""
        def play(player, steps):
            for step in steps:
                if step[0] in SHARED_STEPS:
                    player.history.expect(step)
                else:
                    player.history.play(player, step)
            player.history.tick()

        for step in lists[0]:
            if step[0] in SHARED_STEPS:
                getattr(self, step[0])(*step[1:])
        list(self.pool.map(play, self.players, lists))
        return time.time()

    def compare(self, steps, changed_s):
        def list_readers(at):
            def of_path(name):
                found = self.sides[at].json("readers", "--bin", BIN, f"/buckets/{name}")
                return {one["user"]: one for one in found}
            return dict(zip(OBJECTS, self.pool.map(of_path, OBJECTS.values())))

        work = [(player, at) for player, step in zip(self.players, steps)
                for at in player.history.affected(step)]
        listed = {at: list_readers(at) for at in {at for _, at in work}}
        list(self.pool.map(lambda one: one[0].compare(one[1], listed[one[1]], changed_s), work))

    def play(self, shared):
        self.prepare()
        for number, lists in enumerate(zip(*(one.history.opening() for one in self.players))):
            ended_s = self.advance(lists)
            if number == 0:
                self.give_files()
            if lists[0] == [("follow",)]:
                for side in self.sides:
                    side.finder = side.json("oidc", "token")["token"]
        for event in shared:
            pause(max(0, int(ended_s) + 1 - time.time()))  # tokens and revocations have seconds
            steps = [event or one.history.command() for one in self.players]
            ended_s = self.advance([[step] for step in steps])
            self.compare(steps, time.monotonic())


def play(seeds):
    """Only a single master is restored, so a batch has a group unless it has a restore."""
    shared = list(events(seeds[0], LENGTH, is_real=True))
    masters = 1 if any(event and event[0] == "restore" for event in shared) else 3
    print("the events of whole clusters:", [event for event in shared if event])
    with contextlib.ExitStack() as stack:
        sides = stack.enter_context(two_sides(kind=Company, count=masters))
        players = [Player(sides, History(seed, is_real=True), stack.enter_context(Provider()))
                   for seed in seeds]
        Batch(sides, players, stack.enter_context(ThreadPoolExecutor(3))).play(shared)
