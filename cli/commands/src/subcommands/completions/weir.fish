function __weir_complete
    _WEIR_COMPLETE=fish PROGRAM -- (commandline --current-process --cut-at-cursor | string collect) 2>/dev/null
end
complete --command weir --keep-order --no-files --arguments '(__weir_complete)'
