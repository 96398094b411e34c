"""The cluster under test, set up and administered only with the commands of the guide."""

import json
import os
import random
import re
import secrets
import shutil
import subprocess
import threading
import time
from collections import Counter
from pathlib import Path

from authority import OPENSSL_CONF
from interfaces import BUCKETS, S3, TEAM, USERS
from machine import COMMAND_S, S3_ADDR, Client, Machine
from model import Wrong
from net import Net
from waiting import PATIENCE, pause, wait_until

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("BUILD", "build")
PROGRAMS = ["gfsctl", "gfs-master", "gfs-chunkserver", "gfs-mount", "gfs-s3"]
TOKEN = re.compile(r"gfsctl join .*?(gfs1-\S+)")
INSIST_S = 180
# name: the user, and what limits the key
KEYS = {"ann": ("ann", []), "bob": ("bob", []), "eve": ("eve", []),
        "reader": ("ann", ["--bucket", "private", "--prefix", "open/", "--read-only"]),
        "writer": ("ann", ["--bucket", "private", "--write-only"])}
LOCK = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        "<DefaultRetention><Mode>GOVERNANCE</Mode><Years>5</Years></DefaultRetention>"
        "</Rule></ObjectLockConfiguration>")
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def install(build, target):
    """Other users may run the copies, and a build does not change them."""
    (target / "bin").mkdir(parents=True)
    for program in PROGRAMS:
        shutil.copy(build / "bin" / program, target / "bin")
    return target / "bin"


class Cluster:
    def __init__(self, folder, seed, features):
        self.folder, self.features = Path(folder), features
        self.random = random.Random(f"cluster {seed}")
        self.began = time.monotonic()
        self.timeline = []
        self.counts = {"faults": Counter(), "actions": Counter()}
        self.lock = threading.RLock()  # for the faults and reservations of machines
        self.net = Net()
        self.servers, self.clients, self.others = [], [], []
        self.master_names = set()
        self.server_count = 0
        self.today = self.bin = install(BUILD, self.folder / "today")
        shutil.copy(BUILD / "lib" / "libgfs.so", self.folder / "today")
        self.data_key = self.write_secret("data.key", secrets.token_hex(32))
        self.passphrase = self.write_secret("backup.pass", secrets.token_hex(16))
        self.keys = {name: [name.upper() + "KEY", secrets.token_hex(20)] for name in KEYS}
        self.admin = self.net.add_host("admin")
        self.standby = self.second_site = None

    def say(self, text):
        line = f"{time.monotonic() - self.began:7.1f} {text}"
        self.timeline.append(line)
        with open(self.folder / "timeline", "a") as log:
            print(time.strftime("%T"), line, file=log)

    def write_secret(self, name, text):
        path = self.folder / name
        path.touch(0o600)
        path.write_text(text + "\n")
        return path

    def machines(self):
        return self.servers + self.clients

    def masters(self):
        return [machine for machine in self.servers if machine.has_master()]

    # ---- names ----

    def names(self):
        """The first masters, as users name them."""
        return ",".join(f"node{number + 1}:7400" for number in range(self.features.masters))

    def publish_names(self, is_answering=True):
        """The soak's own /etc/hosts is its only name service."""
        lines = [f"{machine.host.ip} {machine}\n" for machine in self.servers if is_answering]
        (self.folder / "hosts").write_text("".join(["127.0.0.1 localhost\n", *lines]))

    def own_name_service(self):
        self.publish_names()
        (self.folder / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        for name in "hosts", "nsswitch.conf":
            subprocess.run(["mount", "--bind", self.folder / name, f"/etc/{name}"], check=True)

    # ---- gfsctl, on the administrator's own computer ----

    def ctl(self, *args, user="admin", host=None):
        home = self.folder / "home" / user
        masters = ",".join(machine.addr() for machine in self.masters())
        argv = (host or self.admin).wrap([str(arg) for arg in (self.bin / "gfsctl", *args)])
        env = {"HOME": str(home), "PATH": os.defpath, "GFS_MASTER": masters,
               "OPENSSL_CONF": OPENSSL_CONF}
        return subprocess.run(argv, env=env, cwd=self.folder, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, errors="replace", timeout=COMMAND_S)

    def insist(self, *args, run=None, done_if=None, within_s=INSIST_S):
        """Repeats a command that faults may spoil. done_if: the error of a second success."""
        ends = time.monotonic() + within_s
        while True:
            done = (run or self.ctl)(*args)
            if done.returncode == 0 or (done_if and re.search(done_if, done.stderr)):
                return done.stdout
            self.say(f"{' '.join(map(str, args))[:80]}: {done.stderr.strip()[:300]}")
            if done.returncode != 1 or time.monotonic() > ends:
                raise Wrong(5, f"{args} keeps failing: {done.stdout[-1500:]}{done.stderr}")
            pause(2)

    def json(self, *args):
        return json.loads(self.insist("--json", *args))

    def token(self, *args):
        return self.json("token", "create", *args)["token"]

    def wait_for(self, condition, what):
        return wait_until(condition, what, INSIST_S / PATIENCE)

    # ---- setting up ----

    def new_server(self, rack=None):
        self.server_count += 1
        machine = Machine(self, f"node{self.server_count}",
                          rack or self.features.rack_of(len(self.servers)))
        machine.is_reserved = True
        self.servers.append(machine)
        self.publish_names()
        return machine

    def size_option(self):
        return [] if self.features.group else ["--masters", 1]

    def create(self):
        self.own_name_service()
        first, *others = [self.new_server() for _ in range(self.features.machines)]
        self.master_names = {machine.name for machine in self.servers[:self.features.masters]}
        token = TOKEN.search(first.start("init", "--listen", first.host.ip, *self.size_option()))[1]
        self.clients = [Client(self, "client1", ""),
                        Client(self, "client2", self.features.mount_options())]
        for machine in others[:2]:
            machine.start("join", token)
        for machine in others[2:] + self.clients:
            machine.begin("join", token)
        for machine in others[2:] + self.clients:
            machine.wait_ready()
        made = self.insist("gfsctl", "--json", "token", "create", "root", "--groups", "admin",
                           run=first.run)
        self.log_in("admin", json.loads(made)["token"])
        for name, (uid, gids) in USERS.items():
            self.log_in(name, self.token(name, "--uid", uid, "--gids", ",".join(map(str, gids))))
            subprocess.run(["chown", "-R", str(uid), self.folder / "home" / name], check=True)
        self.add_keys()
        self.make_directories()
        for machine in self.servers:
            machine.is_reserved = False

    def admin_credential(self):
        return self.folder / "home/admin/.gfs/credential"

    def log_in(self, name, token):
        (self.folder / "home" / name).mkdir(parents=True)
        self.insist("login", token, run=lambda *args: self.ctl(*args, user=name))

    def add_keys(self):
        for name, (user, limits) in KEYS.items():
            uid, gids = USERS[user]
            access_key, secret = self.keys[name]
            self.insist("s3", "key", "add", user, "--uid", uid, "--gids", ",".join(map(str, gids)),
                        "--access-key", access_key, "--secret-key-file",
                        self.write_secret("s3.secret", secret), *limits)

    def s3(self, *request):
        """One request with ann's key."""
        def send():
            try:
                with self.clients[0].host.entered():
                    status, _, body = S3(self.keys["ann"]).send(*request)
            except OSError:  # a fault has hit the gateway
                return False
            assert status < 300 or status >= 500 or b"InvalidAccessKeyId" in body, (request, body)
            return status < 300
        self.wait_for(send, f"S3 accepts {request[:2]}")

    def make_directories(self):
        self.insist("mkdir", "-p", "/buckets")
        self.insist("chmod", "1777", "/buckets")
        for bucket in "plain", "versioned", "private":
            self.s3("PUT", f"/{bucket}")
        self.s3("PUT", "/locked", b"", {"x-amz-bucket-object-lock-enabled": "true"})
        self.s3("PUT", "/locked?object-lock", LOCK.encode())
        self.s3("PUT", "/versioned?versioning", VERSIONING.encode())
        for key in "secret", "open/file":
            self.s3("PUT", f"/private/{key}", b"secret")
        shared = [f"/buckets/{bucket}" for bucket in BUCKETS] + ["/team", "/strong", "/coded"]
        self.insist("mkdir", "-p", *shared)
        self.share(*shared)
        self.insist("policy", "set", "/strong", "goal=4")
        self.insist("policy", "set", "/coded", "goal=1", "code=2+2")
        for bucket in [] if self.is_0_4(self.bin) else BUCKETS:  # there the mode is enough
            self.insist("s3", "share", f"/buckets/{bucket}")

    def is_0_4(self, programs):
        return self.features.upgrade and programs != self.today

    def share(self, *paths):
        self.insist("chown", f"{USERS['ann'][0]}:{TEAM}", *paths)
        self.insist("chmod", "2770", *paths)

    def remove_tree(self, *paths):
        for path in paths:
            self.insist("retention", "set", "-R", "--bypass-governance", path, "mode=none")
        self.insist("rm", "-r", "-f", *paths)

    def start_standby(self, name):
        standby = Machine(self, name, "default")
        self.others.append(standby)
        standby.bin = self.today
        standby.data_disks += [standby.add_disk(f"disk{number + 1}")
                               for number in range(len(standby.data_disks), 4)]
        standby.configure()
        standby.start("init", "--masters", 1, "--listen", standby.host.ip,
                      "--mount", standby.folder / "mnt", "--s3", S3_ADDR)
        return standby

    def other_site(self):
        """Returns the second site, and its gfsctl."""
        site = self.second_site = self.second_site or self.start_standby("second")

        def there(*args):
            return site.run(site.bin / "gfsctl", "--credential", site.credential("admin"), *args)

        self.insist("set", "replication_interval_ms", 1000, run=there)
        return site, there

    def close(self):
        for machine in self.clients + self.servers + self.others:
            machine.close()
        self.net.close()
