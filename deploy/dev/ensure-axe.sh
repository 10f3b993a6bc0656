#!/bin/sh
# Downloads axe-core, with which the dashboard tests check accessibility.
set -eu
cd "$(dirname "$0")/../.."
[ -f bin/node_modules/axe-core/axe.min.js ] || npm install --silent --no-save --no-audit --ignore-scripts --prefix bin axe-core@4.10.3
