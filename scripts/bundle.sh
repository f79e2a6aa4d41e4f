#!/bin/sh
# Packs the Compose files and the Helm chart of a release, with its published images as their defaults.
#   scripts/bundle.sh REGISTRY DIR     REGISTRY/app and REGISTRY/web are the images
set -eu
registry=${1:?which registry?} out=${2:?which folder?}
deploy=$(cd "$(dirname "$0")/../deploy" && pwd)
version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$deploy/../Cargo.toml")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
bundle=$work/keystone/deploy

mkdir -p "$bundle" "$out"
git -C "$deploy" ls-files -z .env.example 'docker-compose.*.yml' ':!docker-compose.dev.yml' Caddyfile.option-a srs.conf.container turnserver.conf \
    files prometheus grafana helm/keystone k8s | tar -C "$deploy" --null --files-from - --dereference --hard-dereference -c | tar -C "$bundle" -x
# There is no source to build from, so each `build:` goes, with its lines.
sed -Ei -e "s#keystone-(app|web):latest#$registry/\1:$version#" -e '/^ +build:$/,+2d' -e '/^ +additional_contexts:/d' \
    "$bundle"/docker-compose.*.yml "$bundle/.env.example"
sed -Ei "s#: keystone-(app|web)\$#: $registry/\1#" "$bundle/helm/keystone/values.yaml"
sed -Ei "s#registry.example.com/keystone#$registry#" "$bundle"/k8s/overlays/*/kustomization.yaml
tar -C "$work" --owner=0 --group=0 --sort=name -czf "$out/keystone-deploy_$version.tar.gz" keystone
