#compdef gfsctl
# Completion of gfsctl in zsh, as _gfsctl in a folder of $fpath. gfsctl itself knows what may follow.
_gfsctl() {
    local word about
    local -a described
    # The word may have an open quote, which (Q) removes only together with a closing one.
    local current=$words[CURRENT]
    [[ -z $QIPREFIX ]] || current=$QIPREFIX$PREFIX$QIPREFIX[-1]
    current=${(Q)current}
    while IFS=$'\t' read -r word about; do
        if [[ $word == :files ]]; then
            _files
        elif [[ -n $about ]]; then
            described+=("${word//:/\\:}:$about")
        elif [[ $word == */ ]]; then
            compadd -S '' -- "$word"
        else
            compadd -- "$word"
        fi
    done < <(gfsctl complete -- "${(@Q)words[2,CURRENT-1]}" "$current" 2>/dev/null)
    (( $#described )) && _describe gfsctl described
    return 0
}
if [[ $funcstack[1] == _gfsctl ]]; then
    _gfsctl "$@"
elif (( $+functions[compdef] )); then
    compdef _gfsctl gfsctl
fi
