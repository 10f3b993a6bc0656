#compdef waggle
# zsh completion for waggle. Falls back to file names.
_waggle() {
	local -a candidates
	candidates=(${(f)"$(${~words[1]} __complete -- "${words[1,CURRENT-1]} $PREFIX" 2>/dev/null)"})
	compadd -a candidates && return
	compset -P 1 '--*='
	_files
}

# The script is either autoloaded from $fpath as _waggle or sourced.
if [[ $funcstack[1] == _waggle ]]; then
	_waggle "$@"
else
	compdef _waggle waggle
fi
