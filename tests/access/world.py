"""The users, groups, files and policies of a history, and what clients hold."""

from dataclasses import dataclass

LOCALS, PEOPLE = ("ann", "bob"), ("pat", "quinn")
USERS = LOCALS + PEOPLE
TEAMS, REQUIRED, ADMINS = ("red", "blue"), "staff", "ops"
GROUPS = (*TEAMS, REQUIRED, ADMINS)
# Every file is also an object. Each user and each team has one that nobody else can read.
# `private` is in a bucket that only its owner can enter; the others are in a shared one.
PATHS = frozenset({*USERS, *TEAMS, "public", "private"})
OF_BUCKET_OWNER = PATHS - set(USERS)
# By document. The policy `custom` has one of the first two; the others have their namesake.
ALLOWS = {"allow": {"private", "blue"}, "readonly": PATHS, "readwrite": PATHS}
DENIES = {"deny": {"red", "public", "private"}}
POLICIES = ("allow", "deny", "custom", "readonly")
NOTHING: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Token:
    user: str
    issued: int
    groups: frozenset[str] = NOTHING
    policies: frozenset[str] = NOTHING


@dataclass(eq=False)
class Way:
    """A credential, login, key, session of a key, web session, or caller on a shared mount."""
    number: int
    kind: str
    user: str
    groups: frozenset[str] = NOTHING
    made: int = 0
    generation: int = 0  # of a person's login or session: when its provider had last changed
    until: float = float("inf")
    key: "Way | None" = None  # of a session
    may_have_ended: bool = False

    @property
    def is_s3(self):
        return self.kind in ("key", "session", "web")

    @property
    def is_sign_in(self):
        return self.kind in ("login", "web", "session") and self.user in PEOPLE
