#!/bin/sh
# Records the times and exit statuses of stages, for tests/report.py.
#   tests/stage.sh --reset                      starts a run
#   tests/stage.sh NAME COMMAND…                runs COMMAND as a stage
#   tests/stage.sh --record NAME START STATUS   records a stage that began at the Unix time START
set -u
dir=$(dirname "$0")/../.keystone/stages
record() {
    mkdir -p "$dir"
    printf '%s\t%s\t%s\n' "$1" $(($(date +%s) - $2)) "$3" >>"$dir/times"
}

case $1 in
--reset)
    rm -rf "$dir"
    mkdir -p "$dir"
    date +%s >"$dir/start"
    ;;
--record) record "$2" "$3" "$4" ;;
*)
    name=$1 start=$(date +%s)
    shift
    "$@"
    status=$?
    record "$name" "$start" $status
    exit $status
    ;;
esac
