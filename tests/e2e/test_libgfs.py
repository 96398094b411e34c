"""libgfs as its users meet it: through pkg-config, from C, with threads; `make install`."""

import os
import re
import shlex
import subprocess
import sys

from cluster import random_bytes
from daemon import BUILD, ROOT
from waiting import SLOW

SANITIZE = os.environ.get("SANITIZE", "")
LIB = os.path.join(BUILD, "lib")


def run(argv, **options):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=120 * SLOW, **options)
    assert done.returncode == 0, f"{argv}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def build_with_pkg_config(source, target, pkg_config_path):
    env = dict(os.environ, PKG_CONFIG_PATH=pkg_config_path)
    flags = shlex.split(run(["pkg-config", "--cflags", "--libs", "gfs"], env=env))
    sanitize = [f"-fsanitize={SANITIZE}"] if SANITIZE else []
    run(["gcc", "-Wall", "-Wextra", "-Werror", "-O1", "-g", *sanitize, "-o", target, source, *flags,
         "-lpthread"])
    return target


def run_with_library(argv, lib):
    return run(argv, env=dict(os.environ, LD_LIBRARY_PATH=lib))


def test_the_example_is_built_and_runs(cluster, folder):
    example = build_with_pkg_config(os.path.join(ROOT, "client", "examples", "copy.c"),
                                    os.path.join(folder, "copy"), os.path.join(LIB, "pkgconfig"))
    local = os.path.join(folder, "local")
    with open(local, "wb") as file:
        file.write(random_bytes(3_000_001))
    assert run_with_library([example, cluster.master.addr, local, "/example"], LIB)
    assert cluster.get_bytes("/example") == random_bytes(3_000_001)


def test_it_may_live_in_a_path_with_spaces(folder):
    place = os.path.join(folder, "a path with spaces")
    os.mkdir(place)
    os.symlink(LIB, os.path.join(place, "lib"))
    os.symlink(os.path.join(ROOT, "include"), os.path.join(place, "include"))
    with open(os.path.join(ROOT, "client", "lib", "gfs.pc.in")) as file:
        text = file.read()
    for name, value in (("VERSION", "1"), ("LIBDIR", place + "/lib"), ("INCLUDEDIR", place + "/include")):
        text = text.replace(f"@{name}@", value)
    with open(os.path.join(place, "gfs.pc"), "w") as file:
        file.write(text)
    build_with_pkg_config(os.path.join(ROOT, "client", "examples", "copy.c"),
                          os.path.join(folder, "copy"), place)


def test_a_program_with_threads_uses_all_of_it(cluster, folder):
    program = build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "api.c"), os.path.join(folder, "api"),
        os.path.join(LIB, "pkgconfig"))
    assert run_with_library([program, cluster.master.addr], LIB) == "ok\n"


def test_a_file_truncated_while_it_is_written(cluster, folder):
    program = build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "truncate.c"),
        os.path.join(folder, "truncate"), os.path.join(LIB, "pkgconfig"))
    assert run_with_library([program, cluster.master.addr], LIB) == "ok\n"


def test_records_beside_other_calls_and_a_fork(cluster, folder):
    program = build_with_pkg_config(
        os.path.join(ROOT, "tests", "e2e", "programs", "handles.c"),
        os.path.join(folder, "handles"), os.path.join(LIB, "pkgconfig"))
    assert run_with_library([program, cluster.master.addr], LIB) == "ok\n"


def test_the_shared_library_exports_gfs_names_only():
    lines = run(["nm", "-D", "--defined-only", os.path.join(LIB, "libgfs.so")]).splitlines()
    names = {line.split()[-1].split("@")[0] for line in lines}
    names = {name for name in names if not re.fullmatch(r"GFS_\d+", name)}  # the version nodes
    assert names and all(re.match("gfs_[a-z]", name) for name in names), sorted(names)
    for part in ("gfs.h", "gfs_admin.h", "gfs_inode.h", "gfs_object.h", "gfs_coding.h",
                 "gfs_upgrade.h", "gfs_tenant.h", "gfs_watch.h"):
        with open(os.path.join(ROOT, "include", part)) as header:
            declared = set(re.findall(r"^GFS_API [^;(]*?\b(gfs_\w+)\(", header.read(), re.M))
        assert declared and declared <= names, declared - names


def test_the_shared_library_has_a_soname():
    assert "SONAME" in run(["readelf", "-d", os.path.join(LIB, "libgfs.so")])
    assert os.readlink(os.path.join(LIB, "libgfs.so")) == "libgfs.so.0"


def test_the_header_serves_cxx(folder):
    source = os.path.join(folder, "user.cc")
    with open(source, "w") as file:
        file.write("#include <gfs_object.h>\nint main() { return gfs_version() == nullptr; }\n")
    run(["g++", "-Wall", "-Werror", "-fsyntax-only", "-I", os.path.join(ROOT, "include"), source])


def install(dest, prefix):
    env = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    run(["make", "-s", "-C", ROOT, "install", f"DESTDIR={dest}", f"PREFIX={prefix}",
         f"BUILD={os.path.relpath(BUILD, ROOT)}"] + ([f"SANITIZE={SANITIZE}"] if SANITIZE else []), env=env)


def test_each_installation_has_its_own_paths(folder):
    for prefix in ("/first", "/second"):
        install(folder, prefix)
        with open(f"{folder}{prefix}/lib/pkgconfig/gfs.pc") as file:
            assert f"libdir={prefix}/lib" in file.read()


def test_an_installed_copy_is_complete(cluster, folder):
    dest, prefix = os.path.join(folder, "dest"), "/opt/gfs"
    install(dest, prefix)
    installed = dest + prefix
    for path in ("bin/gfs-master", "bin/gfs-chunkserver", "bin/gfsctl", "bin/gfs-bench",
                 "include/gfs/gfs.h", "include/gfs/gfs_admin.h", "lib/libgfs.a", "lib/libgfs.so", "lib/libgfs.so.0",
                 "include/gfs/gfs_inode.h", "include/gfs/gfs_object.h", "include/gfs/gfs_coding.h",
                 "include/gfs/gfs_upgrade.h",
                 "lib/pkgconfig/gfs.pc", "lib/systemd/system/gfs-master.service"):
        assert os.path.exists(os.path.join(installed, path)), path
    with open(os.path.join(installed, "lib/systemd/system/gfs-master.service")) as unit:
        assert f"{prefix}/bin/gfs-master" in unit.read()
    assert run([os.path.join(installed, "bin", "gfsctl"), "--master", cluster.master.addr, "df"])
    with open(os.path.join(installed, "lib/pkgconfig/gfs.pc")) as file:
        assert f"libdir={prefix}/lib" in file.read()
    if not SANITIZE:
        packages = f"{installed}/lib/python3.{sys.version_info.minor}/dist-packages"
        said = run([sys.executable, "-B", "-c", "import gfs; print(gfs._library.lib._name)"], cwd=folder,
                   env={**os.environ, "PYTHONPATH": packages})
        assert said.strip() == f"{installed}/lib/libgfs.so.0"
        assert "gfs-mapreduce run" in run([f"{installed}/bin/gfs-mapreduce", "run", "--help"],
                                          env={**os.environ, "PYTHONPATH": "", "PYTHONDONTWRITEBYTECODE": "1"})
    for path in ("README.md", "deploy/compose.yaml", "deploy/kubernetes/gfs.yaml"):
        assert os.path.exists(os.path.join(installed, "share/doc/gfs", path)), path
    run([sys.executable, "-B", os.path.join(ROOT, "tools", "links.py"), f"{installed}/share/doc/gfs"])
