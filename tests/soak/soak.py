"""The soak test: users work on a cluster made by init and join, while an operator acts and faults
come and go. docs/internals/testing.md describes it.

The seed gives the features, the actions, the faults and the users' choices. The processes' own
timing is real, so a seed repeats the plan and not each interleaving.
"""

import argparse
import contextlib
import json
import os
import random
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

import actions  # noqa: E402
import checks  # noqa: E402
import cleaner  # noqa: E402
import events  # noqa: E402
import faults  # noqa: E402
from deployment import BUILD, ROOT, Cluster, install  # noqa: E402
from features import OLDER_FORMAT_RELEASE, OPTIONAL, Features  # noqa: E402
from model import Wrong  # noqa: E402
from rounds import Round  # noqa: E402
from waiting import TimedOut  # noqa: E402

ROUND_S = 30
POLICY_CHANGE_S = (3, 12)
TIMELINE_LINES = 25
MEMORY_DIR = "/dev/shm"
MEMORY_BYTES_MIN = 8 << 30


class Soak:
    def __init__(self, folder, args):
        self.args = args
        self.features = Features(args.seed, args.wanted, args.without)
        self.cluster = Cluster(folder, args.seed, self.features)
        self.rounds = []  # whose files exist: the first, and the last two
        self.passed = self.operations = 0
        source = random.Random(f"plan {args.seed}")
        chores, during, after = (actions.shuffled(table, source, self.features, args.action)
                                 for table in actions.TABLES)
        self.plan = zip(chores, during, after, after)

    def change_codes(self, source, stopping):
        """A change may fail, or be refused while servers are down."""
        while self.features.coding and not stopping.wait(source.uniform(*POLICY_CHANGE_S)):
            keys = [f"code={source.choice(self.features.codes())}",
                    f"code_after_s={source.randrange(3)}"]
            done = self.cluster.ctl("--timeout", 3, "policy", "set", "/", *keys)
            self.cluster.say(f"policy set / {' '.join(keys)}: {done.returncode}")

    def act(self, action, subject, source):
        name = action.run.__name__
        if action.run is not actions.nothing:
            self.cluster.say(f"operator: {name}")
            self.cluster.counts["actions"][name] += 1
            action.run(self.cluster, subject, source)
            self.cluster.say(f"operator: {name} is done")

    def disturb(self, current, chore, action, indexes, source):
        """The users work, and the operators act, until the faults end."""
        # A killed library client would leave its history unfinished.
        is_cut = action.run is actions.cut_all_power
        current.begin(ROUND_S, source.randrange(3) == 0 and not is_cut)
        ends = time.monotonic() + ROUND_S
        allowed = set(self.args.fault or faults.KINDS)
        injector = faults.Injector(self.cluster, current, action.faulty_max, allowed)
        timer = threading.Timer(ROUND_S, injector.stopping.set)
        with ThreadPoolExecutor() as pool:
            injector.start()
            timer.start()
            beside = [pool.submit(self.change_codes, random.Random(source.random()),
                                  injector.stopping),
                      pool.submit(self.act, chore, current, random.Random(source.random()))]
            if indexes and not is_cut:
                beside.append(pool.submit(indexes.work, random.Random(current.seed)))
            try:
                self.act(action, current, source)
                injector.stopping.wait(0 if is_cut else ends - time.monotonic())
            finally:
                timer.cancel()
                injector.finish()
        for future in beside:
            future.result()
        self.cluster.say("the faults have ended")

    def run_round(self, number):
        cluster, source = self.cluster, random.Random(f"round {self.args.seed} {number}")
        plan = actions.UPGRADE if cluster.bin != cluster.today else next(self.plan)
        chore, during, *after = plan
        current = Round(cluster, number, source.randrange(1 << 30))
        self.rounds.append(current)
        cluster.say(f"round {number}")
        current.prepare()
        indexes = events.Indexes(cluster, current) if cluster.bin == cluster.today else None
        with indexes.kept() if indexes else contextlib.nullcontext():
            self.disturb(current, chore, during, indexes, source)
            checks.wait_healthy(cluster)
            current.wait()
            cluster.say("healthy")
        count = current.observe(*cluster.clients) + current.check_library_clients()
        current.check_copies()
        checks.check_replicas(cluster)
        checks.check_audit(cluster)
        checks.check_health(cluster)
        cluster.say("checked")
        for action in after:
            self.act(action, self.rounds, source)
            checks.check_health(cluster)
        if len(self.rounds) > 2:
            self.rounds[1].observe(source.choice(cluster.clients))
            self.rounds.pop(1).remove()
        checks.check_daemons(cluster)
        self.passed += 1
        self.operations += count
        names = ", ".join(action.run.__name__ for action in plan)
        print(f"round {number}: {names}, {count} operations", flush=True)

    def run(self):
        cluster = self.cluster
        print(f"seed {self.args.seed}: {self.features}", flush=True)
        if self.features.upgrade or self.features.upgrade_last:
            last = (ROOT / "tests/upgrade/releases").read_text().split()[-1]
            release = OLDER_FORMAT_RELEASE if self.features.upgrade else last
            subprocess.run([ROOT / "tools/before.sh", release], check=True)
            cluster.bin = install(BUILD / "releases" / release / "build", cluster.folder / release)
        cluster.create()
        checks.wait_healthy(cluster)
        before = checks.usage(cluster)
        ends = cluster.began + self.args.minutes * 60
        wanted = set(self.args.action) - {"nothing"}
        while (self.passed == 0 or time.monotonic() + 2 * ROUND_S < ends or
               wanted - set(cluster.counts["actions"])):
            self.run_round(self.passed)
        self.rounds[0].observe(*cluster.clients)
        checks.check_resources_return(cluster, before)
        checks.check_daemons(cluster)
        for machine in reversed(cluster.machines()):
            machine.stop()
        self.passed += 1

    def report_failure(self):
        failure = sys.exc_info()[1]
        print("\n".join(self.cluster.timeline[-TIMELINE_LINES:]))
        if isinstance(failure, TimedOut):
            (self.cluster.folder / "stacks").write_text(failure.stacks)
        if isinstance(failure, (TimedOut, subprocess.TimeoutExpired)):
            failure = Wrong(5, traceback.format_exc())
        print(f"FAILED with SEED={self.args.seed}: "
              f"{failure if isinstance(failure, Wrong) else traceback.format_exc()}")
        print(f"the arguments were: {shlex.join(sys.argv[1:])}")
        print(f"the timeline, histories, logs and stacks are in {self.cluster.folder}", flush=True)

    def close(self):
        for each in self.rounds:
            each.kill()
        self.cluster.close()
        for each in self.rounds:
            each.reap()
        minutes = (time.monotonic() - self.cluster.began) / 60
        print(f"{self.operations} operations in {minutes:.1f} min")
        for what, counts in self.cluster.counts.items():
            kinds = ", ".join(f"{count} {name}" for name, count in sorted(counts.items()))
            print(f"{counts.total()} {what}: {kinds}")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float, default=5, help="at least one round runs")
    needs = {row.run.__name__: row.feature for table in actions.TABLES for row in table}
    if unknown := set(needs.values()) - {None, *OPTIONAL}:
        parser.error(f"actions.py names unknown features: {', '.join(unknown)}")
    for flag, dest, choices, text in (
            ("--with", "wanted", OPTIONAL, "features that are on, whatever the seed draws"),
            ("--without", "without", OPTIONAL, "features that are off"),
            ("--action", "action", sorted(needs), "the operator does each of these, and no other"),
            ("--fault", "fault", ["none", *faults.KINDS], "only these of faults.py happen")):
        parser.add_argument(flag, dest=dest, nargs="+", choices=choices, default=[], metavar="NAME",
                            help=f"{text}: %(choices)s")
    parser.add_argument("--results", metavar="FILE", help="write the counts here, as JSON")
    args = parser.parse_args()
    if not args.minutes >= 0:
        parser.error("--minutes must be 0 or more")
    for name in filter(needs.get, args.action):
        if needs[name] in args.without:
            parser.error(f"{name} needs the feature {needs[name]}")
        args.wanted.append(needs[name])
    return args


def choose_directory():
    """All machines share it, so a stall of a real disk would stop all at once."""
    has_room = shutil.disk_usage(MEMORY_DIR).free >= MEMORY_BYTES_MIN
    return MEMORY_DIR if has_room and "TMPDIR" not in os.environ else None


def main():
    args = parse_arguments()
    if os.geteuid() != 0:
        print("the soak test needs root, for network namespaces and mounts")
        return 2
    cleaning = cleaner.start()
    os.umask(0o022)
    for signo in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:  # the machines must not outlive it
        signal.signal(signo, signal.default_int_handler)
    folder = tempfile.mkdtemp(prefix=f"gfs-soak-{args.seed}-", dir=choose_directory())
    os.chmod(folder, 0o755)
    soak, failed = Soak(folder, args), 0
    try:
        soak.run()
    except KeyboardInterrupt:
        failed = 1
        print(f"interrupted; the logs are in {folder}")
    except Exception:
        failed = 1
        soak.report_failure()
    finally:
        soak.close()
    cleaning.kill()
    cleaning.wait()
    if not failed:
        shutil.rmtree(folder)
    if args.results:
        with open(args.results, "w") as out:
            json.dump({"passed": soak.passed, "failed": failed}, out)
    print(f"{soak.passed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main())
