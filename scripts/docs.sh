#!/bin/sh
# Builds the manual into web/dist/docs. A broken link, or a page that the menu lacks, is an error.
set -eu
cd "$(dirname "$0")/.."
PATH="$PWD/.keystone/bin:$PATH"
exec node web/manual/build.ts --strict "$@"
