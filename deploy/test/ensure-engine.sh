#!/bin/sh
# Makes sure that a Docker engine answers and that there is a compose command. As root on a system with apt-get it installs and starts
# what is missing; else it says in one line what that is, and fails.
set -eu

refuse() {
	echo "*** no containers here: $1" >&2
	exit 1
}

# A client needs either a running engine or a dockerd to start.
is_installed() {
	command -v docker || return 1
	deploy/compose/find.sh || return 1
	docker info || command -v dockerd
}

# Debian installs dockerd and iptables there.
PATH=$PATH:/usr/sbin

if ! is_installed >/dev/null 2>&1; then
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || refuse "install and start Docker, with its compose plugin"
	echo "installing Docker from the system's packages" >&2
	export DEBIAN_FRONTEND=noninteractive
	{ apt-get update -qq && apt-get install -qq -y --no-install-recommends docker.io docker-compose iptables; } >/dev/null 2>&1 ||
		refuse "the packages docker.io and docker-compose cannot be installed"
fi
docker info >/dev/null 2>&1 && exit 0
[ "$(id -u)" = 0 ] && command -v dockerd >/dev/null || refuse "no engine answers; start it, or run this as root"
log=${TMPDIR:-/tmp}/waggle-test-dockerd.log
echo "starting an engine; it stays, and its log is $log" >&2
setsid dockerd >"$log" 2>&1 </dev/null &
for _ in $(seq 30); do
	if docker info >/dev/null 2>&1; then exit 0; fi
	sleep 1
done
refuse "dockerd does not start: $(tail -n 1 "$log")"
