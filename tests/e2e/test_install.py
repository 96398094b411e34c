"""The wheel's build backend, the installed Python package and the installed documents.

Nothing here compiles libgfs: tools/fresh_install.sh does that, with pip.
"""

import os
import pathlib
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import zipfile

import pytest

from daemon import BUILD, ROOT

LIBRARY = os.path.join(BUILD, "lib", "libgfs.so.0")
BACKEND = os.path.join(ROOT, "python")
UNSET = ("GFS_LIBRARY", "PYTHONPATH", "LD_LIBRARY_PATH", "CC", "CPPFLAGS", "PKG_CONFIG_PATH")
ENV = {name: value for name, value in os.environ.items() if name not in UNSET}
ENV["PYTHONDONTWRITEBYTECODE"] = "1"
# Stands in for the compiler: it records its arguments, and writes a word into its output file.
COMPILER = """#!/bin/sh
echo "$*" >>"$0.log"
while [ $# -gt 1 ]; do [ "$1" != -o ] || echo compiled >"$2"; shift; done
"""


@pytest.fixture
def place(folder):
    path = pathlib.Path(folder, "a path with spaces")
    path.mkdir()
    return path


def run(argv, cwd=None, **env):
    return subprocess.run(argv, cwd=cwd, env=ENV | env, capture_output=True, text=True)


def hook(name, place, settings=None, backend=BACKEND, **env):
    code = f"import gfs_wheel; gfs_wheel.{name}({str(place)!r}, {settings!r})"
    return run([sys.executable, "-c", code], cwd=backend, **env)


def wheel_of(done, place):
    assert done.returncode == 0, done.stdout + done.stderr
    [path] = place.glob("*.whl")
    with zipfile.ZipFile(path) as wheel:
        return path.name, {name: wheel.read(name) for name in wheel.namelist()}


def test_the_source_archive_builds_a_platform_wheel_from_the_library_alone(place):
    assert hook("build_sdist", place).returncode == 0
    with tarfile.open(next(place.glob("*.tar.gz"))) as archive:
        archive.extractall(place / "source")
    [tree] = (place / "source").iterdir()
    (tree / "tools/deps.sh").write_text("#!/bin/sh\necho pip must not install packages; exit 1\n")
    before = sorted(tree.rglob("*"))
    compiler = place.parent / "cc"
    compiler.write_text(COMPILER)
    compiler.chmod(0o755)
    done = hook("build_wheel", place, backend=tree / "python", CC=str(compiler), TMPDIR=str(place))
    name, files = wheel_of(done, place)
    tag = "py3-none-" + sysconfig.get_platform().replace("-", "_")
    assert name.endswith(f"-{tag}.whl")
    [info] = [data.decode() for path, data in files.items() if path.endswith("/WHEEL")]
    assert f"Root-Is-Purelib: false\nTag: {tag}\n" in info
    assert files["gfs/libgfs.so.0"] == b"compiled\n"
    commands = (place.parent / "cc.log").read_text()
    assert "common/rpc/frame.c" in commands and commands.count("-shared") == 1
    assert not [word for word in ("leveldb", "common/kv", "gfsctl", "-lraft") if word in commands]
    assert sorted(tree.rglob("*")) == before


def test_a_missing_compiler_or_library_is_named_with_its_package(place):
    absent = {"GFS_LIBRARY": str(place / "absent")}
    done = hook("build_wheel", place, CC="absent-cc", **absent)
    assert done.returncode == 1 and "missing: absent-cc." in done.stderr
    assert done.stderr.endswith("install -y --no-install-recommends gcc libc6-dev uthash-dev\n")
    done = hook("build_wheel", place, PKG_CONFIG_LIBDIR=str(place), **absent)
    assert done.returncode == 1 and "libisal." in done.stderr
    assert done.stderr.endswith(" libevent-dev libssl-dev libprotobuf-c-dev libisal-dev\n")
    done = hook("build_wheel", place, {"library": "absent"})
    assert done.returncode == 1 and "library=absent: give the absolute path" in done.stderr
    assert not list(place.iterdir())


@pytest.mark.parametrize("settings, env", [({"library": "none"}, {}),
                                           (None, {"CC": "absent-cc", "GFS_LIBRARY": LIBRARY})])
def test_a_wheel_for_an_installed_library_needs_no_compiler(place, settings, env):
    name, files = wheel_of(hook("build_wheel", place, settings, **env), place)
    assert name.endswith("-py3-none-any.whl") and "gfs/libgfs.so.0" not in files


def test_a_library_that_libgfs_lacks_is_named_with_its_package(place):
    needed = pathlib.Path(LIBRARY).read_bytes().replace(b"libisal.so.2\0", b"libisal.so.X\0")
    (place / "libgfs.so.0").write_bytes(needed)
    done = run([sys.executable, "-c", "import gfs"], cwd=BACKEND,
               GFS_LIBRARY=str(place / "libgfs.so.0"))
    said = done.stderr.splitlines()[-1]
    assert "needs libisal.so.X" in said and "apt-get install" in said and " libisal2" in said


@pytest.mark.parametrize("libdir", ["/opt/gfs/lib", "/opt/gfs/lib64", "/elsewhere"])
def test_gfs_mapreduce_runs_under_any_prefix(place, libdir):
    os.makedirs(f"{place}{libdir}")
    shutil.copy(LIBRARY, f"{place}{libdir}")
    done = run([sys.executable, f"{BACKEND}/gfs_wheel.py", "install", place, "/opt/gfs", libdir])
    assert done.returncode == 0, done.stderr
    (place / "link").symlink_to(place / "opt/gfs/bin/gfs-mapreduce")
    done = run([place / "link", "--help"], cwd=place)
    assert done.returncode == 0 and "gfs-mapreduce run" in done.stdout, done.stderr


def test_documents_are_installed_with_all_that_they_link_to(place):
    wanted = {
        "README.md": "[a](docs/a/b/deep.md#part) [b](http://127.0.0.1/x.md) [c](#here) [d](absent)",
        "docs/a/b/deep.md": '![i](../i.png) [n](../../../other/next.md "title") [o](../../../..)',
        "docs/a/i.png": "",
        "other/next.md": '[back](../README.md) [all](../examples/)\n[r]: r.h\n<img src="s.svg">',
        "other/r.h": "", "other/s.svg": "", "examples/sub/e.py": "",
    }
    for name, text in (wanted | {"other/unlinked.c": "", "examples/__pycache__/e.pyc": ""}).items():
        (place / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (place / "tree" / name).write_text(text)
    out = place / "out"
    done = run([f"{ROOT}/tools/install_docs.sh", out, "README.md"], cwd=place / "tree")
    assert (done.returncode, done.stderr) == (0, "")
    assert {str(path.relative_to(out)) for path in out.rglob("*") if path.is_file()} == set(wanted)
