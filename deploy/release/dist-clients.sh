#!/bin/sh
# dist-clients.sh DIRECTORY: writes the npm tarball and the Python wheel there.
set -eu
output=$(cd "${1:?usage: dist-clients.sh DIRECTORY}" && pwd)
cd "$(dirname "$0")/../.."
root=$PWD
deploy/dev/ensure-clients.sh

# Building from copies keeps the output of earlier builds out of the packages.
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/typescript" "$work/python"

cd "$root/clients/typescript"
cp -R README.md package.json tsconfig.json src sql tools "$root/LICENSE" "$work/typescript"
ln -s "$PWD/node_modules" "$work/typescript/node_modules"
cd "$work/typescript"
npm pack --silent --pack-destination "$output" >/dev/null # its prepare script compiles

cd "$root/clients/python"
cp -R README.md pyproject.toml src "$root/LICENSE" "$work/python"
cd "$work/python"
"$root/bin/clients/current/bin/python" -m hatchling build --target wheel --directory "$output" >/dev/null
