"""Runs a command against the Docker engine of an emulated Debian machine.

    python -m deploy.containers.guest PROGRAMS WEB COMMAND...

The guest's only link leads to a new network namespace, in which the command runs. There, `docker` uses the guest's engine, localhost has
its published ports, and `guest SCRIPT` runs a script on it. The command starts in a copy of the repository.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from deploy.hosting.machine import run
from harness.environment import ROOT

from . import filesystems, images
from .commands import SLOWDOWN, SLOWED, WORK_VARIABLE, background, copy_checkout, eventually, shell

GUEST_ADDRESS = "10.0.0.5"
HOST_ADDRESS = "10.0.0.1"
APT_PORT = 3142


def install_clients(work: Path, system: Path) -> None:
    libraries = system / "usr/lib/x86_64-linux-gnu"
    loader = f"'{libraries}/ld-linux-x86-64.so.2' --library-path '{libraries}' '{system}'"
    ssh = f"-i {work}/key -o UserKnownHostsFile={work}/known_hosts -o StrictHostKeyChecking=accept-new -o LogLevel=error -o BatchMode=yes"
    for name, command in {
        "bin/qemu": f"{loader}/usr/bin/qemu-system-x86_64 -L '{system}/usr/share/qemu' -L '{system}/usr/share/seabios'",
        "bin/docker": f"{loader}/usr/bin/docker",
        "bin/guest": f"ssh -F none {ssh} root@{GUEST_ADDRESS}",
        ".docker/cli-plugins/docker-compose": f"{loader}/usr/libexec/docker/cli-plugins/docker-compose",
        ".docker/cli-plugins/docker-buildx": f"{loader}/usr/libexec/docker/cli-plugins/docker-buildx",
    }.items():
        images.write(work / name, f'#!/bin/sh\nexec {command} "$@"\n')
        (work / name).chmod(0o755)


def write_disk(work: Path, system: Path, srs: str) -> None:
    extra = work / "extra"
    root = work / "root"
    run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", work / "key")
    run("install", "-D", "-m", "600", work / "key.pub", extra / "root/.ssh/authorized_keys")
    run("install", Path(__file__).with_name("init.sh"), extra)
    run("install", "-D", "-t", extra / "usr/local/bin", *(ROOT / ".keystone/kubernetes/bin" / name for name in ["kubelet", "kube-proxy"]))
    # Compose's bind mounts need the same paths on both sides.
    shutil.copytree(work / "checkout/deploy", f"{extra}{work}/checkout/deploy", symlinks=True)
    images.write_base_images(extra / "stand-ins.tar", work / "images", srs, f"http://{HOST_ADDRESS}:{APT_PORT}")
    run("mount", "--mkdir", "-t", "overlay", "-o", f"lowerdir={extra}:{system}", "overlay", root)
    run("mke2fs", "-t", "ext4", "-O", "^has_journal,^metadata_csum", "-d", root, work / "disk", "16G")
    run("umount", root)
    shutil.rmtree(extra)


def create_network() -> None:
    shell(f"""ip link set lo up
        ip tuntap add guest mode tap
        ip address add {HOST_ADDRESS}/24 dev guest
        ip link set guest up
        # As on a Docker host, the containers' own addresses are reachable.
        ip route add 172.16.0.0/12 via {GUEST_ADDRESS}
        echo 1 >/proc/sys/net/ipv4/conf/guest/route_localnet""")
    forward = f"ip daddr 127.0.0.1 meta l4proto {{ tcp, udp }} th dport {{ 80, 1935, 8000, 8083, 10080 }} dnat to {GUEST_ADDRESS}"
    rules = f"""table ip guest {{
        chain output {{ type nat hook output priority -100; {forward}; }}
        chain postrouting {{ type nat hook postrouting priority 100; oifname guest ip saddr 127.0.0.1 masquerade; }}
    }}\n"""
    shell("nft -f -", rules)


def describe(programs: Path, web: Path, srs: str) -> str:
    docker, compose = shell("docker version --format '{{.Server.Version}}'; docker compose version --short").split()
    return f"""The tests use an emulated Debian 13 guest without a route out. It differs from a real installation:
  - Docker is {docker} with crun and ip6tables, and Compose is {compose}. The manual asks for Docker 27.
  - These images are stand-ins: {", ".join([images.BASE, *images.SERVERS])}.
    They are Debian 12 with its PostgreSQL 15, Redis and nginx, conda-forge's Caddy, and {srs}.
  - The guest builds Dockerfile.all and the last stages of Dockerfile.app and web/Dockerfile. The ffmpeg stage ran in a chroot.
    The Rust and Node stages do not run: the programs are from {programs}, and the web UI is from {web}.
  - All clients run outside the guest, and localhost is forwarded to it.
  - The clocks of the guest and of the media clients run {SLOWDOWN} times slower than real time."""


def run_with_guest(work: Path, srs: str) -> int:
    programs = Path(sys.argv[1])
    web = Path(sys.argv[2])
    system = filesystems.system()
    install_clients(work, system)
    copy_checkout(work / "checkout")
    write_disk(work, system, srs)
    images.replace_build_stages(work / "checkout", programs, web)
    create_network()
    # The kernel has NVMe and ext4 built in, so it needs no initrd. Emulated AVX is slower than none.
    kernel = f"root=/dev/nvme0n1 rw rootwait init=/init.sh console=ttyS0 quiet panic=-1 ADDRESS={GUEST_ADDRESS}"
    tuning = "mitigations=off norandmaps init_on_alloc=0 tsc=reliable no_timer_check audit=0 apparmor=0 nvme_core.io_timeout=3600"
    qemu = f"""{SLOWED} qemu -accel tcg,thread=multi,tb-size=2048 -cpu Westmere,+rdrand -smp 2 -m 6G -nodefaults -no-reboot -display none -serial stdio \\
        -kernel '{system}/vmlinuz' -append '{kernel} {tuning}' \\
        -drive id=disk,if=none,format=raw,cache=unsafe,file={work}/disk -device nvme,drive=disk,serial=disk \\
        -netdev tap,id=link,ifname=guest,script=no,downscript=no -device virtio-net-pci,netdev=link,romfile="""
    with background("guest", qemu), background("apt", f"python -m http.server --bind {HOST_ADDRESS} --directory '{filesystems.packages()}' {APT_PORT}"):
        print(eventually(lambda: describe(programs, web, srs)), flush=True)
        shell("guest docker load --input /stand-ins.tar")
        return subprocess.run(sys.argv[3:], cwd=work / "checkout").returncode


def main() -> int:
    os.umask(0o022)
    srs = shutil.which(os.environ.get("SRS_BIN", "srs")) or sys.exit("the guest needs SRS, on the PATH or in SRS_BIN")
    if WORK_VARIABLE in os.environ:
        return run_with_guest(Path(os.environ[WORK_VARIABLE]), srs)
    # These need the network.
    for prepare in [filesystems.system, filesystems.servers, filesystems.packages, filesystems.ffmpeg]:
        prepare()
    with tempfile.TemporaryDirectory(prefix="keystone-guest-", dir="/var/tmp") as work:
        tools = [f"{work}/bin", *(f"{ROOT}/.keystone/{name}/bin" for name in ["venv", "kubernetes", "guest-tools"]), os.environ["PATH"]]
        # None of the user's engines, clusters or proxies is inherited. Git needs SUDO_UID to trust the repository.
        environment = {name: os.environ[name] for name in ["PYTHONPATH", "SUDO_UID"] if name in os.environ}
        environment |= {WORK_VARIABLE: work, "HOME": work, "PATH": ":".join(tools), "SRS_BIN": srs, "DOCKER_HOST": f"tcp://{GUEST_ADDRESS}:2375"}
        return subprocess.run(["unshare", "--net", "--pid", "--mount-proc", "--kill-child", *sys.orig_argv], env=environment).returncode


if __name__ == "__main__":
    sys.exit(main())
