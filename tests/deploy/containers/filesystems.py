"""Debian root filesystems for the guest and the stand-in images. They are made outside the guest, which is much faster, and cached."""

import re
import shutil
import subprocess
from pathlib import Path

from deploy.hosting.machine import MIRROR, PATH, run
from harness.environment import ROOT

CACHE = ROOT / ".keystone/guest"
INSTALL = "apt-get update && apt-get install --yes --no-install-recommends"
CLEAN = "rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /usr/share/doc/* /usr/share/locale/* /usr/share/man/*/*"


def filesystem(name: str, base: str | Path, script: str) -> Path:
    """Runs `script` in a new installation of the release `base`, or in a copy of another filesystem."""
    root = CACHE / name
    stamp = CACHE / f"{name}.recipe"
    log = CACHE / f"{name}.log"
    recipe = (base.with_suffix(".recipe").read_text() if isinstance(base, Path) else base) + script
    if stamp.exists() and stamp.read_text() == recipe:
        return root
    print(f"preparing {root}", flush=True)
    CACHE.mkdir(mode=0o700, exist_ok=True)
    run("rm", "-rf", "--one-file-system", root, stamp)
    with log.open("w") as output:

        def step(*command: str | Path) -> None:
            # The namespaces end with the command, so no mount or process outlives it.
            isolated: list[str | Path] = ["unshare", "--mount", "--pid", "--kill-child", *command]
            assert subprocess.run(isolated, stdout=output, stderr=output).returncode == 0, log.read_text()[-3000:]

        if isinstance(base, Path):
            step("cp", "-a", base, root)
        else:
            step("--mount-proc", "debootstrap", "--variant=minbase", base, root, f"{MIRROR}/debian")
            (root / "etc/dpkg/dpkg.cfg.d/unsafe-io").write_text("force-unsafe-io\n")
            (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
            (root / "usr/sbin/policy-rc.d").chmod(0o755)
        for file in ["hosts", "resolv.conf"]:
            shutil.copy(f"/etc/{file}", root / "etc")
        step(f"--root={root}", "--mount-proc", "env", "-i", f"PATH={PATH}", "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", f"{script}\n{CLEAN}")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    (root / "etc/resolv.conf").write_text("")
    stamp.write_text(recipe)
    return root


def stages(dockerfile: str) -> list[str]:
    return re.split(r"^(?=FROM )", (ROOT / dockerfile).read_text(), flags=re.MULTILINE)[1:]


def system() -> Path:
    """The guest. It also provides QEMU and Docker's clients, which run outside."""
    docker = "docker.io docker-cli docker-compose docker-buildx crun"
    node = "containernetworking-plugins iproute2 nftables procps openssh-server"
    return filesystem("system", "trixie", f"{INSTALL} linux-image-cloud-amd64 tiny-initramfs qemu-system-x86 {docker} {node}")


def slim() -> Path:
    sources = f"Types: deb\nURIs: {MIRROR}/debian\nSuites: bookworm\nComponents: main"
    return filesystem("slim", "bookworm", f"rm /etc/apt/sources.list\necho '{sources}' >/etc/apt/sources.list.d/debian.sources")


def servers() -> Path:
    """The contents of every third-party image, with the users and folders of the official ones."""
    script = f"""groupadd --gid 70 postgres && useradd --system --uid 70 --gid 70 postgres
        groupadd --gid 1000 redis && useradd --system --uid 999 --gid 1000 redis
        {INSTALL} postgresql redis-server nginx-light busybox
        ln -s /usr/lib/postgresql/15/bin/* /usr/local/bin
        ln -s /bin/busybox /usr/local/bin/wget
        rm -r /var/lib/postgresql/15 /usr/lib/*/libLLVM* /usr/lib/*/libz3* /usr/share/perl /usr/lib/*/perl /usr/share/i18n
        install -d -o 70 -g 70 -m 1777 /var/lib/postgresql/data
        install -d -o 999 -g 1000 /data
        install -d /etc/caddy /usr/local/srs/conf /usr/local/srs/objs/nginx/html"""
    return filesystem("servers", slim(), script)


def packages() -> Path:
    """An apt repository with what the last stages of the Dockerfiles install."""
    text = stages("Dockerfile.app")[-1] + stages("Dockerfile.all")[-1]
    names = " ".join(re.findall(r"--no-install-recommends ([^\\&\n]+)", text))
    script = f"""mkdir -p /out/partial && cd /out
        {INSTALL} --download-only -o Dir::Cache::Archives=/out {names}
        {INSTALL} apt-utils
        apt-ftparchive packages . >Packages"""
    return filesystem("packages", slim(), script) / "out"


def ffmpeg() -> Path:
    """The result of the stage `ffmpeg` of Dockerfile.app."""
    [stage] = [stage for stage in stages("Dockerfile.app") if " AS ffmpeg\n" in stage]
    _, command = stage.split("\nRUN ")
    return filesystem("ffmpeg", slim(), f"({command})\nrm -r /ffmpeg*") / "out"
