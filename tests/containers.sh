#!/bin/sh
# Runs Keystone in containers, as the manual describes (`make test-containers`, tests/README.md).
#   tests/containers.sh [-k NAME]
# With a Docker engine, it needs free ports 80, 443, 1935, 8000, 8083 and 10080.
# If PROGRAMS names a folder with optimised control-api, edge-gateway and keystone, it uses an emulated guest instead, which needs SRS,
# and root or sudo. WEB_DIST is then the built web UI (web/dist).
set -eu
cd "$(dirname "$0")/.."
python=$PWD/.keystone/venv/bin/python
export PYTHONPATH="$PWD/tests"
set -- "$python" -B -m unittest containers.test_deployments "$@"
[ -n "${PROGRAMS:-}" ] || exec "$@"

scripts/setup.sh guest
[ "$(id -u)" = 0 ] && sudo='' || sudo="sudo --preserve-env=SRS_BIN"
exec $sudo env PATH="$PATH:/usr/sbin" PYTHONPATH="$PYTHONPATH" "$python" -B -m containers.guest "$PROGRAMS" "${WEB_DIST:-web/dist}" "$@"
