"""Programs and scripts that were written for the earlier releases work with this build."""

import glob
import os
import re
import shutil
import subprocess

import pytest

import released
from cluster import PLAIN_LIB, random_bytes
from daemon import BUILD, ROOT
from pairs import two_sides
from released import FIRST, FORMAT_2, FORMAT_4, LATER, RELEASES
from waiting import SLOW

INCLUDE = os.path.join(ROOT, "include")
LIB = os.path.join(BUILD, "lib")
SANITIZE = [f"-fsanitize={os.environ['SANITIZE']}"] if os.environ.get("SANITIZE") else []
FIRST_FROZEN = LATER[0]


def run(*argv, **options):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=120 * SLOW, **options)
    assert done.returncode == 0, f"{argv}\n{done.stdout}\n{done.stderr}"
    return done.stdout


class Header:
    """The public declarations in a directory, without comments."""

    def __init__(self, include):
        self.include = include
        self.source = "".join(f'#include "{include}/{name}"\n'  # they include all the others
                              for name in ("gfs.h", "gfs_object.h", "gfs_coding.h", "gfs_upgrade.h",
                                           "gfs_tenant.h", "gfs_watch.h")
                              if os.path.exists(os.path.join(include, name)))
        text = " ".join(run("gcc", "-E", "-P", "-xc", "-", input=self.source).split())
        self.structs = dict(re.findall(r"struct (gfs_\w+) \{(.*?)\};", text))
        self.functions = {name: declaration for declaration, name in re.findall(
            r'visibility\("default"\)\)\) ([^;(]*?\b(gfs_\w+)\([^;]*?\))(?:;| __attr)', text)}
        self.enumerators = re.findall(r"\bGFS_\w+", text)
        self.macros = set(re.findall(r"#define GFS_.*",
                                     run("gcc", "-E", "-dM", "-xc", "-", input=self.source)))
        assert self.structs and self.functions and self.enumerators and self.macros

    def values(self, enumerators, folder):
        lines = "".join(f'printf("{name} %d\\n", {name});\n' for name in enumerators)
        program = os.path.join(folder, "values")
        run("gcc", "-I", self.include, "-o", program, "-xc", "-",
            input=f'#include <stdio.h>\n{self.source}int main(void) {{ {lines} }}')
        return run(program).splitlines()


def released_header(release, folder):
    return Header(os.path.join(released.unpack(release, "source.tar.xz", folder), "include"))


@pytest.mark.parametrize("release", RELEASES)
def test_constants_and_prototypes_are_unchanged(folder, release):
    old, new = released_header(release, folder), Header(INCLUDE)
    assert not old.macros - new.macros
    assert new.values(old.enumerators, folder) == old.values(old.enumerators, folder)
    assert not old.functions.keys() - new.functions.keys()
    again = "".join(f"{declaration};\n" for declaration in old.functions.values())
    run("gcc", "-Werror", "-fsyntax-only", "-I", INCLUDE, "-xc", "-",
        input=new.source + again)


def test_structs_are_frozen_or_carry_their_size(folder):
    """Unlike abidiff, this also finds a field that fits into padding."""
    frozen, new = released_header(FIRST_FROZEN, folder), Header(INCLUDE)
    assert {name: new.structs.get(name) for name in frozen.structs} == frozen.structs
    for name in new.structs.keys() - frozen.structs.keys():
        if re.match(r" (size_t|uint32_t) struct_size;", new.structs[name]):
            continue
        users = [one for one in new.functions.values() if re.search(rf"struct {name}\b", one)]
        assert users, f"struct {name} cannot grow: no function is given its size"
        for user in users:
            assert re.search(r"\bsize_t \w*size[,)]", user), f"{user} needs sizeof(struct {name})"


@pytest.mark.parametrize("release", FORMAT_2)
def test_released_structs_grow_only_at_their_end(folder, release):
    old, new = released_header(release, folder), Header(INCLUDE)
    assert not [name for name, fields in old.structs.items()
                if not new.structs.get(name, "").startswith(fields)]


def test_the_least_size_of_a_struct_is_that_of_its_first_release(folder):
    with open(os.path.join(ROOT, "client/lib/session/sized.h")) as file:
        rows = dict(re.findall(r"SIZED_ROW\((gfs_\w+), (\w+)\)", file.read()))
    first = Header(INCLUDE).structs
    for release in reversed(LATER):
        first.update(released_header(release, os.path.join(folder, release)).structs)
    assert "gfs_call" in rows
    assert rows == {name: re.search(r"(\w+)(\[[^;]*)?; *$", first[name])[1] for name in rows}
    for path in glob.glob(os.path.join(ROOT, "client/**/*.[ch]"), recursive=True):
        with open(path) as file:
            assert not re.search(r"struct_size\s+([<>]=?|[!=]=)\s+sizeof", file.read()), path


def test_released_functions_keep_their_version_and_new_ones_get_another(folder):
    exported = re.findall(r" T (\w+)@@(\w+)$", run("nm", "-D", os.path.join(LIB, "libgfs.so")),
                          re.M)
    assert {name for name, _ in exported} == Header(INCLUDE).functions.keys()
    earlier = set()
    for number, release in enumerate(LATER, 1):
        functions = released_header(release, os.path.join(folder, release)).functions.keys()
        assert {name for name, node in exported if node == f"GFS_{number}"} == functions - earlier
        earlier = functions
    with open(os.path.join(ROOT, "debian", "libgfs0.symbols")) as file:
        listed = set(re.findall(r"^ (\S+)", file.read(), re.M))
    assert listed == {f"(symver){node}" for _, node in exported} | {
        f"(symver)GFS_{len(LATER) + 1}"}  # for the next release, and empty at first


def stub_library(header, folder):
    """Links like the library of 5c86678: the same soname and functions, without versions."""
    run("gcc", "-shared", "-fPIC", "-Wl,-soname,libgfs.so.0", "-o",
        os.path.join(folder, "libgfs.so"), "-xc", "-",
        input="".join(f"void {name}(void) {{}}\n" for name in header.functions))
    return folder


@pytest.mark.parametrize("release", RELEASES)
def test_released_programs_run_with_this_library(cluster, folder, release):
    """They are built with the release's headers; only those of FIRST are recompiled."""
    header = released_header(release, folder)
    include, lib = (INCLUDE, LIB) if release == FIRST else (header.include,
                                                            stub_library(header, folder))

    def build_and_run(source, *args):
        program = os.path.join(folder, "program")
        run("gcc", *SANITIZE, "-I", include, "-o", program, os.path.join(folder, source),
            "-L", lib, "-lgfs", "-lpthread")
        return run(program, cluster.master.addr, *args, env=dict(os.environ, LD_LIBRARY_PATH=LIB))
    assert build_and_run("tests/e2e/programs/api.c") == "ok\n"
    if release in FORMAT_2:
        for scene in ("put", "get", "calls"):
            build_and_run("tests/e2e/programs/objects.c", scene)
    local = os.path.join(folder, "local")
    with open(local, "wb") as file:
        file.write(random_bytes(100_000))
    build_and_run("client/examples/copy.c", local, "/example")
    assert cluster.get_bytes("/example") == random_bytes(100_000)


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.usefixtures("no_credentials")
def test_command_lines_and_json_keys(cluster, release):
    assert not set(released.interface(release)["flags"]) - released.flags()
    released.check_commands(cluster, release)


@pytest.mark.parametrize("release", FORMAT_4)
def test_command_lines_and_json_keys_of_clusters_with_a_ca(release):
    with two_sides() as sides:
        released.check_ca_commands(sides, release)


@pytest.mark.parametrize("release", FORMAT_4)
def test_python_keeps_its_names_and_parameters(folder, release):
    old = released.python_names(
        os.path.join(released.unpack(release, "source.tar.xz", folder), "python", "gfs"))
    new = released.python_names(os.path.join(ROOT, "python", "gfs"))
    assert "gfs.ChangeKind" in old and not old.keys() - new.keys()
    assert {name: new[name][:len(old[name])] for name in old} == old


@pytest.mark.parametrize("release", FORMAT_2)
def test_events_and_metrics_keep_their_names(release):
    names = set(released.interface(release)["names"])
    assert names and not names - released.monitored_names(ROOT)


@pytest.mark.parametrize("release", LATER)
def test_the_released_python_package_with_this_library(cluster, folder, release):
    """It declares the released layouts. From 0.4.0 on, a package must run unchanged."""
    package = os.path.join(released.unpack(release, "source.tar.xz", folder), "python")
    # Earlier packages refuse a library whose version is not their own.
    if release not in released.FORMAT_3:
        shutil.copy(os.path.join(ROOT, "python", "gfs", "_version.py"),
                    os.path.join(package, "gfs"))
    released.check_python(cluster, package, PLAIN_LIB, release)
