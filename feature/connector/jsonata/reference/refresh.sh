#!/bin/sh
# refresh.sh [VERSION]: replaces jsonata.min.js and LICENSE by the unchanged files of the npm package jsonata.
# Afterwards, change the default below and the version in docs/connectors/transforms.md, and run this package's tests.
set -eu
version=${1:-2.3.3}
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cd "$work"
npm pack --silent "jsonata@$version" >/dev/null
tar xzf "jsonata-$version.tgz"
cp package/jsonata.min.js package/LICENSE "$here/"
