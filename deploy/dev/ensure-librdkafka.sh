#!/bin/sh
# Installs the current confluent-kafka, which bundles librdkafka, for bin/kafka/python/bin/python3.
set -eu
cd "$(dirname "$0")/../.."

version=2.16.2
prefix=$PWD/bin/kafka/python

installed=$("$prefix/bin/python3" -c 'import confluent_kafka; print(confluent_kafka.__version__)' 2>/dev/null || true)
if [ "$installed" != "$version" ]; then
	python3 -m venv --clear "$prefix"
	"$prefix/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: "confluent-kafka==$version"
fi
