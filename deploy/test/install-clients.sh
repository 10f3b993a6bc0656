#!/usr/bin/env bash
# install-clients.sh [DIRECTORY]: installs the npm tarball and the wheel outside the checkout, runs the programs that
# open their READMEs, and type-checks all their code blocks. Without a directory that holds the packages, it builds
# them. Run it through with-brokers.sh.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
export WAGGLE_URL=${WAGGLE_TEST_BROKERS%%,*}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

packages=$(cd "${1:-$work}" && pwd)
if (($# == 0)); then "$root/deploy/release/dist-clients.sh" "$packages"; fi

"$root/deploy/test/install-typescript.sh" "$packages"
"$root/deploy/test/install-python.sh" "$packages"
