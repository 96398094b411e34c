"""Random histories of the commands that give or take access, and their comparison with the model.

A step is the name of a method of the model, and its arguments. A back end has `run(step)`, which
returns whether the product has accepted it, `reads(at, ways)` and `readers(at)`.
"""

import itertools
import random

import model
from world import ADMINS, GROUPS, LOCALS, PEOPLE, POLICIES, REQUIRED, TEAMS, USERS, Token, Way

START_S = 1800000000
STEP_S = 10
WAIT_S = 7 * 3600  # two of them end a sign-in
MACHINE_GROUPS = frozenset(TEAMS[:1])
EVENTS = {"follow": 5, "planned": 1, "forced": 3, "failover": 2, "back_up": 2, "restore": 3}
COMMANDS = {"user": 5, "revoke": 1, "member": 7, "policy": 6, "document": 2, "provider": 2,
            "credential": 2, "key": 1, "remove_key": 2, "import_key": 2, "session": 2, "sign_in": 8}


class Difference(AssertionError):
    pass


def pick(source, weights):
    return source.choices(list(weights), list(weights.values()))[0]


def events(seed, length, is_real):
    """For each step, what happens to whole clusters, or None. Histories on real processes share
    these. Their clock cannot jump, and a restore must not undo a switch of the pair."""
    source, primary, backed_up = random.Random(f"events {seed}"), 0, {0, 1}
    more = {"back_up": 1, "restore": 7} if is_real else {"wait": 1}
    for _ in range(length):
        name, at = pick(source, EVENTS | more), source.randrange(2)
        if source.random() > 0.3:
            yield None
        elif name in ("planned", "forced"):
            primary, backed_up = 1 - primary, set() if is_real else backed_up
            yield "switch", name == "planned"
        elif name in ("back_up", "restore"):
            at = primary if is_real else at
            yield name if at in backed_up else "back_up", at
            backed_up.add(at)
        else:
            yield (name, at) if name == "failover" else (name,)


class History:
    def __init__(self, seed, is_real=False):
        self.seed, self.source = seed, random.Random(seed)
        self.clients = ["first", "first", "second"] + ([] if is_real else ["moved"])
        self.model, self.steps = model.Model(), []
        self.model.now = START_S
        self.numbers, self.tokens = itertools.count(), ([], [])
        # Few subjects, so that the commands of one history meet.
        self.users = self.source.choice([USERS, ("ann", "pat"), ("ann",), ("pat",), ("pat",)])
        self.groups = self.source.choice([GROUPS, *((one,) for one in GROUPS), TEAMS[:1]])
        self.policies = self.source.choice([POLICIES, *((one,) for one in POLICIES)])
        self.weights = {name: weight * self.source.choice([0.1, 1, 1, 3])
                        for name, weight in COMMANDS.items()}

    # ---- choosing ----
    def some(self, names, share):
        return frozenset(one for one in names if self.source.random() < share)

    def way(self, kind, user, **more):
        return Way(next(self.numbers), kind, user, **more)

    def new_token(self, user, share_with_required):
        return Token(user, self.model.now,
                     self.some([*TEAMS, ADMINS], 0.3) | self.some([REQUIRED], share_with_required),
                     self.some(POLICIES, 0.1))

    def opening(self):
        """In phases. It gives every user all that they can have, in both clusters."""
        yield [("add_provider", 0, "first"), ("add_groups", 0),
               *(("add_user", 0, user) for user in LOCALS),
               *(("prepare", 0, user) for user in PEOPLE),
               *(("add_policy", 0, name, "deny" if name == "deny" else "allow")
                 for name in POLICIES[:3])]
        listed = {user: self.some(TEAMS, 0.5) for user in LOCALS}
        yield [*(("add_credential", 0, self.way("credential", user, groups=listed[user]))
                 for user in LOCALS), *(("add_key", 0, self.way("key", user)) for user in USERS)]
        yield [("follow",)]
        steps = []
        for user in PEOPLE:
            token = self.new_token(user, 1)
            for at in 0, 1:
                self.tokens[at].append(token)
                steps += [("sign_in", at, self.way(kind, user), token) for kind in ("login", "web")]
        yield [*steps,
               *(("add_credential", 1, self.way("credential", user, groups=listed[user]))
                 for user in LOCALS),
               *(("add_caller", at, self.way("mount", user, groups=MACHINE_GROUPS))
                 for at in (0, 1) for user in USERS)]
        yield [("back_up", 0), ("back_up", 1)]

    def command(self):
        choose, name = self.source.choice, pick(self.source, self.weights)
        at = self.model.primary if self.source.random() < 0.7 else 1 - self.model.primary
        cluster, user = self.model.clusters[at], choose(self.users)
        keys = sorted(cluster.keys, key=lambda one: one.number)

        def toggle(is_on, on, off):
            """Mostly the command that changes something."""
            return off if bool(is_on) == (self.source.random() < 0.8) else on

        if name == "user":
            return toggle(cluster.get("disabled", user), "disable", "enable"), at, user
        if name == "member":
            group = choose(self.groups)
            return choose(["join", "leave"]), at, group, user
        if name == "policy":
            what = choose([user, choose(self.groups)]), choose(self.policies)
            return toggle(cluster.get("attached", *what), "attach", "detach"), at, *what
        if name == "document" and self.source.random() < 0.4:
            return "remove_policy", at, "custom"
        if name == "document":
            return "add_policy", at, "custom", choose(["allow", "deny"])
        if name == "provider":
            if cluster.get("provider") and self.source.random() < 0.4:
                return "remove_provider", at
            return "add_provider", at, choose(self.clients)
        if name == "credential":
            user = user if user in LOCALS else LOCALS[0]
            return "add_credential", at, self.way(name, user, groups=self.some(TEAMS, 0.5))
        if name == "remove_key" and keys:
            return name, at, choose(keys)
        removed = [key for key in self.ways(at) if cluster.get("removed", key)
                   and key.groups == (cluster.get("listed", key.user) or frozenset())]
        if name == "import_key" and removed:
            return name, at, choose(removed)
        if name == "session" and keys:
            key = choose(keys)
            return "add_session", at, self.way(name, key.user, key=key)
        if name == "sign_in":
            return self.sign_in(at, user if user in PEOPLE else PEOPLE[0])
        return ("revoke", at, user) if name == "revoke" else ("add_key", at, self.way("key", user))

    def sign_in(self, at, user):
        """With a new token, or one that somebody has kept."""
        kept = [one for one in self.tokens[at]
                if one.user == user and self.model.now < one.issued + model.SIGN_IN_S]
        is_new = not kept or self.source.random() < 0.7
        token = self.new_token(user, 0.85) if is_new else self.source.choice(kept)
        self.tokens[at].append(token)
        return "sign_in", at, self.way(self.source.choice(["login", "web"]), user), token

    # ---- playing ----
    def tick(self, step=None):
        self.model.now += WAIT_S if step == ("wait",) else STEP_S

    def expect(self, step):
        """Whether the model accepts it. It has no method for a step that must change no access."""
        self.steps.append(step)
        changes = step[0] not in ("failover", "wait", "add_groups", "add_user", "prepare")
        return not changes or getattr(self.model, step[0])(*step[1:]) is not False

    def play(self, backend, step):
        expected, accepted = self.expect(step), backend.run(step)
        if accepted != expected:
            self.fail(f"the step is {'accepted' if accepted else 'refused'}: {backend.said}")

    def affected(self, step):
        """The clusters to compare after it."""
        if step[0] == "follow":
            return [1 - self.model.primary]
        return [0, 1] if step[0] in ("switch", "wait") else [step[1]]

    def ways(self, at):
        """Also the keys that the cluster should not have."""
        keys = [step[2] for step in self.steps if step[:2] in (("add_key", 0), ("add_key", 1))]
        return self.model.clusters[at].ways + keys

    def compare(self, at, reads, readers):
        """Raises unless the product's two answers agree with the model and with each other."""
        cluster = self.model.clusters[at]
        for user in USERS:
            if readers[user] != cluster.readers(user):
                self.fail(f"in cluster {at}, readers lists {user} for {show(readers[user])}; "
                          f"the model for {show(cluster.readers(user))}")
        for way, paths in reads.items():
            expected = cluster.reads(way, self.model.now)
            if way.may_have_ended and expected and not paths:
                way.until = 0  # for good
            elif paths != expected:
                self.fail(f"in cluster {at}, {show(way)} reads {show(paths)}; "
                          f"in the model {show(expected)}")
            unknown = MACHINE_GROUPS if way.kind == "mount" else set()
            if paths - unknown - readers[way.user][way.is_s3]:
                self.fail(f"in cluster {at}, readers misses that {show(way)} reads {show(paths)}")

    def fail(self, what):
        steps = "\n".join("  " + " ".join(map(show, step)) for step in self.steps[OPENING_STEPS:])
        raise Difference(f"history {self.seed}: {what}\nafter the opening and\n{steps}")


OPENING_STEPS = sum(map(len, History(0).opening()))


def show(value):
    if isinstance(value, Way):
        return f"{value.user}'s {value.kind} {value.number}{show(value.groups)}"
    if isinstance(value, Token):
        return f"token of {value.issued - START_S} s{show(value.groups)}{show(value.policies)}"
    if isinstance(value, tuple):
        return " and ".join(map(show, value))
    return f"[{' '.join(sorted(value))}]" if isinstance(value, (set, frozenset)) else str(value)
