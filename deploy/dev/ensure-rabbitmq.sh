#!/bin/sh
# Installs what `make test-connectors` needs, where internal/testkit/rabbittest finds it. RabbitMQ 4 from conda-forge is
# preferred, because earlier versions set no delivery limit on quorum queues.
set -eu
if [ -n "${RABBITMQ_SERVER:-}" ]; then
	[ -x "$RABBITMQ_SERVER" ] && exit
	echo "RABBITMQ_SERVER is not executable: $RABBITMQ_SERVER" >&2
	exit 1
fi

prefix=${XDG_CACHE_HOME:-$HOME/.cache}/waggle/rabbitmq
[ -x "$prefix/bin/rabbitmq-server" ] && exit
if command -v micromamba >/dev/null; then
	micromamba create -y -p "$prefix" -c conda-forge 'rabbitmq-server>=4' && exit
	rm -rf "$prefix"
	echo "micromamba could not install RabbitMQ 4; trying the system's package" >&2
fi

[ -x /usr/lib/rabbitmq/bin/rabbitmq-server ] && exit
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
	echo "install RabbitMQ and set RABBITMQ_SERVER to its start script; on Debian: apt-get install rabbitmq-server" >&2
	exit 1
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends rabbitmq-server
