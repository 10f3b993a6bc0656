#!/bin/sh
# plan.sh IMAGE CONTAINER...: prints the plan for replacing the brokers in these containers with the image. It fails if
# something is in the way, or if the plan needs downtime. COMPOSE is the command that the brokers were started with.
#
# Only the later of two releases knows the way between them. So a running broker plans a rollback, and the image an
# upgrade. Exit code 2 says that a program has no plan, or does not know the release.
set -eu
image=$1
shift
version=$(docker run --rm "$image" version | sed -n '1s/^waggle \([^ ,]*\).*/\1/p')
said=$(mktemp)
trap 'rm -f "$said"' EXIT

# try COMMAND...: ends this script with the command's result, unless it cannot plan.
try() {
	code=0
	"$@" >"$said" 2>&1 </dev/null || code=$?
	[ $code != 2 ] || return 0
	cat "$said"
	[ $code = 0 ] || echo "nothing was replaced. SKIP_PLAN=1 rolls without a plan" >&2
	exit $code
}

for container; do
	try docker exec ${WAGGLE_TOKEN:+--env WAGGLE_TOKEN} "$container" /waggle migrate plan --rolling --to "$version"
done
try $COMPOSE run --rm --no-deps -T ${WAGGLE_TOKEN:+-e WAGGLE_TOKEN} broker migrate plan --rolling --url http://broker:6632
echo "there is no plan: both releases are older than 0.7.0"
