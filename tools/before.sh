#!/bin/sh
# Builds earlier releases from this clone's history: those given as arguments, or all that
# tests/upgrade/releases lists. $BUILD/releases/NAME is a release's source tree, with its build/.
set -eu
cd "$(dirname "$0")/.."
BUILD=${BUILD:-build}

for name in ${*:-$(cat tests/upgrade/releases)}; do
    tree=$BUILD/releases/$name
    if ! commit=$(git rev-parse --verify --quiet "$name^{commit}"); then
        echo "before: release $name is not in this clone: git fetch --unshallow --tags" >&2
        exit 1
    fi
    if [ "$(cat "$tree/.commit" 2>/dev/null)" = "$commit" ]; then
        continue
    fi
    rm -rf "$tree"
    mkdir -p "$tree"
    git archive "$commit" | tar --extract --directory="$tree"
    log=$tree/build.log
    if ! make -C "$tree" -j"${JOBS:-$(nproc)}" BUILD=build WERROR= all >"$log" 2>&1; then
        tail -20 "$log"
        echo "before: release $name was not built; the whole log is $log" >&2
        exit 1
    fi
    echo "$commit" >"$tree/.commit"
done
