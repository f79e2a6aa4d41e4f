#!/bin/sh
# Prints the Caddyfile of a VM: that of a cluster on one machine, with examples in place of variables.
#   caddyfile.sh          the public site, and the hook address of an SRS on the same VM
#   caddyfile.sh hooks    the hook address alone, for a VM that runs only SRS
set -eu
case ${1:-} in
hooks) site='/^(pool) {$/,/^# The one address of the media nodes/{/^# The one address/!d}' settings='every edge' ;;
*) site='' settings='the domain, and every control-api and edge' ;;
esac
caddyfile=$(sed -e '1,/^{$/{/^#/d}' -e "$site" -e '/{$BIND}/,+1d' -e '/#https /d' \
    -e 's/{$SITE}/keystone.example.com/' -e 's/{$CONTROLS}/10.0.0.4:8081/' \
    -e 's/{$\(EDGES\|HOOK_TAKERS\)}/10.0.0.5:8082 10.0.0.6:8082/' -e 's/{$HOOK_PORT}/8881/' \
    -e 's|{$WEB_ROOT}|/usr/share/keystone/web|' -e 's/{$ORIGIN}/https:/g' \
    -e 's/grace_period 3s/grace_period 10s/' "$(dirname "$0")/../Caddyfile.local")
case $caddyfile in *'{$'*) echo "deploy/Caddyfile.local has a variable that is not known here" >&2 && exit 1 ;; esac
cat <<CADDYFILE
# /etc/caddy/Caddyfile of a VM (docs/vms.md). Set $settings, separated by spaces.
# After a change: systemctl restart caddy. Without \`admin\`, it cannot reload.
$caddyfile
CADDYFILE
