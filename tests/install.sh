#!/bin/sh
# Tests each way to install Keystone, with debug builds: installs into a temporary prefix, runs `keystone up` there without SRS and with the
# source hidden, publishes by RTMP and watches in Chromium. Needs `make build web`, and root or sudo for the mount namespace.
#   tests/install.sh [deb] [archive] [cargo]    default: all three. `cargo` installs HEAD, not uncommitted changes.
#   tests/install.sh /usr                       tests an existing installation with this prefix
set -eu
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || set -- deb archive cargo
work=$(mktemp -d)
# Under root, the stores would otherwise get a folder in /var/lib.
chmod 755 "$work"
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
# PostgreSQL and Redis run as their own users under root.
chmod 755 "$work"
[ "$(id -u)" = 0 ] && sudo='' || sudo=sudo

# A PATH with the documented prerequisites and nothing else.
mkdir "$work/path"
for tool in caddy ffmpeg redis-server setpriv; do ln -s "$(command -v "$tool")" "$work/path/"; done

package() { [ -d "$work/packages" ] || PROFILE=debug scripts/package.sh "$work/packages" >/dev/null; }
for method; do
    root=$work/$method prefix=$work/$method/usr
    mkdir -p "$root/home" "$root/cwd"
    case $method in
    # Unpacked, because its maintainer scripts would restart this machine's own Keystone services.
    deb) package; dpkg-deb --extract "$work"/packages/*.deb "$root" ;;
    archive) package; tar -xzf "$work"/packages/*.tar.gz -C "$root" ;;
    cargo)
        built=${CARGO_TARGET_DIR:-target}/install
        # Cargo takes the crates that it built from another commit for fresh.
        [ ! -d "$built" ] || cargo clean --locked --quiet --workspace --target-dir "$built"
        cargo install --locked --git "file://$PWD" keystone --features standalone --debug --quiet --root "$prefix" --target-dir "$built"
        ;;
    /*) prefix=$method ;;
    *) echo "install.sh: unknown method $method" >&2; exit 64 ;;
    esac
    # shellcheck disable=SC2016 # expanded by the inner shell
    node tests/install.mjs "$root/home/.local/share/keystone" $sudo unshare --mount sh -ec '
        for source in "$1" "$2"; do [ ! -d "$source" ] || mount -t tmpfs hidden "$source"; done
        shift 2
        exec "$@"' sh "$PWD" "${CARGO_HOME:-$HOME/.cargo}/git" \
        setpriv --reuid "$(id -u)" --regid "$(id -g)" --clear-groups \
        env -i -C "$root/cwd" HOME="$root/home" PATH="$work/path" "$prefix/bin/keystone" up --port-base free --control 1 --edge 1 --nodes 1
    # Fails if anything was written to the working directory.
    rmdir "$root/cwd"
    echo "$method: video and audio play in Chromium"
    echo "# pass 1"
done
