#!/bin/sh
# image-tags.sh VERSION: prints the tags under which the image of a release is published, one a line. Standard input has the versions
# that were released before, one a line.
#
#   0.2.1   never moves: a version that was released before is refused
#   0.2     the newest 0.2.x
#   latest  the newest of all
#
# A pre-release such as 0.3.0-rc.1 gets its exact tag only.
set -eu
version=$1
released=$(cat)

if printf '%s\n' "$released" | grep -Fqx -e "$version"; then
	echo "$version was released before, and its tag never moves: raise version.txt" >&2
	exit 1
fi
echo "$version"
case $version in *-*) exit 0 ;; esac

# newest PREFIX: whether no release that begins so is newer.
newest() {
	[ "$(printf '%s\n' "$released" "$version" | grep -v -e - | grep -e "^$1" | sort -V | tail -n 1)" = "$version" ]
}
minor=${version%.*}
if newest "$(echo "$minor." | sed 's/\./\\./g')"; then echo "$minor"; fi
if newest ''; then echo latest; fi
