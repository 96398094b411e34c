# Completion of gfsctl in fish. gfsctl itself knows what may follow.
function __gfsctl_complete
    set -l current (commandline -ct | string unescape)
    set -l words (commandline -opc) "$current"
    for line in (gfsctl complete -- $words[2..-1] 2>/dev/null)
        if string match -q ':files*' -- $line
            __fish_complete_path (commandline -ct)
        else
            printf '%s\n' $line
        end
    end
end
complete -c gfsctl -f -a '(__gfsctl_complete)'
