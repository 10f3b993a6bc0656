#!/bin/sh
# run-arm64.sh PROGRAM: runs waggle, built for arm64, on this machine. As a broker it joins one of bin/waggle, with which it has to
# agree on all that goes over the network and into the database; as a client it calls both. Without an arm64 machine that takes
# QEMU, which comes out of Debian's package where it is missing.
set -eu
cd "$(dirname "$0")/../.."

program=$1
folder=$(mktemp -d)
native= emulated=
finish() {
	code=$?
	trap - EXIT
	[ $code = 0 ] || tail -n 5 "$folder"/*.log "$folder"/data/*.log >&2 || true
	for process in $emulated $native; do
		kill "$process" && wait "$process" || true
	done
	rm -rf "$folder"
	exit $code
}
trap finish EXIT
trap 'exit 1' INT TERM

fail() {
	echo "arm64: $*" >&2
	exit 1
}

find_qemu() {
	case $(uname -m) in aarch64 | arm64) return ;; esac
	qemu=$(command -v qemu-aarch64-static || command -v qemu-aarch64) && return
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || return
	chmod 755 "$folder"
	(cd "$folder" && apt-get update -qq && apt-get download -qq qemu-user-static && dpkg-deb --extract qemu-user-static_*.deb .) >"$folder/apt.log" 2>&1 || return
	qemu=$folder/usr/bin/qemu-aarch64-static
}

arm64() { $qemu "$program" "$@"; }

leave_out() {
	echo "*** LEFT OUT: the program for arm64 is compiled and not run, because there is no $1" >&2
	exit 0
}

qemu=
find_qemu || leave_out "qemu-aarch64-static (Debian's package qemu-user-static)"
deploy/dev/ensure-postgres.sh || leave_out PostgreSQL
arm64 version

bin/waggle dev --brokers 1 --port 0 --data "$folder/data" >"$folder/dev.log" 2>&1 &
native=$!
until grep -q ready "$folder/dev.log"; do
	kill -0 "$native" 2>/dev/null || fail "waggle dev does not start"
	sleep 0.2
done
field() { sed -n 's/.*"'"$1"'": *"\([^"]*\)".*/\1/p' "$folder/data/cluster.json"; }
old=$(field http) new=http://127.0.0.1:${ARM64_PORT:-16642}

$qemu "$program" serve --name arm64 --database-url "$(field postgres)" --listen "${new#http://}" --mesh-listen 127.0.0.1:0 --drain-delay 0s >"$folder/arm64.log" 2>&1 &
emulated=$!
for _ in $(seq 60); do
	[ "$(curl -s "$new/api/v1/cluster" | grep -o '"state":"alive"' | wc -l)" != 2 ] || break
	kill -0 "$emulated" 2>/dev/null || fail "its broker does not start"
	sleep 1
done
arm64 health --url "$old,$new"
WAGGLE_LISTEN=${new#http://} arm64 health --ready

# Each broker reads what the other has written.
seq 1000 >"$folder/numbers"
for way in "$new $old" "$old $new"; do
	to=${way% *} from=${way#* }
	arm64 push numbers "$folder/numbers" --source "$to" --url "$to"
	arm64 pop numbers --group readers --from all --limit 1000 --data-only --ack --url "$from" >"$folder/taken"
	cmp "$folder/numbers" "$folder/taken" || fail "other messages come out of $from than went into $to"
done
kill "$emulated"
wait "$emulated" || fail "its broker does not end well"
emulated=
echo "arm64: all is well"
