_weir() {
    # Bash leaves the file behind < or > to this function too.
    if [[ ${COMP_WORDS[COMP_CWORD - 1]} == [\<\>\&]* ]]; then
        compopt -o default
        return
    fi
    mapfile -t COMPREPLY < <(_WEIR_COMPLETE=bash PROGRAM -- "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
    if [[ ${COMPREPLY-} == *[=/] ]]; then
        compopt -o nospace
    fi
}
complete -o bashdefault -o nosort -F _weir weir
