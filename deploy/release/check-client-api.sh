#!/bin/sh
# Fails if the TypeScript or Python client of the working tree has lost a public name of the last release in
# deploy/test/releases, or requires more of its callers. deploy/release/removed.txt lists the exceptions.
# Run it from the repository root, after ensure-clients.sh.
set -eu
tools=$(cd "$(dirname "$0")/../.." && pwd)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$tools/deploy/test/extract-release.sh" "$work" clients)
ln -s "$tools/clients/typescript/node_modules" "$work/clients/typescript/node_modules"

status=0

# check LANGUAGE COMMAND...: a command that fails without printing a change has crashed.
check() {
	language=$1
	shift
	if "$@" >"$work/changes" ||
		{ [ -s "$work/changes" ] && "$tools/deploy/release/unlisted-changes.sh" "$work/changes"; }; then
		echo "the $language API is compatible with $version"
	else
		echo "these changes break the $language API of $version; restore them, or see deploy/release/removed.txt" >&2
		status=1
	fi
}

check TypeScript node "$tools/clients/typescript/tools/check-api.js" "$work/clients/typescript" clients/typescript
check Python "$tools/bin/clients/current/bin/python" "$tools/clients/python/tools/check_api.py" \
	"$work/clients/python/src" clients/python/src
exit $status
