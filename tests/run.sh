#!/bin/sh
# The tests of `make test` (quick) and `make test-all` (all), inside `keystone-dev test-stores`, which counts what they print.
# With further arguments, those are nextest's and nothing else is run: tests/run.sh quick -p edge whip
# With KEYSTONE_TEST_STRICT=1, a test that is skipped for lack of a tool fails the run.
set -u
cd "$(dirname "$0")/.." || exit 1
mode=$1
shift
failed=0
run() { "$@" || failed=1; }
skipped() {
    echo "skipped $1: $2" >>"${KEYSTONE_TEST_SKIPS:-/dev/stderr}"
    # One that counts as passed is taken back for each line of skips.
    echo "# pass 1"
}
stage() { run tests/stage.sh "$@"; }

soak='test(/(^|::)all_only::/) | test(=every_broken_rule_is_caught) | (binary_id(dev::cluster) & test(/^(chaos|demo)::/))'
case $mode in
quick) filter="not ($soak)" ;;
all) filter='all()' ;;
*) echo "run.sh: quick or all, not $mode" >&2; exit 64 ;;
esac

# Three slots per core (see nextest.toml), limited by the connections of the shared PostgreSQL.
slots=$((3 * $(nproc)))
export NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$((slots > 12 ? 12 : slots))}"
if [ $# -gt 0 ]; then
    exec cargo nextest run --locked --config-file tests/nextest.toml -E "$filter" "$@"
fi
# nextest STAGE PROFILE FILTER
nextest() { stage "$1" cargo nextest run --locked --workspace --config-file tests/nextest.toml --profile "$2" -E "($filter) & $3"; }
nextest "unit and API tests" default 'not binary_id(dev::cluster)'

deploy_log=$(mktemp)
trap 'rm -f "$deploy_log"' EXIT
# These use the CPU time that the cluster tests leave.
tests/stage.sh "deployment checks" nice tests/deploy.sh >"$deploy_log" 2>&1 &
deploy_checks=$!
nextest "cluster tests" cluster 'binary_id(dev::cluster)'
stage "web UI tests" npm --prefix web run --silent test
run wait $deploy_checks
cat "$deploy_log"

if [ "$mode" = all ]; then
    if command -v "${SRS_BIN:-srs}" >/dev/null; then
        stage "built-in node" env KEYSTONE_MEDIA=builtin cargo nextest run --locked --workspace --config-file tests/nextest.toml \
            --profile builtin -E 'binary_id(dev::cluster) & test(/^(ends|failover|lost_edge|outputs|path|protocols|reconnect)::/) - test(real_srs)'
    fi
    # The rest of the seeds; the tests above run the first.
    if cargo build --locked --quiet --release -p sim && "${CARGO_TARGET_DIR:-target}/release/sim" --seeds 10000; then
        echo "# pass 1"
    else
        echo "# fail 1"
        failed=1
    fi
    stage "browser scenarios" env KEYSTONE_BIN="$(realpath "${CARGO_TARGET_DIR:-target}")/debug/keystone" node tests/browser/run.mjs all
    stage "installation" tests/install.sh
    stage "OpenAPI conformance" .keystone/venv/bin/python tests/api/openapi.py
    stage "managed stores" python3 tests/stores/managed.py
    if [ -x .keystone/venv/bin/properdocs ]; then
        run deploy/docs.sh
    else
        skipped documentation "there is no properdocs in .keystone/venv: make setup"
    fi
    # Crates of all platforms are read, and a build fetches only this one's.
    run cargo fetch --locked --quiet
    run cargo deny --offline check licenses bans sources
    # The advisories are a git repository elsewhere.
    if cargo deny fetch db; then
        run cargo deny --offline check advisories
    else
        skipped advisories "their database cannot be fetched"
    fi
    run cargo machete
fi

tests/stage.sh --report
if [ "${KEYSTONE_TEST_STRICT:-}" = 1 ] && grep -qs '^skipped ' "$deploy_log" "${KEYSTONE_TEST_SKIPS:-/dev/null}"; then
    echo "FAILED: tests were skipped, and KEYSTONE_TEST_STRICT is set" >&2
    failed=1
fi
exit $failed
