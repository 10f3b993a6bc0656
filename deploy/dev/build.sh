#!/usr/bin/env bash
# Builds bin/waggle for `make build`, and shows the progress if there is much to compile.
set -euo pipefail
cd "$(dirname "$0")/../.."
go=${GO:-go}

if [ ! -e bin/waggle ]; then
	echo "Building bin/waggle. The first build downloads and compiles its libraries: 3 to 4 minutes on two cores." >&2
fi

# The packages that are not in Go's build cache. The main package is always among them.
total=$("$go" list -buildvcs=false -e -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' . | wc -l)
if ((total < 10)); then
	exec "$go" build -buildvcs=false -o bin/waggle .
fi

# `go build -v` names each package that it starts to compile. Its other lines are errors.
show_progress() {
	local line started=0 shown=-1 tenth
	while IFS= read -r line; do
		if [[ ! $line =~ ^[[:alnum:]][[:alnum:]._/~-]*$ ]]; then
			printf '%s\n' "$line"
			continue
		fi

		started=$((started + 1))
		tenth=$((started * 10 / total))
		if ((tenth > shown || SECONDS - shown_at >= 15)); then
			printf 'compiling package %d of %d (%d s)\n' "$started" "$total" "$SECONDS"
			shown=$tenth
			shown_at=$SECONDS
		fi
	done
}

shown_at=0
"$go" build -v -buildvcs=false -o bin/waggle . 2>&1 | show_progress >&2
echo "built bin/waggle in $SECONDS s" >&2
