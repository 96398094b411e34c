"""Runs a test, and notes the functions that its programs enter and the files that they open.

    BUILD=build/coverage recorder.py OUTPUT PROGRAM ARG...
    BUILD=build/coverage recorder.py OUTPUT pytest ARG...

It needs root. In a mount namespace of its own, the marks of marks.c go to a private tmpfs, and
fanotify reports the opens below the source tree. OUTPUT is a pickled list of the fields of Sample.
"""

import contextlib
import ctypes
import functools
import os
import pickle
import struct
import subprocess
import sys
import time
import zlib
from collections.abc import Generator
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SLOT_BYTES = 16  # as in marks.c
SHARED = "*"  # the name of what happens before a file's first test
CACHED = type(functools.cache(len))

CLONE_NEWNS = 0x20000
FAN_CLOEXEC, FAN_NONBLOCK, FAN_UNLIMITED_QUEUE = 0x1, 0x2, 0x10
FAN_MARK_ADD, FAN_MARK_MOUNT, FAN_MARK_FILESYSTEM = 0x1, 0x10, 0x100
FAN_OPEN, FAN_ONDIR = 0x20, 0x40000000
EVENT = struct.Struct("IBBHQii")
EVENTS_PER_READ = 128  # each holds a descriptor


class Sample(NamedTuple):
    """What happened since the previous one."""
    name: str  # of a test function, or SHARED
    has_passed: bool
    seconds: float
    marks: dict[str, bytes]  # compressed, by the program's path below BUILD
    opened: set[str]  # relative to ROOT
    shares_state: bool = False  # with other tests, through a fixture


def checked(result: int, call: str) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{call}: {os.strerror(ctypes.get_errno())}")
    return result


def mount_own_copy(build: Path) -> None:
    """An overlay is a file system of its own, also in the namespaces that a test makes."""
    def mount(*args: object) -> None:
        subprocess.run(["mount", *map(str, args)], check=True)

    mount("--make-rprivate", "/")
    marks = build / "marks"
    marks.mkdir(exist_ok=True)
    mount("-t", "tmpfs", "marks", marks)
    for name in ("upper", "work"):
        (marks / name).mkdir()
    os.chdir(build.parent)  # which the overlay is about to hide
    mount("-t", "overlay", "-o", f"lowerdir={ROOT},upperdir={marks}/upper,workdir={marks}/work",
          "overlay", ROOT)
    mount("--no-canonicalize", "--rbind", ".", build.parent)
    os.chdir(ROOT)


class Recorder:
    def __init__(self, programs: list[Path]) -> None:
        self.samples: list[Sample] = []
        self.began = time.monotonic()
        build = Path(os.environ["BUILD"])
        libc = ctypes.CDLL(None, use_errno=True)
        checked(libc.unshare(CLONE_NEWNS), "unshare")
        mount_own_copy(build)
        self.files = {}
        for program in programs:
            name = str(program.relative_to(build))
            self.files[name] = build / "marks" / name.replace("/", "+")
            self.files[name].write_bytes(bytes(program.stat().st_size // SLOT_BYTES))
            self.files[name].chmod(0o666)
        self.opens = checked(libc.fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK | FAN_UNLIMITED_QUEUE,
                                                os.O_RDONLY | os.O_CLOEXEC), "fanotify_init")
        for scope, path in ((FAN_MARK_FILESYSTEM, ROOT), (FAN_MARK_MOUNT, build)):
            checked(libc.fanotify_mark(self.opens, FAN_MARK_ADD | scope,
                                       ctypes.c_uint64(FAN_OPEN | FAN_ONDIR), -1, bytes(path)),
                    "fanotify_mark")

    def take_marks(self) -> dict[str, bytes]:
        taken = {}
        for name, path in self.files.items():
            with path.open("r+b") as file:
                if 1 in (marks := file.read()):
                    os.pwrite(file.fileno(), bytes(len(marks)), 0)
                    taken[name] = zlib.compress(marks, 1)
        return taken

    def take_opened(self) -> set[str]:
        paths = set()
        with contextlib.suppress(BlockingIOError):
            while True:
                events = os.read(self.opens, EVENTS_PER_READ * EVENT.size)
                for *_, fd, _ in EVENT.iter_unpack(events):
                    # Once its namespace has ended, a path begins at the overlay.
                    path = os.readlink(f"/proc/self/fd/{fd}")
                    paths.add(path.removeprefix(f"{ROOT}/").lstrip("/"))
                    os.close(fd)
        return paths

    def sample(self, name: str, has_passed: bool = True, shares_state: bool = False) -> None:
        began, self.began = self.began, time.monotonic()
        self.samples.append(Sample(name, has_passed, self.began - began, self.take_marks(),
                                   self.take_opened(), shares_state))


def record_pytest(args: list[str]) -> tuple[int, list[Sample]]:
    import pytest

    class Plugin:
        recorder: Recorder
        has_passed = True
        wide_fixtures: set[str] = set()

        def pytest_sessionstart(self) -> None:
            """conftest.py has made its own namespace by now, and has imported its modules."""
            build = Path(os.environ["BUILD"])
            self.recorder = Recorder([*build.glob("bin/*"), *build.glob("shared/*"),
                                      build / "lib/libgfs.so.0", build / "tests/access_driver"])

        def pytest_collection_finish(self) -> None:
            self.recorder.sample(SHARED)
            files = [getattr(module, "__file__", None) for module in list(sys.modules.values())]
            self.recorder.samples[-1].opened.update(
                os.path.relpath(file, ROOT) for file in files if file and file != __file__)

        def pytest_fixture_setup(self, fixturedef: Any) -> None:
            if fixturedef.scope != "function" and "_pytest" not in fixturedef.func.__module__:
                self.wide_fixtures.add(fixturedef.argname)

        def pytest_runtest_protocol(self, item: Any) -> Generator[None, None, None]:
            self.has_passed = True
            for value in vars(item.module).values():
                if isinstance(value, CACHED):
                    value.cache_clear()
            yield
            self.recorder.sample(item.originalname, self.has_passed,
                                 not self.wide_fixtures.isdisjoint(item.fixturenames))

        def pytest_runtest_logreport(self, report: Any) -> None:
            self.has_passed &= report.passed

    pytest.hookimpl(tryfirst=True)(Plugin.pytest_fixture_setup)
    pytest.hookimpl(hookwrapper=True)(Plugin.pytest_runtest_protocol)
    plugin = Plugin()
    return pytest.main(args, [plugin]), plugin.recorder.samples


def record_program(argv: list[str]) -> tuple[int, list[Sample]]:
    recorder = Recorder([Path(argv[0])])
    code = subprocess.run(argv).returncode
    recorder.sample("", code == 0)
    return code, recorder.samples


def main() -> int:
    output, *argv = sys.argv[1:]
    code, samples = record_pytest(argv[1:]) if argv[0] == "pytest" else record_program(argv)
    Path(output).write_bytes(pickle.dumps([tuple(sample) for sample in samples]))
    return code


if __name__ == "__main__":
    sys.exit(main())
