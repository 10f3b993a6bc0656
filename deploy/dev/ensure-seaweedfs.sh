#!/bin/sh
# Installs the object store that `make test-connectors` needs, where internal/testkit/s3test finds it.
set -eu
if [ -n "${WEED:-}" ]; then
	[ -x "$WEED" ] && exit
	echo "WEED is not executable: $WEED" >&2
	exit 1
fi

prefix=${XDG_CACHE_HOME:-$HOME/.cache}/waggle/seaweedfs
[ -x "$prefix/bin/weed" ] && exit
if command -v micromamba >/dev/null; then
	micromamba create -y -p "$prefix" -c conda-forge 'seaweedfs>=4.18' && exit
	rm -rf "$prefix"
fi

echo "install SeaweedFS 4.18 or later, and set WEED to its weed program" >&2
exit 1
