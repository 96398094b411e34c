"""The checks of the rooms find what they are for."""

import os
import sys

import pytest

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "tools"))

import cores  # noqa: E402
import rooms  # noqa: E402
import shape  # noqa: E402
import suites  # noqa: E402

DOORS = ["master/a/a.h", "master/b/b.h", "master/a/one/one.h", "master/a/two/two.h"]
OTHERS = ["master/a/inside.h", "master/a/a.c", "master/b/work.c", "master/a/one/work.c",
          "master/a/two/work.c", "master/a/two/inside.h"]


def findings(folder, includes):
    for path in DOORS + OTHERS:
        os.makedirs(os.path.join(folder, os.path.dirname(path)), exist_ok=True)
        with open(os.path.join(folder, path), "w") as out:
            out.write(f"/* Door of {os.path.dirname(path)}. */\n" if path in DOORS else "")
            out.writelines(f'#include "master/{target}"\n' for source, target in includes
                           if path == f"master/{source}")
    return rooms.check(folder, DOORS + OTHERS)


def test_doors_may_be_used(folder):
    assert findings(folder, [("b/work.c", "a/a.h"), ("a/a.c", "a/one/one.h"),
                             ("a/one/work.c", "a/two/two.h"), ("a/two/work.c", "a/a.h")]) == []


@pytest.mark.parametrize("includes, words", [
    ([("b/work.c", "a/inside.h")], "is not the door"),
    ([("a/one/work.c", "a/two/inside.h")], "is not the door"),
    ([("a/one/work.c", "a/inside.h")], "is not the door"),
    ([("b/work.c", "a/one/one.h")], "is open to master/a only"),
    ([("b/work.c", "a/a.h"), ("a/a.c", "b/b.h")], "a circle of rooms"),
    ([("a/one/work.c", "a/two/two.h"), ("a/two/work.c", "a/one/one.h")], "a circle of rooms"),
    ([("a/a.c", "a/inside.h"), ("a/inside.h", "a/a.h")], "a circle of includes"),
])
def test_what_is_forbidden_is_found(folder, includes, words):
    found = findings(folder, includes)
    assert len(found) == 1 and words in found[0]


@pytest.mark.parametrize("path, text, finding", [
    ("master/fs/tree/new.c", "#include <unistd.h>", "a core includes <unistd.h>"),
    ("master/chunks/repair/new.c", '#include "common/loop/loop.h"', "a core includes"),
    ("master/chunks/lease/new.c", "/* Floor 6. */ int n = rand();", "a core calls rand"),
    ("master/cluster/backup/new.c", "/* Floor 5. */\n#include <time.h>", "a core includes <time.h>"),
    ("master/chunks/lease/new.c", "snprintf(text, 8, ops->open());", None),
    ("master/fs/image/image.c", '#include "common/kv/kv.h"', None),
    ("master/cluster/backup/new.c", "#include <time.h>", None),
])
def test_io_in_a_core_is_found(folder, path, text, finding):
    os.makedirs(os.path.join(folder, os.path.dirname(path)))
    with open(os.path.join(folder, path), "w") as out:
        out.write(text + "\n")
    found = cores.check(folder, [path])
    assert [finding in line for line in found] == ([True] if finding else [])


def write(folder, files):
    for path, text in files.items():
        os.makedirs(os.path.join(folder, os.path.dirname(path)), exist_ok=True)
        with open(os.path.join(folder, path), "w") as out:
            out.write(text)
    return list(files)


@pytest.mark.parametrize("path, text, finding", [
    ("master/fs/locks/new.c", "use(service->parts.ns);", "private to the core"),
    ("master/core/service/new.c", "use(service->parts.ns);", None),
    ("master/core/service/new.c", "journal_append_aside(a, b, c);", "service_save_as"),
    ("master/fs/locks/new.c", "journal_appended(a); /* service->x */", None),
    ("master/fs/locks/new.c", "if (type == GFS_MSG_MKDIR)", "what MKDIR does"),
    ("master/fs/locks/new.c", "case GFS_MSG_MKDIR:", "what MKDIR does"),
    ("master/fs/locks/new.c", "call->type == GFS_MSG_SET_VERSION", None),
    ("master/chunks/repair/new.c", "uint32_t goal;", "ask the chunk's layout"),
    ("master/chunks/repair/new.c", "reply->goal = 1;", None),
    ("master/fs/tree/new.c", "retention_note_name(ns, inode, NULL, dir);", "ns_arrive"),
    ("master/fs/tree/new.c", "ns_arrive(ns, inode, dir);", None),
    ("master/fs/tree/new.c", "return ns->root;", "namespace is private"),
    ("master/fs/tree/new.c", "walk->ns->files++;", "namespace is private"),
    ("master/fs/tree/new.c", "struct namespace *tree = arg;\ntree->files++;", "new.c:2: struct"),
    ("master/fs/tree/new.c", "((struct namespace *)arg)->files++;", "namespace is private"),
    ("master/fs/tree/new.c", "#define FILES(ns) (ns)->files", "namespace is private"),
    ("master/fs/tree/new.c", "(*ns).files++;", "namespace is private"),
    ("master/fs/tree/new.h", "struct namespace *ns_of(int);\nns_of(f(1))->files", "is private"),
    ("master/fs/tree/new.c", "ns_origin(ns)->epoch + sessions->count + columns->count", None),
    ("master/fs/inodes/new.c", "return ns->root;", None),
    ("master/fs/tree/new.c", "trash_state(ns)->history_ms = 0;", "only the trash"),
    ("master/fs/trash/new.c", "trash_state(ns)->history_ms = 0;", None),
    ("master/fs/trash/new.c", "snapshot_state(ns)->top = 0;", "only snapshots"),
    ("master/fs/trash/new.c", "open_file_state(ns)->holds_all = 0;", "only orphans"),
    ("master/fs/trash/new.c", "retention_state(ns)->due = 0;", "only retention"),
])
def test_a_way_around_the_masters_core_is_found(folder, path, text, finding):
    handler = "const struct request_type request_mkdir = {0};\nbool b = type == GFS_MSG_MKDIR;"
    found = shape.check(folder, write(folder, {path: text, "master/fs/names/mkdir.c": handler}))
    assert [finding in line for line in found] == ([True] if finding else [])


def test_a_crowded_folder_of_the_master_is_found(folder):
    paths = write(folder, {f"master/fs/a/{number}.c": "" for number in range(41)})
    assert shape.check(folder, paths) == ["master/fs/a: 41 files, at most 40"]
    assert shape.check(folder, paths[1:]) == []


@pytest.mark.parametrize("module", ["common/a", "chunkserver/a/b", "client/mount"])
def test_a_crowded_folder_of_another_program_is_found(folder, module):
    paths = write(folder, {f"{module}/{number}.c": "" for number in range(41)})
    assert shape.check(folder, paths) == [f"{module}: 41 files, at most 40"]


@pytest.mark.parametrize("user, is_found", [
    ("master/fs/tree/new.c", False), ("master/fs/trash/service_new.c", True),
    ("master/chunks/repair/new.c", True)])
def test_an_internal_header_is_for_the_cores_of_the_tree(folder, user, is_found):
    room = os.path.dirname(user)
    found = rooms.check(folder, write(folder, {
        "master/fs/inodes/a.h": "/* Public header of master/fs/inodes. */",
        "master/fs/inodes/b.h": "/* Internal header of master/fs/inodes. */",
        f"{room}/c.h": f"/* Public header of {room}. */",
        user: '#include "master/fs/inodes/b.h"'}))
    assert ["is not the door" in line for line in found] == [True] * is_found


def test_a_suite_of_the_runner_needs_a_stage_too():
    makefile = "SUITES := test \\\n  test-new\nflags := y\n"
    assert len(suites.check(makefile, "stage a /dev/null make test\n")) == 1


def test_a_suite_that_ci_does_not_run_is_found():
    makefile = "all: x\nflags := y\ntest test-new: all\ntest-old:\n"
    script = "stage a /dev/null make test-old X=1\n  beside b nice make test\n# stage c make test-new\n"
    assert suites.check(makefile, script) == [".ci/run: no stage runs `make test-new`"]
