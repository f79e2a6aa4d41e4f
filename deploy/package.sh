#!/bin/sh
# deploy/package.sh [DIR]: a Debian package and an archive of the same files, for this machine's processor, with checksums.
# The programs run on this machine's release of Debian and on later ones. PROFILE=debug packs what `cargo build` made, for tests.
set -eu
cd "$(dirname "$0")/.."
# Where setup.sh puts a newer Node.
PATH="$PWD/.keystone/bin:$PATH"
out=${1:-.keystone/packages}
profile=${PROFILE:-release}
bin=${CARGO_TARGET_DIR:-target}/$profile
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
arch=$(dpkg --print-architecture)
commit=$(git -c safe.directory="$PWD" rev-parse --short HEAD)

if [ "$profile" = release ]; then
    KEYSTONE_VERSION="$version ($commit)" cargo build --locked --release -p control -p edge -p keystone -p devnode --bins
    npm --prefix web run --silent build
fi

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree"
doc=$tree/usr/share/doc/keystone
install -D -s -t "$tree/usr/bin" "$bin/control-api" "$bin/edge-gateway" "$bin/keystone"
install -s "$bin/devnode" "$tree/usr/bin/keystone-devnode"
"$bin/keystone" manual "$tree/manual"
install -D -m 644 -t "$tree/usr/share/man/man1" "$tree"/manual/*.1
gzip -9n "$tree"/usr/share/man/man1/*
install -D -m 644 "$tree/manual/keystone.bash" "$tree/usr/share/bash-completion/completions/keystone"
install -D -m 644 -t "$tree/usr/share/zsh/vendor-completions" "$tree/manual/_keystone"
install -D -m 644 -t "$tree/usr/share/fish/vendor_completions.d" "$tree/manual/keystone.fish"
rm -r "$tree/manual"
install -D -m 644 -t "$tree/usr/lib/systemd/system" deploy/systemd/keystone-*.service
install -D -m 644 deploy/systemd/sysusers.conf "$tree/usr/lib/sysusers.d/keystone.conf"
install -D -m 644 -t "$doc" docs/*.md CHANGELOG.md web/openapi.json
install -D -m 644 -t "$doc/runbooks" docs/runbooks/*.md
install -D -m 644 -t "$doc/examples" deploy/systemd/*.env.example deploy/systemd/srs.service deploy/srs.conf.container deploy/nginx/hls-cache.conf
deploy/systemd/caddyfile.sh >"$doc/examples/Caddyfile"
chmod 644 "$doc/examples/Caddyfile"
install -D -m 644 LICENSE "$doc/copyright"
mkdir -p "$tree/usr/share/keystone" "$tree/etc/keystone"
cp -R web/dist "$tree/usr/share/keystone/web"

mkdir -p "$out"
name=keystone_${version}_$arch
tar -C "$tree" --owner=0 --group=0 --sort=name -czf "$out/$name.tar.gz" etc usr

mkdir "$tree/DEBIAN"
libc=$(objdump -T "$tree"/usr/bin/* | sed -n 's/.*GLIBC_\([0-9.]*\).*/\1/p' | sort -Vu | tail -n 1)
cat >"$tree/DEBIAN/control" <<CONTROL
Package: keystone
Version: $version
Architecture: $arch
Maintainer: The Keystone developers <noreply@invalid>
Depends: libc6 (>= $libc), libssl3, libsrt1.5-openssl | libsrt1.5-gnutls, ca-certificates, systemd
Recommends: ffmpeg, caddy
Suggests: postgresql, redis-server
Section: video
Priority: optional
Description: self-hosted live streaming cluster in front of SRS media nodes
 control-api, edge-gateway, the web UI and the keystone command-line tool.
 "keystone up" runs everything on one machine. For production, see
 /usr/share/doc/keystone/hosting.md.
 .
 Transcoding and thumbnails run the ffmpeg package as a separate program.
CONTROL
# An upgrade restarts what runs: control-api first, since it migrates the database, then the edge, which drains.
cat >"$tree/DEBIAN/postinst" <<'POSTINST'
#!/bin/sh
set -e
systemd-sysusers keystone.conf
chgrp keystone /etc/keystone
chmod 750 /etc/keystone
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
for service in keystone-control keystone-edge; do
    # Also one that failed: the version before may be the reason.
    if [ "$(systemctl is-active "$service")" != inactive ] && ! systemctl restart "$service"; then
        echo "$service of this version does not become ready (journalctl -u $service). To go back, install the package of version $2." >&2
        exit 1
    fi
done
POSTINST
cat >"$tree/DEBIAN/prerm" <<'PRERM'
#!/bin/sh
set -e
[ "$1" = remove ] && [ -d /run/systemd/system ] || exit 0
systemctl disable --quiet --now keystone-edge keystone-control
PRERM
cat >"$tree/DEBIAN/postrm" <<'POSTRM'
#!/bin/sh
[ ! -d /run/systemd/system ] || systemctl daemon-reload
POSTRM
chmod 755 "$tree/DEBIAN/postinst" "$tree/DEBIAN/prerm" "$tree/DEBIAN/postrm"
[ "$profile" = release ] && compression=xz || compression=none
dpkg-deb --root-owner-group -Z"$compression" --build "$tree" "$out/$name.deb" >/dev/null

(cd "$out" && sha256sum "$name.tar.gz" "$name.deb" >"$name.sha256" && ls "$name".*)
