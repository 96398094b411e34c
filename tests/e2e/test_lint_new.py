"""The linters check added files only, and mypy leaves out tests."""

import os
import subprocess
import sys

import pytest

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "tools"))

import lint_new  # noqa: E402


def commit(folder, files):
    for path, text in files.items():
        os.makedirs(os.path.join(folder, os.path.dirname(path)), exist_ok=True)
        with open(os.path.join(folder, path), "w") as out:
            out.write(text)
    for args in (["add", "."], ["commit", "-qm", "files"]):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *args],
                       cwd=folder, check=True)


@pytest.fixture
def linted(folder, monkeypatch):
    """linted(check) -> the files that the check hands to its tool, in a small repository."""
    subprocess.run(["git", "init", "-q", folder], check=True)
    commit(folder, {"old.py": "a = 1\n", "old.sh": "true\n"})
    commit(folder, {"old.py": "a = 2\n", "new.py": "b = 1\n", "tests/test_new.py": "c = 1\n",
                    "new.sh": "false\n", "run": "#!/bin/bash\n", "tool": "#!/usr/bin/python3\n"})
    monkeypatch.setattr(lint_new, "ROOT", folder)
    monkeypatch.setattr(lint_new, "findings", lambda argv: argv)
    monkeypatch.delenv("LINT_SINCE", raising=False)
    lint_new.added.cache_clear()
    return lambda check: {word for word in check()
                          if word[0] != "/" and os.path.exists(os.path.join(folder, word))}


def test_each_linter_gets_its_new_files(linted):
    assert linted(lint_new.check_flake8) == {"new.py", "tests/test_new.py", "tool"}
    assert linted(lint_new.check_mypy) == {"new.py", "tool"}
    assert linted(lint_new.check_shellcheck) == {"new.sh", "run"}


def test_an_old_file_stays_exempt_after_a_move_and_a_rewrite(linted, folder):
    os.rename(os.path.join(folder, "old.sh"), os.path.join(folder, "moved.sh"))
    commit(folder, {})
    commit(folder, {"moved.sh": "echo something else\n"})
    assert linted(lint_new.check_shellcheck) == {"new.sh", "run"}


def test_unusual_names_are_linted(linted, folder, monkeypatch):
    commit(folder, {"a b.py": "d = 1\n", "ü.py": "e = 1\n"})
    monkeypatch.setenv("LINT_SINCE", "HEAD~1")
    assert linted(lint_new.check_flake8) == {"a b.py", "ü.py"}


def test_a_changed_header_is_linted_through_one_source(linted, folder, monkeypatch):
    commit(folder, {"m/a.h": "int a;\n", "m/a.c": '#include "a.h"\n', "z.c": '#include "m/a.h"\n'})
    commit(folder, {"m/a.h": "long a;\n"})
    monkeypatch.setenv("LINT_SINCE", "HEAD~1")
    assert lint_new.tidy_sources() == ["m/a.c"]


def test_a_move_is_no_change(linted, folder, monkeypatch):
    body = "".join(f"int v{number};\n" for number in range(20))
    commit(folder, {"a.c": '#include "x.h"\n' + body, "b.c": "int b;\n"})
    os.rename(os.path.join(folder, "a.c"), os.path.join(folder, "moved.c"))
    commit(folder, {"moved.c": '#include "lib/x.h"\n' + body, "b.c": "int c;\n", "d.c": "int d;\n"})
    monkeypatch.setenv("LINT_SINCE", "HEAD~1")
    assert lint_new.changed(["moved.c", "b.c", "d.c", "new.py"]) == ["b.c", "d.c"]


def test_a_shallow_clone_is_refused(linted, folder, monkeypatch):
    shallow = os.path.join(folder, "shallow")
    subprocess.run(["git", "clone", "-q", "--depth", "1", f"file://{folder}", shallow], check=True)
    monkeypatch.setattr(lint_new, "ROOT", shallow)
    with pytest.raises(SystemExit, match="--unshallow"):
        linted(lint_new.check_flake8)
