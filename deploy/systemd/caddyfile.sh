#!/bin/sh
# Prints the Caddyfile of a VM: that of a cluster on one machine, without the address of its media nodes, and with examples in place of variables.
set -eu
caddyfile=$(sed -e '1,/^{$/{/^#/d}' -e '/^# The one address of the media nodes/,$d' -e '/{$BIND}/,+1d' -e '/#https /d' \
    -e 's/{$SITE}/keystone.example.com/' -e 's/{$CONTROLS}/10.0.0.4:8081/' -e 's/{$EDGES}/127.0.0.1:8082/' \
    -e 's|{$WEB_ROOT}|/usr/share/keystone/web|' -e 's/{$ORIGIN}/https:/g' \
    -e 's/grace_period 3s/grace_period 10s/' -e 's/health_interval 500ms/health_interval 2s/' "$(dirname "$0")/../Caddyfile.local")
case $caddyfile in *'{$'*) echo "deploy/Caddyfile.local has a variable that is not known here" >&2 && exit 1 ;; esac
cat <<CADDYFILE
# /etc/caddy/Caddyfile of a VM (docs/hosting.md, option B). Set the domain, and every control-api and edge, separated by spaces.
# After a change: systemctl restart caddy. Without \`admin\`, it cannot reload.
$caddyfile
CADDYFILE
