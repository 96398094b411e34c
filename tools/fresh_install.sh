#!/bin/sh
# Installs the project in every supported way, and uses each installation without the checkout:
# `make install`, and pip from the checkout, from a wheel and from a git URL. With the checkout moved
# away, `gfsctl serve` starts a cluster, and gfsctl, a C program and Python store and fetch a file.
#
#   [PREFIX=/usr/local] tools/fresh_install.sh
#
# It is meant for a disposable machine: what it installs below PREFIX stays there. The checkout is
# moved back at the end. The git URL installs what is committed.
set -eu
ROOT=$(cd "$(dirname "$0")/.." && pwd)
PREFIX=${PREFIX:-/usr/local}
PYTHON=/usr/bin/python3
ROUTES="checkout wheel git"
WORK=$(mktemp -d)
AWAY=$ROOT.away-$$
serve=""
unset GFS_LIBRARY GFS_MASTER GFS_CREDENTIAL PYTHONPATH LD_LIBRARY_PATH

finish() {
    code=$?
    if [ -n "$serve" ]; then
        kill "$serve" 2>/dev/null || true
        wait "$serve" || true
    fi
    [ ! -d "$AWAY" ] || mv -T "$AWAY" "$ROOT"
    rm -rf "$WORK"
    [ "$code" = 0 ] || echo "fresh_install: FAILED: $current" >&2
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

step() {
    current=$1
    echo "fresh_install: $1"
}

pip_in() { # ROUTE COMMAND ARGUMENT...
    venv=$WORK/$1
    shift
    [ -d "$venv" ] || "$PYTHON" -m venv "$venv"
    "$venv/bin/pip" --quiet --disable-pip-version-check --no-cache-dir "$@" --no-index
}

python_works() { # INTERPRETER NAME DIRECTORY-OF-ITS-LIBRARY
    "$1" - "/$2" "$3" <<'END'
import os, sys
import gfs
path, place = sys.argv[1:]
library = gfs._library.lib._name
assert library.startswith(os.path.realpath(place) + "/"), library
data = os.urandom(300_000)
with gfs.connect() as fs:
    fs.write(path, data)
    assert fs.read(path) == data
END
}

step "make install"
cd "$ROOT"
tools/deps.sh install
make -s -j"${JOBS:-$(nproc)}" install PREFIX="$PREFIX"
cp client/examples/copy.c "$WORK"

step "pip install from the checkout"
pip_in checkout install .
step "pip install from a wheel"
pip_in wheel wheel --wheel-dir "$WORK" ./python
pip_in wheel install "$WORK"/gfs-*-linux_*.whl
step "pip install from a git URL"
pip_in git install "git+$("$PYTHON" -c 'import pathlib; print(pathlib.Path.cwd().as_uri())')"

step "gfsctl serve, with the checkout moved away"
cd "$WORK"
mv -T "$ROOT" "$AWAY"
PATH=$PREFIX/bin:$PATH
mkfifo said
gfsctl serve --listen 127.0.0.1:0 data >said &
serve=$!
exec 3<said
read -r line <&3
export GFS_MASTER="${line#listening on }"

step "gfsctl stores and fetches a file"
head -c 3000000 /dev/urandom >original
gfsctl put original /gfsctl
gfsctl get /gfsctl fetched
cmp original fetched

step "gfs-mapreduce starts"
gfs-mapreduce --help >/dev/null

for route in $ROUTES; do
    step "Python stores and fetches a file: $route"
    python_works "$WORK/$route/bin/python" "$route" "$WORK/$route"
    "$WORK/$route/bin/gfs-mapreduce" --help >/dev/null
done

# The system searches /usr/local by itself. Any other prefix has to be named.
if [ "$PREFIX" != /usr/local ]; then
    PYTHONPATH=$(echo "$PREFIX"/lib/python3*/dist-packages)
    export PYTHONPATH PKG_CONFIG_PATH="$PREFIX/lib/pkgconfig" LD_LIBRARY_PATH="$PREFIX/lib"
fi
step "Python stores and fetches a file: make install"
python_works "$PYTHON" installed "$PREFIX"

step "a C program stores and fetches a file"
flags=$(pkg-config --cflags --libs gfs)
eval "gcc -o copy copy.c $flags"
./copy "$GFS_MASTER" original /c
echo "fresh_install: every installation works"
