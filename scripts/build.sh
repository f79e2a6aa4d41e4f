#!/bin/sh
# scripts/build.sh COMMAND…: a first `cargo build` of some hundred lines, as one line now and then; warnings and errors as they come.
PRINT_INTERVAL=15
{ "$@" 2>&1; echo "exit $?"; } | {
    compiled=0 printed=$(date +%s)
    while IFS= read -r line; do
        case $line in
        *" Compiling "*)
            compiled=$((compiled + 1))
            [ "$compiled" = 1 ] && echo "build: compiling (some minutes, the first time)"
            if [ $(($(date +%s) - printed)) -ge $PRINT_INTERVAL ]; then
                package=${line#* Compiling } printed=$(date +%s)
                echo "build: compiling package $compiled, ${package%% *}"
            fi
            ;;
        *" Updating "* | *" Locking "* | *" Downloading "* | *" Downloaded "* | *" Blocking "* | *" Finished "*) ;;
        "exit "*) exit "${line#exit }" ;;
        *) echo "$line" >&2 ;;
        esac
    done
}
