#!/bin/bash
# Writes the chunkserver's option `rack` from the label $1 of the node $NODE, if it has that label.
set -euo pipefail
host=$KUBERNETES_SERVICE_HOST
if [[ $host == *:* ]]; then
    host="[$host]"
fi
echo "Authorization: Bearer $(</account/token)" |
    curl --silent --show-error --fail --max-time 60 --cacert /account/ca.crt --header @- \
        "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE" |
    jq -r --arg key "$1" '.metadata.labels[$key] | select(length > 0) | "rack = \(.)"' >/rack/conf
