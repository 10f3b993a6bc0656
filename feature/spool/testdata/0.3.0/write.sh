#!/bin/sh
# write.sh PROGRAM NAME: has a released waggle spool items.json, and keeps its spool file, cluster ID and response in
# the folder NAME. The folders here were written by 0.3.0 and must never be regenerated:
#
#   ./write.sh waggle plain
#   WAGGLE_ENCRYPTION_KEY=0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef ./write.sh waggle encrypted
set -eu
data=$(mktemp -d)
chmod 755 "$data"
WAGGLE_TENANCY_HEADER=1 WAGGLE_TRUSTED_PROXY=1 "$1" dev --brokers 1 --port 0 --data "$data" >/dev/null &
trap 'kill $!; wait; rm -rf "$data"' EXIT
until [ -f "$data/env" ]; do sleep 1; done
. "$data/env"

"$1" spool maintenance on
mkdir "$2"
curl --silent --fail "$WAGGLE_URL/api/v1/push" --header 'x-queen-tenant: 11111111-2222-3333-4444-555555555555' \
	--data-binary @items.json >"$2/response.json"
grep -rhom1 '"cluster_id":"[^"]*' --include='*.log' "$data" | head -n 1 | cut -d '"' -f 4 >"$2/cluster-id"
find "$data" -name '*.spool' -exec cp {} "$2" ';'
