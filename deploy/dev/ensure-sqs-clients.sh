#!/bin/sh
# Installs the clients that `make test-sqs` runs: Debian's, which use the Query encoding, and in bin/sqs the current
# ones, which use JSON.
set -eu
cd "$(dirname "$0")/../.."

packages="awscli python3-boto3 python3-celery python3-pycurl"
current="boto3==1.43.107 celery==5.6.3 pycurl==7.45.7"
prefix=$PWD/bin/sqs/python

has_clients() {
	"$1" -c 'import boto3, celery, pycurl' 2>/dev/null
}

# Debian's packages are for /usr/bin/python3, which need not be the first python3 on PATH.
if [ ! -x /usr/bin/aws ] || ! has_clients /usr/bin/python3; then
	if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
		echo "SQS clients are missing; on Debian, run: sudo apt-get install $packages" >&2
		exit 1
	fi
	apt-get update -qq
	# shellcheck disable=SC2086 # one argument per package
	DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $packages
fi

# shellcheck disable=SC2086 # one argument per package
if ! has_clients "$prefix/bin/python3"; then
	rm -rf "$prefix"
	if command -v micromamba >/dev/null; then
		micromamba create -q -y -p "$prefix" -c conda-forge python=3.12 $current
	else
		python3 -m venv "$prefix"
		"$prefix/bin/pip" install --quiet $current
	fi
fi

if [ ! -d bin/sqs/node_modules ] || ! cmp -s deploy/test/sqs/package-lock.json bin/sqs/package-lock.json; then
	if ! command -v npm >/dev/null; then
		echo "the JavaScript clients need Node.js 20 or later, and npm" >&2
		exit 1
	fi
	cp deploy/test/sqs/package.json deploy/test/sqs/package-lock.json bin/sqs
	npm ci --silent --no-audit --ignore-scripts --prefix bin/sqs
fi
