#!/bin/sh
# tests/trials/setup.sh TRIAL: installs what a command of keystone-trials needs beyond `make setup`.
set -eu
cd "$(dirname "$0")/../.."
case $1 in
matrix) tests/clients/setup matrix && scripts/setup.sh mediamtx ;;
players) tests/clients/setup players ;;
hosts | scenarios) tests/clients/setup node && scripts/setup.sh hosts ;;
esac
