#!/bin/sh
# Fails if the exported Go API of the working tree is incompatible with the last release in deploy/test/releases.
# Run it from the repository root.
set -eu

# These constants state which schema, record and frame versions a build uses, so a release may change their values.
version_constants='pg/schema\.(BuildNeeds|BuildStarts|BuildKnows|RecordKnows)|broker/segment\.MaxFormat|mesh\.FrameMax'

# The tags in cli hold help texts and defaults. TestCompatibilityWithTheLastRelease checks the names in them.
command_tags='^waggle/cli\.[^ ]+ tag: '

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$(dirname "$0")/../test/extract-release.sh" "$work/source")
"${GO:-go}" build -C "$(dirname "$0")/../../test" -buildvcs=false -o "$work/apilist" ./apilist

"$work/apilist" -since "$work/source" ./... >"$work/changes"
if grep -Ev -e "$command_tags" -e "^waggle/($version_constants) value: changed from [0-9]+ to [0-9]+\$" \
	"$work/changes" >&2; then
	echo "these changes break the Go API of $version; restore the released declarations and add new ones beside them" >&2
	exit 1
fi
echo "the Go API is compatible with $version"
