#!/bin/sh
# Tests deploy/release/check-api.sh on a small module: it must reject breaking changes and accept compatible ones.
set -eu
check=$(cd "$(dirname "$0")/.." && pwd)/release/check-api.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

mkdir -p deploy/test pg/schema client internal/cache
printf 'module waggle\n\ngo 1.26\n' >go.mod
echo 'package schema; const BuildKnows, RecordKnows, RecordNeeds = 11, 2, 1; func Apply() {}' >pg/schema/schema.go
echo 'package client; func New() {}' >client/client.go
echo 'package cache; func Get() {}; type Entry int' >internal/cache/cache.go
echo 'package waggle; import "waggle/internal/cache"; func Find() (e cache.Entry) { return }' >find.go
git init --quiet
git add .
git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --quiet --message release
echo "1.0.0 $(git rev-parse HEAD)" >deploy/test/releases

fail() {
	cat output >&2
	echo "FAIL: check-api.sh $1" >&2
	exit 1
}

echo 'package schema; const BuildKnows, RecordKnows, RecordNeeds = 12, 3, 1; func Apply() {}; func Added() {}' >pg/schema/schema.go
mkdir internal/lib
mv internal/cache internal/lib
echo 'package cache; type Entry int; type Other int' >internal/lib/cache/cache.go
echo 'package waggle; import "waggle/internal/lib/cache"; func Find() (e cache.Entry) { return }' >find.go
"$check" >output 2>&1 || fail "rejected compatible changes"

echo 'package schema; const BuildKnows, RecordNeeds = 12, 2' >pg/schema/schema.go
rm -r client
echo 'package waggle; import "waggle/internal/lib/cache"; func Find() (e cache.Other) { return }' >find.go
if "$check" >output 2>&1; then fail "accepted breaking changes"; fi
for change in 'Apply: removed' 'RecordKnows: removed' 'RecordNeeds: value changed' 'waggle/client: removed' 'Find: changed'; do
	grep -qF "$change" output || fail "did not report '$change'"
done
echo "check-api.sh detects breaking changes"
