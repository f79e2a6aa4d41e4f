#!/bin/sh
# `make bench`: prints tables on the terminal and writes JSON lines to .keystone/bench.jsonl.
#   bench/run.sh [hls|srt|startup|sources|streams|delivery|cameras|transcode|fanout|installed|sessions|soak|all] [--baseline FILE]
#                [--only PART,…] [--minutes N] [--runs N] [--beside DIR] [--beside-web DIR] [--no-peer] [--sessions N] [--viewers N] [--programs DIR] [--web DIR] [--strict]
#   bench/run.sh targets [ARGUMENT…]     fails if a trial misses a target for speed; the arguments go to pytest
# Builds in release mode, unless KEYSTONE_BIN_DIR names a folder with bench, keystone, control-api and edge-gateway.
set -eu
cd "$(dirname "$0")/.."
bin=${KEYSTONE_BIN_DIR:-${CARGO_TARGET_DIR:-target}/release}
[ -n "${KEYSTONE_BIN_DIR:-}" ] || cargo build --locked --release --workspace --bins
if [ "${1:-}" = targets ]; then
    shift
    KEYSTONE_PROGRAMS=$bin KEYSTONE_ALL=1 KEYSTONE_TARGETS=1 exec .keystone/venv/bin/pytest tests/trials --junitxml .keystone/reports/targets.xml "$@"
fi
case ${1:-all} in hls* | transcode | fanout | cameras | installed | all | -*) tests/clients/setup node ;; esac
mkdir -p .keystone
exec "$bin/bench" "$@" >.keystone/bench.jsonl
