"""Makes a wheel of the package, or installs it below a prefix, without downloading anything.

    pip install .                                                   through the hooks of PEP 517
    python3 python/gfs_wheel.py install DESTDIR PREFIX [LIBDIR]     `make install`

A wheel is a zip of the files, what they are (METADATA), what others find in them (entry_points.txt)
and a list with hashes (RECORD). It includes a newly compiled libgfs. pip's
`--config-settings library=FILE` includes that file instead, and `library=none` no library.
"""

import base64
import hashlib
import io
import os
import pathlib
import re
import subprocess
import sys
import sysconfig
import tarfile
import zipfile

import gfs_compile
from gfs_compile import SONAME

HERE = pathlib.Path(__file__).resolve().parent
VERSION = re.search(r'VERSION = "(.*)"', (HERE / "gfs" / "_version.py").read_text())[1]
INFO = f"gfs-{VERSION}.dist-info"
METADATA = f"""Metadata-Version: 2.1
Name: gfs
Version: {VERSION}
Summary: Client of a GFS-like chunk storage service: files, fsspec, MapReduce
Requires-Python: >=3.11
Provides-Extra: fsspec
Requires-Dist: fsspec; extra == "fsspec"
Provides-Extra: mapreduce
Requires-Dist: distributed; extra == "mapreduce"
"""
ENTRY_POINTS = """[fsspec.specs]
gfs = gfs.fsspec:GFSFileSystem

[console_scripts]
gfs-mapreduce = gfs.mapreduce.main:main
"""
SCRIPT = """#!{python}
import os
import sys
prefix = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
packages = os.path.join(prefix, "{packages}")
if packages not in sys.path:
    sys.path.insert(0, packages)
    # For the processes that it starts.
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, (packages, os.environ.get("PYTHONPATH"))))
from gfs.mapreduce.main import main
if __name__ == "__main__":
    sys.exit(main())
"""


def tag(library: bytes | None) -> str:
    """ctypes suits any Python 3. The library needs this system's shared libraries: no manylinux."""
    return "py3-none-" + (re.sub(r"[-.]", "_", sysconfig.get_platform()) if library else "any")


def files(library: bytes | None = None) -> dict[str, bytes]:
    """What is installed: path below the place of packages -> bytes."""
    made = {str(path.relative_to(HERE)): path.read_bytes() for path in sorted(HERE.glob("gfs/**/*"))
            if path.suffix == ".py" or path.name == "py.typed"}
    if library:
        made[f"gfs/{SONAME}"] = library
    made[f"{INFO}/METADATA"] = METADATA.encode()
    made[f"{INFO}/entry_points.txt"] = ENTRY_POINTS.encode()
    made[f"{INFO}/WHEEL"] = ("Wheel-Version: 1.0\nGenerator: gfs_wheel\n"
                             f"Root-Is-Purelib: {'false' if library else 'true'}\n"
                             f"Tag: {tag(library)}\n").encode()
    lines = []
    for name, data in made.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        lines.append(f"{name},sha256={digest},{len(data)}\n")
    made[f"{INFO}/RECORD"] = "".join(lines + [f"{INFO}/RECORD,,\n"]).encode()
    return made


def has_installed_library() -> bool:
    """Whether the package would import without a library of its own. Inside the source tree it
    would find the build directory, so BUILD names one that has no library."""
    env = dict(os.environ, BUILD=os.devnull)
    return subprocess.run([sys.executable, "-B", "-c", "import gfs"], cwd=HERE, env=env,
                          capture_output=True).returncode == 0


def library_to_include(setting: str | None) -> bytes | None:
    if setting == "none":
        return None
    if setting:
        if not (os.path.isabs(setting) and os.path.isfile(setting)):
            raise SystemExit(f"gfs: library={setting}: give the absolute path of a {SONAME}, or none")
        return pathlib.Path(setting).read_bytes()
    if not gfs_compile.has_sources():
        print(f"gfs: {HERE.parent} has no sources of libgfs; the package will use an installed one")
        return None
    names, packages = gfs_compile.missing()
    if not names:
        return gfs_compile.library()
    if has_installed_library():
        print(f"gfs: missing: {', '.join(names)}; the package will use the installed libgfs")
        return None
    raise SystemExit(f"gfs: cannot compile libgfs; missing: {', '.join(names)}. On Debian, as root:\n"
                     "    apt-get update && apt-get install -y --no-install-recommends "
                     + " ".join(packages))


def build_wheel(wheel_directory, config_settings=None, metadata_directory=None):
    library = library_to_include((config_settings or {}).get("library"))
    wheel_name = f"gfs-{VERSION}-{tag(library)}.whl"
    with zipfile.ZipFile(pathlib.Path(wheel_directory) / wheel_name, "w") as wheel:
        for name, data in files(library).items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return wheel_name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    top = f"gfs-{VERSION}"
    with tarfile.open(pathlib.Path(sdist_directory) / f"{top}.tar.gz", "w:gz") as archive:
        for name in ("pyproject.toml", *gfs_compile.SOURCES):
            archive.add(gfs_compile.ROOT / name, f"{top}/{name}",
                        filter=lambda entry: None if "__pycache__" in entry.name else entry)
        entry = tarfile.TarInfo(f"{top}/PKG-INFO")
        entry.size = len(METADATA.encode())
        archive.addfile(entry, io.BytesIO(METADATA.encode()))
    return f"{top}.tar.gz"


def install(destdir: str, prefix: str, libdir: str = "") -> None:
    """Where Debian's python3 looks below that prefix; elsewhere PYTHONPATH names it."""
    version = "python3" if prefix == "/usr" else f"python3.{sys.version_info.minor}"
    packages = f"lib/{version}/dist-packages"
    root = pathlib.Path(destdir + prefix)
    for name, data in files().items():
        target = root / packages / name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(data)
    # The package looks in PREFIX/lib and the linker's path. A link leads it to any other LIBDIR.
    link = root / packages / "gfs" / SONAME
    link.unlink(missing_ok=True)
    if libdir and prefix != "/usr" and pathlib.Path(destdir + libdir) != root / "lib":
        link.symlink_to(os.path.relpath(pathlib.Path(destdir + libdir).resolve() / SONAME,
                                        link.parent.resolve()))
    script = root / "bin" / "gfs-mapreduce"
    script.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(SCRIPT.format(python=sys.executable, packages=packages))
    script.chmod(0o755)


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5) or sys.argv[1] != "install":
        sys.exit(__doc__)
    install(*sys.argv[2:])
