#!/bin/sh
# unlisted-changes.sh FILE: prints the changes in FILE that deploy/release/removed.txt does not list with a reason, and
# fails if there are any. Run it from the repository root.
set -eu

listed=$(sed -En 's/ +# (not in the manual|upgrade step): .+$//p' deploy/release/removed.txt)
unlisted=$(LISTED=$listed awk '
	BEGIN { for (n = split(ENVIRON["LISTED"], lines, "\n"); n > 0; n--) listed[lines[n]] }
	!($0 in listed)' "$1")

if [ -n "$unlisted" ]; then
	printf '%s\n' "$unlisted" >&2
	exit 1
fi
