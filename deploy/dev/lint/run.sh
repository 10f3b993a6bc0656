#!/bin/sh
# run.sh [PACKAGE ...]: runs golangci-lint on the lines that changed since release 0.3.0, tests included. Run it from the
# repository root. The linter has its own module in this folder, which keeps its dependencies out of go.mod.
set -eu

if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" != false ]; then
	echo "*** SKIPPED: golangci-lint, which needs the git history to find new lines (git fetch --unshallow)" >&2
	exit 0
fi
base=$(deploy/test/find-release.sh 0.3.0 "$(awk '$1 == "0.3.0" { print $2 }' deploy/test/releases)")

"${GO:-go}" -C deploy/dev/lint build -buildvcs=false -o ../../../bin/ \
	github.com/golangci/golangci-lint/v2/cmd/golangci-lint

# A temporary workspace lets one run cover both modules. A separate run in test/ would see only that folder's history,
# and take every file that was moved there for new.
workspace=$(mktemp -d)
trap 'rm -rf "$workspace"' EXIT
export GOWORK="$workspace/go.work"
"${GO:-go}" work init "$PWD" "$PWD/test"

# By default, git stops looking for moved files when there are many.
settings=${GIT_CONFIG_COUNT:-0}
export "GIT_CONFIG_KEY_$settings=diff.renameLimit" "GIT_CONFIG_VALUE_$settings=0" GIT_CONFIG_COUNT=$((settings + 1))

[ $# -gt 0 ] || set -- ./... ./test/...
bin/golangci-lint run --new-from-rev "$base" "$@"
