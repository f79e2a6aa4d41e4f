#!/bin/sh
# Starts the caption worker. The first run installs its pinned packages into the user's cache.
set -eu
here=$(dirname "$0")
venv=${XDG_CACHE_HOME:-$HOME/.cache}/keystone-captions/venv
if ! cmp -s "$here/requirements.txt" "$venv/requirements.txt"; then
    echo "installing Python packages into $venv" >&2
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: --require-hashes -r "$here/requirements.txt"
    cp "$here/requirements.txt" "$venv"
fi
exec "$venv/bin/python" -B "$here/captions.py" "$@"
