#!/bin/sh
# Installs what `make test-connectors` needs.
set -eu
[ -x "${RABBITMQ_SERVER:-/usr/lib/rabbitmq/bin/rabbitmq-server}" ] && exit
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
	echo "install RabbitMQ and set RABBITMQ_SERVER to its start script; on Debian: apt-get install rabbitmq-server" >&2
	exit 1
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends rabbitmq-server
