#!/bin/sh
# Prints the commit of this source tree, or "unknown". In an archive, git has written it into
# tools/commit. A repository that merely contains the tree is not asked.
cd -P "$(dirname "$0")/.." || exit
commit=$(grep -so '^[0-9a-f]\{8\}' tools/commit)
if [ -z "$commit" ] && [ -e .git ]; then
    commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null)
fi
printf '%.8s\n' "${commit:-unknown}"
