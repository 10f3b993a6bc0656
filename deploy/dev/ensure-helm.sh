#!/bin/sh
# Prints the path of Helm, and installs it if necessary: from conda-forge with micromamba, or else from its Go module.
set -eu
own=${XDG_CACHE_HOME:-$HOME/.cache}/waggle/helm

command -v helm && exit
if [ ! -x "$own/bin/helm" ]; then
	echo "installing Helm in $own" >&2
	if ! { command -v micromamba >/dev/null && micromamba create -q -y -p "$own" -c conda-forge kubernetes-helm >&2; }; then
		rm -rf "$own"
		GOFLAGS= GOOS= GOARCH= GOBIN=$own/bin "${GO:-go}" install helm.sh/helm/v4/cmd/helm@v4.2.0 >&2
	fi
fi
echo "$own/bin/helm"
