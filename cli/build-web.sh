#!/bin/sh
# cli/build-web.sh DIR: builds the web UI into DIR (an absolute path, which is replaced) for cli/build.rs.
# It works on a copy, because a build script must not write to the source tree, and installs no system packages.
set -eu
out=$1
cd "$(dirname "$0")/.."
copy=$(mktemp -d "$out.XXXXXX")
trap 'rm -rf "$copy"' EXIT
tar -cf - --exclude node_modules --exclude dist web docs scripts/setup.sh scripts/requirements.txt | tar -xf - -C "$copy"
export PATH="$copy/.keystone/bin:$PATH" NODE_USE_SYSTEM_CA=1
"$copy/scripts/setup.sh" demo tools
npm --prefix "$copy/web" run --silent build
rm -rf "$out"
mv "$copy/web/dist" "$out"
