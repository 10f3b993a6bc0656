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

# A temporary workspace lets one run cover all three modules. A separate run in test/ would see only that folder's history,
# and take every file that was moved there for new.
workspace=$(mktemp -d)
trap 'rm -rf "$workspace"' EXIT
export GOWORK="$workspace/go.work"
"${GO:-go}" work init "$PWD" "$PWD/test" "$PWD/test/peers"

# The linter's own comparison takes a moved file for new once half of it has changed. The copy of the index makes the
# patch include untracked files.
cp "$(git rev-parse --git-path index)" "$workspace/index"
GIT_INDEX_FILE="$workspace/index" git add --intent-to-add --all
GIT_INDEX_FILE="$workspace/index" git diff --no-color --no-ext-diff --src-prefix=a/ --dst-prefix=b/ \
	--find-renames=20% -l0 "$base" -- '*.go' >"$workspace/patch"

[ $# -gt 0 ] || set -- ./... ./test/... ./test/peers/...
bin/golangci-lint run --new-from-patch "$workspace/patch" "$@"
