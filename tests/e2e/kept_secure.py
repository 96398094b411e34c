"""What releases with metadata format 3 add to the recording (kept.py), as secure.tar.xz.

It has the state directories of three machines of `gfsctl init` and `join`, with coded chunks, an
overlay, retentions, a scoped S3 key and a rate limit, and a local archive of that cluster.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path

import released
from daemon import BIN, FIXED_ADDRESSES_LOCK
from waiting import SLOW, wait_until

# A machine keeps its address, so the tests take turns with these.
IPS = {"a": "127.71.70.11", "b": "127.71.70.12", "c": "127.71.70.13"}
TEN_YEARS_S = 3650 * 86400
DATA = b"".join(b"%015d\n" % number for number in range(96 << 10))
PATHS = ["/coded/parts", "/coded/overlay", "/locked/file", "/locked/held"]


class Machines:
    def __init__(self, folder):
        self.folder = Path(folder)
        self.env = {name: value for name, value in os.environ.items()
                    if not name.startswith("GFS_")}
        self.env["HOME"] = folder

    def ctl(self, *args, stdin=b""):
        return subprocess.run([os.path.join(BIN, "gfsctl"), *args], input=stdin, env=self.env,
                              cwd=self.folder, capture_output=True, timeout=60 * SLOW, check=False)

    def ok(self, *args, stdin=b""):
        done = self.ctl(*args, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def json(self, *args):
        return json.loads(self.ok("--json", *args))

    def layout(self, path):
        return [[chunk["code"], bool(chunk.get("overlay"))]
                for chunk in self.json("stat", path)["chunks"]]

    def files(self, top=""):
        """What an archive keeps too."""
        def describe(path):
            retention = self.ok("--json", "retention", "get", path).decode().replace(path, "")
            return [hashlib.sha256(self.ok("cat", path)).hexdigest(), json.loads(retention)]
        return {path: describe(top + path) for path in PATHS}

    def seen(self):
        return {"files": self.files(), "layouts": [self.layout(path) for path in PATHS],
                "keys": [key["access_key"] for key in self.json("s3", "key", "ls")],
                "limits": self.ok("ratelimit").decode().split()}


def begin(machine, stack, name, *args):
    """Returns what the machine prints when it is ready."""
    banner = machine.folder / f"{name}.banner"
    with open(banner, "w") as out:
        proc = subprocess.Popen([os.path.join(BIN, "gfsctl"), "--json", *args, name],
                                env=machine.env, cwd=machine.folder, stdout=out)
    stack.callback(proc.wait, 60 * SLOW)
    stack.callback(proc.terminate)
    wait_until(lambda: banner.read_text().endswith("\n") or proc.poll() is not None,
               f"machine {name} is ready", 60)
    assert proc.poll() is None
    return json.loads(banner.read_text())


@contextlib.contextmanager
def running(folder, is_new=False, how=("init",)):
    machine = Machines(folder)
    with open(FIXED_ADDRESSES_LOCK) as turn, contextlib.ExitStack() as stack:
        fcntl.flock(turn, fcntl.LOCK_EX)
        first = begin(machine, stack, "a", *how, "--listen", IPS["a"], "--masters", "1")
        for name in "bc":
            token = [first["token"]] if is_new else []
            begin(machine, stack, name, "join", "--listen", IPS[name], *token)
        machine.env["GFS_CREDENTIAL"] = first["credential"]
        yield machine


def overwrite(machine, path):
    """With the release's own Python package and library."""
    script = ("import gfs, sys\n"
              "with gfs.connect(sys.argv[1]) as fs, fs.open(sys.argv[2], 'r+b') as file:\n"
              "    file.write(b'overwritten')\n")
    env = dict(machine.env, PYTHONPATH=os.path.join(BIN, "..", "..", "python"),
               GFS_LIBRARY=os.path.join(BIN, "..", "lib", "libgfs.so.0"))
    subprocess.run([sys.executable, "-B", "-c", script, IPS["a"], path], env=env, check=True)


def fill(machine):
    machine.ok("mkdir", "/coded", "/locked")
    machine.ok("policy", "set", "/coded", "code=2+1", "code_after_s=0")
    for path in PATHS:
        machine.ok("put", "--chunk-size", "1M", "-", path, stdin=DATA)
    for path in PATHS[:2]:
        wait_until(lambda: machine.layout(path)[0] == ["2+1", False], "it is coded", 120)
    machine.ok("policy", "set", "/coded", f"code_after_s={TEN_YEARS_S}")
    overwrite(machine, "/coded/overlay")
    machine.ok("retention", "set", "/locked/file", "for=3650d", "mode=compliance")
    machine.ok("retention", "set", "/locked/held", "legal_hold=on")
    machine.ok("s3", "key", "add", "ann", "--uid", "1234", "--read-only")
    machine.ok("ratelimit", "set", "user", "1234", "requests=100")


def record(folder):
    """Returns the names to pack."""
    Path(folder, "passphrase").write_text("correct horse\n")
    Path(folder, "a").mkdir()
    Path(folder, "a/master.conf").write_text(f"credential_lifetime_s = {TEN_YEARS_S}\n")
    with running(folder, is_new=True) as machine:
        fill(machine)
        machine.ok("mirror", "--archive", "--passphrase-file", "passphrase", "gfs:/", "archive")
        Path(folder, "seen.json").write_text(json.dumps({"folder": folder, **machine.seen()}))
    return ["seen.json", "passphrase", "archive", "a", "b", "c"]


def unpack(release, folder, name="secure.tar.xz"):
    """Returns what the release saw."""
    seen = json.loads(Path(released.unpack(release, name, folder), "seen.json").read_text())
    was = seen.pop("folder")
    for settings in Path(folder).glob("*/machine.conf"):
        settings.write_text(settings.read_text().replace(was, folder))
    return seen
