"""Who may read what, according to docs/reference/teams.md and the pages that it links to.

There are two clusters, and one is a standby of the other's `/`. Each step has its own time. A
command returns whether it is accepted. Change this file only together with the manual.
"""

from dataclasses import replace

from world import (ADMINS, ALLOWS, DENIES, GROUPS, LOCALS, NOTHING, OF_BUCKET_OWNER, PATHS, PEOPLE,
                   POLICIES, REQUIRED, Token)

LATEST_STAYS = ("token", "ended", "old tokens", "generation")
SIGN_IN_S = 12 * 3600


def allowed(user, groups, documents=NOTHING):
    """File permissions, and in S3 named policies, which act as the bucket's owner."""
    paths = {user, "public", *groups} & PATHS
    paths |= OF_BUCKET_OWNER & {path for one in documents for path in ALLOWS.get(one, ())}
    return paths - {path for one in documents for path in DENIES.get(one, ())}


class Cluster:
    def __init__(self):
        self.settings = {}  # name: (value, time of the change)
        self.ways, self.keys = [], set()
        self.backup = None

    def get(self, *name):
        return self.settings.get(name, (None, 0))[0]

    def changed(self, *name):
        return self.settings.get(name, (None, 0))[1]

    def token(self, user):
        return self.get("token", user) or Token(user, 0)

    def groups(self, user, own, is_caller=False):
        state = {one: self.get("member", user, one) for one in GROUPS}
        more = NOTHING if is_caller else self.token(user).groups
        return {one for one in GROUPS if state[one] != "left" and (
            one in own or one in more or state[one] == "joined" and not is_caller)}

    def document(self, policy):
        return self.get("document", policy) or policy

    def documents(self, user, groups):
        holders = {user} | groups | self.groups(user, self.get("listed", user) or NOTHING)
        token = self.token(user)
        names = {one for one in POLICIES for holder in holders if self.get("attached", holder, one)}
        if ADMINS in token.groups & groups:
            names.add("readwrite")
        return {self.document(one) for one in names | token.policies}

    def refusals(self, user):
        """All but the expiry."""
        of_person = (not self.get("provider"), self.get("member", user, REQUIRED) == "left",
                     self.get("token", user) and REQUIRED not in self.token(user).groups)
        return self.get("disabled", user), *(of_person if user in PEOPLE else ())

    def is_signed_in(self, user, now):
        issued, generation = self.changed("token", user) or (0, 0)
        return user in LOCALS or (
            generation == self.changed("generation") and now < issued + SIGN_IN_S)

    def works(self, way, now):
        if any(self.refusals(way.user)) or now >= way.until:
            return False
        if way.kind in ("key", "session") and (way.key or way) not in self.keys:
            return False
        if way.kind == "session" and way.made < self.changed("ended", way.key):
            return False
        if way.is_sign_in and (way.made < self.changed("ended", way.user)
                               or way.generation != self.changed("generation")
                               or way.until - SIGN_IN_S < self.changed("old tokens", way.user)):
            return False
        return way.kind == "mount" or self.is_signed_in(way.user, now)

    def reads(self, way, now):
        if not self.works(way, now):
            return NOTHING
        groups = self.groups(way.user, way.groups, way.kind == "mount")
        return allowed(way.user, groups, self.documents(way.user, groups) if way.is_s3 else NOTHING)

    def readers(self, user):
        """The paths for which `readers` lists the user: as files, and in S3."""
        files, objects = set(), set()
        owns = {self.get("listed", user) or NOTHING} | {
            one.groups for one in (*self.ways, *self.keys)
            if one.user == user and one.kind in ("credential", "key") and one.until}
        for own in () if any(self.refusals(user)) else owns:
            groups = self.groups(user, own)
            files |= allowed(user, groups)
            objects |= allowed(user, groups, self.documents(user, groups))
        return files, objects

    def is_restriction(self, name, value):
        if name[0] == "attached":
            document = self.document(name[2])
            return document != "removed" and value == (document in DENIES)
        if name[0] == "member":
            return value == "left" and not any(
                self.get("attached", name[2], one) and self.document(one) in DENIES
                for one in POLICIES)
        return (name[0], value) in (("disabled", True), ("provider", False), ("removed", True))

    def keep_keys(self, keys):
        self.keys = {one for one in keys if not self.get("removed", one)}


class Model:
    def __init__(self):
        self.clusters, self.primary, self.was_switched = (Cluster(), Cluster()), 0, False
        self.now = 0

    def set(self, at, name, value):
        cluster = self.clusters[at]
        if at != self.primary and not cluster.is_restriction(name, value):
            return (cluster.get(*name) or False) == (value or False)
        before = {user: cluster.refusals(user) for user in PEOPLE}
        cluster.settings[name] = value, self.now
        self.end_sign_ins(cluster, before)
        return True

    def end_sign_ins(self, cluster, refusals_before):
        for user, before in refusals_before.items():
            if any(new and not old for old, new in zip(before, cluster.refusals(user))):
                cluster.settings["ended", user] = True, self.now

    def disable(self, at, user):
        if user in PEOPLE:
            self.clusters[at].settings["old tokens", user] = True, self.now
        return self.set(at, ("disabled", user), True)

    def enable(self, at, user):
        return self.set(at, ("disabled", user), False)

    def revoke(self, at, user):
        cluster = self.clusters[at]
        ended = {one for one in (*cluster.ways, *cluster.keys)
                 if one.user == user and one.kind in ("credential", "key") and one.until}
        for one in ended:
            if not self.remove_key(at, one):
                one.until = 0
        return self.disable(at, user) if user in PEOPLE else bool(ended)

    def join(self, at, group, user):
        cluster, name = self.clusters[at], ("member", user, group)
        returns = cluster.get(*name) == "left" and group in cluster.token(user).groups
        return self.set(at, name, None if returns else "joined")

    def leave(self, at, group, user):
        return self.set(at, ("member", user, group), "left")

    def attach(self, at, holder, policy):
        exists = self.clusters[at].document(policy) != "removed"
        return exists and self.set(at, ("attached", holder, policy), True)

    def detach(self, at, holder, policy):
        name = "attached", holder, policy
        return bool(self.clusters[at].get(*name)) and self.set(at, name, False)

    def add_policy(self, at, policy, document):
        return self.set(at, ("document", policy), document)

    def remove_policy(self, at, policy):
        cluster = self.clusters[at]
        if cluster.document(policy) == "removed" or any(
                cluster.get("attached", one, policy) for one in (*LOCALS, *PEOPLE, *GROUPS)):
            return False
        return not any(policy in one.policies and self.now < one.issued + SIGN_IN_S
                       for one in map(cluster.token, PEOPLE)
                       ) and self.set(at, ("document", policy), "removed")

    def add_provider(self, at, client):
        """Another client stands for any change that ends all sign-ins, such as a move."""
        cluster = self.clusters[at]
        if at == self.primary and cluster.get("provider") not in (client, None):
            cluster.settings["generation",] = True, self.now
        return self.set(at, ("provider",), client)

    def remove_provider(self, at):
        cluster = self.clusters[at]
        if not cluster.get("provider"):
            return False
        cluster.settings["generation",] = True, self.now
        return self.set(at, ("provider",), False)

    def add_credential(self, at, way):
        cluster = self.clusters[at]
        if at == self.primary:
            cluster.settings["listed", way.user] = way.groups, self.now
        listed = cluster.get("listed", way.user) or NOTHING
        return way.groups <= listed and self.add_caller(at, way)

    def add_caller(self, at, way):
        self.clusters[at].ways.append(way)
        return True

    def add_key(self, at, way):
        if at == self.primary:
            way.groups = self.clusters[at].get("listed", way.user) or NOTHING
            self.clusters[at].keys.add(way)
        return at == self.primary

    def remove_key(self, at, key):
        cluster = self.clusters[at]
        exists = key in cluster.keys and self.set(at, ("removed", key), True)
        cluster.keep_keys(cluster.keys)
        return exists

    def import_key(self, at, key):
        if at == self.primary:
            self.clusters[at].settings["ended", key] = True, self.now
        return self.add_key(at, key) and self.set(at, ("removed", key), False)

    def add_session(self, at, way):
        way.groups, way.made, way.until = way.key.groups, self.now, self.now + SIGN_IN_S
        way.generation = self.clusters[at].changed("generation")
        return self.clusters[at].works(way.key, self.now) and self.add_caller(at, way)

    def sign_in(self, at, way, token):
        cluster, user = self.clusters[at], token.user
        if not cluster.get("provider") or token.issued < cluster.changed("old tokens", user):
            return False
        before, way.generation = {user: cluster.refusals(user)}, cluster.changed("generation")
        if token.issued >= cluster.token(user).issued:
            known = {one for one in token.policies if cluster.document(one) != "removed"}
            cluster.settings["token", user] = (replace(token, policies=frozenset(known)),
                                               (token.issued, way.generation))
        self.end_sign_ins(cluster, before)
        way.made, way.until = self.now, token.issued + SIGN_IN_S
        return (REQUIRED in token.groups and cluster.works(way, self.now)
                and self.add_caller(at, way))

    def follow(self):
        """One round of replication."""
        primary, standby = self.clusters[self.primary], self.clusters[1 - self.primary]
        own, before = standby.settings, {user: standby.refusals(user) for user in PEOPLE}
        standby.settings = dict(primary.settings)
        # Whether leaving a group restricts depends on the group's policies.
        for name, (value, time) in sorted(own.items(), key=lambda one: one[0][0] == "member"):
            is_later = name not in primary.settings or time > primary.changed(*name)
            if is_later and (standby.is_restriction(name, value) or name[0] in LATEST_STAYS):
                standby.settings[name] = value, time
        client = own.get(("provider",), (None,))[0]
        if client and standby.get("provider") not in (client, False) and (
                own.get(("generation",)) == standby.settings["generation",]):
            standby.settings["generation",] = True, self.now
        self.end_sign_ins(standby, before)
        for way in standby.ways:
            way.may_have_ended |= way.is_sign_in and bool(
                standby.changed("ended", way.user) or standby.changed("generation"))
            way.may_have_ended |= any(
                own.get((one, way.key)) != standby.settings.get((one, way.key))
                for one in ("removed", "ended"))
        standby.keep_keys(standby.keys | primary.keys)
        for key in () if self.was_switched else standby.keys - primary.keys:
            self.remove_key(1 - self.primary, key)

    def switch(self, is_planned):
        if is_planned:
            self.follow()
        self.primary, self.was_switched = 1 - self.primary, True
        self.follow()

    def back_up(self, at):
        self.clusters[at].backup = set(self.clusters[at].keys), self.now

    def restore(self, at):
        """The later change of each setting stays, and no removed key comes back."""
        cluster = self.clusters[at]
        keys, time = cluster.backup
        cluster.keep_keys(keys)
        for way in cluster.ways:
            way.may_have_ended |= way.is_sign_in and way.made > time
