#!/bin/sh
# Fails if the working tree breaks the promised Go API of the last release in deploy/test/releases.
# deploy/release/removed.txt lists the exceptions.
# Run it from the repository root. An argument replaces the pattern of the promised names.
set -eu

# The packages that the manual shows, and the types that are reached through them.
promised='(client|engine|fault)[./:]|(node\.Config|pg/schema\.(Status|Result|Finalized|GateError))[^A-Za-z]'
promised=${1:-"^(\(\*?)?waggle/($promised)"}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$(dirname "$0")/../test/extract-release.sh" "$work/source")
"${GO:-go}" build -C "$(dirname "$0")/../../test" -buildvcs=false -o "$work/apilist" ./apilist

"$work/apilist" -since "$work/source" ./... >"$work/changes"
grep -E "$promised" "$work/changes" >"$work/broken" || [ $? -eq 1 ]
if ! "$(dirname "$0")/unlisted-changes.sh" "$work/broken"; then
	echo "these changes break the Go API of $version; restore them, or see deploy/release/removed.txt" >&2
	exit 1
fi
echo "the Go API is compatible with $version"
