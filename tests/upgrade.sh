#!/bin/sh
# Upgrades from the previous release to the programs in a folder, and rolls back (tests/compat/README.md).
#   tests/upgrade.sh PROGRAMS [ARGUMENT…]     the arguments go to `keystone-trials chaos`
# The release is built from Git, unless KEYSTONE_PREVIOUS_BIN_DIR names a folder with its programs.
set -eu
cd "$(dirname "$0")/.."
programs=${1:?which programs?}
shift
fixtures=$(printf '%s\n' tests/compat/tests/* | sort -V | tail -n 1)
version=$(basename "$fixtures")
previous=${KEYSTONE_PREVIOUS_BIN_DIR:-}

die() { echo "upgrade.sh: $*" >&2; exit 1; }

if [ -z "$previous" ]; then
    commit=$(cat "$fixtures/commit")
    checkout=.keystone/releases/$version
    git cat-file -e "$commit" || die "this clone lacks $version: run \`git fetch --unshallow\`, or set KEYSTONE_PREVIOUS_BIN_DIR"
    mkdir -p "$checkout"
    # The files get the commit's time, so a second run rebuilds nothing.
    git archive "$commit" | tar -x -C "$checkout"
    CARGO_PROFILE_RELEASE_LTO=off CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16 scripts/build.sh cargo build --locked --release --bins \
        --manifest-path "$checkout/Cargo.toml" --target-dir "$checkout/target" -p control -p edge -p keystone -p devnode
    previous=$checkout/target/release
fi
"$previous/control-api" --version | grep -qwF "$version" || die "$previous does not have the programs of $version"

status=0
"$programs/keystone-trials" chaos --upgrade-from "$previous" --only upgrade,rollback "$@" || status=$?
if python3 -B tests/compat/check.py rollback "$programs" "$previous"; then
    echo "# pass 1"
else
    echo "# fail 1"
    status=1
fi
exit $status
