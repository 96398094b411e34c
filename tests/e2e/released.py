"""The earlier releases, and what tests/upgrade/NAME records of their interfaces."""

import ast
import json
import os
import re
import runpy
import shlex
import subprocess
import sys
import tarfile
from pathlib import Path

from daemon import BIN, ROOT
from waiting import SLOW, wait_until

VERSION = runpy.run_path(os.path.join(ROOT, "python", "gfs", "_version.py"))["VERSION"]
UPGRADE = os.path.join(ROOT, "tests", "upgrade")
with open(os.path.join(UPGRADE, "releases")) as listing:
    RELEASES = listing.read().split()
# It has a single master and LevelDB only: no repair, trash, policies, credentials or Python.
# Its struct layouts differ, so its programs need recompiling.
FIRST = "ca73e0e"
LATER = [release for release in RELEASES if release != FIRST]
# They have no links, extended attributes, sessions, mount or gateway.
FORMAT_1 = [FIRST, "5c86678"]
FORMAT_2 = [release for release in RELEASES if release not in FORMAT_1]
# They have erasure coding, retention, archives and `gfsctl upgrade finish`.
FORMAT_3 = [release for release in FORMAT_2 if release != "fe6a8277"]
LAST_OF_FORMAT_3 = "7bab253e"
# They have read-only snapshots, replication, accounts, events and webhooks.
FORMAT_4 = [release for release in FORMAT_3 if release != LAST_OF_FORMAT_3]
FORMAT = 5  # of a new cluster, and of one whose upgrade is finished
TEXT = b"first line\nsecond line\n"
POLICY = b'{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::a/*"}}'
JWK = {"kty": "EC", "crv": "P-256", "kid": "1", "x": "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4",
       "y": "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM"}


def recorded(release, name):
    return os.path.join(UPGRADE, release, name)


def unpack(release, name, folder):
    with tarfile.open(recorded(release, name)) as tar:
        tar.extractall(folder)
    return folder


def json_keys(value, path=""):
    """Every key with its type, as "[].addr: str". What `fields` and `facts` hold varies."""
    if isinstance(value, dict):
        members = {} if path.endswith((".fields", ".facts")) else value
        return {f"{path}: object"}.union(*(json_keys(member, f"{path}.{key}")
                                           for key, member in members.items()))
    if isinstance(value, list):
        return {f"{path}: array"}.union(*(json_keys(item, f"{path}[]") for item in value or [None]))
    kinds = {int: "number", float: "number", str: "string", bool: "boolean", type(None): "null"}
    return {f"{path}: {kinds[type(value)]}"}


def missing_keys(old, new):
    """Null, and the items of an empty array, match any type: they depend on the cluster's state."""
    types = dict(key.split(": ") for key in new)
    below_null = tuple(path + separator for path, kind in types.items() if kind == "null"
                       for separator in ":.[")
    return [key for key in old if key not in new and not key.startswith(below_null)
            and not (key.endswith(": null") and key.removesuffix(": null") in types)]


def command_lines(name="commands.txt"):
    with open(os.path.join(UPGRADE, name)) as file:
        return [line.strip() for line in file if not line.startswith("#")]


def outcome_of(line, result):
    outcome = {"status": result.code}
    if line.startswith("="):
        outcome["output"] = result.text
    elif "--json" in result.args and result.out:
        outcome["keys"] = sorted(json_keys(result.json()))
    return outcome


def run_commands(cluster, lines):
    """Yields each line with its outcome; tests/upgrade/commands.txt describes both."""
    work = os.path.join(cluster.folder, "work")
    os.makedirs(os.path.join(work, "tree"))
    os.mkdir(os.path.join(work, "backups"))
    for name in ("file", "tree/a"):
        with open(os.path.join(work, name), "wb") as file:
            file.write(TEXT)
    for line in lines:
        args = shlex.split(line.lstrip("=!").replace("SERVER", cluster.servers[0].addr))
        yield line, outcome_of(line, cluster.ctl(*args, stdin=TEXT, cwd=work))


def run_ca_commands(sides, lines, programs=BIN):
    """The same for tests/upgrade/ca_commands.txt."""
    token = ""
    with open(os.path.join(sides[0].folder, "jwks.json"), "w") as file:
        json.dump({"keys": [JWK]}, file)
    for line in lines:
        side, command = line.split(" ", 1)
        cluster = sides["AB".index(side)]
        args = [{"TOKEN": token, "BIN": programs}.get(arg, arg)
                for arg in shlex.split(command.lstrip("=!"))]
        result = cluster.ctl(*args, stdin=POLICY, cwd=cluster.folder)
        if args[1:3] == ["replication", "token"] and result.code == 0:
            token = result.json()["token"]
        elif args[1:3] == ["replication", "start"] and result.code == 0:
            wait_until(lambda: cluster.pair(args[3])["state"] == "ok", "the standby follows", 60)
        yield line, outcome_of(command, result)


def interface(release):
    with open(recorded(release, "interface.json")) as file:
        return json.load(file)


def check_commands(cluster, release, without=None):
    """The release's command lines end as they did with it. JSON may have more keys."""
    commands = {line: outcome for line, outcome in interface(release)["commands"].items()
                if without is None or without not in line}
    check_outcomes(commands, run_commands(cluster, commands))


def check_ca_commands(sides, release, programs=BIN):
    commands = interface(release)["ca_commands"]
    check_outcomes(commands, run_ca_commands(sides, commands, programs))


def check_outcomes(commands, outcomes):
    wrong = []
    for line, outcome in outcomes:
        expected = commands[line]
        missing = missing_keys(expected.pop("keys", ()), outcome.pop("keys", ()))
        if missing or outcome != expected:
            wrong.append(f"{line}: {outcome}, was {expected}; missing keys: {missing}")
    assert not wrong, "\n".join(wrong)


def check_python(cluster, package_dir, library_dir, release):
    """`release` is the oldest one among the cluster, the package and the library."""
    env = dict(os.environ, PYTHONPATH=package_dir,
               GFS_LIBRARY=os.path.join(library_dir, "libgfs.so.0"))
    done = subprocess.run([sys.executable, "-B", os.path.join(UPGRADE, "python_user.py"),
                           cluster.master.addr, *(["format-4"] if release in FORMAT_4 else [])],
                          env=env, capture_output=True, text=True, timeout=60 * SLOW)
    assert (done.returncode, done.stdout) == (0, "ok\n"), done.stderr


def python_names(package):
    """The public names of a package's source. A function has its parameters in their order."""
    def names_in(body, prefix):
        for node in body:
            if isinstance(node, ast.ClassDef):
                yield f"{prefix}.{node.name}", []
                yield from names_in(node.body, f"{prefix}.{node.name}")
            elif isinstance(node, ast.FunctionDef):
                name = f"{prefix}.{node.name}"
                yield name, [each.arg for each in node.args.posonlyargs + node.args.args]
                yield from ((f"{name}({each.arg}=)", []) for each in node.args.kwonlyargs)
            elif isinstance(node, (ast.Assign, ast.AnnAssign)):
                for target in getattr(node, "targets", None) or [node.target]:
                    yield f"{prefix}.{ast.unparse(target)}", []
                    if ast.unparse(target) == "__all__":
                        yield from ((f"{prefix}.{name}", [])
                                    for name in ast.literal_eval(node.value))

    found = {}
    for path in Path(package).rglob("*.py"):
        module = ".".join(path.relative_to(package).with_suffix("").parts)
        found.update(names_in(ast.parse(path.read_text()).body,
                              f"gfs.{module}".removesuffix(".__init__")))
    return {name: found[name] for name in found if not re.search(r"\._(?!_)", name)}


def monitored_names(source):
    """The events and metrics in a tree's manual, which `make lint` compares with the code."""
    found = set()
    folder = os.path.join(source, "docs", "reference")
    if not os.path.isdir(folder):  # an older release
        folder = os.path.join(source, "docs")
    for page in ("events", "metrics"):
        with open(os.path.join(folder, f"{page}.md")) as file:
            for first_cell in re.findall(r"^\| (`[^|]*)\|", file.read(), re.M):
                found.update(f"{page}: {name}" for name in re.findall(r"`(.*?)`", first_cell))
    return found


def flags():
    """Every option of the daemons, and every gfsctl command with its options, from the help."""
    def output(program, flag):
        return subprocess.check_output([os.path.join(BIN, program), flag], text=True)
    found = set()
    for program in ("gfs-master", "gfs-chunkserver", "gfsctl", "gfs-bench", "gfs-mount", "gfs-s3"):
        if os.path.exists(os.path.join(BIN, program)):
            found.update(f"{program} {flag}" for flag in re.findall(
                r"^ +((?:--|-o )[\w-]+)", output(program, "--help"), re.M))
    for section in output("gfsctl", "--help-markdown").split("### `gfsctl ")[1:]:
        command = "gfsctl " + re.match(r"[\w-]+", section)[0]
        found.add(command)
        for spellings in re.findall(r"^- `(-[^`]*)`", section, re.M):
            found.update(f"{command} {flag}"
                         for flag in re.findall(r"(?:^|, )(-[\w-]+)", spellings))
    return found
