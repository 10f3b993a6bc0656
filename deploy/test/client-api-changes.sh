#!/bin/sh
# Tests deploy/release/check-client-api.sh on the small packages in testdata/client-api: it must accept the
# version "compatible" of "released", and report exactly the changes in breaking.txt for the version "breaking".
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
versions=$root/deploy/test/testdata/client-api
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# use VERSION: replaces the sources of both packages.
use() {
	rm -rf clients/typescript/src clients/python/src
	mkdir -p clients/typescript/src clients/python/src/waggle
	cp "$versions/$1"/*.ts clients/typescript/src
	cp "$versions/$1"/*.py clients/python/src/waggle
}

fail() {
	cat output >&2
	echo "FAIL: check-client-api.sh $1" >&2
	exit 1
}

use released
echo '{"compilerOptions": {"strict": true, "lib": ["es2023"], "types": []}}' >clients/typescript/tsconfig.json
manifest='{"name": "waggle", "exports": {".": {"types": "./dist/index.d.ts"}, "./outbox": {"types": "./dist/outbox.d.ts"}}}'
echo "$manifest" >clients/typescript/package.json
git init --quiet
git add .
git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --quiet --message release
mkdir -p deploy/test deploy/release
touch deploy/release/removed.txt
echo "1.0.0 $(git rev-parse HEAD)" >deploy/test/releases

use compatible
"$root/deploy/release/check-client-api.sh" >output 2>&1 || fail "rejected compatible changes"

use breaking
if "$root/deploy/release/check-client-api.sh" >output 2>&1; then fail "accepted breaking changes"; fi
diff "$versions/breaking.txt" output >&2 || fail "reported other changes than those in breaking.txt"

sed 's/$/ # upgrade step: use another/' "$versions/breaking.txt" >deploy/release/removed.txt
"$root/deploy/release/check-client-api.sh" >output 2>&1 || fail "rejected listed changes"
echo "check-client-api.sh detects breaking changes"
