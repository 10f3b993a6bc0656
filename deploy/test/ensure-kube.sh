#!/bin/sh
# Installs what cluster.sh needs, and builds Kubernetes from its source as bin/kube. Run it as root from the repository root.
set -eu
caller=ensure-kube
. deploy/test/steps.sh

[ "$(uname -s)" = Linux ] && [ "$(id -u)" = 0 ] || fail "this takes root on Linux"
for needed in /usr/bin/containerd:containerd /usr/sbin/runc:runc /usr/lib/cni/bridge:containernetworking-plugins \
	/usr/sbin/iptables:iptables /usr/sbin/ip:iproute2 /usr/sbin/debootstrap:debootstrap /usr/bin/curl:curl \
	/usr/bin/openssl:openssl /usr/bin/pgrep:procps; do
	[ -e "${needed%:*}" ] || command -v "$(basename "${needed%:*}")" >/dev/null || missing="${missing:-} ${needed#*:}"
done
if [ -n "${missing:-}" ]; then
	echo "installing$missing from the system's packages" >&2
	apt-get update -qq || true
	DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $missing >/dev/null || fail "cannot install$missing"
fi

say "Kubernetes, from its source: ten minutes of two processors the first time"
module=deploy/test/kubernetes
version=$(go -C $module list -m -f '{{.Version}}' k8s.io/kubernetes)
GOFLAGS= go -C $module build -ldflags "-s -w -X k8s.io/component-base/version.gitVersion=$version" -o "$PWD/bin/kube" .
