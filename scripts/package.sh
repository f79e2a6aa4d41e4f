#!/bin/sh
# scripts/package.sh [DIR]: a Debian package and an archive of the same files, for this machine's processor, with checksums.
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

if [ "$profile" = release ]; then
    commit=$(git -c safe.directory="$PWD" rev-parse --short HEAD)
    KEYSTONE_VERSION="$version ($commit)" cargo build --locked --release -p control -p edge -p keystone -p devnode --bins
    npm --prefix web run --silent build
fi

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree"
doc=$tree/usr/share/doc/keystone-live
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
install -D -m 644 deploy/systemd/sysusers.conf "$tree/usr/lib/sysusers.d/keystone-live.conf"
install -D -m 644 -t "$doc" docs/*.md CHANGELOG.md web/openapi.json
install -D -m 644 -t "$doc/examples" deploy/systemd/*.env.example deploy/systemd/srs.service deploy/srs.conf.container deploy/nginx/hls-cache.conf \
    deploy/systemd/haproxy.cfg deploy/systemd/haproxy-https.cfg deploy/turnserver.conf deploy/systemd/keystone.service
install -D -m 644 -t "$doc/examples/prometheus" deploy/prometheus/rules.yml deploy/prometheus/prometheus.yml
install -D -m 644 -t "$doc/examples/grafana" deploy/grafana/*.json
install -D -m 644 -t "$doc/examples/private-stream" examples/private-stream/*
deploy/systemd/caddyfile.sh >"$doc/examples/Caddyfile"
deploy/systemd/caddyfile.sh hooks >"$doc/examples/Caddyfile.hooks"
chmod 644 "$doc"/examples/Caddyfile*
install -D -m 644 LICENSE "$doc/copyright"
mkdir -p "$tree/usr/share/keystone" "$tree/etc/keystone"
cp -R web/dist "$tree/usr/share/keystone/web"

mkdir -p "$out"
name=keystone-live_${version}_$arch
tar -C "$tree" --owner=0 --group=0 --sort=name -czf "$out/$name.tar.gz" etc usr

install -D -t "$tree/DEBIAN" scripts/debian/postinst scripts/debian/prerm scripts/debian/postrm
libc=$(objdump -T "$tree"/usr/bin/* | sed -n 's/.*GLIBC_\([0-9.]*\).*/\1/p' | sort -Vu | tail -n 1)
sed "/^#/d; s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@LIBC@/$libc/" scripts/debian/control >"$tree/DEBIAN/control"
[ "$profile" = release ] && compression=xz || compression=none
dpkg-deb --root-owner-group -Z"$compression" --build "$tree" "$out/$name.deb" >/dev/null

(cd "$out" && sha256sum "$name.tar.gz" "$name.deb" >"$name.sha256" && ls "$name".*)
