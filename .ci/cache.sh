#!/bin/sh
# Keeps compiled third-party crates between CI runs on one machine. Keystone's own crates are always compiled from the checkout.
#   .ci/cache.sh restore|save
set -eu
cd "$(dirname "$0")/.."
cache=${XDG_CACHE_HOME:-$HOME/.cache}/keystone/ci-target
built=${CARGO_TARGET_DIR:-target}

case ${1:?restore or save?} in
restore)
    if [ -d "$cache" ] && [ ! -e "$built" ]; then
        echo "cache: using the compiled dependencies in $cache"
        cp -a "$cache" "$built"
    fi
    ;;
save)
    rm -rf "$cache.new"
    mkdir -p "$cache.new/debug"
    cp -a "$built/debug/.fingerprint" "$built/debug/build" "$built/debug/deps" "$cache.new/debug"
    cp -a "$built/CACHEDIR.TAG" "$cache.new"
    cargo clean --locked --quiet --target-dir "$cache.new" --workspace
    # Its generated code names the folder that it was built in.
    cargo clean --locked --quiet --target-dir "$cache.new" --package utoipa-swagger-ui
    rm -rf "$cache"
    mv "$cache.new" "$cache"
    ;;
*)
    echo "cache.sh: restore or save?" >&2
    exit 64
    ;;
esac
