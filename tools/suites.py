"""Which test runs in which suite, in which build and on which backend.

Each suite is a target of the Makefile. docs/internals/testing.md shows this file as a table.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


@dataclass(frozen=True)
class Setup:
    """A build of tools/builds.py, and the variables that the tests get."""
    name: str
    build: str = ""
    variables: str = ""


PLAIN = Setup("")
SEGMENTS = Setup("segments", variables="DATA_LOG=segment")
# Only the clusters whose tests give them credentials have any.
INSECURE = Setup("insecure", variables="INSECURE=1")
LOCAL_SOCKETS = Setup("sockets", variables="GFS_ALWAYS_TLS=")
# A machine with few cores starts no network threads by default.
THREADS = Setup("threads", variables="NET_THREADS=3")
TIMED = Setup("timed", variables="BENCHMARK=1")
ASAN = Setup("asan", "asan", "DATA_LOG=leveldb")
ASAN_SEGMENTS = Setup("asan-segments", "asan", "DATA_LOG=segment")
TSAN = Setup("tsan", "tsan")
TSAN_MOUNT = Setup("tsan-mount", "tsan-mount", "GFS_ALWAYS_TLS=")


@dataclass(frozen=True)
class Test:
    """A unit program, a fuzz target with its corpus, a mode of the simulator or a pytest file."""
    kind: str  # unit, replay, sim or e2e
    name: str
    setup: Setup = PLAIN

    @property
    def key(self) -> str:
        return f"{self.kind}/{self.name}"


def names(pattern: str) -> set[str]:
    return {path.stem.partition("_")[2] for path in ROOT.glob(pattern)}


def listed(words: str) -> set[str]:
    return set(words.split())


# ---- unit tests and the simulator ---------------------------------------------------------------
UNITS = names("tests/unit/test_*.c")
REPLAYS = names("tests/fuzz/fuzz_*.c")
SLOW_UNITS = listed("""
    master_loop master_loop_walks master_loop_chunks master_collect master_scale repair_pace
    store_full store_convert store_space store_faults store_compact store_tail rpc_secure
    namespace_random trash_random image follow repair_scale topology""")
# They have one thread, or measure time.
NO_TSAN_UNITS = listed("""
    image master_loop master_loop_chunks master_loop_walks master_scale namespace_random
    trash_random follow snapshot_random snapshot_tree quota repair repair_pace raft_sim trash
    chunkmap""")

SCENE = "--ops 1 --fault-ms 1 --faults"
QUICK_MODES = {
    "default": "--seeds 50",
    "twice": "--seeds 10 --twice",  # the same seed gives the same run
    "coding": "--seeds 16 --coding",
    "snapshots": "--seeds 5 --snapshots",
    "events": "--seeds 3 --events",
    "replication": "--seeds 200 --replication",
    "restart": f"--seeds 10 {SCENE} mounts,restart",
}
MODES = QUICK_MODES | {
    "mounts": f"--seeds 10 {SCENE} mounts",
    "async": f"--seeds 10 {SCENE} mounts,async",
    "sessions": f"--seeds 10 {SCENE} sessions",
    "versions": f"--seeds 10 {SCENE} versions",
}

# ---- end-to-end tests ---------------------------------------------------------------------------
E2E = names("tests/e2e/test_*.py")
# A cross-section, which lets `make test` end within seven minutes in a new clone.
QUICK = listed("""
    access_cores admin check face files json kept_data lint lint_new manual masters_failover mount
    python_abi python_inodes released_interface retention s3_objects s3_versions serve status
    users""")
# Their packages (pandas, dask, a browser, Prometheus, S3 clients, gRPC) take a minute to install.
PYTHON = listed("""
    python_data mapreduce_dask web_page s3_console machines prometheus s3_clients csi csi_kubelet
    s3_console_teams manual_teams""")
# They need the programs of the earlier releases.
UPGRADE = listed("""
    rolling_upgrade format_upgrade coding_upgrade encryption_upgrade replay_upgrade downgrade
    webhook_upgrade""")
# They need software that Debian lacks.
PEERS = listed("providers minio")
# Saturated links, floods of handshakes and the manual's examples, a minute or more each.
LOAD = listed("full_links strangers manual_examples manual_frontends manual_by_hand")
ORDINARY = E2E - PYTHON - UPGRADE - PEERS - {"manual_frontends"}
FAULTS = ORDINARY - QUICK - LOAD

MOUNT = listed("mount_crowd mount_data mount_races mount_stuck mount_turns mount_writeback")
# They measure speed or memory, or build programs of their own.
NO_ASAN = listed("full_links chain_speed options growth install finish_upgrade")
WITH_ASAN = (ORDINARY | PYTHON) - NO_ASAN
# What .ci/run has under AddressSanitizer: the files in which most of the code meets faults.
ASAN_ON_SEGMENTS = listed("""
    hostile local_sockets repair clone compare master_faults masters_failover coding_convert
    archive archive_damage archive_encryption s3_server s3_multipart""")
ASAN_ON_LEVELDB = MOUNT | listed("s3_objects coding_direct coding_read coding_write server_faults")
# Threads meet here in every way. ThreadSanitizer finds nothing more in the other files.
WITH_TSAN = MOUNT | listed("""
    server_faults integrity records repair rebuild reclaim slow_server disk_hangs masters
    masters_failover masters_grow net_threads compare s3_server s3_objects s3_versions s3_multipart
    s3_lifecycle s3_replaced s3_http s3_stalls""")


def tests(kind: str, chosen: Iterable[str], setup: Setup = PLAIN) -> list[Test]:
    return [Test(kind, name, setup) for name in sorted(chosen)]


def units(chosen: Iterable[str], setup: Setup = PLAIN) -> list[Test]:
    return tests("unit", chosen, setup) + tests("replay", REPLAYS, setup)


def measuring(pattern: str) -> set[str]:
    """The tests that measure a time."""
    return {path.stem.removeprefix("test_") for path in ROOT.glob(pattern)
            if re.search("assert_in_time|BENCHMARK|watch_end", path.read_text())}


SUITES = {
    "test": units(UNITS - SLOW_UNITS) + tests("sim", QUICK_MODES) + tests("e2e", QUICK),
    "test-unit": units(UNITS),
    "test-e2e": tests("e2e", ORDINARY),
    "test-faults": (tests("unit", SLOW_UNITS) + tests("sim", MODES.keys() - QUICK_MODES)
                    + tests("e2e", FAULTS)),
    "test-python": tests("e2e", PYTHON, LOCAL_SOCKETS),
    "test-load": tests("e2e", LOAD, INSECURE),
    "test-upgrade": tests("e2e", UPGRADE, INSECURE),
    "test-peers": tests("e2e", PEERS),
    "test-segments": tests("e2e", ORDINARY, SEGMENTS),
    "test-insecure": tests("e2e", ORDINARY, INSECURE),
    "test-threads": tests("e2e", ORDINARY, THREADS),
    "test-asan": units(UNITS, ASAN) + tests("e2e", WITH_ASAN, ASAN),
    "test-asan-segments": tests("e2e", WITH_ASAN, ASAN_SEGMENTS),
    "test-tsan": tests("unit", UNITS - NO_TSAN_UNITS, TSAN) + tests("e2e", WITH_TSAN, TSAN),
    "test-tsan-mount": tests("e2e", MOUNT, TSAN_MOUNT),
    "bench-limits": (tests("unit", measuring("tests/unit/test_*.c"), TIMED)
                     + tests("e2e", measuring("tests/e2e/test_*.py"), TIMED)),
}
SUITES["ci-sanitizers"] = (units(UNITS - SLOW_UNITS, ASAN) + tests("e2e", ASAN_ON_LEVELDB, ASAN)
                           + tests("e2e", ASAN_ON_SEGMENTS, ASAN_SEGMENTS)
                           + SUITES["test-tsan-mount"])

# make check selects from these suites. The first ones have every test once.
UNSANITIZED = ("test", "test-faults", "test-python", "test-load", "test-upgrade")
SANITIZED = ("test-asan", "test-asan-segments", "test-tsan")
ONCE = [test for name in UNSANITIZED for test in SUITES[name]]
# What make coverage records.
RECORDED = ONCE + tests("e2e", ASAN_ON_SEGMENTS, SEGMENTS)

# ---- the checks of make lint --------------------------------------------------------------------
# Any other target of the Makefile counts as a suite.
NO_SUITES = {
    "all", "deps", "headers", "unit", "fuzzers", "replayers", "tests", "e2e-programs", "objects",
    "packages", "image", "install", "uninstall", "clean", "help", "format", "docs", "abi",
    "kept-data", "demo", "mapreduce-demo", "cluster", "cluster-stop",
    "print-SIM_COMPILE", "print-SIM_LINK", "print-SIM_OBJECTS",
    "print-RAFT_SIM_LINK", "print-RAFT_SIM_OBJECTS", "print-ACCESS_LINK", "print-ACCESS_OBJECTS",
    "sim", "test-unit", "test-e2e", "check",  # parts of other suites
    "coverage", "other-programs",
    "test-long",  # `.ci/run long` itself
}


def staged(script: str) -> set[str]:
    """The targets that .ci/run makes."""
    return set(re.findall(r"^ *(?:stage|beside) .*?\bmake (\w[\w.-]*)", script, re.M))


def unchecked(script: str) -> list[str]:
    """The suites from which make check does not select."""
    return sorted(staged(script) - NO_SUITES - {"lint", "abi-check", *UNSANITIZED, *SANITIZED})


def missing() -> list[str]:
    """The lists above name only tests that exist."""
    known = {"unit": UNITS, "e2e": E2E, "replay": REPLAYS, "sim": set(MODES)}
    named = {test for suite in SUITES.values() for test in suite}
    named |= {*tests("e2e", NO_ASAN), *tests("unit", NO_TSAN_UNITS)}
    return sorted({f"tools/suites.py: there is no test {test.key}"
                   for test in named if test.name not in known[test.kind]})


def check(makefile: str, script: str) -> list[str]:
    """Every suite is in .ci/run or in `.ci/run long`, so that none decays unseen."""
    rules = re.findall(r"^([a-z][\w. -]*):(?!=)", makefile, re.M)
    rules += re.findall(r"^SUITES := ((?:.*\\\n)*.*)", makefile, re.M)
    targets = {target for rule in rules for target in rule.replace("\\", "").split()}
    return [f".ci/run: no stage runs `make {target}`"
            for target in sorted(targets - NO_SUITES - staged(script))]
