"""What the chaos test adds with --coding: a policy that keeps changing, and files that cool down.

Every code has two parity parts or more, because one server may rot while another is lost.
"""

import json
import os
import random
import subprocess
import time

from daemon import BIN
from waiting import wait_until

MASTER_OPTIONS = ["--code-min-bytes", "4K", "--code-retry-leases", "0"]
CLIENT_OPTIONS = ["--rest", "8"]  # two leases
CODES = ["2+2", "2+2", "2+3", "auto", "none"]
CHANGE_S = (3, 12)
CONVERT_S = 150  # conversions wait for repair, and repair for its grace period


class Operator:
    """Changes the policy `code` of the root while the faults go on."""

    def __init__(self, rig):
        self.rig = rig
        self.random = random.Random(rig.seed)
        self.next_change = 0.0
        self.proc = None

    def tick(self):
        """Never waits. A change may fail, or be refused while servers are down."""
        if time.monotonic() < self.next_change or (self.proc and self.proc.poll() is None):
            return
        self.next_change = time.monotonic() + self.random.uniform(*CHANGE_S)
        keys = [f"code={self.random.choice(CODES)}", f"code_after_s={self.random.randrange(3)}"]
        self.rig.say(f"policy {' '.join(keys)}")
        argv = [os.path.join(BIN, "gfsctl"), "--master", self.rig.masters_addr, "--timeout", "3",
                "policy", "set", "/", *keys]
        self.proc = subprocess.Popen(self.rig.clients[0].host.wrap(argv), stdin=subprocess.DEVNULL,
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def policy(self, *args):
        if self.proc:
            self.proc.wait()
        wait_until(lambda: self.rig.ctl("policy", *args).returncode == 0, f"policy {args}", 60)

    def codes(self, path):
        done = self.rig.ctl("--json", "stat", path)
        chunks = json.loads(done.stdout)["chunks"] if done.returncode == 0 else [{}]
        return {chunk.get("code") for chunk in chunks}

    def encode(self, paths):
        """Returns when the first chunk of each file is coded; a last one may be too small."""
        self.policy("set", "/", "code=2+2", "code_after_s=0")
        wait_until(lambda: all("2+2" in self.codes(path) for path in paths), "files are coded",
                   CONVERT_S)
