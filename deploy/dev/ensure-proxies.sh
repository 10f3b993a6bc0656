#!/bin/sh
# Installs the proxies that `make test-proxies` needs, and prints the folder of those that come from conda-forge.
set -eu

prefix=${XDG_CACHE_HOME:-$HOME/.cache}/waggle/proxies
PATH=$prefix/bin:$PATH:/usr/sbin

set --
command -v nginx >/dev/null || set -- "$@" nginx-light
command -v apache2 >/dev/null || set -- "$@" apache2-bin
command -v haproxy >/dev/null || set -- "$@" haproxy
command -v varnishd >/dev/null || set -- "$@" varnish
if [ $# -gt 0 ]; then
	if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
		echo "install these Debian packages: $*" >&2
		exit 1
	fi
	apt-get update -qq >&2
	DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >&2
fi

if ! command -v caddy >/dev/null || ! command -v traefik >/dev/null; then
	if ! command -v micromamba >/dev/null; then
		echo "put caddy and traefik on PATH, or install micromamba" >&2
		exit 1
	fi
	micromamba create -q -y -p "$prefix" -c conda-forge caddy traefik >&2
fi
echo "$prefix/bin"
