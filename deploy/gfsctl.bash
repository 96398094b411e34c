# Completion of gfsctl in bash. gfsctl itself knows what may follow.
#
# Names in the cluster are written by other people. Readline leaves $ and ` unquoted in the name of
# a file that does not exist locally, so this script does the quoting. Nothing here is evaluated.

# Splits the line $1 into `words` and removes the quoting. Sets `quote` to the one left open.
_gfsctl_split() {
    local i c word='' begun=''
    words=() quote=''
    for ((i = 0; i < ${#1}; i++)); do
        c=${1:i:1}
        if [[ $c == \\ && ( -z $quote || ( $quote == '"' && '\"$`' == *"${1:i+1:1}"* ) ) ]]; then
            i=$((i + 1))
            word+=${1:i:1}
        elif [[ $c == "$quote" ]]; then
            quote=''
        elif [[ -z $quote && $c == [\'\"] ]]; then
            quote=$c
        elif [[ -z $quote && $c == [[:space:]] ]]; then
            [[ -z $begun ]] || words+=("$word")
            word='' begun=''
            continue
        else
            word+=$c
        fi
        begun=yes
    done
    words+=("$word")
}

# Sets `quoted` to $1 as it must be written after the open `quote`, if any.
_gfsctl_quote() {
    local c special=$'\\ !"#$&\'()*;<>?[]^`{|}~'
    quoted=$1
    case $quote in
    "'") special='' c="'\\''" quoted=${quoted//\'/"$c"} ;;
    '"') special='\"$`' ;;
    esac
    while [[ -n $special ]]; do
        c=${special:0:1} special=${special:1}
        quoted=${quoted//"$c"/\\"$c"}
    done
    if [[ $quote == '"' ]]; then
        c='"\!"' quoted=${quoted//\!/"$c"}
    fi
    # Readline replaces the opening quote if the text begins with the same character.
    if [[ -n $quote && $quoted == "$quote"* ]]; then
        quoted=$quote$quoted
    fi
}

# Sets `matches` to the candidates for the last of `words`.
_gfsctl_matches() {
    local word file
    while IFS=$'\t' read -r word _; do
        if [[ $word != :files ]]; then
            matches+=("$word")
        elif ((${#matches[@]} == 0)); then
            compopt -o default 2>/dev/null
        else
            while IFS= read -r file; do
                [[ ! -d $file ]] || file+=/
                [[ ! -e $file || $file == *[[:cntrl:]]* ]] || matches+=("$file")
            done < <(compgen -f -- "${words[-1]}")
        fi
    done < <(gfsctl complete -- "${words[@]:1}" 2>/dev/null)
}

_gfsctl() {
    local line quote quoted match
    local -a words matches=()
    if [[ -v COMP_LINE ]]; then
        line=${COMP_LINE:0:COMP_POINT}
    else
        line=${COMP_WORDS[*]} line=${line// : /:}
    fi
    _gfsctl_split "$line"
    _gfsctl_matches
    # Readline replaces only $2, the text after an open quote or a separator such as the colon.
    _gfsctl_split "${line%"${2-${COMP_WORDS[COMP_CWORD]}}"}"
    COMPREPLY=()
    for match in "${matches[@]}"; do
        quoted=${match#"${words[-1]}"}
        # Type 63 only lists several matches.
        if ((${#matches[@]} == 1 || ${COMP_TYPE:-63} != 63)); then
            _gfsctl_quote "$quoted"
        fi
        COMPREPLY+=("$quoted")
    done
    if [[ ${matches[0]-} == */ ]]; then
        compopt -o nospace 2>/dev/null
    elif ((${#matches[@]} == 1)) && [[ -n $quote && $quoted == *"$quote" ]]; then
        COMPREPLY[0]+=$quote # readline would take the quote for closed
    fi
    return 0
}
complete -F _gfsctl gfsctl
