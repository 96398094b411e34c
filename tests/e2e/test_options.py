"""Options of all programs: what --help says of them, what is done with a bad value, what docs say."""

import os
import re
import subprocess

import pytest

from daemon import BIN, BUILD, ROOT
from waiting import SLOW

DAEMONS = ("gfs-master", "gfs-chunkserver")
TABLES = {
    "gfs-master": "master/core/service/master_options.tbl",
    "gfs-chunkserver": "chunkserver/server/chunkserver_options.tbl",
    "gfs-bench": "bench/bench_options.tbl",
}
HELP_LINE = re.compile(
    r"  --(?P<name>[a-z-]+) (?P<unit>\S+)\s+(?P<help>.*) \((?:required|default: none|"
    r"default (?P<default>[^,()]+))(?:, (?P<min>\w+) to (?P<max>\w+))?(?:, live)?\)")
SIZES = {"K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}
NUMBER_UNITS = ("N", "MS", "S", "BYTES", "SIZE", "PERCENT")
BAD_BY_UNIT = {
    "LEVEL": ["loud", "", "INFOS"],
    "ADDR:PORT": ["a:b", "h:65536", "h:", "::1", "a b"],
    "ADDR:PORT,...": ["a:b", "a:b,h:x", ",", "1,2,3,4,5,6,7,8,9,10"],
    "no|accept|connect": ["yes", ""],
    "NAME": ["", "x" * 65],
    "LABEL,...": ["SSD", "a,", "x" * 32, "1,2,3,4,5,6,7,8,9"],
    "[true|false]": ["maybe", ""],
    "HANDLE:MS,...": ["x", "12:x", "12"],
    "text|json": ["xml", "", "text|json"],
    "required|data-clear": ["off", "", "required|data-clear"],
    "off|denied|all": ["some", "", "0"],
    "MEDIUM": ["flat", "Level DB"],
    "COMMAND": ["x" * 4001],
}
ANY_TEXT = ("DIR", "FILE", "none|all|NETWORK,user:NAME,...")  # the last: see test_root_squash.py


def run(argv):
    return subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL,
                          timeout=20 * SLOW)


def options_of(program):
    """name -> HELP_LINE's parts, without those that every program has."""
    done = run([os.path.join(BIN, program), "--help"])
    assert done.returncode == 0, done
    found = {}
    for line in re.sub(r"\n {30}", " ", done.stdout).splitlines():
        match = HELP_LINE.fullmatch(line)
        if match:
            found[match["name"]] = match.groupdict()
    with open(os.path.join(ROOT, TABLES[program])) as table:
        names = re.findall(r"^OPT(?:_LIVE)?\((\w+),", table.read(), re.M)
    assert names and sorted(found) == sorted(name.replace("_", "-") for name in names)
    return found


@pytest.mark.parametrize("program", [*DAEMONS, "gfs-s3", "gfs-mount"])
def test_help_is_grouped_and_wrapped(program):
    text = run([os.path.join(BIN, program), "--help"]).stdout.partition("\nexamples:")[0]
    groups = re.findall(r"^(\w.*):\n((?:  .*\n)*)", text, re.M)
    assert groups[0][0] == "common options" and "--credential" in groups[0][1]
    for title, body in groups:
        assert 0 < len(re.findall(r"^  -", body, re.M)) <= 16, title
        assert max(map(len, body.splitlines())) <= 80, title


def number(text):
    return int(text[:-1]) * SIZES[text[-1]] if text[-1] in SIZES else int(text)


def bad_values(name, option):
    if option["unit"] in NUMBER_UNITS:
        bad = ["x", "-1", "", "1x", "1.5", str(1 << 64)]
        if option["min"] and number(option["min"]) > 0:
            bad.append(str(number(option["min"]) - 1))
        if option["max"]:
            bad.append(str(number(option["max"]) + 1))
        if "power of two" in option["help"]:
            bad.append(str(number(option["default"]) - 1))
        return bad
    if name == "host":  # empty by default, and as long as a DNS name
        return ["x" * 254]
    if option["unit"] in ANY_TEXT:
        return [""] if name == "data" else []
    return BAD_BY_UNIT[option["unit"]]


@pytest.mark.parametrize("program", TABLES)
def test_every_bad_value_of_every_option_is_wrong_usage(program, folder):
    data = os.path.join(folder, "data")
    required = [f"--data={data}"] if program in DAEMONS else []
    bench = ["read"] if program == "gfs-bench" else []
    config = os.path.join(folder, "config")
    for name, option in options_of(program).items():
        for place, value in enumerate(bad_values(name, option)):
            with open(config, "w") as file:
                file.write(f"{name} = {value}\n")
            # A file's values are checked as those of the command line: one will do.
            for bad in ([f"--{name}={value}"], [f"--config={config}"])[:2 if place == 0 else 1]:
                done = run([os.path.join(BIN, program)] + bench + required + bad)
                if name == "data" and bad[0].startswith("--config"):
                    continue  # the command line's wins
                assert done.returncode == 2, (bad, value, done)
                assert done.stdout == "" and done.stderr.count("\n") == 1, (bad, value, done)
                assert done.stderr.startswith(program + ": ") and name in done.stderr, (bad, done)
    assert not os.path.exists(data)


def test_docs_say_what_programs_say():
    done = subprocess.run(["/usr/bin/python3", "-B", os.path.join(ROOT, "tools", "docs.py"), "--check"],
                          env=dict(os.environ, BUILD=BUILD), capture_output=True, text=True)
    assert done.returncode == 0, f"run make docs:\n{done.stdout}{done.stderr}"


def documents():
    for folder, _, names in os.walk(os.path.join(ROOT, "docs")):
        yield from (os.path.join(folder, name) for name in names if name.endswith(".md"))
    yield from (os.path.join(ROOT, name) for name in ("README.md", "CHANGELOG.md"))


def test_defaults_in_running_text_are_the_programs():
    """Where a text has `name` (value) or name (default value) of an option."""
    defaults = {}
    for program in DAEMONS:
        for name, option in options_of(program).items():
            defaults.setdefault(name.replace("-", "_"), set()).add(option["default"])
    pattern = re.compile(r"(?:`|\*\*)(\w+)(?:`|\*\*) \((default )?(\d+)(?: ([KMGT])iB)?\)")
    seen = 0
    for path in documents():
        with open(path) as file:
            text = file.read()
        for name, _, value, unit in pattern.findall(text):
            if name in defaults:
                seen += 1
                assert value + unit in defaults[name], f"{path}: {name} is {defaults[name]}"
    assert seen > 0


@pytest.mark.parametrize("bad", [
    ["--timeout", "x", "ls"], ["--timeout", "0", "ls"], ["--timeout", "86401", "ls"],
    ["--timeout", "1G", "ls"], ["--master", "", "ls"], ["--master", "a:b", "ls"],
    ["--master", "h:65536", "ls"], ["put", "--goal", "0", "-", "/f"],
    ["put", "--goal", "17", "-", "/f"], ["put", "--goal", "x", "-", "/f"],
    ["put", "--chunk-size", "3M", "-", "/f"], ["put", "--chunk-size", "512K", "-", "/f"],
    ["put", "--chunk-size", "2G", "-", "/f"], ["tail", "-n", "x", "/f"],
    ["tail", "--last", "-1", "/f"], ["put", "--no-such", "-", "/f"], ["no-such"],
    ["truncate", "x", "/f"], ["setgoal", "17", "/f"], ["--json=1", "ls"], ["ls", "--long=1"],
], ids=" ".join)
def test_gfsctl_knows_bad_values_without_a_master(bad):
    done = run([os.path.join(BIN, "gfsctl")] + bad)
    assert done.returncode == 2, done
    assert done.stdout == "" and done.stderr.count("\n") == 1, done
