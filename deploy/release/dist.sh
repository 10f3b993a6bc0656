#!/bin/sh
# dist.sh OS/ARCH...: replaces dist/ with an archive per platform, a Debian package per Linux platform, the
# Helm chart, the npm tarball and the wheel of the clients, and checksums.txt. CLIENTS=no leaves the clients out.
set -eu
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

for platform in "${@:-}"; do
	case $platform in
	linux/amd64 | linux/arm64 | darwin/amd64 | darwin/arm64) ;;
	*)
		echo "unsupported platform '$platform'; set PLATFORMS to any of: linux/amd64 linux/arm64 darwin/amd64 darwin/arm64" >&2
		exit 2
		;;
	esac
done

cd "$(dirname "$0")/../.."
version=$(cat version.txt)
unset GOOS GOARCH
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files
mkdir -p "$work/dist" "$files/completions" "$files/systemd"

if [ "${CLIENTS:-yes}" != no ]; then
	deploy/release/dist-clients.sh "$work/dist"
fi

helm=$(deploy/dev/ensure-helm.sh)
"$helm" package deploy/helm/waggle --version "$version" --app-version "$version" --destination "$work" >/dev/null
mv "$work/waggle-$version.tgz" "$work/dist/waggle-chart-$version.tgz" # the npm tarball has the other name

install -m 644 cli/completions/waggle.* "$files/completions"
install -m 644 LICENSE README.md CHANGELOG.md "$files"
install -m 644 deploy/systemd/* "$files/systemd"
cp -R deploy/release/debian "$work/debian"
sed 's#/usr/local/bin/waggle#/usr/bin/waggle#' deploy/systemd/waggle.service >"$work/debian/waggle.service"

# Root restores file owners when it unpacks an archive, so the builder's user ID must not be recorded.
tar_as_root() {
	case $(tar --version) in
	*GNU*) tar --owner=0 --group=0 --numeric-owner "$@" ;;
	*) COPYFILE_DISABLE=1 tar --uid 0 --gid 0 --numeric-owner "$@" ;;
	esac
}

for platform; do
	os=${platform%/*} arch=${platform#*/}
	name=waggle_${version}_${os}_$arch
	GOOS=$os GOARCH=$arch deploy/release/compile.sh "$files/waggle"
	(cd "$files" && tar_as_root -czf "$work/dist/$name.tar.gz" -- *)
	if [ "$os" = linux ]; then
		VERSION=$version ARCH=$arch "${GO:-go}" -C "$work" run "$nfpm" package \
			--config debian/nfpm.yaml --packager deb --target "dist/$name.deb"
	fi
done

sha256() {
	if command -v sha256sum >/dev/null; then sha256sum "$@"; else shasum -a 256 "$@"; fi
}
(cd "$work/dist" && sha256 waggle* >checksums.txt)
rm -rf dist
mv "$work/dist" dist
ls dist/*
