#!/bin/sh
# compile.sh FILE: builds the release binary for GOOS and GOARCH. The image, the archives and `make install` all use it.
# A relative FILE is resolved against the repository root.
# The tags omit HTTP/2, which brokers do not use, and a gRPC debug page. The empty -gcflags overrides the
# Makefile's, so that the binary is the same with and without make.
set -eu
limit=69700000 # bytes: leaves room for the CA certificates in a 70 MB image
cd "$(dirname "$0")/../.."
CGO_ENABLED=0 "${GO:-go}" build -trimpath -buildvcs=false -tags=nethttpomithttp2,grpcnotrace \
	-gcflags=all= -ldflags='-s -w' -o "$1" .
size=$(wc -c <"$1")
if [ "$size" -ge "$limit" ]; then
	echo "the binary for ${GOARCH:-this machine} is $size bytes, too large for a 70 MB image; check for new dependencies" >&2
	exit 1
fi
