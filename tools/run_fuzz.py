"""Runs the fuzz targets of a build, with libFuzzer or AFL++, each for a share of the time given.

    BUILD=build/fuzz tools/run_fuzz.py --seconds 60 [hello token ...]
    BUILD=build/afl tools/run_fuzz.py --afl

New inputs stay in BUILD/corpus; a crash keeps its input in BUILD/crashes and fails the run.
BUILD/executions.json adds up the executions of all runs, by target.
"""

import argparse
import fcntl
import glob
import json
import os
import re
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build/fuzz"))


def run(argv, seconds, env=None):
    done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=env,
                          timeout=seconds + 120)
    return done.returncode == 0, done.stdout.decode(errors="replace")


def libfuzzer(program, seconds, seeds, found, crashes):
    """(nothing was found, output)"""
    return run([program, f"-max_total_time={seconds}", "-timeout=10", "-rss_limit_mb=1024",
                "-print_final_stats=1", f"-artifact_prefix={crashes}", found, seeds], seconds)


def afl(program, seconds, seeds, found, crashes):
    """Likewise. Each run begins with the seeds: AFL++ takes long to look at a large corpus."""
    env = dict(os.environ, AFL_NO_UI="1", AFL_SKIP_CPUFREQ="1", AFL_NO_AFFINITY="1",
               AFL_I_DONT_CARE_ABOUT_MISSING_CRASHES="1")
    shutil.rmtree(found)
    is_ok, text = run(["afl-fuzz", "-V", str(seconds), "-t", "10000", "-i", seeds, "-o", found,
                       "--", program], seconds, env)
    if is_ok:
        with open(os.path.join(found, "default", "fuzzer_stats")) as stats:
            text += stats.read()
    for kind in ("crashes", "hangs"):
        for path in glob.glob(os.path.join(found, "default", kind, "id*")):
            shutil.copy(path, crashes + os.path.basename(path))
            is_ok = False
    return is_ok, text


def add_up(name, count):
    """Returns the target's executions in all runs so far."""
    with open(os.path.join(BUILD, "executions.json"), "a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # several runs may share a build
        file.seek(0)
        totals = json.loads(file.read() or "{}")
        totals[name] = totals.get(name, 0) + count
        file.truncate(0)
        json.dump(totals, file)
    return totals[name]


def fuzz(engine, name, seconds):
    """Returns True when the target found nothing."""
    seeds = os.path.join(ROOT, "tests", "fuzz", "corpus", name.removeprefix("fuzz_"))
    found = os.path.join(BUILD, "corpus", name)
    crashes = os.path.join(BUILD, "crashes", "")
    for folder in (found, crashes):
        os.makedirs(folder, exist_ok=True)
    is_ok, text = engine(os.path.join(BUILD, "fuzz", name), seconds, seeds, found,
                         f"{crashes}{name}-")
    told = re.search(r"(?:number_of_executed_units|execs_done) *: *(\d+)", text)
    count = int(told[1]) if told else 0
    print(f"{name}: {'ok' if is_ok else 'FAILED'}, {count} executions, {add_up(name, count)} in all",
          flush=True)
    if not is_ok:
        print("\n".join(text.splitlines()[-60:]), flush=True)
    return is_ok


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=60, help="for all targets together")
    parser.add_argument("--afl", action="store_true", help="the build is one for AFL++")
    parser.add_argument("targets", nargs="*", help="only these")
    args = parser.parse_args()
    sources = glob.glob(os.path.join(ROOT, "tests", "fuzz", "fuzz_*.c"))
    names = sorted(os.path.basename(source)[:-2] for source in sources)
    names = [f"fuzz_{target}" for target in args.targets] or names
    share = max(1, args.seconds // max(1, len(names)))
    results = [fuzz(afl if args.afl else libfuzzer, name, share) for name in names]
    passed, failed = results.count(True), results.count(False)
    if not names:
        failed = 1
        print("no fuzz target")
    with open(os.path.join(BUILD, "results-fuzz.json"), "w") as out:
        json.dump({"passed": passed, "failed": failed}, out)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
