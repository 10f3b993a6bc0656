#!/usr/bin/env bash
# install-clients.sh [DIRECTORY]: installs the npm tarball and the wheel outside the checkout, runs the programs that
# open their READMEs, and type-checks all their code blocks. Without a directory that holds the packages, it builds
# them. Run it through with-brokers.sh.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
export WAGGLE_URL=${WAGGLE_TEST_BROKERS%%,*}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

packages=$(cd "${1:-$work}" && pwd)
if (($# == 0)); then "$root/deploy/release/dist-clients.sh" "$packages"; fi

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# split_blocks LANGUAGE EXTENSION writes the blocks in that language of the Markdown on standard input to the files
# block1.EXTENSION, block2.EXTENSION and so on.
split_blocks() {
	awk -v opening="\`\`\`$1" -v extension="$2" '
		$0 == "```" { file = "" }
		file { print >file }
		$0 == opening { file = "block" (++seen) "." extension }'
}

# run_example COMMAND... requires that the program works its job and exits by itself.
run_example() {
	local output
	output=$(perl -e 'alarm 60; exec @ARGV' "$@") || fail "$* failed or did not exit"
	[[ $output == *ana* ]] || fail "$* did not print its job: $output"
	echo "ok: ${*: -1}"
}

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

test_wheel() (
	mkdir "$work/python" && cd "$work/python"
	python=$root/bin/clients/current/bin/python
	pip=("$python" -m pip install --quiet --no-index --disable-pip-version-check --root-user-action ignore)
	"${pip[@]}" --dry-run "$packages"/waggle-*.whl # checks the declared dependencies
	"${pip[@]}" --no-deps --target site "$packages"/waggle-*.whl
	export PYTHONPATH=$PWD/site
	[ -s "$(echo site/waggle-*.dist-info/licenses/LICENSE)" ] || fail "the wheel has no license"
	diff -r "$root/client/inbox/sql" site/waggle/sql
	[ -f site/waggle/py.typed ] || fail "the wheel has no py.typed"

	split_blocks python py <site/waggle-*.dist-info/METADATA
	for environment in current oldest; do
		run_example "$root/bin/clients/$environment/bin/python" -W error block1.py
		run_example "$root/bin/clients/$environment/bin/python" -W error block2.py
	done

	# The other blocks may use a blocking client.
	for block in block*.py; do
		case $block in
		block[12].py) ;;
		*) perl -pi -e 'print "import waggle; client: waggle.Client\n" if $. == 1' "$block" ;;
		esac
	done
	"$python" -c 'import waggle.inbox, waggle.outbox'
	"$python" -m mypy --strict --no-error-summary block*.py
	echo "ok: the types of" block*.py
)

test_tarball
test_wheel
