#!/bin/sh
# The story: a cluster of a master and four chunkservers, 256 MiB of this machine's /usr stored in
# three replicas; one chunkserver killed with SIGKILL, the file read back and compared; the replicas
# that were lost come back on the other chunkservers while we watch. Then four more join,
# the file is erasure-coded, and it is read with two of them killed. With MASTERS=3 there are three
# masters, and the one that leads is killed in the middle of the put. Ends in one line
# "demo: PASS ..." or "demo: FAIL ..."; leaves nothing behind. DEMO_MIB: another size of the file.
set -eu
BUILD=${BUILD:-build}
case $BUILD in /*) ;; *) BUILD=$(cd "$(dirname "$0")/.." && pwd)/$BUILD ;; esac
export BUILD
HERE=$(cd "$(dirname "$0")" && pwd)
DEMO_MIB=${DEMO_MIB:-256}
SIZE_BYTES=$((DEMO_MIB * 1024 * 1024 + 12345)) # and a bit: the last block is a short one
MIN_FREE_KIB=$((16 * DEMO_MIB * 1024))

WORK=$(mktemp -d "$BUILD/demo-XXXXXX")
export CLUSTER_DIR="$WORK/cluster" QUIET=1 SERVERS=4
# A server that went away is waited for by default; here nobody wants to sit so long.
mkdir "$CLUSTER_DIR"
printf '%s = 3\n' repair_grace_s rollback_wait_s >"$CLUSTER_DIR/master.conf"
MASTERS=${MASTERS:-1}
export MASTERS
HEAL_TIMEOUT_S=120
step="starting"
verdict=""

finish() {
    code=$?
    trap - EXIT INT TERM
    "$HERE/cluster.sh" stop || true
    if [ -z "$verdict" ]; then
        for log in "$CLUSTER_DIR"/*.log; do
            [ -f "$log" ] && echo "--- $(basename "$log")" >&2 && tail -5 "$log" >&2
        done
        verdict="demo: FAIL while $step"
        [ "$code" -ne 0 ] || code=1
    fi
    rm -rf "$WORK"
    echo "$verdict"
    exit "$code"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

say() {
    echo "demo: $*"
}
now_ms() {
    date +%s%3N
}
df_number() { # NAME -> what df says
    "$gfsctl" --json df | tr -d ' \n' | sed "s/.*\"$1\":\([0-9]*\).*/\1/"
}
under_goal() { # chunks with fewer good replicas than wanted, lost ones included
    echo $(($(df_number under_replicated_chunks) + $(df_number lost_chunks)))
}
is_whole() { # the stat of a file as JSON: no replica but good ones, three a chunk
    tr -d ' \n' | awk '{ chunks = gsub(/"handle"/, ""); good = gsub(/"state":"ok"/, "")
                         exit !(chunks > 0 && good == 3 * chunks) }'
}
wait_until() { # COMMAND...
    deadline=$(($(now_ms) + HEAL_TIMEOUT_S * 1000))
    until "$@"; do
        [ "$(now_ms)" -lt "$deadline" ] || exit 1
        sleep 0.1
    done
}
has_servers_up() { # COUNT
    [ "$(df_number servers_up)" -eq "$1" ]
}
is_coded() {
    [ "$(df_number coded_chunks)" -gt 0 ] && [ "$(df_number left_chunks)" -eq 0 ]
}
leader() { # ADDR of the master that leads
    "$gfsctl" --json masters | tr -d ' \n' | tr '{' '\n' |
        sed -n 's/.*"addr":"\([^"]*\)","role":"leader".*/\1/p'
}
put() { # with several masters the leader is killed meanwhile
    "$gfsctl" put "$input" /demo/usr.tar &
    putter=$!
    if [ "$MASTERS" -gt 1 ]; then
        while [ "$(df_number used)" -lt $((SIZE_BYTES / 5)) ]; do
            sleep 0.05
        done
        first=$(leader)
        number=$(echo "$GFS_MASTER" | tr , '\n' | grep -n -x "$first" | cut -d: -f1)
        say "kill -9 master$number, which leads, while the file is being stored"
        kill -KILL "$(cat "$CLUSTER_DIR/master$number.pid")"
    fi
    wait "$putter"
}
rate() { # MILLISECONDS -> text
    awk -v bytes="$SIZE_BYTES" -v ms="$1" \
        'BEGIN { printf "%.1f s, %.0f MB/s", ms / 1000, bytes / 1000 / (ms > 0 ? ms : 1) }'
}

free_kib=$(df -Pk "$WORK" | awk 'NR == 2 { print $4 }')
if [ "$free_kib" -lt "$MIN_FREE_KIB" ]; then
    step="looking for $((MIN_FREE_KIB / 1024)) MiB of free disk space in $BUILD"
    exit 1
fi

step="making the input"
say "a tar of /usr, cut at $DEMO_MIB MiB"
input=$WORK/usr.tar
: >"$input"
size=0
while [ "$size" -lt "$SIZE_BYTES" ]; do
    { tar -C / -cf - usr 2>/dev/null || true; } | head -c $((SIZE_BYTES - size)) >>"$input"
    size=$(stat -c %s "$input")
done

step="starting the cluster"
say "$MASTERS master(s), four chunkservers"
"$HERE/cluster.sh" start --no-restart
GFS_MASTER=$(cat "$CLUSTER_DIR/master.addr")
export GFS_MASTER
gfsctl=$BUILD/bin/gfsctl
"$gfsctl" servers

step="storing the file"
say "put usr.tar /demo/usr.tar at goal 3"
"$gfsctl" mkdir /demo
began=$(now_ms)
put
put_ms=$(($(now_ms) - began))
if [ "$MASTERS" -gt 1 ]; then
    say "another master leads"
    "$gfsctl" masters
fi
"$gfsctl" ls -l /demo
"$gfsctl" stat /demo/usr.tar

step="killing a chunkserver"
victim=$(cat "$CLUSTER_DIR/chunkserver2.pid")
say "kill -9 chunkserver2 (pid $victim)"
kill -KILL "$victim"
killed=$(now_ms)

step="reading the file back"
say "get /demo/usr.tar"
began=$(now_ms)
"$gfsctl" get /demo/usr.tar "$WORK/back.tar"
get_ms=$(($(now_ms) - began))

step="comparing the bytes"
cmp "$input" "$WORK/back.tar"

step="waiting until the lost replicas are back"
say "nobody does anything: the replicas that died with chunkserver2 are made again on the others"
shown=""
while :; do
    left=$(under_goal)
    heal_ms=$(($(now_ms) - killed))
    if [ "$left" != "$shown" ]; then
        say "$(awk -v ms="$heal_ms" 'BEGIN { printf "%5.1f s", ms / 1000 }') after the kill: $left chunks below goal"
        shown=$left
    fi
    [ "$left" -eq 0 ] && [ "$(df_number servers_down)" -eq 1 ] && "$gfsctl" --json stat /demo/usr.tar | is_whole && break
    [ "$heal_ms" -lt $((HEAL_TIMEOUT_S * 1000)) ] || exit 1
    sleep 0.2
done
"$gfsctl" stat /demo/usr.tar

step="comparing the bytes once more"
"$gfsctl" get /demo/usr.tar - | cmp - "$input"

step="adding chunkservers"
say "the code 4+2 puts at most two of its six parts on one machine: four more chunkservers join, as if on other machines"
for number in 5 6 7 8; do
    name=$CLUSTER_DIR/chunkserver$number
    "$BUILD/bin/gfs-chunkserver" --data "$name" --master "$GFS_MASTER" --listen 127.0.0.1:0 \
        --host "machine$number" >"$name.log" 2>&1 &
    echo $! >"$name.pid"
done
wait_until has_servers_up 7

step="coding the file"
say "policy set /demo code=4+2"
"$gfsctl" policy set /demo code=4+2
wait_until is_coded
"$gfsctl" stat /demo/usr.tar
"$gfsctl" du /demo

step="reading the coded file with two chunkservers down"
say "kill -9 chunkserver5 and chunkserver6, then get /demo/usr.tar"
kill -KILL "$(cat "$CLUSTER_DIR/chunkserver5.pid")" "$(cat "$CLUSTER_DIR/chunkserver6.pid")"
began=$(now_ms)
"$gfsctl" get /demo/usr.tar - | cmp - "$input"
decode_ms=$(($(now_ms) - began))
"$gfsctl" why /demo/usr.tar | sed -n '/^  chunk /p'

verdict="demo: PASS $SIZE_BYTES bytes in 3 replicas ($(rate "$put_ms")), one chunkserver killed, \
read back identical ($(rate "$get_ms")), every chunk at 3 replicas again $(
    awk -v ms="$heal_ms" 'BEGIN { printf "%.1f s", ms / 1000 }') after that; coded as 4+2, two more killed, \
read back identical ($(rate "$decode_ms"))"
