#!/bin/sh
# Writes the Kustomize base and components from the chart. Run it after changing the chart or a file that it links to.
#   deploy/helm/generate.sh [FOLDER]     the default is deploy/k8s
set -eu
deploy=$(cd "$(dirname "$0")/.." && pwd)
out=${1:-$deploy/k8s}
PATH="$deploy/../.keystone/kubernetes/bin:$PATH"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# render FOLDER [HELM ARGUMENT…]
render() {
    folder=$1
    shift
    helm template keystone "$deploy/helm/keystone" --set kustomize=true,host=keystone.example.com --output-dir "$work/$folder" "$@" \
        >"$work/log" 2>&1 || { cat "$work/log" >&2 && exit 1; }
}
header() { echo "# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay."; }
# copy FOLDER TARGET TEMPLATE…
copy() {
    from=$work/$1/keystone/templates to=$out/$2
    shift 2
    for template in "$@"; do
        { header && sed -e '1d' -e '/^# Source: /d' -e '/^ *$/d' "$from/$template.yaml"; } >"$to/$template.yaml"
    done
}

render base
render components --set monitoring.enabled=true,edge.spool.enabled=true
copy base base control-api edge-gateway ingress migrate network-policies srs web
copy components components/monitoring prometheus-rule service-monitors
copy components components/recording-spool volume-claim
{ header && sed -n 's/^  \([A-Z0-9_]*\): "\(.*\)"$/\1=\2/p' "$work/base/keystone/templates/config-maps.yaml"; } >"$out/base/settings.env"
cp "$deploy/helm/keystone/files/Caddyfile" "$deploy/helm/keystone/files/srs.conf" "$out/base"
