#!/bin/sh
# Runs a command beside processes that keep a CPU busy. `make test-stress` runs each test binary this way.
#
#   deploy/dev/with-cpu-load.sh 4 ./broker.test -test.count 10
set -eu

workers=${1:-}
case $workers in
'' | *[!0-9]* | ????*)
	echo "the CPU load is '$workers'; set LOAD to a number of busy processes from 0 to 999" >&2
	exit 2
	;;
esac
shift

# A worker spins while the command and its caller exist, so it ends even if one of them is killed.
spin() {
	while kill -0 "$$" && kill -0 "$PPID"; do :; done
}

# The subshell detaches the workers: some tests measure the CPU time of their own child processes.
while [ "$workers" -gt 0 ]; do
	(spin >/dev/null 2>&1 &)
	workers=$((workers - 1))
done

exec "$@"
