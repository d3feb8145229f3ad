#compdef weir
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
_weir() {
    local -a found=(${(f)"$(_WEIR_COMPLETE=zsh PROGRAM -- "${words[1,CURRENT]}" 2>/dev/null)"})
    # More is typed behind = and /, so no blank follows them.
    local -a open=(${(M)found:#*[=/]}) whole=(${found:#*[=/]})
    _describe -V weir open -Q -S ''
    _describe -V weir whole -Q
}
compdef _weir weir
