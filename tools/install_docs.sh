#!/bin/sh
# Copies files and directories of the source tree to DIR, with everything that their Markdown pages
# link to, directly or through other pages. Paths stay the same, so relative links keep working.
#
#   tools/install_docs.sh DIR PATH...      (in the root of the source tree; no spaces in any PATH)
set -euf
to=$1
shift

# The files at or below the paths on standard input.
files_of() {
    xargs -r -I {} find {} -name __pycache__ -prune -o -type f -print
}

# The existing paths inside the tree that the pages on standard input link to.
links_of() {
    grep '\.md$' | xargs -r grep -HoE '\]\([^) ]+|^\[[^]]+\]: +[^ ]+|(src|href)="[^"]+' |
        sed -E 's/[^/:]*:(\]\(|\[[^]]+\]: +|src="|href=")/ /; s/#.*//' |
        sed -nE 's/^([^ ]*) ([^/:][^:]*)$/\1\2/p' | sort -u |
        xargs -r realpath --quiet --canonicalize-existing --no-symlinks --relative-base=. -- |
        grep -vE '^(/|\.$)' || true
}

files=""
found=$(find "$@" -type f | sort -u)
while [ "$found" != "$files" ]; do
    files=$found
    found=$({ echo "$files" && echo "$files" | links_of | files_of; } | sort -u)
done

for file in $files; do
    install -D -m 644 "$file" "$to/$file"
done
