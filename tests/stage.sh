#!/bin/sh
# Measures the stages of `make test`.
#   tests/stage.sh --reset         starts a run
#   tests/stage.sh NAME COMMAND…   runs COMMAND and records its wall time
#   tests/stage.sh --report        prints the times; some stages overlap, so their sum exceeds the total
set -u
dir=$(dirname "$0")/../.keystone/stages
mkdir -p "$dir"
row() {
    elapsed=$(($(date +%s) - $2))
    printf '  %-24s %3d:%02d%s\n' "$1" $((elapsed / 60)) $((elapsed % 60)) "${3:-}"
}

case $1 in
--reset)
    date +%s >"$dir/start"
    : >"$dir/times"
    ;;
--report)
    echo "Time by stage (min:s)"
    cat "$dir/times"
    [ ! -f "$dir/start" ] || row total "$(cat "$dir/start")"
    rm -r "$dir"
    ;;
*)
    name=$1 start=$(date +%s)
    shift
    "$@"
    status=$?
    row "$name" "$start" "$([ $status = 0 ] || echo '  FAILED')" >>"$dir/times"
    exit $status
    ;;
esac
