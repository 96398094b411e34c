#!/bin/bash
# The README's commands on a fresh machine: a minimal Debian 12 with git, make and certificates, in
# a folder of its own, with processes and mounts of its own. Ends in "N passed, N failed".
#
#   tools/fresh.sh [--full]      (root)
#
# What is committed is cloned into a path with spaces; LC_ALL=C; the first python3 on PATH is one
# that fails. First a user without sudo and without packages, then root, then that user again.
# --full runs the whole of `make test` twice; without it only what tells a missing package.
# The machine is made by machine.sh.
set -eu
NAME=fresh
ROOT=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$ROOT/$BUILD ;; esac
. "$ROOT/tools/machine.sh"
# Tests that use what demo does not, every package, and a compiler of their own.
ONLY="libgfs snapshot options"
FULL=""
if [ "${1:-}" = --full ]; then
    FULL=full
    shift
fi

if [ "${1:-}" != inside ]; then
    if [ "$#" -gt 0 ]; then
        echo "usage: $0 [--full]" >&2
        exit 2
    fi
    machine_enter ${FULL:+--full}
fi
machine_inside "$2"

build_machine() {
    machine_make git,make,ca-certificates || return 1
    printf '#!/bin/sh\necho "the first python3 on PATH was run" >&2\nexit 97\n' \
        >"$MACHINE/usr/local/bin/python3"
    chmod 755 "$MACHINE/usr/local/bin/python3"
    chroot "$MACHINE" useradd --create-home --shell /bin/bash tester
    checkout root
    checkout home/tester
    chroot "$MACHINE" chown -R tester: /home/tester
}

checkout() { # HOME
    git clone -q --no-hardlinks "$ROOT" "$MACHINE/$1/a path with spaces/gfs"
}

# as USER COMMAND: a login, with nothing of this machine's environment.
as() {
    home=/root
    [ "$1" = root ] || home=/home/$1
    chroot "$MACHINE" /usr/bin/env -i TERM=dumb LC_ALL=C su - "$1" -w LC_ALL \
        -c "cd '$home/a path with spaces/gfs' && $2"
}

# Without packages, and without a way to install them: the message is the answer.
is_told_packages() { # TARGET PACKAGE
    ! as tester "make $1" >"$WORK/told" 2>&1 || return 1
    cat "$WORK/told"
    grep -q "^    apt-get update && apt-get install .* $2\b" "$WORK/told"
}
# Root's tests are to install the packages themselves, so the command is only tried out.
try_what_was_told() {
    told=$(sed -n 's/^    \(apt-get update && apt-get install .*\)/\1/p' "$WORK/told")
    [ -n "$told" ] && as root "$told --simulate"
}

run_tests() { # USER SHORT
    if [ -n "$FULL" ]; then
        as "$1" "make test"
    else
        as "$1" "$2"
    fi
}

run_checks() {
    check "a minimal Debian 12" build_machine || return 0
    check "a user without packages is told which" is_told_packages demo libleveldb-dev || true
    check "root: make demo" as root "make demo" || return 0
    check "a user is told the packages of tests" is_told_packages test python3-pytest || true
    check "... and apt takes the command given" try_what_was_told || true
    check "root: tests right after it, which install them" run_tests root "make test-e2e ONLY='$ONLY'" || true
    check "a user: make demo" as tester "make demo" || true
    check "a user: tests" run_tests tester "make test-e2e ONLY='$ONLY'" || true
}

run_checks
machine_end "$BUILD/results-fresh.json"
