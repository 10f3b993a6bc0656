#!/bin/sh
# roll.sh: replaces the brokers of the running compose project, one at a time, by ones of the image that WAGGLE_IMAGE names. A new
# broker is ready before an old one is told to stop, so that there are never fewer than before. One that does not become ready is
# removed again: the same command with the old image is then the way back.
# It first runs `waggle migrate plan`, unless SKIP_PLAN is set.
# COMPOSE is the command to use, with its -f and -p; they have to be those that the brokers were started with.
set -eu
cd "$(dirname "$0")/../.."
compose=${COMPOSE:-$(deploy/compose/find.sh)}
said=$(mktemp)
trap 'rm -f "$said"' EXIT

# await_ready ID: for 7 minutes, because a new release may change the schema first; not while it ends again and again.
await_ready() {
	for _ in $(seq 420); do
		state=$(docker inspect --format '{{.State.Health.Status}} {{.RestartCount}}' "$1")
		[ "${state% *}" != healthy ] || return 0
		[ "${state#* }" -lt 3 ] || break
		sleep 1
	done
	echo "the new broker does not become ready and is removed; the others serve on. Its log ends:" >&2
	docker logs --tail 5 "$1" >&2
	docker rm --force "$1" >/dev/null
	exit 1
}

# label NAME ID: what compose has noted about a container.
label() { docker inspect --format "{{index .Config.Labels \"com.docker.compose.$1\"}}" "$2"; }

# brokers [FILTER...], those too that do not run; compose's own list differs from version to version.
brokers() {
	docker ps --all --quiet --filter label=com.docker.compose.project="$project" --filter label=com.docker.compose.service=broker \
		--filter label=com.docker.compose.oneoff=False "$@"
}

# files ID: the compose files that a container was made from. Some versions of compose note their folders, too.
files() { label project.config_files "$1" | sed "s#$PWD/##g; s/,/:/g"; }

# require_same_files NEW OLD...: an overlay that is left out now would be gone with the old brokers.
require_same_files() (
	new=$1 are=$(files "$1")
	shift
	for old in "$@"; do
		[ "$(files "$old" | sed 's#[^:]*/##g')" != "$(echo "$are" | sed 's#[^:]*/##g')" ] || return 0
	done
	docker rm "$new" >/dev/null
	echo "nothing was replaced: the brokers were started with other files than $are. Set COMPOSE_FILE=$(files "$1")" >&2
	exit 1
)

any=$($compose ps -q broker | head -n 1)
[ -n "$any" ] || { echo "no broker runs; start with: $compose up -d" >&2; exit 1; }
project=$(label project "$any")
old=$(brokers)
count=$(echo "$old" | wc -l)
# Compose would build an image that is not there from this source, under whatever name.
image=${WAGGLE_IMAGE:-waggle:latest}
docker image inspect "$image" >"$said" 2>&1 || docker pull "$image" >"$said" 2>&1 ||
	{ echo "there is no image $image: $(tail -n 1 "$said")" >&2; exit 1; }
[ -n "${SKIP_PLAN:-}" ] || COMPOSE=$compose deploy/compose/plan.sh "$image" $(brokers --filter status=running)
for id in $old; do
	before=$(brokers)
	$compose up --no-start --no-build --no-deps --no-recreate --scale broker=$((count + 1)) broker >"$said" 2>&1 || { cat "$said" >&2; exit 1; }
	new=$(brokers | grep -vxF "$before") || { cat "$said" >&2; exit 1; }
	require_same_files "$new" $before
	docker start "$new" >/dev/null
	await_ready "$new"
	docker stop --time 30 "$id" >/dev/null
	docker rm "$id" >/dev/null
	echo "replaced $id"
done
