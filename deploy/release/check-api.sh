#!/bin/sh
# Fails if the exported Go API of the working tree is incompatible with the last release in deploy/test/releases.
# Run it from the repository root.
set -eu
apidiff() { "${GO:-go}" run golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f -m "$@"; }

# These constants state which schema, record and frame versions a build uses, so a release may change their values.
version_constants='pg/schema\.(BuildNeeds|BuildStarts|BuildKnows|RecordKnows)|broker/segment\.MaxFormat|mesh\.FrameMax'

# Programs cannot import an internal package, so moving one changes nothing for them, even where an exported declaration
# mentions its types. This drops the changes whose two sides differ only in such a path.
without_internal_moves() {
	awk '{
		sides = $0
		gsub("waggle/internal/([a-z]+/)*", "internal/", sides)
		if (sub(/^.*: changed from /, "", sides) && split(sides, side, " to ") == 2 && side[1] == side[2]) next
		print
	}'
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$(dirname "$0")/../test/extract-release.sh" "$work/source")
(cd "$work/source" && apidiff -w "$work/released" waggle)

# apidiff exits with 0 when it finds changes, and lists every internal package on standard error.
if ! apidiff -incompatible "$work/released" waggle >"$work/changes" 2>"$work/log"; then
	cat "$work/log" >&2
	exit 1
fi
if without_internal_moves <"$work/changes" |
	grep -Ev "^- \./($version_constants): value changed from [0-9]+ to [0-9]+\$" >&2; then
	echo "these changes break the Go API of $version; restore the released declarations and add new ones beside them" >&2
	exit 1
fi
echo "the Go API is compatible with $version"
