#!/bin/sh
# base-images.sh IMAGE...: makes sure that the engine has these official images. Those that no registry can be asked for are
# replaced, loudly, by stand-ins from Debian's packages with the same tags, so that what uses them runs unchanged. That takes root
# and debootstrap. What was replaced once stays: `docker rmi IMAGE` ends that.
# SeaweedFS comes from deploy/dev/ensure-seaweedfs.sh. With SKIP_PULL=1, no registry is contacted.
set -eu
cd "$(dirname "$0")/stand-ins"

packages=ca-certificates,postgresql-17,haproxy,pgbouncer,prometheus,wget

pull() {
	[ "${SKIP_PULL:-}" != 1 ] && timeout 300 docker pull --quiet "$1" >/dev/null 2>&1
}

missing=
for image in "$@"; do
	docker image inspect "$image" >/dev/null 2>&1 || pull "$image" || case $image in
	grafana/*) echo "*** LEFT OUT: $image, because it was not pulled and Debian does not have it" >&2 ;;
	*) missing="$missing $image" ;;
	esac
done
[ -n "$missing" ] || exit 0
echo "*** STAND-INS for the images that were not pulled:$missing" >&2

refuse() {
	echo "base images cannot be had: $1" >&2
	exit 1
}

make_base() {
	[ "$(id -u)" = 0 ] || refuse "not root"
	command -v debootstrap >/dev/null || apt-get install -qq -y --no-install-recommends debootstrap >/dev/null ||
		refuse "no debootstrap"
	folder=$(mktemp -d)
	trap 'rm -rf "$folder"' EXIT
	debootstrap --variant=minbase --include="$packages" \
		trixie "$folder" >"$folder.log" 2>&1 || { tail "$folder.log" >&2; refuse "debootstrap failed"; }
	rm "$folder.log"
	# A stand-in trusts whom this machine trusts.
	cp /etc/ssl/certs/ca-certificates.crt "$folder/etc/ssl/certs/"
	tar -C "$folder" --exclude=./var/cache/apt/archives -c . |
		docker import --change "LABEL packages=$packages" - waggle-stand-in >/dev/null
}

# make_seaweedfs IMAGE: the build context needs a copy of the program.
make_seaweedfs() (
	../../dev/ensure-seaweedfs.sh >&2 || refuse "SeaweedFS is not installed"
	context=$(mktemp -d)
	trap 'rm -rf "$context"' EXIT
	cp "${WEED:-${XDG_CACHE_HOME:-$HOME/.cache}/waggle/seaweedfs/bin/weed}" "$context/weed"
	docker build --quiet --tag "$1" --file - "$context" <seaweedfs.Dockerfile >/dev/null
)

# The base of an earlier run may lack a package.
installed=$(docker image inspect --format '{{.Config.Labels.packages}}' waggle-stand-in 2>/dev/null) || true
[ "$installed" = "$packages" ] || make_base
for image in $missing; do
	name=${image%:*}
	case $name in
	golang)
		# Debian's Go is older than this source; the one of this machine builds it already.
		printf 'FROM waggle-stand-in\nCOPY . /usr/local/go\nENV PATH=/usr/local/go/bin:/usr/bin:/bin GOTOOLCHAIN=local\n' |
			docker build --quiet --tag "$image" --file - "$(go env GOROOT)" >/dev/null
		;;
	*/seaweedfs) make_seaweedfs "$image" ;;
	*) docker build --quiet --target "${name##*/}" --tag "$image" . >/dev/null ;;
	esac
done
