"""Plays histories on the master's cores, through the driver in this folder. (make access-run)"""

import argparse
import functools
import json
import os
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import model
import world
from histories import Difference, History, events

ROOT = Path(__file__).resolve().parents[2]
DRIVER = ROOT / os.environ.get("BUILD", "build") / "tests/access_driver"
LENGTH = 40
PROVIDER = "corp"


def words(names):
    return ",".join(sorted(names)) or "-"


def document(name):
    effect = "Deny" if name in world.DENIES else "Allow"
    statement = {"Sid": name, "Effect": effect, "Action": "s3:GetObject", "Resource": "*"}
    return json.dumps({"Statement": [statement]}, separators=(",", ":"))


def change_policy(action, holder, policy):
    return [("change", f"{'user' if holder in world.USERS else 'group'}-{action}", holder, policy)]


# The driver's commands for a step, from its arguments after the cluster.
LINES = {
    "add_provider": lambda client: [("provider", PROVIDER, client, world.REQUIRED, world.ADMINS)],
    "remove_provider": lambda: [("change", "oidc-rm", PROVIDER)],
    "add_groups": lambda: [("change", "group-add", one) for one in world.GROUPS],
    "add_user": lambda user: [("change", "user-add", user)],
    "prepare": lambda user: [("change", "user-link", user, PROVIDER)],
    "add_policy": lambda name, kind: [("change", "policy-add", name, document(kind))],
    "remove_policy": lambda name: [("change", "policy-rm", name)],
    "disable": lambda user: [("change", "user-disable", user)],
    "enable": lambda user: [("change", "user-enable", user)],
    "revoke": lambda user: [("revoke", user)],
    "join": lambda group, user: [("change", "group-join", group, user)],
    "leave": lambda group, user: [("change", "group-leave", group, user)],
    "attach": functools.partial(change_policy, "attach"),
    "detach": functools.partial(change_policy, "detach"),
    "add_credential": lambda way: [("credential", way.number, way.user, words(way.groups))],
    "add_caller": lambda way: [("caller", way.number, way.user, words(way.groups))],
    "add_key": lambda way: [("key", way.number, way.user)],
    "add_session": lambda way: [("session", way.number, way.user, way.key.number)],
    "remove_key": lambda key: [("key-rm", key.number)],
    "import_key": lambda key: [("key", key.number, key.user)],
    "sign_in": lambda way, token: [("sign-in", way.number, way.user, way.kind, PROVIDER,
                                    token.issued, words(token.groups), words(token.policies))],
    "failover": lambda: [("failover",)],
    "back_up": lambda: [("backup",)],
    "restore": lambda: [("restore",)],
}


@functools.lru_cache(maxsize=None)
def paths_of(user, identities, is_s3):
    """The cores say who somebody is. File permissions and documents are the model's."""
    paths = set()
    for identity in identities.split():
        groups, documents = (one.split(",") for one in identity.split("/"))
        paths |= model.allowed(user, groups, documents if is_s3 else ())
    return paths


class Cores:
    def __init__(self, driver, history):
        self.driver, self.model, self.said = driver, history.model, ""
        self.ask(0, "reset", history.seed)

    def ask(self, at, *args):
        print(self.model.now, at, *args, file=self.driver.stdin, flush=True)
        self.said = self.driver.stdout.readline()
        assert self.said, f"the driver has ended at {args}"
        return self.said.startswith("ok")

    def run(self, step):
        name, *args = step
        if name in LINES:
            return all(self.ask(args[0], *line) for line in LINES[name](*args[1:]))
        lines = {"wait": [], "follow": ["follow"],
                 "switch": ["follow"] * any(args) + ["promote", "follow"]}[name]
        return all(self.ask(0, line) for line in lines)

    def show(self, at, names):
        self.ask(at, "show", *names)
        return self.said.split(";")

    def reads(self, at, ways):
        answers = self.show(at, [way.number for way in ways])
        return {way: paths_of(way.user, answer, way.is_s3) for way, answer in zip(ways, answers)}

    def readers(self, at):
        return {user: (paths_of(user, answer, False), paths_of(user, answer, True))
                for user, answer in zip(world.USERS, self.show(at, world.USERS))}


def play(driver, history, script):
    """The script has steps, and functions that make one from the history."""
    cores = Cores(driver, history)
    for phase in history.opening():
        for step in phase:
            history.play(cores, step)
        history.tick()
    for step in script:
        history.tick(step)
        step = step(history) if callable(step) else step
        history.play(cores, step)
        for at in history.affected(step):
            history.compare(at, cores.reads(at, history.ways(at)), cores.readers(at))


def differences(seeds, program=DRIVER):
    """Yields a report for each history that fails."""
    with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as driver:
        for seed in seeds:
            script = [one or History.command for one in events(seed, LENGTH, is_real=False)]
            try:
                play(driver, History(seed), script)
            except Difference as difference:
                yield str(difference)
    assert driver.returncode == 0


def all_differences(seeds):
    return list(differences(seeds))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first")
    parser.add_argument("--seeds", type=int, default=10000)
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    args = parser.parse_args()
    seeds = range(args.seed, args.seed + args.seeds)
    with ProcessPoolExecutor(args.jobs) as pool:
        parts = pool.map(all_differences, [seeds[job::args.jobs] for job in range(args.jobs)])
        found = sorted((one for part in parts for one in part), key=len)
    print(*found[:3], f"{len(seeds) - len(found)} passed, {len(found)} failed", sep="\n\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
