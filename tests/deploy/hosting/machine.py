"""An empty Debian 12 server with systemd, in a container whose only link leads to the test."""

import contextlib
import functools
import os
import pty
import re
import select
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import processes

COMMAND_TIMEOUT_SECONDS = 600
READY_TIMEOUT_SECONDS = 90
MIRROR = "http://deb.debian.org"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
PUBLIC_ADDRESS = "203.0.113.7"
PRIVATE_ADDRESS = "10.0.0.5"
CLIENT_ADDRESS = "203.0.113.1"
BRIDGE = "internet"

run = functools.partial(processes.run, timeout=COMMAND_TIMEOUT_SECONDS)
eventually = functools.partial(processes.eventually, timeout=READY_TIMEOUT_SECONDS)


def prepare_image(image: Path, packages: list[str]) -> None:
    """Installs a minimal Debian into `image`, with a local repository from which apt can install `packages` without a network."""
    stamp = image / "srv/packages.txt"
    wanted = " ".join(sorted(packages))
    if stamp.exists() and stamp.read_text() == wanted:
        return
    shutil.rmtree(image, ignore_errors=True)
    run("debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,ca-certificates,apt-utils,sudo", "bookworm", image, f"{MIRROR}/debian")
    sources = image / "etc/apt/sources.list"
    sources.write_text(f"deb {MIRROR}/debian bookworm main\ndeb {MIRROR}/debian-security bookworm-security main\n")
    shutil.copy("/etc/hosts", image / "etc/hosts")
    download = f"""mkdir -p /srv/packages/partial && cd /srv/packages && apt-get update
        apt-get install --yes --download-only -o Dir::Cache::Archives=/srv/packages {wanted}
        apt-ftparchive packages . >Packages"""
    run("chroot", image, "sh", "-ec", download)
    sources.write_text("deb [trusted=yes] file:/srv/packages ./\n")
    (image / "etc/apt/apt.conf.d/unattended").write_text('APT::Get::Assume-Yes "true";\nDpkg::Options { "--force-unsafe-io"; };\n')
    stamp.write_text(wanted)


class Machine:
    """Needs a bridge named BRIDGE, and a cgroup namespace with its own /sys/fs/cgroup."""

    def __init__(self, root: Path, init: str) -> None:
        self.root = root
        self.init = init

    @classmethod
    @contextlib.contextmanager
    def boot(cls, image: Path, work: Path) -> Iterator["Machine"]:
        root, upper, scratch = folders = [work / name for name in ["root", "upper", "scratch"]]
        for folder in folders:
            folder.mkdir(parents=True)
        run("mount", "-t", "overlay", "-o", f"lowerdir={image},upperdir={upper},workdir={scratch}", "overlay", root)
        shutil.copy("/etc/hosts", root / "etc/hosts")
        with (root / "etc/hosts").open("a") as hosts:
            hosts.write(f"127.0.1.1 {work.name}\n")
        options = "--boot --register=no --keep-unit --resolv-conf=off --link-journal=no --console=read-only".split()
        command = ["systemd-nspawn", *options, f"--machine={work.name}", f"--network-bridge={BRIDGE}", f"--directory={root}"]
        with (work / "console.log").open("w") as log:
            nspawn = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | {"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"})

        def started() -> Machine:
            if nspawn.poll() is not None:
                raise RuntimeError((work / "console.log").read_text())
            children = Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children").read_text().split()
            assert len(children) == 1
            machine = cls(root, children[0])
            machine.shell("test -S /run/systemd/private && systemctl is-active multi-user.target")
            return machine

        try:
            machine = eventually(started)
            links = f"addr add {PUBLIC_ADDRESS}/24 dev host0\naddr add {PRIVATE_ADDRESS}/24 dev host0\nlink set host0 up\nroute add default via {CLIENT_ADDRESS}"
            run("nsenter", "--target", machine.init, "--net", "ip", "-batch", "-", stdin=links)
            yield machine
        finally:
            nspawn.terminate()
            nspawn.wait(COMMAND_TIMEOUT_SECONDS)
            run("umount", root)

    def path(self, path: str) -> Path:
        return self.root / path.lstrip("/")

    def shell(self, script: str, answers: Sequence[tuple[str, str]] = (), until: str | None = None, user: str = "root") -> str:
        """Runs `script` in a terminal, and returns what it shows.

        `answers` are pairs of a prompt and what is typed there. When the pattern `until` appears, Ctrl-C is typed.
        """
        login = ["env", "--default-signal", "-i", f"PATH={PATH}", "DEBIAN_FRONTEND=noninteractive", "PAGER=cat", "TERM=dumb", "runuser", "-u", user, "--"]
        pid, terminal = pty.fork()
        if pid == 0:
            # nsenter must outlive Ctrl-C, to reap its child.
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            os.execvp("nsenter", ["nsenter", "--target", self.init, "--all", *login, "bash", "-ec", f"cd\n{script}"])
        pending = [*answers, *([(until, "\x03")] if until else [])]
        shown = ""
        answered = 0
        deadline = time.monotonic() + COMMAND_TIMEOUT_SECONDS
        # Reading fails with EIO when the last process has closed the terminal.
        with contextlib.suppress(OSError), open(terminal, "r+b", buffering=0) as screen:
            while True:
                while pending and (found := re.compile(pending[0][0]).search(shown, answered)):
                    answered = found.end()
                    screen.write(pending.pop(0)[1].encode())
                if not select.select([screen], [], [], max(0, deadline - time.monotonic()))[0]:
                    os.kill(pid, signal.SIGKILL)
                    break
                shown += screen.read(65536).decode(errors="replace")
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        shown = re.sub(r"\x1b\[[0-9;]*[A-Za-z]|\r", "", shown)
        assert not pending and (status == 0 or until), f"{script}\nexit status {status}, unanswered {len(pending)}:\n{shown[-4000:]}"
        return shown
