#!/bin/sh
# `gfsctl serve CLUSTER_DIR` in the background, on free ports. Used by `make cluster` and demo.sh.
#
#   tools/cluster.sh start [OPTION...] | stop | status
#
# MASTERS, SERVERS: how many. OPTION: for gfsctl serve. docs/reference/serve.md lists the files in
# CLUSTER_DIR; serve.pid, serve.out and serve.log are those of gfsctl itself.
set -eu
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$(cd "$(dirname "$0")/.." && pwd)/$BUILD ;; esac
CLUSTER_DIR=$(realpath -m "${CLUSTER_DIR:-$BUILD/cluster}")

# Sets $pid. The file may be older than the last boot, so the command line must match too.
is_running() {
    pid=$(cat "$CLUSTER_DIR/$1.pid" 2>/dev/null) &&
        { tr '\0' '\n' <"/proc/$pid/cmdline"; } 2>/dev/null |
        grep -q -x -F -e "$CLUSTER_DIR" -e "$CLUSTER_DIR/$1"
}

start() {
    mkdir -p "$CLUSTER_DIR"
    : >"$CLUSTER_DIR/serve.out"
    setsid "$BUILD/bin/gfsctl" serve --listen 127.0.0.1:0 ${MASTERS:+--masters "$MASTERS"} \
        ${SERVERS:+--servers "$SERVERS"} "$@" "$CLUSTER_DIR" \
        >"$CLUSTER_DIR/serve.out" 2>"$CLUSTER_DIR/serve.log" </dev/null &
    pid=$!
    echo "$pid" >"$CLUSTER_DIR/serve.pid"
    until [ -s "$CLUSTER_DIR/serve.out" ] || ! kill -0 "$pid" 2>/dev/null; do
        sleep 0.05
    done
    cat "$CLUSTER_DIR/serve.log" >&2
    [ -s "$CLUSTER_DIR/serve.out" ]
}

# Also stops daemons that run without gfsctl serve.
stop() {
    for file in "$CLUSTER_DIR/serve.pid" "$CLUSTER_DIR"/*.pid; do
        name=$(basename "$file" .pid)
        if is_running "$name"; then
            kill -TERM "$pid"
            while is_running "$name"; do
                sleep 0.05
            done
        fi
        rm -f "$file"
    done
}

case ${1:-} in
start)
    shift
    state="already runs"
    if ! is_running serve; then
        start "$@"
        state=runs
    fi
    [ -n "${QUIET:-}" ] || cat <<TEXT
The cluster $state, with its data and logs in $CLUSTER_DIR
    export GFS_MASTER=$(cat "$CLUSTER_DIR/master.addr") PATH=$BUILD/bin:\$PATH
    gfsctl put README.md /hello; gfsctl ls -l; gfsctl stat /hello; gfsctl servers
See it in a browser: $(sed -n 's/^status page: //p' "$CLUSTER_DIR/serve.out")
Stop it with: make cluster-stop      (its data stays; remove $CLUSTER_DIR for a new one)
TEXT
    ;;
stop)
    stop
    [ -n "${QUIET:-}" ] || echo "The cluster in $CLUSTER_DIR is stopped."
    ;;
status)
    for file in "$CLUSTER_DIR"/*.pid; do
        [ -f "$file" ] || continue
        name=$(basename "$file" .pid)
        if is_running "$name"; then echo "$name up, pid $pid"; else echo "$name down"; fi
    done
    ;;
*)
    echo "usage: $0 start [OPTION...] | stop | status" >&2
    exit 2
    ;;
esac
