#!/bin/sh
# tools/compiler.sh CC...: fails with one line unless that compiler is recent enough for the sources.
set -eu
if ! printf '#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif\n' |
    "$@" -E -x c -o /dev/null - 2>/dev/null; then
    found=$("$@" --version 2>/dev/null | head -n 1)
    echo "gfs needs GCC 16 or Clang 22, and '$*' is ${found:-not installed}; name another with CC=..." >&2
    exit 1
fi
