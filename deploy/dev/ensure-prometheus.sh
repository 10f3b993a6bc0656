#!/bin/sh
# Makes sure that prometheus and promtool are on this machine: they test the dashboard and the alert rules. Where one is missing,
# and we are root on a Debian, both are taken out of the package prometheus. Installing that would start a server for the whole
# machine.
set -eu

if command -v prometheus >/dev/null 2>&1 && command -v promtool >/dev/null 2>&1; then exit 0; fi
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null 2>&1; then
	echo "prometheus or promtool is missing: install Prometheus" >&2
	exit 1
fi

echo "taking prometheus and promtool from the system's package prometheus" >&2
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
# apt-get downloads as a user of its own.
chmod 755 "$folder"
chown _apt "$folder" 2>/dev/null || true
cd "$folder"
apt-get update -qq
apt-get download -qq prometheus
dpkg-deb --extract prometheus_*.deb .
install -m 755 usr/bin/prometheus usr/bin/promtool /usr/local/bin/
