#!/bin/bash
# Creates the cluster's CA and credentials, or renews them, and stores them in Secrets. The CA is
# stored first, so a run that is interrupted can be repeated. Needs $RELEASE and $GFS_MASTER.
set -euo pipefail
shopt -s inherit_errexit
umask 077
cd "$(mktemp -d)"

account=/var/run/secrets/kubernetes.io/serviceaccount
host=$KUBERNETES_SERVICE_HOST
if [[ $host == *:* ]]; then
    host="[$host]"
fi
secrets=https://$host:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/$(<$account/namespace)/secrets
echo "Authorization: Bearer $(<$account/token)" >header

fail() {
    echo "$1" >&2
    exit 1
}

# request SECRET [CURL OPTION...]: the reply goes to reply.json. False: there is no such Secret.
request() {
    local status
    status=$(curl --silent --show-error --max-time 60 --cacert $account/ca.crt --header @header \
        --output reply.json --write-out '%{http_code}' "${@:2}" "$secrets/$RELEASE-$1") || exit
    case $status in
    2??) return 0 ;;
    404) return 1 ;;
    *) fail "Secret $RELEASE-$1: $(jq -r .message reply.json)" ;;
    esac
}

# store SECRET KEY FILE QUERY [VERSION]: a server-side apply, which RBAC can limit to one name.
store() {
    base64 -w0 "$3" | jq -R --arg name "$RELEASE-$1" --arg key "$2" --arg version "${5:-}" \
        '{apiVersion: "v1", kind: "Secret", metadata: {name: $name, resourceVersion: $version},
          data: {($key): .}}' >secret.json
    request "$1?$4" --request PATCH --header 'Content-Type: application/apply-patch+yaml' \
        --data-binary @secret.json
}

# is_renewable ROLE NAME: false for a credential that was never issued, or is revoked.
is_renewable() {
    jq -e --arg role "$1" --arg name "$2" \
        'map(select(.role == $role and .name == $name)) | last | . and .state != "revoked"' \
        issued.json >/dev/null
}

overwrite='fieldManager=gfs&force=true'
if request authority; then
    version=$(jq -r .metadata.resourceVersion reply.json)
    query=$overwrite
    jq -r '.data["authority.tar.gz"]' reply.json | base64 -d | tar -xz
elif request master; then
    fail "the Secret $RELEASE-authority is missing; restore it, because a new CA would lock out the cluster"
else
    version=""
    query=fieldManager=gfs-$SRANDOM # without force, so that a concurrent run gets a conflict
    gfsctl security init authority "$RELEASE"
fi
gfsctl security list authority --json >issued.json
is_renewable master pods || gfsctl security issue authority --role master pods
is_renewable chunkserver pods || gfsctl security issue authority --role chunkserver pods
is_renewable gateway s3 ||
    gfsctl security issue authority --role gateway s3 --caller-uids 1-2147483647 --directory /buckets
is_renewable gateway node ||
    gfsctl security issue authority --role gateway node --caller-uids 1-2147483647 --directory / \
        --no-root-squash
is_renewable user admin || gfsctl security user add authority admin --groups admin
gfsctl security renew authority
tar -czf authority.tar.gz authority
store authority authority.tar.gz authority.tar.gz "$query" "$version"
for pair in master:master-pods chunkserver:chunkserver-pods s3:gateway-s3 node:gateway-node admin:admin; do
    store "${pair%:*}" credential "authority/${pair#*:}.cred" "$overwrite"
done

# The gateways need their directory, and only an administrator can create it.
export GFS_CREDENTIAL=authority/admin.cred
until gfsctl stat / >/dev/null; do
    sleep 2
done
if ! gfsctl test -d /buckets; then
    gfsctl mkdir -p /.buckets
    gfsctl chmod 1777 /.buckets
    gfsctl mv /.buckets /buckets
fi
