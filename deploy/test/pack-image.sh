#!/bin/sh
# pack-image.sh NAME FOLDER CONFIG FILE: writes an image of a folder as `docker save` would, without an engine. CONFIG is the
# JSON of its Entrypoint, Cmd, Env and User.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

tar -C "$2" -cf "$work/layer.tar" .
digest=$(sha256sum "$work/layer.tar" | cut -d ' ' -f 1)
printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
	"$(go env GOARCH)" "$3" "$digest" >"$work/config.json"
printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$1" >"$work/manifest.json"
tar -C "$work" -cf "$4" manifest.json config.json layer.tar
