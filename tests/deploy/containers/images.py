"""Stand-ins for what needs a registry or a compiler: the base images, and the Dockerfiles' build stages."""

import hashlib
import json
import os
import shutil
import struct
from pathlib import Path

from deploy.hosting.machine import PATH, run
from harness.environment import ROOT

from . import filesystems

BASE = "debian:bookworm-slim"
# Users, folders and commands follow the official images.
SERVERS: dict[str, dict[str, object]] = {
    "postgres:16-alpine": {"Entrypoint": ["postgres.sh"], "Env": [f"PATH={PATH}", "PGDATA=/var/lib/postgresql/data"], "StopSignal": "SIGINT"},
    "redis:7-alpine": {"WorkingDir": "/data"},
    "caddy:2-alpine": {"Cmd": "caddy run --config /etc/caddy/Caddyfile --adapter caddyfile".split(), "WorkingDir": "/srv"},
    "ossrs/srs:v7.0-r0": {"WorkingDir": "/usr/local/srs"},
    "nginxinc/nginx-unprivileged:1.29-alpine": {"Cmd": ["nginx", "-g", "daemon off;"], "User": "101", "StopSignal": "SIGQUIT"},
    "pause:stand-in": {"Entrypoint": ["sleep", "infinity"], "User": "65535"},
}
NGINX_CONF = """pid /tmp/nginx.pid;
error_log stderr;
events {}
http {
    client_body_temp_path /tmp/body; proxy_temp_path /tmp/proxy; fastcgi_temp_path /tmp/fastcgi; uwsgi_temp_path /tmp/uwsgi; scgi_temp_path /tmp/scgi;
    access_log off;
    include mime.types;
    include conf.d/*.conf;
}
"""
# `setcap cap_net_bind_service=+ep`, which the official Caddy has.
NET_BIND_SERVICE = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def pack(root: Path, archive: Path) -> str:
    """Adds a layer, and returns its digest. It is not compressed, which spares the guest's CPU."""
    layer = archive / "layer"
    run("tar", "--numeric-owner", "--xattrs", "--exclude=./dev/*", "-C", root, "-cf", layer, ".")
    with layer.open("rb") as file:
        return layer.rename(archive / hashlib.file_digest(file, "sha256").hexdigest()).name


def write_base_images(target: Path, scratch: Path, srs: str, apt_url: str) -> None:
    """Writes an archive for `docker load`."""
    archive = scratch / "archive"
    apt = scratch / "apt"
    extra = scratch / "extra"
    archive.mkdir(parents=True)
    write(apt / "etc/apt/sources.list.d/debian.sources", f"Types: deb\nURIs: {apt_url}\nSuites: ./\nTrusted: yes\n")
    write(apt / "etc/apt/apt.conf.d/clean", 'APT::Keep-Downloaded-Packages "false";\n')
    write(extra / "etc/nginx/nginx.conf", NGINX_CONF)
    run("install", "-D", "-t", extra / "usr/local/bin", Path(__file__).with_name("postgres.sh"))
    run("install", "-D", "--strip", srs, extra / "usr/local/srs/objs/srs")
    run("install", "-D", ROOT / ".keystone/guest-tools/bin/caddy", extra / "usr/bin/caddy")
    os.setxattr(extra / "usr/bin/caddy", "security.capability", NET_BIND_SERVICE)
    base, servers = ([pack(root, archive) for root in roots] for roots in [(filesystems.slim(), apt), (filesystems.servers(), extra)])
    manifest = []
    for index, name in enumerate([BASE, *SERVERS]):
        layers = base if name == BASE else servers
        rootfs = {"type": "layers", "diff_ids": [f"sha256:{layer}" for layer in layers]}
        config = {"Env": [f"PATH={PATH}"], **SERVERS.get(name, {})}
        history = [{"created": "1970-01-01T00:00:00Z", "created_by": "stand-in"}] * len(layers)
        write(archive / f"{index}.json", json.dumps({"architecture": "amd64", "os": "linux", "config": config, "rootfs": rootfs, "history": history}))
        manifest.append({"Config": f"{index}.json", "RepoTags": [name], "Layers": layers})
    write(archive / "manifest.json", json.dumps(manifest))
    run("tar", "-C", archive, "-cf", target, *os.listdir(archive))
    shutil.rmtree(scratch)


def replace_build_stages(checkout: Path, programs: Path, web: Path) -> None:
    """Makes the Dockerfiles of a copy of the repository take what was built outside. Their last stages stay as they are."""
    # .dockerignore admits deploy/.
    run("install", "-D", "--strip", "-t", checkout / "deploy/programs", *(programs / name for name in ["control-api", "edge-gateway", "keystone"]))
    shutil.copytree(filesystems.ffmpeg(), checkout / "deploy/ffmpeg")
    shutil.copytree(web, checkout / "web/built")
    for dockerfile, stages in {
        "Dockerfile.app": "FROM scratch AS build\nCOPY deploy/programs /out\nFROM scratch AS ffmpeg\nCOPY deploy/ffmpeg /out\n",
        "web/Dockerfile": "FROM scratch AS build\nCOPY built /web/dist\n",
    }.items():
        write(checkout / dockerfile, stages + filesystems.stages(dockerfile)[-1])
