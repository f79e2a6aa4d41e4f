"""One server, on which tests do an operator's jobs with the commands of docs/server.md.

Each test runs as root in its own namespaces, where the only network is loopback, disks are tmpfs, and the service is the user `nobody`.
The server is public if SRS is installed.
"""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness import environment
from harness.cluster import PASSWORD, Cluster, assert_no_panic, frames, request
from harness.isolation import Command, as_root
from harness.manual import blocks, section
from processes import WAIT_TIMEOUT, run, until

# Only a test inside its namespaces has this folder.
WORK = Path(os.environ.get("KEYSTONE_TEST_WORK", "/nonexistent"))
ADMIN = "admin@keystone.local"
AS_SERVICE = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
BIND_PORT_80 = ["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"]
SRS = shutil.which(environment.SRS) if environment.has_srs() else None


@contextlib.contextmanager
def namespaces() -> Iterator[Command]:
    # The shell is the namespace's init, which reaps the children of a killed server.
    isolate = [*"setpriv --pdeathsig KILL unshare --net --mount --ipc --pid --kill-child --mount-proc bash -c".split(), '"$@"; exit', "init"]
    with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
        yield [*as_root(), *isolate, "env", f"KEYSTONE_TEST_WORK={work}"]


def prepare_machine(built: Path) -> None:
    assert WORK.exists(), "mark the test as isolated by `namespaces`"
    run("ip", "link", "set", "lo", "up")
    mount(WORK, 2048)
    # The checkout may be in a folder that `nobody` cannot enter.
    programs: dict[str, Path | str | None] = {name: built / name for name in ["keystone", "control-api", "edge-gateway", "keystone-dev"]}
    programs |= {name: shutil.which(name) for name in ["caddy", "rclone"]} | {"srs": SRS}
    (WORK / "bin").mkdir()
    for name, source in programs.items():
        if source:
            (WORK / "bin" / name).touch()
            run("mount", "--bind", source, WORK / "bin" / name)
    os.environ.clear()
    os.environ.update(PATH=f"{WORK}/bin:/usr/local/bin:/usr/bin:/usr/sbin", KEYSTONE_MEDIA="srs" if SRS else "builtin")
    os.chdir(WORK)


def mount(folder: Path, megabytes: int) -> Path:
    folder.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", f"size={megabytes}m,mode=755", "tmpfs", folder)
    shutil.chown(folder, "nobody", "nogroup")
    return folder


def listens(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def service_processes() -> set[str]:
    """A process holds its sockets until its last thread has exited, even if the first is already a zombie."""
    threads = subprocess.run(["ps", "-L", "-u", "nobody", "-o", "pid=,state="], capture_output=True, text=True).stdout
    return {pid for pid, state in map(str.split, threads.splitlines()) if state != "Z"}


class Server(Cluster):
    """An empty server. Like /var/lib, the parent of its data directory belongs to root."""

    def __init__(self, public: bool = bool(SRS), **settings: object) -> None:
        super().__init__(WORK / "bin", Path(tempfile.mkdtemp(dir=WORK)))
        self.public = public
        self.store = self.data / "recordings"
        origin = "http://127.0.0.1" if public else "http://127.0.0.1:8880"
        self.settings = {"EDGE_BASE_URL": origin, "RTMP_BASE_URL": "rtmp://127.0.0.1", "SRT_BASE_URL": "srt://127.0.0.1:10080"}
        self.configure(**settings)

    def configure(self, **settings: object) -> None:
        settings |= {"RECONNECT_WINDOW_SECONDS": 1, "PUBLIC_IP": "127.0.0.1", "SRS_LOG_LEVEL": "error"}
        (self.home / "keystone.env").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def create_data_directory(self) -> None:
        run("install", "-d", "-m", "700", "-o", "nobody", "-g", "nogroup", self.data)

    def mount_disk(self, folder: Path) -> None:
        self.create_data_directory()
        (mount(folder, 64) / "lost+found").mkdir(mode=0o700)

    @contextlib.contextmanager
    def up(self, *flags: str) -> Iterator[Callable[[], str]]:  # type: ignore[override]
        """Yields what the start has printed. In the end, the server is killed."""
        self.create_data_directory()
        others = service_processes()
        command = "keystone up --control 1 --edge 1 --nodes 1 --data data --env-file keystone.env" + " --public" * self.public
        with self.logging() as log:
            child = subprocess.Popen([*AS_SERVICE, *BIND_PORT_80, *command.split(), *flags], cwd=self.home, stdout=log, stderr=log)
            try:
                until("it is up", lambda: child.poll() is not None or re.search(r'Keystone is up|Ctrl-C stops|"web":.*\n', self.log.read_text()))
                assert child.poll() is None, "the server did not start"
                yield self.log.read_text
            finally:
                child.kill()
                child.wait()
                until("its processes have ended", lambda: service_processes() <= others)

    def shell(self, script: str, succeeds: bool = True) -> str:
        """Runs commands of the manual as root, and returns both outputs. `up` stands in for systemd."""
        script = script.replace("/var/lib/keystone", str(self.data)).replace("/etc/keystone", str(self.home))
        script = re.sub(r"(-[uo]) keystone", r"\1 nobody", script).replace("-g keystone", "-g nogroup")
        script = re.sub(r"(?m)^systemctl .*", "", script)
        command = ["bash", "-eo", "pipefail", "-c", script]
        done = subprocess.run(command, cwd=self.home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=WAIT_TIMEOUT)
        assert_no_panic(done.stdout + done.stderr, script)
        assert (done.returncode == 0) == succeeds, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def as_service(self, arguments: str, succeeds: bool = True) -> str:
        return self.shell(f"runuser -u nobody -- keystone {arguments} --data data", succeeds)

    def text(self, *arguments: str | Path) -> str:
        return run(*AS_SERVICE, "keystone", *arguments, "--data", self.data)

    def json(self, *arguments: str | Path) -> Any:
        return json.loads(self.text(*arguments, "--json"))

    def back_up(self, options: str = "", succeeds: bool = True) -> str:
        [script] = blocks(section("server.md", "Back up"))
        return self.shell(re.sub(r"( --recordings)? >backup", f" {options} >backup", script), succeeds)

    def restore(self, source: "Server") -> str:
        if source is not self:
            shutil.copy(source.home / "backup.zip", self.home)
        [script] = blocks(section("server.md", "Restore"))
        return self.shell(script)

    def sign_in(self, password: str, email: str = ADMIN) -> str:
        return self.api("POST", "/auth/login", body={"email": email, "password": password})["access_token"]

    def change_password(self) -> None:
        initial = json.loads((self.data / "admin.json").read_text())["password"]
        self.api("POST", "/auth/password", self.sign_in(initial), {"current_password": initial, "password": PASSWORD})

    def recording(self, stream: str) -> dict[str, Any]:
        return until("it is recorded", lambda: self.api("GET", f"/streams/{stream}/recordings")["items"])[0]

    def wait_for_segments(self, stream: str) -> None:
        def count() -> int:
            return request("GET", self.recording(stream)["hls"])[1].count(b"#EXTINF")

        wanted = count() + 2
        until("the recording grows", lambda: count() >= wanted)

    @contextlib.contextmanager
    def live(self) -> Iterator[str]:
        created = self.json("streams", "create", "Test", "--visibility", "public", "--record")
        with self.publish(created["stream_key"]):
            self.wait_for_segments(created["stream"]["id"])
            yield created["stream"]["id"]

    def record(self) -> tuple[str, list[str]]:
        """Returns the stream and the frames of a new, complete recording."""
        with self.live() as stream:
            self.text("recordings", "stop", stream)
            until("it is complete", lambda: self.recording(stream)["state"] == "ready")
        return stream, self.play(stream)

    def play(self, stream: str) -> list[str]:
        decoded = frames(self.recording(stream)["mp4"])
        assert len(decoded) >= 10, decoded
        return decoded

    def status(self) -> str:
        """The text of `keystone status`, whose exit code must agree with its first word."""
        command = [*AS_SERVICE, "keystone", "status", "--data", str(self.data)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_TIMEOUT)
        assert done.returncode == (0 if done.stdout.startswith("OK") else 1), f"{done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    def wait_for_status(self, pattern: str) -> None:
        until(f"the status matches {pattern}", lambda: re.match(pattern, self.status(), re.DOTALL))


