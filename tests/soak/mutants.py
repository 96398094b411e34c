"""Planted bugs: does the soak test find each of them? (make soak-mutants)

    BUILD=build tests/soak/mutants.py [--only TEXT]... [--jobs N]

Each takes back the fix of a bug that was found in use, in a copy of the sources. The soak test must
then break the check that the row names, within MINUTES, with all its usual actions and faults.
"""

import argparse
import collections
import json
import os
import re
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("BUILD", "build")
TREE = BUILD / "soak-mutants"
MINUTES = 20
SEED = "1"
NEEDED = ["bin/gfsctl", "bin/gfs-master", "bin/gfs-chunkserver", "bin/gfs-mount", "bin/gfs-s3",
          "lib/libgfs.so", "tests/check_history", "tests/chaos_client"]

Mutant = collections.namedtuple("Mutant", "name check file old new")
MUTANTS = [
    Mutant("a change of mode opens a private bucket", 3,
           "client/s3/bucket/bucket.c", "bucket->has_sharing = !objects_text_is(",
           "bucket->has_sharing = false && !objects_text_is("),
    Mutant("a write-only key changes existing objects", 3,
           "client/s3/auth/known_key.c", "only_uploads = key->access == GFS_S3_WRITE_ONLY;",
           "only_uploads = false;"),
    Mutant("a revoked user keeps the S3 keys", 3,
           "master/objects/keys/key_table.c", "remove_until(service, user, 0, until_ms)",
           "remove_until(service, user, 0, 0)"),
    Mutant("an inherited code replaces any goal", 2,
           "master/chunks/placement/safety.c",
           "policy, firm_goal);", "policy, 1 + 0 * firm_goal);"),
    Mutant("small files under a code have only their goal", 5,
           "master/chunks/placement/safety.c",
           "plan->copies = max_u64(policy->goal, code.parity + 1U);",
           "plan->copies = policy->goal;"),
    Mutant("a leader with a full disk keeps leading", 5,
           "master/cluster/group/group_change.c",
           "now_ms - group->progress_ms >= STALLED_MS", "false"),
    Mutant("credentials from a clock that was ahead lock the cluster out", 5,
           "common/auth/auth_credential.c", "X509_V_FLAG_NO_CHECK_TIME", "0"),
    Mutant("a rebuild issues no credentials", 5,
           "master/cluster/rebuild/rebuild_run.c",
           "if (rebuild_ca_takes(", "if (0 && rebuild_ca_takes("),
    Mutant("events: a new mtime changes an ETag silently", 1,
           "common/objects/notification.c", "kind = event->changes_object ?", "kind = false ?"),
    Mutant("events: a directory opens silently", 1,
           "master/objects/watch/change_place.c", "    if (changes_view) {", "    if (false) {"),
    Mutant("events: a new file is forgotten when its first name goes", 1,
           "master/objects/watch/recorder.c",
           "event.kind == KIND(MOVED_FROM) && file != NULL &&", "file == NULL ||"),
    # The control: without it, nothing would show that a power cut loses what was not synced.
    Mutant("chunkservers never sync", 1, None, None, None),
]


def build(mutant):
    """Returns a directory with its own copy of the programs."""
    files = subprocess.run(["git", "ls-files"], cwd=ROOT, check=True, capture_output=True).stdout
    subprocess.run(["rsync", "--checksum", "--perms", "--links", "--files-from=-", ".", TREE],
                   cwd=ROOT, input=files, check=True)
    if mutant.file:
        text = (TREE / mutant.file).read_text()
        assert text.count(mutant.old) == 1, f"{mutant.name}: its text is not once in {mutant.file}"
        (TREE / mutant.file).write_text(text.replace(mutant.old, mutant.new))
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "-C", TREE, "BUILD=build", "WERROR=",
                    *(f"build/{name}" for name in NEEDED)], check=True, stdout=subprocess.DEVNULL)
    own = TREE / f"mutant{MUTANTS.index(mutant)}"
    for name in NEEDED:
        (own / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TREE / "build" / name, own / name)
    return own


def is_caught(mutant, programs):
    began = time.monotonic()
    argv = [sys.executable, ROOT / "tests/soak/soak.py", "--seed", SEED, "--minutes", str(MINUTES),
            "--with", "coding", "group", *([] if mutant.file else ["no_sync"])]
    output = subprocess.run(argv, env=dict(os.environ, BUILD=str(programs)), capture_output=True,
                            text=True).stdout
    failure = output.partition(f"FAILED with SEED={SEED}: ")[2]
    took_s = time.monotonic() - began
    caught = (failure.startswith(f"check {mutant.check},") and took_s < MINUTES * 60 and
              "killed by signal" not in failure)  # no planted bug causes a crash
    if caught:
        shutil.rmtree(re.search("logs and stacks are in (.*)", failure)[1])
        output = " ".join(failure.split())[:300]
    print(f"{mutant.name}: {'caught' if caught else 'NOT CAUGHT'} in {took_s:.0f} s: {output}",
          flush=True)
    return caught


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", help="part of a name; may be repeated")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many run at once")
    args = parser.parse_args()
    chosen = [mutant for mutant in MUTANTS
              if not args.only or any(text in mutant.name for text in args.only)]
    built = [build(mutant) for mutant in chosen]
    with ThreadPoolExecutor(args.jobs) as pool:
        results = list(pool.map(is_caught, chosen, built))
    counts = {"passed": results.count(True), "failed": results.count(False)}
    (BUILD / "results-soak-mutants.json").write_text(json.dumps(counts))
    print("{passed} passed, {failed} failed".format(**counts))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
