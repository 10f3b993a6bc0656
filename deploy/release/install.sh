#!/bin/sh
# install.sh PREFIX: builds waggle and installs it with its shell completions under $DESTDIR/PREFIX.
set -eu
prefix=${1:?name an installation directory, for example: make install PREFIX=/usr/local}
# sh and zsh pass PREFIX=~/.local to make without expanding it.
case $prefix in \~ | \~/*) prefix=$HOME${prefix#\~} ;; esac
prefix=${DESTDIR:-}$prefix

umask 022
if ! mkdir -p "$prefix/bin" || [ ! -w "$prefix/bin" ]; then
	echo "cannot write to $prefix/bin; run as root or use: make install PREFIX=\$HOME/.local" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$(dirname "$0")/../..
"$root/deploy/release/compile.sh" "$work/waggle"

install_completion() {
	mkdir -p "$prefix/share/${2%/*}"
	install -m 644 "$root/cli/completions/waggle.$1" "$prefix/share/$2"
}
install_completion bash bash-completion/completions/waggle
install_completion zsh zsh/site-functions/_waggle
install_completion fish fish/vendor_completions.d/waggle.fish
install -m 755 "$work/waggle" "$prefix/bin/waggle"
echo "installed $prefix/bin/waggle"
