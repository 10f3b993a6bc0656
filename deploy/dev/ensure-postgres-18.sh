#!/bin/sh
# Prints the directory of a PostgreSQL 18 installation for `make test-plans`, and installs one if necessary.
set -eu

# Tests that run as root start the server as another user, who cannot read root's home.
cache=${XDG_CACHE_HOME:-$HOME/.cache}
[ "$(id -u)" != 0 ] || cache=/var/cache
own=$cache/waggle/postgresql-18

for prefix in /usr/lib/postgresql/18 "$own"; do
	if [ -x "$prefix/bin/postgres" ]; then
		echo "$prefix"
		exit
	fi
done

if command -v micromamba >/dev/null; then
	if micromamba create -q -y -p "$own" -c conda-forge 'postgresql=18' >&2; then
		echo "$own"
		exit
	fi
	rm -rf "$own"
fi

echo "*** PostgreSQL 18 is missing: install it or micromamba, or set PG18 to its directory" >&2
exit 1
