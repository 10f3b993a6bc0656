# bash completion for waggle. Falls back to file names.
_waggle() {
	local candidate
	COMPREPLY=()
	while IFS= read -r candidate; do
		# By default, bash replaces only the text after "=".
		[[ $COMP_WORDBREAKS == *=* ]] && candidate=${candidate#*=}
		COMPREPLY+=("$candidate")
	done < <("${1/#\~/$HOME}" __complete -- "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
}
complete -o default -F _waggle waggle
