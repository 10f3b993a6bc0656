#!/bin/sh
# extract-release.sh FOLDER [PATH ...]: writes the files of the last release in deploy/test/releases to FOLDER, and prints
# its version. Run it from the repository root.
set -eu
folder=$1
shift

release=$(sed 's/ *#.*//' deploy/test/releases | grep . | tail -n 1)
version=${release% *}
commit=$("$(dirname "$0")/find-release.sh" "$version" "${release#* }")

mkdir -p "$folder"
git archive --output "$folder/source.tar" "$commit" "$@"
tar -xf "$folder/source.tar" -C "$folder"
rm "$folder/source.tar"
echo "$version"
