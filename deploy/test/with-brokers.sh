#!/usr/bin/env bash
# with-brokers.sh COMMAND...: runs a command beside two temporary brokers from bin/waggle, or as many as BROKER_COUNT says.
#
# The command gets their URLs in WAGGLE_TEST_BROKERS, separated by a comma, the URL of their database in
# WAGGLE_TEST_BROKER_DATABASE, and the binary in WAGGLE_TEST_PROGRAM.
set -euo pipefail
program=$(cd "$(dirname "$0")/../.." && pwd)/bin/waggle
if [ ! -x "$program" ]; then
	echo "$program is missing; run: make build" >&2
	exit 1
fi

work=$(mktemp -d)
chmod 755 "$work" # under root, PostgreSQL runs as another user
mkfifo "$work/output"
"$program" dev --brokers "${BROKER_COUNT:-2}" --port 0 --data "$work/data" >"$work/output" &
dev=$!
trap 'kill "$dev" && wait "$dev" || true; rm -rf "$work"' EXIT

exec 3<"$work/output"
if ! read -r -t 120 <&3; then
	echo "waggle dev did not become ready" >&2
	exit 1
fi

cluster=$work/data/cluster.json
WAGGLE_TEST_BROKERS=$(grep -o 'http://[0-9.:]*' "$cluster" | paste -s -d , -)
WAGGLE_TEST_BROKER_DATABASE=$(grep -o 'postgres://[^"]*' "$cluster")
export WAGGLE_TEST_BROKERS WAGGLE_TEST_BROKER_DATABASE WAGGLE_TEST_PROGRAM=$program
"$@"
