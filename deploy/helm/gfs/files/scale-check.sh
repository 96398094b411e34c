#!/bin/bash
# Fails if the release would lose a server that the cluster needs. Takes the namespace, and the new
# numbers of masters and chunkservers. Needs $RELEASE, $GFS_MASTER and $GFS_CREDENTIAL.
set -euo pipefail
if [[ ! -e $GFS_CREDENTIAL ]]; then
    exit 0 # no server has started yet
fi

namespace=$1 masters=$2 chunkservers=$3 status=0

refuse() {
    echo "$1; first run: kubectl -n $namespace exec deploy/$RELEASE-admin -- gfsctl $2" >&2
    status=1
}

# surplus COMPONENT COUNT: the addresses of the pods beyond COUNT. Pending pods leave gaps.
surplus() {
    local i=$2 last=$2 found
    while [[ $i -lt $((last + 8)) ]]; do
        if found=$(getent ahosts "$RELEASE-$1-$i.$RELEASE-$1.$namespace.svc"); then
            last=$i
            echo "${found%% *}"
        fi
        i=$((i + 1))
    done
}

# list COMMAND PODS: a cluster that does not answer may be upgraded, as long as it loses no pods.
list() {
    if gfsctl --timeout 20s "$1" --json; then
        return
    elif [[ -n $2 ]]; then
        echo "the cluster does not answer, so the number of $1 cannot be lowered now" >&2
        return 1
    fi
}

members=$(list masters "$(surplus master "$masters")" | jq -r '.[] | select(.role != "new").addr')
for member in $members; do
    pattern="^$RELEASE-master-([0-9]+)\."
    if [[ $member =~ $pattern ]] && [[ ${BASH_REMATCH[1]} -ge $masters ]]; then
        refuse "master.replicas=$masters would stop a member of the group" "masters remove $member"
    fi
done

pods=$(surplus chunkserver "$chunkservers")
if [[ -n $pods ]]; then
    servers=$(list servers "$pods" | jq -r '.[] | select(.drain.drained | not).addr')
    for server in $servers; do
        for pod in $pods; do
            if [[ $server == "$pod:"* ]] || [[ $server == "[$pod]:"* ]]; then
                refuse "chunkserver.replicas=$chunkservers would stop a server in use" "drain --wait $server"
            fi
        done
    done
fi
exit $status
