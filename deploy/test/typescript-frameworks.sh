#!/usr/bin/env bash
# Tests the TypeScript client with Express, esbuild and ORMs, which it installs. Run it through with-brokers.sh.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
cd "$root/clients/typescript/frameworks"

# The packages are kept outside the client's folder, which the guard tests copy for each change.
installed=$root/bin/clients/typescript-frameworks
if ! cmp -s package-lock.json "$installed/.installed"; then
	mkdir -p "$installed"
	cp package.json package-lock.json "$installed"
	npm ci --silent --no-audit --ignore-scripts --prefix "$installed"
	cp package-lock.json "$installed/.installed"
fi
rm -rf node_modules
ln -s "$installed/node_modules" node_modules

# The applications get the files of the published package. Packing compiles it.
rm -rf node_modules/waggle
mkdir node_modules/waggle
npm pack --silent --pack-destination node_modules/waggle .. >/dev/null
tar -xzf node_modules/waggle/waggle-*.tgz -C node_modules/waggle --strip-components 1

../node_modules/.bin/tsc
node --test --test-reporter spec test/*.test.js
