#!/bin/sh
# Makes sure that there is a PgBouncer with prepared statements (1.21 or newer), and prints its folder. On a Debian whose own
# is older, the package of Debian 13 and its libraries are unpacked into the user's cache. The system is not changed.
set -eu

prefix=${XDG_CACHE_HOME:-$HOME/.cache}/waggle/pgbouncer
for program in "$(command -v pgbouncer || true)" /usr/sbin/pgbouncer "$prefix/bin/pgbouncer"; do
	if "$program" --version 2>/dev/null | grep -Eq '^PgBouncer (1\.(2[1-9]|[3-9][0-9])|[2-9])'; then
		dirname "$program"
		exit
	fi
done

# shellcheck disable=SC2016 # apt-get expands the field
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)
if [ -z "$mirror" ]; then
	echo "put PgBouncer 1.21 or newer on PATH; on Debian, run apt-get update and try again" >&2
	exit 1
fi

echo "taking PgBouncer from Debian 13" >&2
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
# apt-get downloads as a user of its own.
chmod 755 "$folder"
chown _apt "$folder" 2>/dev/null || true
cd "$folder"
mkdir -p lists/partial parts
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror trixie main" >sources.list
trixie() {
	apt-get -qq -o Dir::Etc::SourceList="$folder/sources.list" -o Dir::Etc::SourceParts="$folder/parts" \
		-o Dir::State::Lists="$folder/lists" -o Dir::Cache="$folder" "$@" >&2
}
trixie update
trixie download pgbouncer/trixie libc6/trixie libcares2/trixie libevent-2.1-7t64/trixie libssl3t64/trixie

rm -rf "$prefix"
mkdir -p "$prefix/bin"
for package in *.deb; do dpkg-deb --extract "$package" "$prefix"; done

# The program needs a newer C library than the system's, so it runs with that library's loader.
loader=$(find "$prefix/usr/lib" -type f -name 'ld-linux*.so.*')
cat >"$prefix/bin/pgbouncer" <<END
#!/bin/sh
exec "$loader" --library-path "$(dirname "$loader")" "$prefix/usr/sbin/pgbouncer" "\$@"
END
chmod +x "$prefix/bin/pgbouncer"
"$prefix/bin/pgbouncer" --version >&2
echo "$prefix/bin"
