"""The check that modules stay small, and the master keeps its shape (docs/internals/master.md)."""

import collections
import os
import re
from collections.abc import Iterator

import floors
import rooms

CORE = "master/core/service/"
FOLDER_FILES_MAX = 40
NAMESPACE = "master/fs/inodes/"
LOADER = "master/fs/image/"
# (what may not occur, where it may, why)
CONFINED = [
    (r"\bservice->", (CORE,), "struct service is private to the core"),
    (r"\bjournal_append\w*(?<!appended)\(", ("master/core/journal/", CORE + "service_change.c"),
     "a change reaches the journal through service_save_as"),
    # Elsewhere the word is at most a field of a message, or of the attributes that it shows.
    (r"(?<![.>\w])(goal|GFS_GOAL_MAX)\b",
     ("master/fs/", "master/chunks/placement/s", "master/chunks/placement/placement_module.h",
      "master/chunks/coding/service_", "master/chunks/coding/coding_module.h",
      "master/cluster/rebuild/", "master/core/tables/lease_types.h"),
     "only the readers of policy know the goal; ask the chunk's layout"),
    (r"\bretention_note_\w+\(", ("master/fs/inodes/", "master/fs/tree/arrival.c"),
     "all policies learn of a change together, from ns_arrive or ns_stamp_write"),
    (r"\btrash_state\(",
     (NAMESPACE, LOADER, "master/fs/trash/", "master/fs/files/namespace_trash.c",
      *(f"master/fs/tree/namespace_{name}.c" for name in ("at", "memo", "past"))),
     "only the trash may use its state"),
    (r"\bsnapshot_state\(",
     (NAMESPACE, LOADER, "master/fs/snapshots/", "master/fs/files/saved_tree.c",
      "master/fs/rollback/rollback_target.c"),
     "only snapshots may use their state"),
    (r"\bopen_file_state\(",
     (NAMESPACE, "master/fs/files/orphans.c", "master/fs/files/reservations.c"),
     "only orphans and reservations may use the state of open files"),
    (r"\bretention_state\(", (NAMESPACE, "master/fs/retention/"),
     "only retention may use its state"),
]
# A variable, parameter, member or function whose value is the namespace.
NAMESPACE_NAME = re.compile(r"\bstruct namespace\s*\*\s*(?:const\s+)?(\w+)")
TYPE_TEST = re.compile(r"(?:[=!]= *|\bcase )GFS_MSG_(\w+)|\bGFS_MSG_(\w+) *[=!]=")
HANDLER = re.compile(r"^const struct request_type request_(\w+) =", re.M)
# A follower, a member of a group and a rebuilding master serve some requests themselves.
OWN_HANDLERS = ("master/cluster/shadow/", "master/cluster/group/", "master/cluster/rebuild/")


def code_of(root: str, path: str) -> str:
    """Without comments and strings, and with the same line numbers."""
    return re.sub(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', lambda match: "\n" * match[0].count("\n"),
                  "\n".join(floors.read(root, path)), flags=re.S)


def check_lines(code: dict[str, str]) -> Iterator[str]:
    home = {name: path for path, text in code.items() for name in HANDLER.findall(text)}
    for path, text in code.items():
        for number, line in enumerate(text.splitlines(), 1):
            for pattern, allowed, why in CONFINED:
                if not path.startswith(allowed) and re.search(pattern, line):
                    yield f"{path}:{number}: {why}"
            for match in TYPE_TEST.finditer(line):
                name = (match[1] or match[2]).lower()
                if home.get(name, path) != path and not path.startswith(OWN_HANDLERS):
                    yield f"{path}:{number}: react to what {name.upper()} does, not to its type"


def check_namespace(code: dict[str, str]) -> Iterator[str]:
    """Its fields are visible, so that inodes are found without a call, but they are private."""
    def names_in(text: str) -> set[str]:
        return set(NAMESPACE_NAME.findall(text))

    shared = {"ns"}.union(*(names_in(text) for path, text in code.items() if path.endswith(".h")))
    arguments = r"\((?:[^()]|\([^()]*\))*\)"
    for path, text in code.items():
        if path.startswith(NAMESPACE):
            continue
        names = "|".join(shared | names_in(text))
        field = (rf"(?:\b(?:{names})(?:{arguments})?|(?<!\w)\((?:{names})\)|"
                 rf"\(\((?:const )?struct namespace \*\)[^()]*\))\s*->|\(\*(?:{names})\)\.")
        for match in re.finditer(field, text):
            number = text.count("\n", 0, match.start()) + 1
            yield f"{path}:{number}: struct namespace is private to {NAMESPACE}"


def check(root: str, paths: list[str]) -> list[str]:
    """One line for each finding."""
    sizes = collections.Counter(os.path.dirname(path) for path in paths
                                if path.startswith(rooms.ROOTS))
    code = {path: code_of(root, path) for path in paths
            if path.startswith("master/") and path.endswith((".c", ".h"))}
    return [*check_lines(code), *check_namespace(code),
            *(f"{folder}: {count} files, at most {FOLDER_FILES_MAX}"
              for folder, count in sizes.items() if count > FOLDER_FILES_MAX)]
