"""The users' programs. Each row of WORKLOADS runs in a process of its own on a client machine,
and writes a history for model.py.

    work.py SETTINGS

SETTINGS is JSON. With `seconds`, the workloads repeat their `step` for that long. Without, they
`observe` all that was written.
"""

import contextlib
import json
import os
import random
import sqlite3
import subprocess
import sys
import time
import traceback

import gfs

from interfaces import BUCKETS, PAGE_BYTES, PAGES, QUOTA_BYTES, S3, USERS, Gfsctl, Mount, Python
from model import contents, new_value, value_of
from waiting import pause

FILE_MAX_BYTES = 2_500_000  # three chunks
FILES = 3  # in each directory
ACCOUNTS = 8
LINKS_PER_STEP = 5
TREES = 2  # of each machine
TREE_MTIME = 10**9
FAILURES = (OSError, sqlite3.OperationalError)


class Workload:
    pause_s = 0.1  # limits the amount of data
    user = None  # by default that of the machine

    def __init__(self, settings, number):
        self.settings = settings
        self.name = f"{settings['machine']}-{type(self).__name__}"
        self.random = random.Random(f"{settings['seed']} {self.name}")
        self.round = f"r{number}"
        self.history = os.open(f"{settings['histories']}/{self.round}/{self.name}",
                               os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self.mount = Mount(settings["mount"], settings["async"])
        self.dir = f"{self.mount.root}/team/{self.round}"
        self.s3 = S3(settings["keys"][self.user or settings["user"]])
        self.gfsctl = Gfsctl(settings["gfsctl"])
        self.python = Python(gfs)

    def note(self, kind, key, value, begin, **more):
        event = {"kind": kind, "key": key, "value": value, "begin": begin, "by": self.name, **more}
        os.write(self.history, json.dumps(event).encode() + b"\n")

    def saw(self, kind, key, value, begin, **more):
        """A copy, such as an archive, shows the time during which it was made."""
        begin, end = self.settings.get("made") or (begin, time.monotonic())
        self.note(kind, key, value, begin, end=end, **more)

    def wrong(self, promise, text):
        self.note("wrong", "", text, time.monotonic(), promise=promise)

    @contextlib.contextmanager
    def change(self, *items):
        """items: (kind, key, value). They are noted first, because the process may be killed."""
        begin, more = time.monotonic(), {}
        for item in items:
            self.note(*item, begin)
        yield more
        for item in items:
            self.note(*item, begin, end=time.monotonic(), **more)

    def run(self, method):
        begin = time.monotonic()
        try:
            method()
        except FAILURES:
            self.note("error", "", traceback.format_exc(-3), begin, end=time.monotonic())
            self.recover()

    def recover(self):
        pass

    def observe(self):
        pass


class Files(Workload):
    """Both machines replace, remove and read the same files, through every interface."""

    def paths(self):
        return [f"{top}/{self.round}/file{number}" for number in range(FILES) for top in
                ["/team", "/strong", "/coded", *(f"/buckets/{bucket}" for bucket in BUCKETS)]]

    def interfaces(self, path):
        return [self.mount, self.gfsctl, self.python] + [self.s3] * path.startswith("/buckets")

    def step(self):
        path = self.random.choice(self.paths())
        way = self.random.choice(self.interfaces(path))
        act = self.random.choice([self.put] * 4 + [self.read] * 4 + [self.remove])
        if "/locked/" in path and act != self.read:
            way = self.s3
        try:
            act(way, path)
        except FAILURES:
            if way is self.mount:
                raise

    def put(self, way, path):
        value = new_value(self.random, 40 + int(self.random.random() ** 5 * FILE_MAX_BYTES))
        with self.change(("write", path, value), ("add", f"versions of {path}", value)) as more:
            way.put(path, contents(value), self.random)
            more.update(version=getattr(way, "version", None), way=type(way).__name__)

    def remove(self, way, path):
        with contextlib.suppress(FileNotFoundError), self.change(("write", path, None)) as more:
            way.remove(path)
            more.update(way=type(way).__name__)

    def read(self, way, path):
        begin = time.monotonic()
        data = way.get(path)
        self.saw("read", path, None if data is None else value_of(data), begin,
                 version=getattr(way, "version", None), way=type(way).__name__)

    def observe(self):
        for path in self.paths():
            is_copy = "made" in self.settings
            for way in [self.mount] if is_copy else self.interfaces(path):
                self.read(way, path)
            if not is_copy and ("/versioned/" in path or "/locked/" in path):
                self.read_versions(path)

    def read_versions(self, path):
        begin, values = time.monotonic(), set()
        for version in self.s3.versions(path):
            value = value_of(self.s3.get(path, version) or b"")
            self.saw("version", path, value, begin, version=version)
            values.add(value)
        self.saw("list", f"versions of {path}", list(values), begin)


class Edits(Workload):
    """Each machine links and edits its own upload on the mount. S3 must notice both."""

    pause_s = 1

    def step(self):
        if not self.settings["is_upgraded"]:
            return
        path = f"/buckets/versioned/{self.round}/{self.name}"
        local = self.mount.root + path
        try:
            self.s3.call("PUT", path, b"upload",
                         headers={"x-amz-meta-md5chksum": "upload", "x-amz-tagging": "old=1"})
        except FAILURES:
            return
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{local}.link")
        os.close(os.open(local, os.O_RDONLY))  # only an open is sure to find the new upload
        os.link(local, f"{local}.link")
        with contextlib.suppress(*FAILURES):
            self.s3.call("DELETE", path, query="?tagging")
            query = f"?tagging&versionId={self.s3.version}"
            if b"<Tag>" in self.s3.call("GET", path, query=query)[1]:
                self.wrong(1, f"a version of {path} still has the tags that were deleted")
        with open(os.open(local, os.O_WRONLY), "wb", buffering=0) as file:
            file.write(b"edited")
            os.fsync(file.fileno())
        with contextlib.suppress(*FAILURES):
            headers, body = self.s3.call("GET", path)
            if headers["x-amz-meta-md5chksum"] not in (None, body.decode()):
                self.wrong(1, f"the edited {path} still has the digest of its upload")


class Table(Workload):
    """Both machines overwrite the pages of one file in place."""

    def step(self):
        first = self.random.randrange(PAGES)
        pages = range(first, min(PAGES, first + self.random.randint(1, 24)))
        if self.random.randrange(3) == 0:
            self.read(pages)
            return
        values = [new_value(self.random, PAGE_BYTES) for _ in pages]
        with self.change(*[("write", f"page {page}", value) for page, value in zip(pages, values)]):
            with open(os.open(f"{self.dir}/table", os.O_WRONLY), "wb") as file:
                file.seek(first * PAGE_BYTES)
                file.write(b"".join(map(contents, values)))
                file.flush()
                if self.mount.is_async or self.random.randrange(2):
                    os.fsync(file.fileno())

    def read(self, pages):
        begin = time.monotonic()
        with open(f"{self.dir}/table", "rb") as file:
            file.seek(pages[0] * PAGE_BYTES)
            data = [file.read(PAGE_BYTES) for _ in pages]
        for page, found in zip(pages, data):
            self.saw("read", f"page {page}", value_of(found) if any(found) else None, begin)

    def observe(self):
        self.read(range(PAGES))


class Log(Workload):
    """Both machines append lines to one file, and read it while it grows."""

    def step(self):
        if self.random.randrange(8) == 0:
            self.observe()
            return
        value = new_value(self.random, self.random.randrange(40, 1000))
        ways = [(self.mount.root, open)] * 3
        with contextlib.suppress(OSError):  # a first connection needs the name service at once
            ways.append(("", self.python.fs.open))
        root, opener = self.random.choice(ways)
        with self.change(("add", "log", value)):
            with opener(f"{root}/team/{self.round}/log", "ab") as log:
                log.write(contents(value).hex().encode() + b"\n")
            self.mount.flush()

    def observe(self):
        begin = time.monotonic()
        with open(f"{self.dir}/log", "rb") as log:
            *lines, rest = log.read().split(b"\n")
        if rest.strip(b"0123456789abcdef"):
            self.wrong(1, f"the log ends with {rest[:80]!r}")
        self.saw("list", "log", [self.value_of(line) for line in lines], begin)

    @staticmethod
    def value_of(line):
        try:
            return value_of(bytes.fromhex(line.decode()))
        except ValueError:
            return value_of(line)


class Links(Workload):
    """Numbered links, acknowledged in batches. Only the newest ones may be lost."""

    count = 0

    def step(self):
        names = [f"{self.name}-{self.count + offset}" for offset in range(LINKS_PER_STEP)]
        if self.count >= 0:
            before, self.count = self.count, -1  # a failure ends the series
            with self.change(*[("add", "links", name) for name in names]):
                for name in names:
                    os.symlink("target", f"{self.dir}/links/{name}")
                self.mount.flush()
            self.count = before + LINKS_PER_STEP

    def observe(self):
        begin = time.monotonic()
        names = set(os.listdir(f"{self.dir}/links"))
        self.saw("list", "links", list(names), begin)
        for series, _, number in (name.rpartition("-") for name in names):
            if number != "0" and f"{series}-{int(number) - 1}" not in names:
                self.wrong(1, f"the link before {series}-{number} is lost")


class Trees(Workload):
    """Each machine fills and removes trees of its own, so that `writeback` gets delegations. Now
    and then the other one looks. Changes are kept in order, so no numbered name is skipped."""

    pause_s = 0.3

    def recover(self):
        """A process whose changes were lost may remove nothing until an fsync has told it so."""
        with contextlib.suppress(OSError):
            self.mount.flush()

    def folders(self, machine, tree):
        return [f"/team/{self.round}/trees/{machine}/{tree}/{name}" for name in "abc"]

    def step(self):
        machine, tree = self.settings["machine"], self.random.randrange(TREES)
        if self.random.randrange(20) == 0:
            self.read(self.random.choice(self.settings["machines"]), tree)
            return
        os.umask(0o002)
        paths = [f"{folder}/{number}" for folder in self.folders(machine, tree)
                 for number in range(FILES)]
        with self.change(*[("write", path, None) for path in paths]):
            self.remove(f"{self.dir}/trees/{machine}/{tree}")
            self.mount.flush()
        values = [new_value(self.random, self.random.randrange(40, 9000)) for _ in paths]
        with self.change(*[("write", path, value) for path, value in zip(paths, values)]):
            for path, value in zip(paths, values):
                self.create(self.mount.root + path, contents(value))
            self.mount.flush()

    def remove(self, top):
        for folder, _, names in os.walk(top, topdown=False):
            for name in sorted(names):
                os.unlink(f"{folder}/{name}")
            os.rmdir(folder)

    def create(self, path, data):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(f"{path}.new", "xb") as file:
            file.write(data)
        os.utime(f"{path}.new", (TREE_MTIME, TREE_MTIME))
        if self.random.randrange(2):
            os.rename(f"{path}.new", path)
        else:
            os.link(f"{path}.new", path)
            os.unlink(f"{path}.new")

    def read(self, machine, tree):
        for folder in self.folders(machine, tree):
            with contextlib.suppress(FileNotFoundError):
                names = sorted(filter(str.isdigit, os.listdir(self.mount.root + folder)))
                if names and int(names[-1]) - int(names[0]) >= len(names):
                    self.wrong(1, f"{folder} has the files {names}")
            for path in (f"{folder}/{number}" for number in range(FILES)):
                begin, value = time.monotonic(), None
                with contextlib.suppress(FileNotFoundError), \
                        open(self.mount.root + path, "rb") as file:
                    value = value_of(file.read())
                    if os.fstat(file.fileno()).st_mtime != TREE_MTIME:
                        self.wrong(1, f"{path} has lost its mtime")
                self.saw("read", path, value, begin)

    def observe(self):
        for machine in self.settings["machines"]:
            for tree in range(TREES):
                self.read(machine, tree)


class Sqlite(Workload):
    """Both machines move money between the accounts of one database."""

    pause_s = 0.3

    def connect(self):
        database = sqlite3.connect(f"{self.dir}/bank.db", timeout=300, isolation_level=None)
        database.execute("PRAGMA synchronous = EXTRA")
        return contextlib.closing(database)

    def step(self):
        value = new_value(self.random, self.random.randrange(40, 9000))
        with self.change(("add", "transfers", value)), self.connect() as database:
            database.execute("BEGIN IMMEDIATE")
            database.execute("CREATE TABLE IF NOT EXISTS accounts (id PRIMARY KEY, balance)")
            database.execute("CREATE TABLE IF NOT EXISTS transfers (receipt)")
            for account, amount in zip(self.random.sample(range(ACCOUNTS), 2), (-7, 7)):
                database.execute("INSERT INTO accounts VALUES (?, ?) ON CONFLICT DO UPDATE "
                                 "SET balance = balance + excluded.balance", (account, amount))
            database.execute("INSERT INTO transfers VALUES (?)", (contents(value),))
            database.execute("COMMIT")

    def observe(self):
        begin, receipts = time.monotonic(), []
        if "made" in self.settings:
            return  # opening it may roll a journal back, which would change the copy
        with self.connect() as database:
            if database.execute("SELECT name FROM sqlite_master").fetchall():
                found = [database.execute(query).fetchall() for query in
                         ("PRAGMA integrity_check", "SELECT sum(balance) FROM accounts")]
                if found != [[("ok",)], [(0,)]]:
                    self.wrong(1, f"the database is damaged: {found}")
                receipts = database.execute("SELECT receipt FROM transfers").fetchall()
        self.saw("list", "transfers", [value_of(receipt) for receipt, in receipts], begin)


class Git(Workload):
    """Each machine commits to a repository of its own."""

    pause_s = 1

    def git(self, repository, *args):
        done = subprocess.run(["git", "-C", f"{self.dir}/git/{repository}", *args], text=True,
                              capture_output=True, errors="replace")
        if done.returncode != 0:
            raise OSError(f"git {args}: {done.stdout}{done.stderr}")
        return done.stdout

    has_failed = False

    def step(self):
        if self.has_failed:  # it may have left a lock file
            return
        self.has_failed = True
        repository = self.settings["machine"]
        if not os.path.exists(f"{self.dir}/git/{repository}"):
            self.git("", "init", "--template=", "--initial-branch=main", repository)
        value = new_value(self.random, self.random.randrange(40, 50_000))
        with self.change(("add", f"commits of {repository}", value)):
            with open(f"{self.dir}/git/{repository}/{self.random.randrange(5)}", "wb") as file:
                file.write(contents(value))
            self.git(repository, "add", ".")
            self.git(repository, "commit", "--message", value)
            self.mount.flush()
        self.has_failed = False

    def observe(self):
        for repository in self.settings["machines"]:
            begin, subjects = time.monotonic(), ""
            if os.path.exists(f"{self.dir}/git/{repository}/.git/refs/heads/main"):
                self.git(repository, "fsck", "--full", "--no-dangling")
                subjects = self.git(repository, "log", "--format=%s")
            self.saw("list", f"commits of {repository}", subjects.split(), begin)


class Limits(Workload):
    """The owner can neither exceed a quota, nor remove what is locked."""

    pause_s = 0.7
    user = "ann"

    def step(self):
        with contextlib.suppress(*FAILURES):
            self.random.choice([self.fill_quota, self.remove_retained, self.remove_locked])()

    def fill_quota(self):
        top = f"/team/{self.round}/quota"
        # With `async`, a write that fails after its close fails the next fsync of any program.
        mounts = [] if self.mount.is_async else [self.mount]
        way = self.random.choice([self.python, self.gfsctl, *mounts])
        way.put(f"{top}/{self.random.randrange(6)}", bytes(QUOTA_BYTES // 4), self.random)

    def remove_retained(self):
        value = new_value(self.random, 100)
        path = f"/team/{self.round}/retained/{value}"
        with self.change(("add", "retained", value)):
            self.python.put(path, contents(value), self.random)
        way = self.random.choice([self.mount, self.python, self.gfsctl])
        way.remove(path)
        self.wrong(3, f"{type(way).__name__} has removed {path} despite its retention")

    def remove_locked(self):
        path = f"/buckets/locked/{self.round}/file{self.random.randrange(FILES)}"
        for version in self.s3.versions(path)[:1]:
            self.s3.call("DELETE", path, query=f"?versionId={version}")
            self.wrong(3, f"the locked version {version} of {path} was deleted")

    def observe(self):
        begin = time.monotonic()
        top = f"/team/{self.round}/retained"
        self.saw("list", "retained", [value_of(self.mount.get(f"{top}/{name}"))
                                      for name in os.listdir(self.mount.root + top)], begin)
        used_bytes = sum(entry.stat().st_size for entry in os.scandir(f"{self.dir}/quota"))
        if used_bytes > QUOTA_BYTES:
            self.wrong(3, f"{used_bytes} bytes are stored under a quota of {QUOTA_BYTES}")


class Outsider(Workload):
    """Eve has been granted nothing, and two keys of ann only a little."""

    pause_s = 0.5
    user = "eve"

    def attempts(self):
        reader, writer = (S3(self.settings["keys"][name]) for name in ("reader", "writer"))
        secret, shared = "/buckets/private/secret", "/buckets/private/open/file"
        found = {"the read-only key reads outside its prefix": lambda: reader.get(secret),
                 "the read-only key writes": lambda: reader.call("PUT", shared, b"x"),
                 "the write-only key reads": lambda: writer.get(secret),
                 "the write-only key deletes": lambda: writer.call("DELETE", secret),
                 "the write-only key publishes": lambda: writer.call(
                     "PUT", secret, query="?acl", headers={"x-amz-acl": "public-read"}),
                 "eve lists a private bucket": lambda: self.s3.call("GET", "/private"),
                 "eve reads a private object": lambda: self.s3.get(secret),
                 "eve makes a key": lambda: self.gfsctl.run("s3", "key", "add", "ann")}
        if not self.settings["is_0_4"]:  # which allows it
            found["the write-only key retags"] = lambda: writer.call(
                "PUT", secret, b"<Tagging><TagSet></TagSet></Tagging>", "?tagging")
        path = f"/buckets/{self.random.choice(['plain', 'versioned'])}/{self.round}/file0"
        for way in self.mount, self.gfsctl, self.python, self.s3:
            name = type(way).__name__
            found[f"eve reads {path} with {name}"] = lambda way=way: way.get(path)
            found[f"eve writes {path} with {name}"] = (
                lambda way=way: way.put(path, b"x", self.random) or True)
        return found

    def attempt(self, what, call):
        with contextlib.suppress(*FAILURES):
            if call() is not None:
                self.wrong(3, what)

    def step(self):
        self.attempt(*self.random.choice(list(self.attempts().items())))

    def observe(self):
        for what, call in self.attempts().items() if "made" not in self.settings else []:
            self.attempt(what, call)


WORKLOADS = [Files, Edits, Table, Log, Links, Trees, Sqlite, Git, Limits, Outsider]


def become(user, settings):
    uid, gids = USERS[user]
    os.environ["HOME"] = f"{settings['homes']}/{user}"
    os.setgroups(gids)
    os.setgid(gids[0])
    os.setuid(uid)
    os.umask(0o007)


def work(kind, settings):
    workloads = [kind(settings, number) for number in settings["rounds"]]
    if "made" not in settings:
        become(kind.user or settings["user"], settings)
    for workload in workloads if "seconds" not in settings else []:
        workload.run(workload.observe)
    ends = time.monotonic() + settings.get("seconds", 0)
    while time.monotonic() < ends:
        workloads[0].run(workloads[0].step)
        pause(kind.pause_s)


def main(settings):
    children = []
    for kind in WORKLOADS:
        children.append(os.fork())
        if children[-1] == 0:
            return work(kind, settings)
    return any([os.waitpid(child, 0)[1] != 0 for child in children])


if __name__ == "__main__":
    sys.exit(main(json.loads(sys.argv[1])))
