#!/usr/bin/env bash
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
packages=$(cd "$1" && pwd)
source "$root/deploy/test/install-support.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
test_tarball() (
	mkdir "$work/typescript" && cd "$work/typescript"
	echo '{"type":"module"}' >package.json
	npm install --silent --offline --no-audit "$packages"/waggle-*.tgz
	[ -s node_modules/waggle/LICENSE ] || fail "the tarball has no license"
	diff -r "$root/client/inbox/sql" node_modules/waggle/sql
	split_blocks ts ts <node_modules/waggle/README.md

	modules=$root/clients/typescript/node_modules
	tsc=("$modules/.bin/tsc" --strict --module nodenext --target es2022 --types node)
	mkdir -p node_modules/@types
	ln -s "$modules/@types/node" node_modules/@types

	# So far, the application has neither pg nor its types.
	printf '%s\n' 'export { InboxWorker } from "waggle/inbox";' 'export { Outbox } from "waggle/outbox";' >database.ts
	"${tsc[@]}" block1.ts database.ts
	node database.js
	run_example node block1.js

	# The other blocks may use the first one's client, and pg.
	ln -s "$modules/@types/pg" node_modules/@types
	echo 'declare const client: import("waggle").Client;' >prelude.d.ts
	"${tsc[@]}" --noEmit prelude.d.ts block*.ts
	echo "ok: the types of" block*.ts
)
test_tarball
