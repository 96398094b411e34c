"""Planted bugs in the rules of access: do the histories find each? (make access-mutants)

Each is one replacement in one file. That file is compiled again and linked into a copy of the
driver, which must then differ from the model within SEEDS histories.
"""

import collections
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SEEDS = 2000

Mutant = collections.namedtuple("Mutant", "name file old new")
MUTANTS = [
    Mutant("enabling a person revives the earlier logins",
           "master/objects/accounts/account_put.c",
           "user->is_disabled > old->is_disabled ||", ""),
    Mutant("leaving the admin group keeps its policy",
           "master/objects/accounts/account_rights.c",
           "!accounts_has_left(accounts, user, provider->provider->admin_group)", "true"),
    Mutant("an older token brings its groups back",
           "master/cluster/signin/signin_person.c",
           "token->stated_ms < known_ms &&", "false &&"),
    Mutant("a round of replication lifts the standby's restrictions",
           "master/cluster/signin/signin_merge.c",
           "|| !restricts(merge, known, &setting);", "|| true;"),
    Mutant("readers overlooks the groups of an older credential",
           "master/cluster/signin/signin_describe.c",
           "if (subject->has_uid) {", "if (false) {"),
]


def command(target):
    argv = ["make", "-s", "--no-print-directory", f"BUILD={os.environ.get('BUILD', 'build')}"]
    flags = " ".join(word for word in os.environ.get("MAKEFLAGS", "").split(" ")
                     if not word.startswith(("-j", "--jobserver")))
    return shlex.split(subprocess.check_output([*argv, target], cwd=ROOT, text=True,
                                               env={**os.environ, "MAKEFLAGS": flags}))


def build(mutant, folder):
    """An object comes before the archives, so the linker leaves its namesake in them."""
    source, text = folder / "mutant.c", (ROOT / mutant.file).read_text()
    assert text.count(mutant.old) == 1, f"{mutant.name}: its text is not once in {mutant.file}"
    source.write_text(text.replace(mutant.old, mutant.new))
    subprocess.run([*command("print-ACCESS_LINK"), "-w", f"-I{Path(mutant.file).parent}", source,
                    *command("print-ACCESS_OBJECTS"), "-o", folder / "driver"],
                   cwd=ROOT, check=True)
    return folder / "driver"


def main():
    import cores  # make lint reads MUTANTS without this folder on its path
    missed = 0
    for mutant in MUTANTS:
        with tempfile.TemporaryDirectory(prefix="gfs-access-") as folder:
            program = build(mutant, Path(folder))
            found = next(cores.differences(range(1, SEEDS + 1), program), "")
        print(f"{mutant.name}: {'caught in ' + found.splitlines()[0] if found else 'NOT CAUGHT'}")
        missed += not found
    print(f"{len(MUTANTS) - missed} passed, {missed} failed")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
