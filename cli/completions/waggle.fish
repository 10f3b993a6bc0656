# fish completion for waggle. Falls back to file names.
function __waggle_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~' $HOME -- $words[1])
    set -g __waggle_candidates ($program __complete -- "$words $current" 2>/dev/null)
    set -q __waggle_candidates[1]
end
complete -c waggle -f -n __waggle_complete -a '$__waggle_candidates'
