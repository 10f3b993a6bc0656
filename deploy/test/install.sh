#!/usr/bin/env bash
# Tests each method in docs/start/install.md from a copy of the working tree. The copy is deleted before any binary runs.
set -euo pipefail
cd "$(dirname "$0")/../.."
unset "${!WAGGLE_@}" DESTDIR
GO=${GO:-go}
root=$PWD
version=$(cat version.txt)
os=$("$GO" env GOHOSTOS) arch=$("$GO" env GOHOSTARCH)
artifact=dist/waggle_${version}_${os}_$arch
work=$(mktemp -d)
chmod 755 "$work" # under root, PostgreSQL runs as another user
prefix="$work/install prefix"
dev_pid=
trap 'stop_dev || true; rm -rf "$work"' EXIT

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

require_files() {
	for file; do [ -s "$file" ] || fail "$file is missing or empty"; done
}

copy_checkout() {
	git init --quiet --bare "$work/waggle.git"
	local git=(git --git-dir="$work/waggle.git" --work-tree=. -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false)
	"${git[@]}" add --all
	"${git[@]}" commit --quiet --message snapshot
	git clone --quiet "$work/waggle.git" "$work/checkout"
}

# Git maps the URL to the local repository and may use no other transport. A temporary module cache, filled from the real one,
# keeps the snapshot out of the user's cache.
build_application() (
	mkdir application && cd application
	cp ../checkout/deploy/test/testdata/application/main.go .
	git config --file gitconfig "url.file://$work/.insteadOf" https://git.example.com/team/
	git config --file gitconfig protocol.allow never
	git config --file gitconfig protocol.file.allow always
	GOPROXY=file://$("$GO" env GOMODCACHE)/cache/download,$("$GO" env GOPROXY)
	GONOSUMDB=git.example.com,$("$GO" env GONOSUMDB)
	export GOPROXY GONOSUMDB GONOPROXY=git.example.com GIT_CONFIG_GLOBAL=$PWD/gitconfig GOMODCACHE=$work/modules GOFLAGS=-modcacherw
	"$GO" mod init example.com/application
	"$GO" mod edit -require=waggle@v0.0.0 -replace="waggle=git.example.com/team/waggle.git@$(git -C ../checkout rev-parse HEAD)"
	"$GO" mod tidy
	CGO_ENABLED=0 "$GO" build -trimpath -buildvcs=false -o push .
)

# start_dev BINARY runs a one-broker cluster and sets url.
start_dev() {
	local line
	rm -rf .waggle dev.out
	mkfifo dev.out
	"$1" dev --brokers 1 --port 0 >dev.out &
	dev_pid=$!
	exec 3<dev.out
	read -r -t 120 line <&3 || fail "$1 dev did not become ready"
	url=$(grep -o 'http://[0-9.:]*' .waggle/cluster.json) || fail "cluster.json has no broker URL after: $line"
}

stop_dev() {
	local pid=$dev_pid
	dev_pid=
	if [ -n "$pid" ]; then kill "$pid" && wait "$pid"; fi
}

test_binary() {
	[ "$("$1" version)" = "waggle $version" ] || fail "$1 is not version $version"
	start_dev "$1"
	echo '{"from":"cli"}' | "$1" push orders --url "$url"
	application/push "$url"
	"$1" pop orders --url "$url" --limit 2 --ack >popped
	for source in cli module; do
		grep -qF "\"data\":{\"from\":\"$source\"}" popped || fail "$1 did not pop the message from the $source"
	done
	stop_dev || fail "$1 dev did not stop cleanly"
	echo "ok: $1"
}

test_package() {
	[ "$(dpkg-deb --field "$artifact.deb" Architecture)" = "$arch" ] || fail "the package is not for $arch"
	dpkg-deb --raw-extract "$artifact.deb" package
	cmp package/usr/bin/waggle archive/waggle
	[ -x package/usr/bin/waggle ] || fail "the packaged binary is not executable"
	grep -qx 'ExecStart=/usr/bin/waggle serve' package/usr/lib/systemd/system/waggle.service || fail "the unit starts another binary"
	grep -qx /etc/waggle/waggle.env package/DEBIAN/conffiles || fail "an upgrade would overwrite waggle.env"
	[ "$(stat -c %a package/etc/waggle/waggle.env)" = 600 ] || fail "waggle.env is not private"
	require_files package/usr/share/{bash-completion/completions/waggle,zsh/vendor-completions/_waggle,fish/vendor_completions.d/waggle.fish}
	echo "ok: $artifact.deb"
}

copy_checkout
cd "$work"
build_application
make -C checkout install dist PREFIX="$prefix" PLATFORMS="$os/$arch"
mv checkout/dist .
rm -rf checkout waggle.git modules

(cd dist && if command -v sha256sum >/dev/null; then sha256sum -c checksums.txt; else shasum -a 256 -c checksums.txt; fi)
mkdir archive
tar -xzf "$artifact.tar.gz" -C archive
require_files archive/{LICENSE,systemd/waggle.service,completions/waggle.{bash,zsh,fish}}
require_files "$prefix"/share/{bash-completion/completions/waggle,zsh/site-functions/_waggle,fish/vendor_completions.d/waggle.fish}
test_binary "$prefix/bin/waggle"
test_binary archive/waggle
"$root/deploy/test/with-brokers.sh" "$root/deploy/test/install-clients.sh" dist
if [ "$os" = linux ] && command -v dpkg-deb >/dev/null; then
	test_package
else
	echo "*** LEFT OUT: the Debian package, which needs Linux and dpkg-deb" >&2
fi
