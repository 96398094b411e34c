"""Every call of a daemon that can fail is made to fail once: nothing acknowledged may be lost.

    BUILD=build tests/sweep/sweep.py                       every place once, every call for good
    tests/sweep/sweep.py --limit 60 --seed 3               a random 60 of them, as CI does
    tests/sweep/sweep.py --state FILE --minutes 20         20 minutes of it; the next call goes on
    tests/sweep/sweep.py --place 1f2e... --setup server    one of them again, its folder is kept

A place is a call of malloc, open, read, write, fsync, mmap, LevelDB and so on with the stack above
it; the same call may be come by in many ways, each a place. faulty.c is loaded before the daemon,
records the places first and then fails them: once, or with every later call of the same class. The
script puts, appends, takes a snapshot, truncates and removes; the daemon may die or refuse.
setups.py lists the clusters. What was acknowledged is then read, after a restart without the fault:
all of it must be there, no replica may be called corrupt, no database set aside. A daemon that dies
of anything but memory or threads that LevelDB cannot have is a finding too.

Faults that come once share a run, and are tried alone when something went wrong in it. A place
that its run does not come by again has shown nothing: it is "not met", neither passed nor failed.

Most of a try is waiting, so --jobs may be several times the cores. TMPDIR=/dev/shm saves a quarter
of the work; the writes of segments are then not checked for the alignment that O_DIRECT needs.
"""

import argparse
import collections
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from daemon import ROOT, SHARED_BIN  # noqa: E402
from script import Finding  # noqa: E402
from setups import ENDS_A_PROGRAM, PHASES, SETUPS, Run  # noqa: E402

CALL_FRAMES = 4  # of the daemon's own that tell one call from another
TOGETHER = 8  # faults in one run


class Place:
    def __init__(self, line, setup, phase):
        self.ident, self.kind, self.function, *self.frames = line.split()
        self.setup = setup
        self.program = SETUPS[setup].program
        self.phase = phase
        ours = [frame for frame in self.frames if frame.startswith("main+")]
        self.call = (self.program, self.kind, self.function, *ours[:CALL_FRAMES])

    def __str__(self):
        return f"{self.setup} {self.phase} {self.kind} {self.function} {self.ident}"

    def ends_the_program(self):
        """C++ that gets no memory or thread ends it at once: then nothing can fail after it."""
        return (self.kind in ("memory", "thread") and
                any(ENDS_A_PROGRAM.search(frame) for frame in self.frames))

    def sets_up_openssl(self):
        """In what OpenSSL does once (pthread_once is libc's): it uses a lock that it got no memory for."""
        modules = [os.path.basename(frame).split(".")[0] for frame in self.frames]
        return "libcrypto libc libcrypto" in " ".join(modules)

    def may_end(self, how):
        """The signals that may end the program when this fails: only where C++ runs out of memory or
        threads, which it does sooner or later when there is none for good. LevelDB's C interface
        copies what leveldb_get gives into memory that it never looks at."""
        if self.function == "malloc" and self.frames and "libleveldb" in self.frames[0]:
            return [signal.SIGABRT, signal.SIGSEGV]
        if self.kind == "memory" and self.sets_up_openssl():
            return [signal.SIGSEGV]
        if self.ends_the_program() or (how == "always" and self.kind in ("memory", "thread")):
            return [signal.SIGABRT]
        return []

    def stack(self):
        lines = []
        for frame in self.frames:
            module, offset = frame.rsplit("+", 1)
            path = os.path.join(SHARED_BIN, self.program) if module == "main" else module
            done = subprocess.run(["addr2line", "-fpse", path, hex(int(offset, 16) - 1)],
                                  capture_output=True, text=True)
            lines.append("    " + done.stdout.strip())
        return "\n".join(lines)


def record(folder, setup, phase):
    """The places that the script comes by, without a fault."""
    path = os.path.join(folder, f"places-{setup}-{phase}")
    where = os.path.join(folder, f"record-{setup}-{phase}")
    Run(where, SETUPS[setup], phase, {"GFS_FAULT_RECORD": path}).run()
    shutil.rmtree(where)
    with open(path) as lines:
        # Without memory libseccomp crashes or hangs; no data is open yet then. See decision 46.
        return [Place(line, setup, phase) for line in lines if "libseccomp" not in line]


def record_all(folder, setups):
    """Each place in the first setup that comes by it."""
    places = {}
    for setup in setups:
        for phase in PHASES:
            for place in record(folder, setup, phase):
                places.setdefault((place.program, phase, place.ident), place)
    return list(places.values())


def fail_places(folder, places, how):
    """One run: what is wrong, or None, and the idents of the places that were met."""
    where = tempfile.mkdtemp(prefix="run-", dir=folder)
    run = Run(where, SETUPS[places[0].setup], places[0].phase,
              {"GFS_FAULT": ",".join(place.ident for place in places) + f":{how}",
               "GFS_FAULT_HIT": os.path.join(where, "hit")},
              {end for place in places for end in place.may_end(how)})
    try:
        met = run.run()
    except (Finding, AssertionError, subprocess.TimeoutExpired) as wrong:
        text = str(wrong) or traceback.format_exc()
        stacks = "\n".join(f"  {place}\n{place.stack()}" for place in places)
        return f"{how}: {text}\n{stacks}\n    kept: {where}", set()
    shutil.rmtree(where)
    return None, met


def try_places(folder, places, how):
    """[(place, what is wrong, whether it was met)]: of places that share a run as long as all is well
    and others are not in the way."""
    ended = []
    while places:
        wrong, met = fail_places(folder, places, how)
        if len(places) == 1:
            return ended + [(places[0], wrong, bool(wrong or met))]
        if wrong or not met:
            alone = [one for place in places for one in try_places(folder, [place], how)]
            if wrong and not any(found for _, found, _ in alone):
                alone[0] = (places[0], f"only together, {wrong}", True)
            return ended + alone
        ended += [(place, None, True) for place in places if place.ident in met]
        places = [place for place in places if place.ident not in met]
    return ended


class State:
    """What has been tried, in a file: the places as first recorded, then a line for each try. A sweep
    of several calls must use one build, since places are addresses in it."""

    def __init__(self, path):
        self.path = path
        self.places = []
        self.ended = {}  # by key: "passed", "failed" or "not met"
        if path and os.path.exists(path):
            with open(path) as lines:
                for line in map(json.loads, lines):
                    if "place" in line:
                        self.places.append(Place(line["place"], line["setup"], line["phase"]))
                    else:
                        self.ended[tuple(line["try"])] = line["result"]

    def write(self, lines):
        if self.path:
            with open(self.path, "a") as out:
                out.writelines(json.dumps(line) + "\n" for line in lines)

    def keep_places(self, places):
        self.places = places
        self.write({"place": " ".join([p.ident, p.kind, p.function, *p.frames]), "setup": p.setup,
                    "phase": p.phase} for p in places)

    @staticmethod
    def key(place, how):
        return place.setup, place.phase, place.ident, how

    def end(self, place, how, wrong, met):
        result = "failed" if wrong else "passed" if met else "not met"
        self.ended[self.key(place, how)] = result
        self.write([{"try": self.key(place, how), "result": result, "wrong": wrong}])

    def count(self, tries):
        """By result, with what earlier calls have tried."""
        return collections.Counter(self.ended.get(self.key(*t), "to go") for t in tries)


def summary(counts):
    return ", ".join(f"{counts[what]} {what}" for what in ("passed", "failed", "not met", "to go"))


def arguments():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--limit", type=int, help="so many places, chosen by --seed")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--setup", choices=SETUPS, action="append")
    parser.add_argument("--kind", action="append", help="classes of calls, as in faulty.c")
    parser.add_argument("--function", action="append", help="only calls of this one")
    parser.add_argument("--place", help="only this one")
    parser.add_argument("--jobs", type=int, default=(os.cpu_count() or 2) + 1)
    parser.add_argument("--results", help="where the counts go, as JSON")
    parser.add_argument("--state", help="a file that keeps what was tried: the next call goes on")
    parser.add_argument("--minutes", type=float, help="begins nothing new after so long")
    return parser.parse_args()


def choose(places, args):
    """Each place once; each call for good, or where the program ends with it, by one way. With a
    limit, an equal share of every class of calls."""
    places = [p for p in places if not args.kind or p.kind in args.kind]
    places = [p for p in places if not args.function or p.function in args.function]
    if args.place:
        places = [p for p in places if p.ident == args.place]
    one_way = {p.call: p for p in reversed(places)}.values()
    tries = [(p, "once") for p in places if not p.ends_the_program()]
    tries += [(p, "once" if p.ends_the_program() else "always") for p in one_way
              if p.kind != "signal"]
    rng = random.Random(args.seed)
    rng.shuffle(tries)
    if args.limit:
        seen = {}
        rank = {}
        for number, (place, how) in enumerate(tries):
            group = (place.setup, place.kind)
            rank[number] = seen[group] = seen.get(group, 0) + 1
        tries = [tries[n] for n in sorted(rank, key=rank.get)[:args.limit]]
    return tries


def calls_first(tries, state):
    """Every call, before the same call by another way. What has ended is left out."""
    tries = sorted(tries, key=lambda t: state.key(*t) not in state.ended)
    seen = collections.Counter()
    rank = {}
    for place, how in tries:
        rank[place, how] = seen[place.call, how]
        seen[place.call, how] += 1
    to_go = [t for t in tries if state.key(*t) not in state.ended]
    print(f"{len(state.places)} places, {len(to_go)} tries to go, of "
          f"{sum(rank[t] == 0 for t in to_go)} calls not tried yet", flush=True)
    return sorted(to_go, key=rank.get)


def share_runs(tries):
    """[(places, how)], in the order of the tries: of one set-up and phase are those that share a run."""
    runs = []
    open_runs = {}
    for place, how in tries:
        if how == "always" or place.ends_the_program():
            runs.append(([place], how))
            continue
        key = place.setup, place.phase
        if len(open_runs.get(key, [])) % TOGETHER == 0:
            open_runs[key] = []
            runs.append((open_runs[key], how))
        open_runs[key].append(place)
    return runs


def run_tries(folder, every, args, state):
    """Those that have not ended yet; the time may end before they do."""
    tries = calls_first(every, state)
    until = time.monotonic() + 60 * args.minutes if args.minutes else float("inf")

    def run_one(places, how):
        ended = try_places(folder, places, how) if time.monotonic() < until else []
        return [(place, how, wrong, met) for place, wrong, met in ended]

    ran = 0
    with ThreadPoolExecutor(max_workers=args.jobs) as pool:
        for ended in pool.map(lambda run: run_one(*run), share_runs(tries)):
            for place, how, wrong, met in ended:
                state.end(place, how, wrong, met)
                if wrong:
                    print(f"{place} {wrong}", flush=True)
                ran += 1
                if ran % 100 == 0:
                    print(summary(state.count(every)), flush=True)


def main():
    args = arguments()
    folder = tempfile.mkdtemp(prefix="gfs-sweep-")
    state = State(args.state)
    if not state.places:
        state.keep_places(record_all(folder, args.setup or SETUPS))
    every = choose(state.places, args)
    failed_before = state.count(every)["failed"]
    run_tries(folder, every, args, state)
    counts = state.count(every)
    if counts["failed"] == failed_before:
        shutil.rmtree(folder)
    if args.results:
        with open(args.results, "w") as out:
            json.dump({"passed": counts["passed"], "failed": counts["failed"],
                       "not_met": counts["not met"]}, out)
    print(summary(counts))
    return 1 if "failed" in state.ended.values() or not every else 0


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.exit(main())
