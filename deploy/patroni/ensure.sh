#!/bin/sh
# Installs what `make test-failover` needs.
set -eu
command -v patroni >/dev/null && command -v etcd >/dev/null && exit
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
	echo "install Patroni and etcd; on Debian: apt-get install patroni python3-etcd etcd-server" >&2
	exit 1
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends patroni python3-etcd etcd-server
