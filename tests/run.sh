#!/bin/sh
# Runs parts of the tests, each with its own log, and ends with a summary. The Makefile groups them into stages, and builds what they need.
#   tests/run.sh "PART…" [ARGUMENT…]     the arguments go to nextest
# With KEYSTONE_TEST_STRICT=1, a test that is skipped for lack of a tool fails the run.
# The exit status is 1 if a test failed, or else 75 if one was inconclusive.
set -u
cd "$(dirname "$0")/.." || exit 1
parts=${1:?which parts?}
shift
built=${CARGO_TARGET_DIR:-target}
logs=$PWD/.keystone/stages

# Three slots per core (see nextest.toml), limited by the connections of the shared PostgreSQL.
slots=$((3 * $(nproc)))
export NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$((slots > 12 ? 12 : slots))}"

system='binary_id(system::cluster)'
slow="(test(/(^|::)all_only::/) | test(=every_broken_rule_is_caught) | ($system & test(/^(chaos|demo)::/)))"
# One cluster test per protocol, and the check of released names.
smoke="$system & test(/^(path::whip_to_whep|protocols::(rtmp_hls|srt_publishers)|recordings::a_download_right|compat::released_names)/)"
# The unit and API tests that take longest: they put load on a service, transcode, or wait for leases.
long='(package(bench) | package(sim) | binary_id(gossip::memory)
    | (binary_id(control::api) & test(/^(claims_bound::|audience::a_thousand|limits::a_flood|uploads::flood::|sso::combined::|webhooks::nothing_is_missing)/))
    | (binary_id(edge::api) & test(/^(recordings::(completeness|continuity|durability|legacy|long|mp4|tracks)|hls_cluster|transcode|\w+::hostile)::/))
    | (binary_id(media::suite) & test(/^(hls::(codecs|decoding|ladders|properties|tracks)|transcode)::/)))'
clients='test(/^all_only::every_client/)'
# Only the parts that test these packages build them.
unbuilt="--exclude bench --exclude sim"
# Tests reach no public server, and each HTTP or database client would parse all of the system's root certificates.
one_root="target.'cfg(unix)'.runner = ['env', '-u', 'SSL_CERT_DIR', 'SSL_CERT_FILE=$PWD/tests/fixtures/unused-root.pem']"

with_stores() { "$built/debug/keystone-dev" test-stores -- "$@"; }
# nextest PROFILE FILTER [ARGUMENT…]
nextest() {
    profile=$1 filter=$2
    shift 2
    # Cargo ignores -p beside --workspace.
    # shellcheck disable=SC2086 # a list of flags
    case " $* " in *" -p "* | *" --package"*) ;; *) set -- --workspace $unbuilt "$@" ;; esac
    with_stores cargo nextest run --locked --config-file tests/nextest.toml --profile "$profile" -E "$filter" "$@"
}
# trial NAME [ARGUMENT…]: a real-time trial, with optimised programs.
trial() { make -s build-optimised && "$built/release/keystone-trials" "$@"; }
reported_trial() { mkdir -p .keystone/reports && trial "$1" --write ".keystone/reports/$1.md"; }
# in_browser SCENARIO: these also judge real time.
in_browser() { make -s build-optimised && KEYSTONE_BIN="$(realpath "$built")/release/keystone" node tests/browser/run.mjs "$1"; }

part_selected() { nextest default "not $slow" "$@"; }
part_unit() { nextest default "not $slow & not $long & not $system" --config "$one_root" "$@"; }
part_smoke() { nextest cluster "$smoke" "$@"; }
part_ui() { npm --prefix web run --silent test; }
part_deploy() { tests/deploy.sh; }
part_runner() { python3 -B tests/test_run.py; }

part_system() { nextest cluster "not $slow & $system" "$@"; }
part_long() { unbuilt='' && nextest long "not $slow & $long" --config "$one_root" "$@"; }

part_check() { make -s check; }
part_soak() { unbuilt='' && nextest soak "$slow & not $clients" "$@"; }
part_clients() { tests/clients/setup && nextest clients "$clients" "$@"; }
part_builtin() {
    export KEYSTONE_MEDIA=builtin
    nextest builtin "$system & test(/^(ends|failover|lost_edge|outputs|path|protocols|reconnect)::/) - test(real_srs)" "$@"
}
part_pages() { scripts/setup.sh webkit && in_browser all; }
part_speech() { python3 -B tests/test_captions.py && in_browser speech; }
part_packages() { tests/install.sh; }
part_manual() {
    command -v "${SRS_BIN:-srs}" >/dev/null || { echo "skipped the hosting pages: there is no SRS" && return; }
    [ "$(id -u)" = 0 ] && sudo='' || sudo="sudo --preserve-env=SRS_BIN env PATH=$PATH"
    rm -rf .keystone/packages-debug && scripts/setup.sh manual && PROFILE=debug scripts/package.sh .keystone/packages-debug &&
        $sudo python3 -B tests/manual/test_hosting.py .keystone/packages-debug
}
part_openapi() { with_stores .keystone/venv/bin/python tests/api/openapi.py && scripts/setup.sh api && .keystone/venv/bin/python -B tests/api/clients.py; }
part_stores() { scripts/setup.sh valkey && python3 tests/stores/managed.py; }
part_sim() { make -s sim SEEDS=10000; }
part_access() {
    make -s build-optimised && python3 -B tests/access/run.py "$built/release" --sequences 64 &&
        python3 -B tests/access/run.py "$built/release" --live --sequences 50
}
part_fuzz() { make -s fuzz; }
part_containers() { make -s containers; }
part_kubernetes() { scripts/setup.sh kubernetes && .keystone/venv/bin/python -B tests/test_kubernetes.py; }
part_docs() { scripts/docs.sh; }
part_audit() {
    # cargo-deny reads the crates of all platforms, and a build fetches only this one's.
    scripts/setup.sh machete && cargo fetch --locked --quiet || return
    cargo deny --offline check licenses bans sources && cargo machete || return
    echo "# pass 2"
    if cargo deny fetch db; then
        cargo deny --offline check advisories && echo "# pass 1"
    else
        echo "skipped advisories: their database cannot be fetched"
    fi
}
part_matrix() { tests/clients/setup matrix && scripts/setup.sh mediamtx && reported_trial matrix; }
part_players() { tests/clients/setup players && trial players; }
part_chaos() { reported_trial chaos; }
part_drill() { trial drill; }
part_hostile() { reported_trial hostile; }
part_hosts() { scripts/setup.sh hosts && trial hosts; }
part_scenarios() { scripts/setup.sh hosts && trial scenarios; }

# run PART [ARGUMENT…]
run() (
    name=$1 start=$(date +%s)
    shift
    echo "$name: running"
    export KEYSTONE_TEST_SKIPS="$logs/$name.skips"
    python3 -B tests/progress.py "$logs/$name.log" &
    progress=$!
    ("part_$name" "$@") </dev/null >"$logs/$name.log" 2>&1
    status=$?
    kill $progress
    tests/stage.sh --record "$name" "$start" $status
    case $status in
    0) echo "$name: done" ;;
    75) echo "$name: INCONCLUSIVE" ;;
    *) echo "$name: FAILED" ;;
    esac
)

for part in $parts; do
    command -v "part_$part" >/dev/null || { echo "run.sh: there is no part $part" >&2; exit 64; }
done
[ -f "$logs/start" ] || tests/stage.sh --reset
for part in $parts; do
    run "$part" "$@"
done
# shellcheck disable=SC2086 # a list of names
exec python3 tests/report.py "$logs" $parts
