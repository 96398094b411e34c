"""Compiles libgfs for a wheel, with the project's Makefile, and names what is missing for that.

It installs no system package and writes nothing into the source tree.
"""

import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
SONAME = "libgfs.so.0"
# What the Makefile reads to build the library.
SOURCES = ("Makefile", "client", "common", "include", "python", "tools")
# Each with its Debian package. The modules are LIBGFS_PKGS of the Makefile.
MODULES = {"libevent_core": "libevent-dev", "libssl": "libssl-dev", "libcrypto": "libssl-dev",
           "libprotobuf-c": "libprotobuf-c-dev", "libisal": "libisal-dev"}
HEADERS = {"stdio.h": "libc6-dev", "uthash.h": "uthash-dev"}
# Settings of a calling make or of another build, which do not apply to this one.
FOREIGN = ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "BUILD", "SANITIZE", "WERROR")


def has_sources() -> bool:
    return all((ROOT / name).exists() for name in SOURCES)


def succeeds(argv: list[str], text: str = "") -> bool:
    try:
        return subprocess.run(argv, input=text, capture_output=True, text=True).returncode == 0
    except OSError:
        return False


def missing() -> tuple[list[str], list[str]]:
    """What the build lacks, and the Debian packages that provide it.

    Without a compiler or pkg-config, the headers or libraries cannot be checked. Their packages
    are then listed too, so that one command is enough.
    """
    compiler = shlex.split(os.environ.get("CC") or "gcc")
    protoc = shlex.split(os.environ.get("PROTOCC") or "protoc-c")
    programs = {compiler[0]: "gcc", "make": "make", "pkg-config": "pkg-config",
                protoc[0]: "protobuf-c-compiler"}
    names = [name for name in programs if not shutil.which(name)]
    packages = [programs[name] for name in names]
    preprocess = [*compiler, *shlex.split(os.environ.get("CPPFLAGS", "")), "-E", "-x", "c", "-"]
    for header, package in HEADERS.items():
        if not succeeds(preprocess, f"#include <{header}>\n"):
            names += [] if compiler[0] in names else [header]
            packages.append(package)
    for module, package in MODULES.items():
        if not succeeds(["pkg-config", "--exists", module]):
            names += [] if "pkg-config" in names else [module]
            packages.append(package)
    return names, list(dict.fromkeys(packages))


def library() -> bytes:
    """The shared library. make runs beside links to the sources: it cannot take a build directory
    with spaces in its name."""
    env = {"OPT": "-O2", "AR": "ar"}
    env |= {name: value for name, value in os.environ.items() if name not in FOREIGN}
    jobs = os.environ.get("JOBS") or len(os.sched_getaffinity(0))
    target = f"build/lib/{SONAME}"
    with tempfile.TemporaryDirectory(prefix="gfs-wheel-") as folder:
        for name in SOURCES:
            os.symlink(ROOT / name, os.path.join(folder, name))
        # --old-file skips the step that installs packages.
        done = subprocess.run(["make", f"-j{jobs}", "--old-file=build/.deps-build",
                               "PKGS=$(LIBGFS_PKGS)", target], cwd=folder, env=env)
        if done.returncode != 0:
            raise SystemExit("gfs: libgfs did not compile; the messages of make are above")
        return pathlib.Path(folder, target).read_bytes()
