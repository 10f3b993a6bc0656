# shellcheck shell=bash
# Functions that install-typescript.sh and install-python.sh share.

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# split_blocks LANGUAGE EXTENSION writes the blocks in that language of the Markdown on standard input to the files
# block1.EXTENSION, block2.EXTENSION and so on.
split_blocks() {
	awk -v opening="\`\`\`$1" -v extension="$2" '
		$0 == "```" { file = "" }
		file { print >file }
		$0 == opening { file = "block" (++seen) "." extension }'
}

# run_example COMMAND... requires that the program works its job and exits by itself.
run_example() {
	local output
	output=$(perl -e 'alarm 60; exec @ARGV' "$@") || fail "$* failed or did not exit"
	[[ $output == *ana* ]] || fail "$* did not print its job: $output"
	echo "ok: ${*: -1}"
}
