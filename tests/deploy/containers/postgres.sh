#!/bin/sh
# Stands in for the entrypoint of the official PostgreSQL image.
set -eu
[ "$1" = postgres ] || set -- postgres "$@"
if [ ! -f "$PGDATA/PG_VERSION" ]; then
    initdb --username "$POSTGRES_USER" --encoding UTF8 --no-sync
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
    postgres --single postgres <<EOF
alter role $POSTGRES_USER password '$POSTGRES_PASSWORD'
create database $POSTGRES_DB
EOF
fi
exec "$@"
