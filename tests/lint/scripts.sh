#!/bin/sh
# Runs ruff and mypy on Python files, and Biome on scripts outside web/, except those listed in tests/lint/exempt.txt.
set -u
cd "$(dirname "$0")/../.." || exit 1
PATH="$PWD/.keystone/venv/bin:$PWD/.keystone/bin:$PWD/web/node_modules/.bin:$PATH"

# files PATHSPEC INTERPRETER: text files by name or by shebang.
files() {
    {
        git grep --untracked -lI '' -- "$1" ':!web'
        git grep --untracked -nIo "^#!.*$2" -- ':!web' | sed -n 's/:1:#!.*//p'
    } | sort -u | grep -vxFf tests/lint/exempt.txt
}

failed=0
files '*.py' python | xargs -r ruff check --quiet --no-cache --config tests/lint/ruff.toml || failed=1
# One run per file: scripts in different folders may share a module name.
files '*.py' python | grep -vE '/(tests/|test_[^/]*$|conftest\.py$)' | xargs -r -n 1 mypy --config-file tests/lint/mypy.ini || failed=1
for extension in js mjs cjs ts; do files "*.$extension" node; done | sort -u |
    xargs -r biome lint --error-on-warnings --config-path web/biome.json || failed=1
exit $failed
