"""Indexes that are built from events must equal the listings: docs/reference/watch.md."""

from __future__ import annotations

import contextlib
import functools
import json
import random
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import unquote_plus, urlencode

from company import Receiver
from indexes import Files, WatchIndex, webhook_index
from interfaces import S3, TEAM, USERS
from model import Wrong
from waiting import pause

WORK_S = 25
SETTLE_S = 90  # a file that a dead mount had open waits for the end of its session
NO_RULES = b"<NotificationConfiguration/>"
RULES = (b"<NotificationConfiguration><QueueConfiguration><Queue>arn:gfs:sqs::index:webhook</Queue>"
         b"<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>"
         b"</QueueConfiguration></NotificationConfiguration>")
# Ann runs these on a mount, in the round's folder of the bucket `indexed`. $1 is a local tree.
PROGRAMS = [
    'cp -a "$1" copy$2',
    'rsync -a --delete "$1"/ synced',
    'rsync -a --inplace "$1"/ synced',
    "git init -q --template= git && date +%N >git/file && git -C git add . && "
    "git -C git commit -qm $2",
    "exec 3>new$2 && echo data >&3 && sync new$2 && ln new$2 linked$2 && rm new$2",
    "for size in 900 10 500; do head -c $size /dev/zero >rewritten$2; done",
    "echo data >touched$2 && sync . && sleep 1 && touch -c -d @$2 touched$2",
    "mkdir -p shut$2 && chmod 700 shut$2 && echo data >shut$2/file && sync . && chmod 770 shut$2",
]


def list_objects(cluster: Any, bucket: str, prefix: str) -> Files:
    """As the bucket's owner. Raises OSError."""
    found: Files = {}
    after = ""
    while True:
        with cluster.clients[0].host.entered():
            query = "?" + urlencode({"encoding-type": "url", "marker": after, "prefix": prefix})
            text = S3(cluster.keys["ann"]).call("GET", f"/{bucket}", query=query)[1].decode()
        for entry in re.findall("<Contents>.*?</Contents>", text, re.S):
            fields = dict(re.findall("<(Key|Size|ETag)>(.*?)<", entry))
            after = unquote_plus(fields["Key"])
            found[after] = int(fields["Size"]), re.sub('&quot;|"', "", fields["ETag"])
        if "<IsTruncated>true" not in text:
            return found


def list_files(cluster: Any, top: str) -> Files:
    """What bob can list. ETags are known only in buckets."""
    while True:
        done = cluster.ctl("--json", "find", "--type", "f", top, user="bob")
        if done.returncode == 0 or re.search("denied|no such", done.stderr):
            break
        pause(1)
    bucket, _, prefix = top.removeprefix("/buckets/").partition("/")
    objects = list_objects(cluster, bucket, prefix) if bucket else {}
    return {one["path"]: (one["size"], objects.get(one["path"].split("/", 3)[-1], (0, None))[1])
            for one in json.loads(done.stdout or "[]")}


def follow(cluster: Any, top: str) -> WatchIndex:
    def read(cursor: str) -> list[str]:
        done = cluster.ctl("watch", "--no-follow", "--from", cursor, top, user="bob")
        if "list the directory again" in done.stderr:
            raise Wrong(1, f"the events of {top} are lost: {done.stderr}")
        return list(done.stdout.splitlines())

    return WatchIndex(read, functools.partial(list_files, cluster))


def settle(what: str, index: Callable[[], Files], listing: Callable[[], Files]) -> None:
    ends = time.monotonic() + SETTLE_S
    while True:
        try:
            found, wanted = index(), listing()
            wrong = [f"{name} is {wanted.get(name)}, and in the index {found.get(name)}"
                     for name in sorted({*found, *wanted}) if found.get(name) != wanted.get(name)]
        except OSError as failure:
            wrong = [str(failure)]
        if not wrong:
            return
        if time.monotonic() > ends:
            raise Wrong(1, f"{what} differs from the listing: " + "; ".join(wrong[:5]))
        pause(1)


def check_reader(cluster: Any, top: str, index: WatchIndex) -> None:
    def shown() -> Files:
        return {path: (size, etag if top.startswith("/buckets/") else None)
                for path, (size, etag) in index.update().items()}

    settle(f"the index of {top}", shown, lambda: list_files(cluster, top))


def check_webhook(cluster: Any, receiver: Any, bucket: str, prefix: str) -> None:
    def received() -> Files:
        found = webhook_index(receiver.messages, bucket)
        return {key: value for key, value in found.items() if key.startswith(prefix)}

    settle(f"the webhook's index of {bucket}", received,
           lambda: list_objects(cluster, bucket, prefix))


def check_descriptions(cluster: Any, receiver: Any, bucket: str, key: str) -> None:
    """An event describes its own upload, although the key has changed before its delivery."""
    def received() -> set[tuple[int, str, str]]:
        records = [one["Records"][0] for one in list(receiver.messages)
                   if one["Key"] == f"{bucket}/{key}"]
        return {(one["s3"]["object"]["size"], one["source"]["userAgent"],
                 one["s3"]["object"].get("contentType")) for one in records}

    uploads = {(size, f"soak/{size}", f"text/{size}") for size in range(3)}
    cluster.s3("PUT", f"/{bucket}?notification", RULES.replace(b"arn:gfs", b"arn:minio"))
    receiver.status = 503
    for size, agent, kind in uploads:
        cluster.s3("PUT", f"/{bucket}/{key}", bytes(size),
                   {"user-agent": agent, "content-type": kind})
    receiver.status = 200
    cluster.wait_for(lambda: len(received()) >= len(uploads), f"the events of {key} arrive")
    if received() != uploads:
        raise Wrong(1, f"the uploads {uploads} of {key} were announced as {received()}")


@contextlib.contextmanager
def webhook(cluster: Any, *buckets: str) -> Iterator[Any]:
    """A recovery may lose webhooks, so each round has its own."""
    with cluster.admin.entered():
        receiver = Receiver(cluster.admin.ip)
    with receiver:
        cluster.insist("webhook", "add", "index", receiver.url)
        for bucket in buckets:
            cluster.s3("PUT", f"/{bucket}?notification", RULES)
        yield receiver
        for bucket in buckets:
            cluster.s3("PUT", f"/{bucket}?notification", NO_RULES)
        cluster.insist("webhook", "rm", "index", done_if="no such")


def make_bucket(cluster: Any, name: str) -> None:
    if cluster.ctl("test", "-e", f"/buckets/{name}").returncode != 0:
        cluster.s3("PUT", f"/{name}")
    cluster.share(f"/buckets/{name}")


class Indexes:
    """Of one round: bob follows its directories, and a webhook two of its buckets."""

    BUCKETS = "indexed", "versioned"

    def __init__(self, cluster: Any, current: Any):
        self.cluster, self.round = cluster, current
        self.prefix = f"r{current.number}/"
        self.top = f"/buckets/indexed/r{current.number}"
        tops = [current.dir, *(f"/buckets/{name}/r{current.number}" for name in self.BUCKETS)]
        self.readers = {top: follow(cluster, top) for top in tops}

    @contextlib.contextmanager
    def kept(self) -> Iterator[None]:
        """Compares them at the end, when the cluster is healthy and the users rest."""
        cluster = self.cluster
        make_bucket(cluster, "indexed")
        cluster.insist("mkdir", "-p", self.top)
        cluster.share(self.top)
        for top, index in self.readers.items():
            cluster.insist("policy", "set", top, "events=on")
            index.update()
            index.files = list_files(cluster, top)
        with webhook(cluster, *self.BUCKETS) as receiver:
            yield
            source = random.Random(self.round.seed)
            for program in PROGRAMS:  # the faults let only a few of them finish
                self.run_program(program, source)
            self.round.wait()
            for top, index in self.readers.items():
                check_reader(cluster, top, index)
            for bucket in self.BUCKETS:
                check_webhook(cluster, receiver, bucket, self.prefix)
            check_descriptions(cluster, receiver, "indexed", f"{self.prefix}described")
        for taken in cluster.json("snapshots", "list", self.top):
            cluster.insist("snapshots", "remove", self.top, taken["name"], done_if="no snapshot")
        cluster.remove_tree(self.top)

    def run_program(self, program: str, source: random.Random) -> None:
        """It may fail, because a fault or a rollback hits it."""
        tree, client = self.cluster.folder / "indexed", source.choice(self.cluster.clients)
        (tree / "sub").mkdir(parents=True, exist_ok=True)
        for name in source.sample(["a", "b", "c", "sub/d", "sub/e"], 3):
            (tree / name).write_bytes(source.randbytes(source.randrange(3000)))
        (tree / source.choice("abc")).unlink(missing_ok=True)
        script = f"umask 007; cd {client.mount}{self.top} && {{ {program}; }}; sync ."
        self.round.spawn(client, "ann", "setpriv", "--reuid", USERS["ann"][0], "--regid", TEAM,
                         "--clear-groups", "sh", "-c", f"({script}) >/dev/null 2>&1 || true", "sh",
                         tree, source.randrange(1 << 30))
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.round.procs[-1].wait(WORK_S)

    def work(self, source: random.Random) -> None:
        """Among the faults. The rollback comes early, so that it hides no later mistake."""
        cluster, ends = self.cluster, time.monotonic() + WORK_S
        self.run_program(source.choice(PROGRAMS), source)
        cluster.insist("snapshots", "create", self.top, "s", done_if="exists")
        for program in source.sample(PROGRAMS, 3):
            self.run_program(program, source)
        cluster.ctl("snapshots", "rollback", "--force", self.top, "s")
        for program in source.sample(PROGRAMS * 3, 3 * len(PROGRAMS)):
            if time.monotonic() < ends:
                self.run_program(program, source)
            with contextlib.suppress(OSError):
                self.readers[self.top].update()


def switch_sites(cluster: Any, rounds: Any, source: random.Random) -> None:
    """Both sites write the same keys in turn, and notify the same receiver."""
    top, local = "/buckets/switched", cluster.folder / "switched"
    there = cluster.other_site()[1]
    make_bucket(cluster, "switched")
    with webhook(cluster, "switched") as receiver:
        index = follow(cluster, top)
        index.update()
        cluster.insist("mkdir", "-p", "/buckets", run=there)
        cluster.insist("webhook", "add", "index", receiver.url, run=there)
        token = cluster.insist("replication", "token", "--force", top, run=there).strip()
        cluster.insist("replication", "start", "--force", top, token)
        turns = [(cluster.ctl, there), (there, cluster.ctl), (cluster.ctl, None)]
        for turn, (primary, standby) in enumerate(turns):
            cluster.insist("policy", "set", top, "events=on", run=primary)
            for key in "all", f"turn{turn}":
                local.write_bytes(source.randbytes(source.randrange(3000)))
                cluster.insist("put", "--force", local, f"{top}/{key}", run=primary)
            cluster.insist("rm", "-f", f"{top}/turn{turn - 2}", run=primary)
            if standby:
                cluster.insist("replication", "demote", top, run=primary)
                cluster.insist("replication", "promote", top, run=standby)
        check_reader(cluster, top, index)
        check_webhook(cluster, receiver, "switched", "")
        for run in cluster.ctl, there:
            cluster.insist("replication", "stop", top, run=run, done_if="not the top")
            for taken in json.loads(cluster.insist("--json", "snapshots", "list", top, run=run)):
                cluster.insist("snapshots", "remove", top, taken["name"], run=run)
        cluster.insist("rm", "-r", "-f", top, run=there)
        cluster.insist("webhook", "rm", "index", run=there)
    cluster.remove_tree(top)
