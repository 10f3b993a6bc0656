#!/bin/sh
# Fails if the TypeScript or Python client of the working tree has lost a public name of the last release in
# deploy/test/releases, or requires more of its callers. Run it from the repository root, after ensure-clients.sh.
set -eu
tools=$(cd "$(dirname "$0")/../.." && pwd)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$tools/deploy/test/extract-release.sh" "$work" clients)
ln -s "$tools/clients/typescript/node_modules" "$work/clients/typescript/node_modules"

status=0

# check LANGUAGE COMMAND...
check() {
	language=$1
	shift
	if "$@" >&2; then
		echo "the $language API is compatible with $version"
	else
		echo "these changes break the $language API of $version; restore the released names and make new ones optional" >&2
		status=1
	fi
}

check TypeScript node "$tools/clients/typescript/tools/check-api.js" "$work/clients/typescript" clients/typescript
check Python "$tools/bin/clients/current/bin/python" "$tools/clients/python/tools/check_api.py" \
	"$work/clients/python/src" clients/python/src
exit $status
