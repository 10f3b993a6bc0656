#!/bin/sh
# Installs two releases of confluent-kafka, which bundles librdkafka, into virtual environments under bin/kafka.
set -eu
cd "$(dirname "$0")/../.."

ensure() {
	prefix=$PWD/bin/kafka/$1
	version=$2
	installed=$("$prefix/bin/python3" -c 'import confluent_kafka; print(confluent_kafka.__version__)' 2>/dev/null || true)
	if [ "$installed" != "$version" ]; then
		python3 -m venv --clear "$prefix"
		"$prefix/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: "confluent-kafka==$version"
	fi
}

ensure python 2.16.2
# This one crashes on large node IDs, and ignores a new leader with an unchanged epoch.
ensure python-2.6 2.6.1
