#!/bin/sh
# The driver for kcat. README.md describes its commands.
set -eu
command=$1

set -- -b "${BROKERS:?}"
if [ -n "${PASSWORD:-}" ]; then
	set -- "$@" -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=test -X "sasl.password=$PASSWORD"
fi

case $command in
produce)
	exec kcat "$@" -P -t "$TOPIC" -K ' ' -X "compression.codec=$CODEC" -X enable.idempotence=true -X partitioner=murmur2_random
	;;
consume)
	exec kcat "$@" -u -f '%p %o %k %s\n' -X auto.offset.reset=earliest -X auto.commit.interval.ms=200 \
		-X heartbeat.interval.ms=500 -X check.crcs=true -G "$GROUP" "$TOPIC"
	;;
transact)
	exec kcat "$@" -P -t "$TOPIC" -K ' ' -X "transactional.id=$TOPIC"
	;;
esac
