#!/bin/bash
# The README's commands on a fresh machine: a minimal Debian with git, make and a compiler, in
# a folder of its own, with processes and mounts of its own. Ends in "N passed, N failed".
#
#   tools/fresh.sh [--full] [12|13]      (root; without a release: that of this machine)
#
# What is committed is cloned into a path with spaces; LC_ALL=C; the first python3 on PATH is one
# that fails. First a user without sudo and without packages, then root, then that user again.
# Last, fresh_install.sh installs the project and uses it without the checkout.
# --full runs the whole of `make test` twice; without it only what tells a missing package.
# The machine is made by machine.sh.
set -eu
NAME=fresh
ROOT=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$ROOT/$BUILD ;; esac
# Tests that use what demo does not, every package, and a compiler of their own.
ONLY="libgfs snapshot options"
FULL=""
DEBIAN=""
while [ "$#" -gt 0 ]; do
    case $1 in
    --full) FULL=full ;;
    [0-9]*) DEBIAN=$1 ;;
    *) break ;;
    esac
    shift
done
. "$ROOT/tools/machine.sh"

if [ "${1:-}" != inside ]; then
    if [ "$#" -gt 0 ]; then
        echo "usage: $0 [--full] [12|13]" >&2
        exit 2
    fi
    machine_enter ${FULL:+--full} "$DEBIAN"
fi
machine_inside "$2"

# Debian's own GCC is too old, so the machine gets this one's.
lend_compiler() {
    prefix=$(realpath "$(gcc -print-search-dirs | sed -n 's/^install: //p')/../../../..")
    mount --bind --mkdir -o ro "$prefix" "$MACHINE$prefix" &&
        cp -P "$(command -v gcc)" "$(command -v gcc-ar)" "$MACHINE/usr/local/bin"
}

build_machine() {
    machine_make git,make,ca-certificates,passwd || return 1
    lend_compiler || return 1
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

# The user's compiler would write the same objects as root's. Its make still checks the packages
# and links everything.
share_objects() {
    to="$MACHINE/home/tester/a path with spaces/gfs/build"
    mkdir -p "$to"
    from="$MACHINE/root/a path with spaces/gfs/build"
    cp -a "$from/obj" "$from/proto" "$to"
    chroot "$MACHINE" chown -R tester: /home/tester
}

run_tests() { # USER SHORT
    if [ -n "$FULL" ]; then
        as "$1" "make test"
    else
        as "$1" "$2"
    fi
}

run_checks() {
    check "a minimal Debian $DEBIAN" build_machine || return 0
    check "a user without packages is told which" is_told_packages demo libleveldb-dev || true
    check "root: make demo" as root "make demo" || return 0
    check "a user is told the packages of tests" is_told_packages test python3-pytest || true
    check "... and apt takes the command given" try_what_was_told || true
    check "root: tests right after it, which install them" run_tests root "make test-e2e ONLY='$ONLY'" || true
    share_objects
    check "a user: make demo" as tester "make demo" || true
    check "a user: tests" run_tests tester "make test-e2e ONLY='$ONLY'" || true
    check "installed, and used without the checkout" as root tools/fresh_install.sh || true
}

run_checks
machine_end "$BUILD/results-fresh.json"
