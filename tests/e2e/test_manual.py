"""The manual: its commands exist, its examples run, and the checks of its links and events work.

procedures.txt names the tests that run the other examples.
"""

import functools
import itertools
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import guide
import procedures
from daemon import BIN, ROOT
from test_serve import ANY_PORT, Serve
from waiting import SLOW

sys.path.append(os.path.join(ROOT, "tools"))
import links  # noqa: E402
import log_events  # noqa: E402

DOCS = Path(ROOT) / "docs"
DAEMONS = ("gfs-master", "gfs-chunkserver", "gfs-s3")
# Pages whose blocks of gfsctl commands need only a healthy cluster with a directory /films.
RUNNABLE = ["reference/policies.md", "reference/erasure-coding.md", "reference/repair.md",
            "reference/backup.md"]


@functools.cache
def printed(program, option):
    return subprocess.check_output([os.path.join(BIN, program), option], text=True)


@functools.cache
def gfsctl_commands():
    """command -> its flags, without the global ones."""
    sections = printed("gfsctl", "--help-markdown").split("### `gfsctl ")[1:]
    return {re.match(r"[\w-]+", section)[0]: set(
        re.findall(r"-[\w-]+", " ".join(re.findall(r"^- `(-[^`]*)`", section, re.M))))
        for section in sections}


def unknown_words(program, words):
    """The command and flags of a command line that the program's help does not list."""
    common = dict(re.findall(r"^ +(--[\w-]+)( [A-Z]+)?", printed(program, "--help"), re.M))
    known = {*common, "--help-markdown"}
    if program == "gfsctl":
        names = [word for before, word in zip(["", *words], words)
                 if not word.startswith("-") and not common.get(before)]
        if names and re.fullmatch("[a-z-]+", names[0]):
            if names[0] not in gfsctl_commands():
                return names[:1]
            known |= gfsctl_commands()[names[0]]
        else:  # a placeholder such as COMMAND
            known = known.union(*gfsctl_commands().values())
    flags = []
    for word in itertools.takewhile(lambda word: word != "--", words):
        if flag := re.match(r"--[a-z][\w-]*", word):
            flags.append(flag[0])
        elif re.fullmatch(r"-[A-Za-z]+", word):
            flags += ["-" + letter for letter in word[1:]]
    return [flag for flag in flags if flag not in known]


def command_lines(text):
    """(program, arguments) of the commands in shell blocks, indented blocks and code spans."""
    parts = re.split(r"^ *```(\w*)\n(.*?)^ *```$", text, flags=re.M | re.S)
    code = [line for kind, block in zip(parts[1::3], parts[2::3]) if kind == "sh"
            for line in block.splitlines()]
    for prose in parts[::3]:
        code += re.findall(r"^    +(gfs.*)", prose, re.M) + re.findall(r"`([^`]+)`", prose)
    for line in code:
        for command in re.split(r"[;|]|&&", re.sub(r"'[^']*'|\s#.*", " TEXT ", line)):
            program, *words = command.split() or [""]
            if os.path.basename(program) in ("gfsctl", *DAEMONS):
                yield os.path.basename(program), words


def test_the_commands_and_flags_of_the_manual_exist():
    pages = [Path(ROOT) / "README.md", *sorted(DOCS.rglob("*.md"))]
    lines = [(page.name, program, words) for page in pages
             for program, words in command_lines(page.read_text())]
    assert len(lines) > 300
    assert [(*line, wrong) for line in lines if (wrong := unknown_words(*line[1:]))] == []


def test_every_procedure_has_a_test():
    """test_examples.py runs those of gfsctl.md, which is made from the help."""
    pages = {str(path.relative_to(DOCS)) for part in ("guide", "reference")
             for path in (DOCS / part).glob("*.md")} - {"reference/gfsctl.md"}
    texts = {(page, heading): text for page in pages
             for heading, text in procedures.sections(page).items()}
    tested = set()
    for test, listed in procedures.tests().items():
        file, name = test.split("::")
        source = (Path(__file__).parent / file).read_text()
        assert re.search(rf"^(def )?{name}\(", source, re.M), test
        tested.update(listed)
    assert tested - texts.keys() == set()
    assert {key for key, text in texts.items() if procedures.has_procedure(text)} - tested == set()


def test_a_wrong_command_or_flag_is_noticed():
    text = ("`gfsctl --master a lst /` and `gfs-master --dta\nD`\n"
            "```sh\nseq 3 | gfsctl rm -rz --now /a; gfsctl ls --now  # --comment\n```\n")
    assert [unknown_words(*line) for line in command_lines(text)] == [
        ["-z"], ["--now"], ["lst"], ["--dta"]]


def test_the_examples_run_against_gfsctl_serve(folder, no_credentials):
    home = Path(folder)
    (home / "data").mkdir()
    (home / "data/chunkserver.conf").write_text("free_min = 16M\n")
    (home / "backups").mkdir()
    served = Serve(home / "serve", [*ANY_PORT, "--servers", "2", home / "data"], [])
    try:
        served.wait().ctl("mkdir", "/films")
        served.ctl("put", "-", "/films/movie.mkv", stdin="a film")
        env = dict(os.environ, PATH=BIN + ":" + os.environ["PATH"], GFS_MASTER=served.addr)
        for page in RUNNABLE:
            text = (DOCS / page).read_text()
            blocks = re.findall(r"^```sh\n((?:(?:date \| )?gfsctl .*\n)+)```", text, re.M)
            assert blocks, page
            script = "".join(blocks).replace("/var/backups", "backups")
            done = subprocess.run(["sh", "-exc", script], cwd=home, env=env, text=True,
                                  capture_output=True, timeout=60 * SLOW)
            assert done.returncode == 0, f"{page}:\n{done.stdout}{done.stderr}"
        assert served.ctl("cat", "/films/movie.mkv") == "a film"
        assert (home / "backups/films/movie.mkv").read_text() == "a film"
    finally:
        if served.proc.poll() is None:
            served.stop()


@pytest.mark.fuse
def test_the_first_page_of_the_guide(folder, no_credentials):
    output, = guide.follow(folder, "try-it.md")
    assert "watch on Friday\n" in output and "AWS_SECRET_ACCESS_KEY=" in output


@pytest.mark.fuse
def test_the_later_pages_of_the_guide(folder, no_credentials):
    files, running, backup, troubleshooting, guarantees = guide.follow(
        folder, "files.md", "running.md", "backup.md", "troubleshooting.md", "guarantees.md")
    assert Path(folder, "copy.mkv").read_text() == "a film" and files.endswith("1\n2\n3\n")
    assert "trash_s" in running
    assert "1 S3 key" in backup and "backup of" in backup
    assert "/films/movie.mkv" in troubleshooting
    assert "kill-server" in guarantees


def test_the_guide_is_short_and_its_pages_begin_with_commands():
    pages = {page.name: page.read_text() for page in guide.GUIDE.glob("*.md")}
    assert [name for name, text in pages.items() if "```sh" not in text.splitlines()[:12]] == []
    assert sum(len(text.split()) for text in pages.values()) <= 18000
    assert len(Path(ROOT, "README.md").read_text().split()) <= 800


@pytest.mark.parametrize("part", ["guide", "reference", "internals"])
def test_every_page_is_in_its_index(part):
    index = Path(ROOT, "README.md") if part == "guide" else DOCS / part / "README.md"
    linked = {index.parent / path for path in re.findall(r"\]\(([^#)]+)", index.read_text())}
    assert set((DOCS / part).glob("*.md")) - linked - {index} == set()


def test_every_option_has_four_cells():
    rows = re.findall(r"^\| `--.*", (DOCS / "reference/options.md").read_text(), re.M)
    assert any("[true\\|false]" in row for row in rows)
    assert [row for row in rows if row.replace("\\|", "").count("|") != 5] == []


@pytest.mark.parametrize("link, why", [
    ("[a](sub/b.md#the-xs-value-1) [b](#top) [c](sub) [d](https://example.org/x)", None),
    ("`[a](gone.md)`\n```\n[a](gone.md)\n```", None),
    ("[a](gone.md)", "no such file"),
    ('<img src="gone.png">', "no such file"),
    ("[a]: gone.md", "no such file"),
    ("[a](sub/b.md#comment)", "no such heading"),
    ("[a](#bottom)", "no such heading"),
    ("[a](..)", "outside the directory"),
])
def test_dead_links_are_found(tmp_path, capsys, link, why):
    (tmp_path / "sub").mkdir()
    (tmp_path / "sub/b.md").write_text("# The `x`'s value\n" * 2 + "```\n# comment\n```\n")
    (tmp_path / "a.md").write_text(f"# Top\n{link}\n")
    assert links.main([str(tmp_path)]) == (1 if why else 0)
    assert re.fullmatch(f"a.md:2: dead link .*: {why}\n" if why else "", capsys.readouterr().out)


def test_missing_pages_and_undescribed_events_are_found(tmp_path):
    (tmp_path / "docs/reference").mkdir(parents=True)
    (tmp_path / "docs/reference/events.md").touch()
    for table, text in ((log_events.LOGGED, 'LOG_EVENT(up, "not "\n "down")\nLOG_EVENT(on, "a")\n'),
                        (log_events.STORED, 'EVENT(ON, on, INFO, "b")\n')):
        (tmp_path / table).parent.mkdir(parents=True)
        (tmp_path / table).write_text(text)
    assert "| `up` | not down |" in log_events.markdown(tmp_path)
    (tmp_path / "a.c").write_text('/* docs/reference/events.md, docs/gone.md. */\n'
                                  'log_event(\n  LOG_INFO, ok ? "up" : "down", "a=%s", "b");\n')
    assert links.check_citations(tmp_path, ["a.c"]) == ["a.c:1: cites docs/gone.md: no such file"]
    assert log_events.check(tmp_path, ["a.c"]) == [
        f"{log_events.LOGGED}: event on is declared twice",
        f"a.c:2: event down needs a row in {log_events.LOGGED}"]


def test_the_gateways_of_the_manual_act_for_every_id_that_the_cluster_gives_out():
    for page in (*DOCS.glob("guide/*.md"), *DOCS.glob("reference/*.md")):
        for text in re.findall(r"--caller-uids (\d[\d,-]*)", page.read_text()):
            ranges = [[int(end) for end in part.split("-")] for part in text.split(",")]
            for uid in (100000, 2000200000, 2147352575):  # token create; user add's first and last
                assert any(each[0] <= uid <= each[-1] for each in ranges), (page.name, text)
