#!/bin/sh
# Runs a command once for each PostgreSQL installation, with that installation first on PATH. Fails if any run fails.
#
#   deploy/dev/each-postgres.sh "/usr/lib/postgresql/16 /usr/lib/postgresql/17" go test ./pg
set -eu

refuse() {
	echo "$1; set PG to installation directories of PostgreSQL 15 or newer, such as PG=/usr/lib/postgresql/17" >&2
	exit 2
}

installations=$1
shift
[ -n "$installations" ] || refuse "no PostgreSQL installation was found"

# The tests would silently fall back to another installation if this one were unusable.
for prefix in $installations; do
	for program in postgres initdb; do
		[ -x "$prefix/bin/$program" ] || refuse "$prefix/bin/$program does not exist"
	done
	major=$("$prefix/bin/postgres" --version | sed -n 's/.*(PostgreSQL) \([0-9]*\).*/\1/p')
	[ "${major:-0}" -ge 15 ] || refuse "$prefix has version ${major:-unknown}"
done

failed=
for prefix in $installations; do
	bin=$(cd "$prefix/bin" && pwd)
	echo "== $("$bin/postgres" --version) in $prefix"
	PATH=$bin:$PATH "$@" || failed="$failed $prefix"
done
if [ -n "$failed" ]; then
	echo "failed on:$failed" >&2
	exit 1
fi
