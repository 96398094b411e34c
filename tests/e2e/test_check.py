"""make check selects the tests that a change can affect, in a small project with the real tools."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "tools"))

import suites  # noqa: E402
from affected import record  # noqa: E402
from affected.changes import Changes, refresh_times  # noqa: E402
from affected.selection import Selection  # noqa: E402
from affected.symbols import Definition, Graph, Symbol, Tree  # noqa: E402

MAKEFILE = """
objects: $(patsubst %.c,$(BUILD)/obj/%.o,$(wildcard *.c))
$(BUILD)/obj/%.o: %.c
\tmkdir -p $(@D); gcc $(OPT) -fPIC -MMD -MP -c -o $@ $<
$(BUILD)/obj/page.o: page.html
-include $(wildcard $(BUILD)/obj/*.d)
"""
ROW = 'static struct row row __attribute__((used, section("rows"))) = {"%s", "help", run};\n'
FILES = {
    "Makefile": MAKEFILE,
    ".gitignore": "/build\n",
    "all.h": """#include <assert.h>
#define LIMIT 5
struct row { const char *name, *help; int (*run)(int); };
struct point { int x; int y; };
extern struct row __start_rows[];
extern const int sizes[];
static inline int twice(int n) { return 2 * n; }
int shared(int n), rare(void);
""",
    "main.c": """#include "all.h"
static int help(void) { return *__start_rows[0].help; }
int main(int argc, char **argv) { return argc ? __start_rows[argc].run(1) : help(); }
""",
    "get.c": """#include "all.h"
static int never(struct point *point) { return point->y; }
static int run(int n) { assert(n); return n > LIMIT ? never(0) : shared(n) + *"got"; }
""" + ROW % "get",
    "put.c": """#include "all.h"
static int run(int n) { static int step = 3; return twice(n) + sizes[n] + step++ + shared(n); }
""" + ROW % "put",
    "shared.c": "int shared(int n) { return n + 1; }\n"
                "int deep(void);\nint rare(void) { return 7 + deep(); }\n",
    "sizes.c": "const int sizes[] = {1, 2};\nint deep(void) { return 8; }\n",
    "page.c": '__asm__("page: .incbin \\"page.html\\"");\n'
              'extern const char page[];\nint show(void) { return *page; }\n',
    "page.html": "<p>",
    "docs/get.md": "get",
    "docs/unread.md": "",
    "tests/e2e/test_other.py": "from test_get import HELPER\n",
    "corpus/first": "",
    "tests/e2e/helper.py": "",
    "tests/e2e/test_get.py": "HELPER = 1\ndef test_get():\n    pass\n",
}
USED = {
    "get": ["main.c:main", "get.c:run", "shared.c:shared"],
    "put": ["main.c:main", "put.c:run", "shared.c:shared", ":twice"],
    "help": ["main.c:main", "main.c:help"],
    "page": ["main.c:main", "page.c:show"],
    "rare": ["shared.c:rare", "sizes.c:deep", "corpus/first", "tests/e2e/helper.py"],
    "manual": ["docs", "docs/get.md", "tests/e2e/test_get.py"],
    "e2e/other::test_it": ["tests/e2e/test_get.py", "tests/e2e/test_other.py"],
}


class Project:
    def __init__(self, folder):
        self.root = Path(folder)
        subprocess.run(["git", "init", "-q", folder], check=True)
        for path, text in FILES.items():
            self.write(path, text)
        self.commit()
        self.tree = Tree(self.root, "build/assembly")
        self.tree.compile_all()
        made = record.Record.of(self.tree.graph(), [*FILES, "docs", "corpus"])
        for case, names in USED.items():
            made.add(case, 0, 1.0, names)
        made.save(self.root / "build/record")

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def edit(self, path, old, new):
        text = (self.root / path).read_text()
        assert old in text
        self.write(path, text.replace(old, new))
        # make would miss a change in the same tick of the file system's clock.
        for compiled in self.root.glob("build/assembly/obj/*.o"):
            os.utime(compiled, (1, 1))

    def commit(self):
        for args in (["add", "."], ["commit", "-qm", "files"]):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost",
                            *args], cwd=self.root, check=True)

    def selected(self):
        self.tree.compile_all()
        changes = Changes.since("HEAD", self.tree)
        selection = Selection(record.Record.load(self.root / "build/record"), self.tree.graph(),
                              changes)
        return set().union(*map(selection.of_symbol, changes.symbols),
                           *map(selection.of_path, changes.paths))


@pytest.fixture
def project(folder):
    return Project(folder)


def test_programs_with_the_same_global_name_stay_apart():
    ours, theirs = Symbol("client/a.c", "release"), Symbol("master/a.c", "release")
    users = [Symbol(source, "use") for source in ("client/b.c", "master/b.c", "tests/b.c")]
    graph = Graph({ours: Definition("", ""), theirs: Definition("", "")} |
                  {user: Definition("\tcall\trelease@PLT\n", "") for user in users}, {ours, theirs})
    assert graph.referrers[ours] == {users[0], users[2]}
    assert graph.referrers[theirs] == {users[1], users[2]}


@pytest.mark.parametrize("path, old, new, selected", [
    ("get.c", "shared(n)", "shared(n + 1)", "get"),  # and not its namesake in put.c
    ("shared.c", "n + 1", "n + 2", "get put"),  # and not its neighbour
    ("get.c", "static int never", "/* Two\n   lines. */\nstatic int never", ""),
    ("get.c", '"got"', '"Got"', "get"),
    ("put.c", "step = 3", "step = 4", "put"),
    ("all.h", "LIMIT 5", "LIMIT 6", "get"),
    ("all.h", "2 * n", "3 * n", "put"),
    ("all.h", "int x;", "long x;", "get"),  # no test runs `never`, so its caller's tests do
    ("all.h", "int shared", "int added(void);\nint shared", ""),
    ("sizes.c", "1, 2", "1, 3", "put"),
    ("get.c", '"help"', '"other"', "get help"),
    ("get.c", "static struct row", "static _Alignas(64) struct row", "get help"),
    ("page.html", "<p>", "<b>", "page"),
    ("docs/get.md", "get", "got", "manual"),
    ("tests/e2e/test_get.py", "HELPER = 1", "HELPER = 2", "manual e2e/other::test_it"),
    ("tests/e2e/test_get.py", "pass", "assert HELPER", "manual"),  # which reads it as text
    ("Makefile", "-fPIC", "-fPIC -Wall", " ".join(USED)),
])
def test_a_change_selects_the_tests_that_use_it(project, path, old, new, selected):
    project.edit(path, old, new)
    assert project.selected() == set(selected.split())


def test_a_smaller_local_array_is_a_change(project):
    project.edit("shared.c", "return n + 1;", "char text[63]; text[0] = n; return *text;")
    project.commit()
    project.edit("shared.c", "63", "62")
    assert project.selected() == {"get", "put"}


def test_a_row_selects_the_tests_that_only_look_it_up(project):
    saved = record.Record.load(project.root / "build/record")
    saved.add("usage", 0, 1.0, ["main.c:main"])
    saved.save(project.root / "build/record")
    project.edit("get.c", '"help"', '"other"')
    assert project.selected() == {"get", "help", "usage"}


def test_a_file_that_no_test_reads_selects_none(project):
    project.write("docs/unread.md", "text")
    assert project.selected() == set()


@pytest.mark.parametrize("path", ["docs/new.md", "docs/new folder/neü.md"])
def test_a_new_file_selects_the_tests_that_list_its_folder(project, path):
    project.write(path, "text")
    assert project.selected() == {"manual"}


def test_a_new_input_selects_the_tests_that_read_its_neighbours(project):
    project.write("corpus/second", "")
    assert project.selected() == {"rare"}


def test_a_file_stays_in_doubt_when_only_some_tests_are_recorded_again(project):
    project.write("docs/new.md", "")
    project.commit()
    saved = record.Record.load(project.root / "build/record")
    saved.add("page", 0, 1.0, ["docs/new.md"])
    saved.save(project.root / "build/record")
    project.write("docs/new.md", "text")
    assert project.selected() == {"manual", "page"}


def test_a_module_newer_than_the_record_has_the_tests_of_its_importers(project):
    project.write("tests/e2e/helper.py", "from newer import thing\n")
    project.write("tests/e2e/newer.py", "thing = 1\n")
    project.commit()
    project.write("tests/e2e/newer.py", "thing = 2\n")
    assert project.selected() == {"rare"}


@pytest.mark.parametrize("path", ["pytest.ini", "tests/conftest.py"])
def test_a_file_that_configures_pytest_selects_everything(project, path):
    project.write(path, "")
    assert project.selected() == set(USED)


def test_a_function_that_only_the_loader_calls_has_the_tests_of_its_file(project):
    project.edit("get.c", "static int never", "__attribute__((constructor)) static void first(void)"
                 " { __builtin_trap(); }\nstatic int never")
    assert project.selected() == {"get"}


def test_a_source_that_was_copied_with_its_old_time_is_compiled(project):
    project.edit("sizes.c", "1, 2", "1, 3")
    os.utime(project.root / "sizes.c", (1, 1))
    for compiled in project.root.glob("build/assembly/obj/*.o"):
        os.utime(compiled, (2, 2))
    refresh_times(project.root)
    assert project.selected() == {"put"}


def test_a_removed_source_selects_its_tests(project):
    (project.root / "put.c").unlink()
    assert project.selected() == {"put", "help"}


def test_a_moved_source_keeps_its_tests(project):
    (project.root / "put.c").rename(project.root / "moved.c")
    assert project.selected() == {"put", "help"}


def test_a_function_newer_than_the_record_has_the_tests_of_its_callers(project):
    project.write("new.c", "int added(int n) { return n; }\n")
    project.edit("get.c", "static int run", "int added(int n);\nstatic int run")
    project.edit("get.c", "shared(n)", "added(n)")
    project.commit()
    project.edit("new.c", "return n", "return -n")
    assert project.selected() == {"get"}


def test_a_call_newer_than_the_record_adds_the_tests_of_the_caller(project):
    project.edit("get.c", "shared(n)", "rare()")
    project.commit()
    project.edit("shared.c", "7", "8")
    assert project.selected() == {"get", "rare"}


def test_a_call_newer_than_the_record_counts_for_all_that_it_reaches(project):
    project.edit("get.c", "shared(n)", "rare()")
    project.commit()
    project.edit("sizes.c", "return 8", "return 9")
    assert project.selected() == {"get", "rare"}


def test_a_new_or_changed_test_is_not_taken_as_recorded():
    saved = record.Record()
    saved.add("same", 1, 0, [])
    saved.add("changed", 1, 0, [])
    assert saved.lacking({"same": 1, "changed": 2, "new": 1}) == {"changed", "new"}


def test_every_test_is_in_a_suite():
    everything = {test for suite in suites.SUITES.values() for test in suite}
    assert {test.name for test in everything if test.kind == "e2e"} == suites.E2E
    assert {test.name for test in everything if test.kind == "unit"} == suites.UNITS


def test_a_listed_test_that_is_gone_is_found(monkeypatch):
    monkeypatch.setattr(suites, "E2E", suites.E2E - {"status"})
    assert suites.missing() == ["tools/suites.py: there is no test e2e/status"]


def test_what_ci_runs_under_a_sanitizer_also_runs_on_leveldb_without_one():
    plain = {test.key for name in ("test", "test-faults") for test in suites.SUITES[name]
             if test.setup == suites.PLAIN}
    sanitized = suites.SUITES["ci-sanitizers"]
    assert {test.key for test in sanitized} <= plain
    assert {suites.ASAN, suites.ASAN_SEGMENTS} <= {t.setup for t in sanitized if t.kind == "e2e"}
