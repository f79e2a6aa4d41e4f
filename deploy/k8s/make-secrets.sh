#!/bin/sh
# Prints the Secrets that the manifests refer to, with new random values: deploy/k8s/make-secrets.sh | kubectl create -f -
# Unlike `apply`, `create` keeps existing Secrets. A new JWT_SECRET would lose the keys that are sealed under it. With managed stores set
# DATABASE_URL and REDIS_URL before; else those of components/in-cluster-stores are meant. NODES is how many SRS pods get a secret (3),
# and NAMESPACE is where they go (keystone).
set -eu
nodes=${NODES:-3}
random() { od -An -N32 -tx1 /dev/urandom | tr -d ' \n'; }
postgres=$(random)
redis=$(random)
: "${DATABASE_URL:=postgres://keystone:$postgres@postgres:5432/keystone?sslmode=disable}"
secret() {
    printf -- '---\napiVersion: v1\nkind: Secret\nmetadata: { name: %s, namespace: %s }\ntype: Opaque\nstringData:\n' "$1" "${NAMESPACE:-keystone}"
}
entry() { printf "  %s: '%s'\n" "$1" "$(printf %s "$2" | sed "s/'/''/g")"; }

bootstrap='' i=0
secret keystone-nodes
while [ "$i" -lt "$nodes" ]; do
    own=$(random)
    entry "srs-$i" "$own"
    bootstrap="$bootstrap${bootstrap:+,}srs-$i:$own"
    i=$((i + 1))
done
secret keystone-control
entry DATABASE_URL "$DATABASE_URL"
[ -z "${DATABASE_URL_DIRECT:-}" ] || entry DATABASE_URL_DIRECT "$DATABASE_URL_DIRECT"
entry JWT_SECRET "$(random)"
entry NODES_BOOTSTRAP "$bootstrap"
secret keystone-redis
if [ -n "${REDIS_URL:-}" ]; then
    entry REDIS_URL "$REDIS_URL"
else
    entry REDIS_PASSWORD "$redis"
fi
# These defaults apply only to new installations, because upgrades do not run this script. The settings override them.
secret keystone-defaults
entry REGISTRATION closed
secret keystone-stores
entry POSTGRES_PASSWORD "$postgres"
