"""The cluster that all sequences share, and the steps that affect them all."""

import asyncio
import itertools
import json
import os
import re
import shutil
import sys
import time
import uuid
from collections import Counter
from contextlib import ExitStack
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

from wire import Database, Server, Unexpected, until

sys.path.append(str(Path(__file__).resolve().parent.parent))

from harness.cluster import Cluster  # noqa: E402

SETTINGS = {
    "EDGE_RATE_LIMIT": "off",
    "EDGE_VIEWER_RATE_LIMIT": "off",
    # Other work on the machine must not make the edge turn viewers away.
    "EDGE_CPU_LIMIT": "off",
    "OUTPUT_NETWORKS": "127.0.0.1/32",
    "SOURCE_NETWORKS": "127.0.0.1/32",
    "SOURCES_FOR_USERS": "true",
    "RECONNECT_WINDOW_SECONDS": "0",
}
# When several are awaited, the first of these happens. So all backups of a batch are one, and precede its restore.
BARRIERS = ("restart", "backup", "restore", "resume")
# More than one period of the retention job.
RETENTION_SECONDS = 7
# Control-api limits the requests of each address. These only appear in `X-Forwarded-For`.
FIRST_CLIENT = IPv4Address("127.1.0.0")
CLIENTS = 2**22


class Stage:
    def __init__(self, programs: Path, home: Path) -> None:
        self.cluster = Cluster(programs, home)
        self.api = Server()
        self.edge = Server()
        self.database = Database()
        self.processes = ExitStack()
        self.addresses = itertools.count()
        self.rtmp = ""
        self.callback_settings: dict[str, str] = {}
        self.token = ""
        self.canary_stream = ""
        self.expiry_paused = False
        # An edge caches rights only for seconds, so sequences that take turns cost fewer lookups.
        self.turn = asyncio.Lock()
        self.active = 0
        self.waiting: list[tuple[str, asyncio.Future[None]]] = []
        self.cpu_ticks: Counter[str] = Counter()

    @property
    def store(self) -> Path:
        return self.cluster.data / "recordings"

    def new_client(self) -> str:
        return str(FIRST_CLIENT + next(self.addresses) % CLIENTS)

    async def start(self) -> None:
        self.cluster.overrides = SETTINGS | self.callback_settings
        self.processes.enter_context(self.cluster.up())
        ports = dict(re.findall(r"^(control|edge)-0 +http://127.0.0.1:(\d+)", self.cluster.banner, re.MULTILINE))
        self.api.port = int(ports["control"])
        self.edge.port = int(ports["edge"])
        self.database.url = self.cluster.settings["DATABASE_URL"]
        self.rtmp = self.cluster.settings["RTMP_BASE_URL"]
        self.token = json.loads((self.cluster.data / "admin.json").read_text())["token"]
        if not self.canary_stream:
            self.canary_stream = (await self.administer("POST", "/streams", {"title": "Canary"}))["stream"]["id"]
            await self.administer("PUT", f"/streams/{self.canary_stream}/retention", {"days": 1})

    async def stop(self) -> None:
        self.api.close()
        self.edge.close()
        await self.database.close()
        self.cpu_ticks += cpu_of_descendants()
        self.processes.close()

    def cost(self, steps: int) -> str:
        """What a step has taken on average, including the starts of the cluster."""
        seconds = {name: ticks / os.sysconf("SC_CLK_TCK") for name, ticks in (self.cpu_ticks + cpu_of_descendants()).most_common()}
        seconds["this test"] = time.process_time()
        programs = ", ".join(f"{name} {used * 1000 / steps:.0f}" for name, used in seconds.items() if used * 1000 >= steps)
        requests = f"{self.api.requests / steps:.0f} requests to control-api and {self.edge.requests / steps:.0f} to the edge"
        return f"{steps} steps, each with {requests}. CPU in ms a step: {programs}"

    async def administer(self, method: str, path: str, body: object = None) -> Any:
        response = await self.api.request(method, f"/v1{path}", self.new_client(), self.token, body)
        if not response.ok:
            raise Unexpected(f"the administrator was refused: {method} {path}: {response}")
        return response.json() if response.body else None

    async def await_retention(self) -> None:
        """Waits until the retention job has seen all earlier changes, which it shows by expiring a recording that is newer than they are."""
        canary = uuid.uuid4()
        past = "now() - interval '2 days'"
        await self.database.run(f"""INSERT INTO recordings (id, stream_id, title, started_at, stopped_at, finished_at, duration_ms)
                                    VALUES ('{canary}', '{self.canary_stream}', 'Canary', {past}, {past}, {past}, 1)""")
        started = time.monotonic()

        async def has_run() -> bool:
            # A job that is rightly paused leaves no trace.
            if self.expiry_paused and time.monotonic() - started > RETENTION_SECONDS:
                return True
            return not await self.database.run(f"SELECT 1 FROM recordings WHERE id = '{canary}' AND deleted_at IS NULL AND expired_at IS NULL")

        await until("the retention job has run", has_run)
        await self.database.run(f"DELETE FROM recordings WHERE id = '{canary}'")

    async def barrier(self, action: str) -> None:
        """Returns after the action, which waits until every sequence of the batch is at a barrier or has ended."""
        done = asyncio.get_running_loop().create_future()
        self.waiting.append((action, done))
        await self.release()
        await done

    async def leave(self) -> None:
        self.active -= 1
        await self.release()

    async def release(self) -> None:
        if not self.waiting or len(self.waiting) < self.active:
            return
        action = min((wanted for wanted, _ in self.waiting), key=BARRIERS.index)
        released = [done for wanted, done in self.waiting if wanted == action]
        self.waiting = [entry for entry in self.waiting if entry[0] != action]
        await getattr(self, action)()
        for done in released:
            done.set_result(None)

    async def restart(self) -> None:
        await self.stop()
        await self.start()

    async def backup(self) -> None:
        file = self.cluster.home / "backup.zip"
        file.unlink(missing_ok=True)
        self.cluster.cli("backup", file, "--recordings", "--data", self.cluster.data)

    async def restore(self) -> None:
        await self.stop()
        self.cluster.cli("restore", self.cluster.home / "backup.zip", "--data", self.cluster.data, "--yes")
        for replaced in self.cluster.data.glob("before-restore-*"):
            shutil.rmtree(replaced)
        await self.start()
        self.expiry_paused = True

    async def resume(self) -> None:
        if self.expiry_paused:
            await self.administer("POST", "/recordings/expiry:resume")
        self.expiry_paused = False


def cpu_of_descendants() -> Counter[str]:
    """Clock ticks by program, for the processes below this one."""
    stats = {}
    for file in Path("/proc").glob("[0-9]*/stat"):
        try:
            name, _, fields = file.read_text().partition("(")[2].rpartition(")")
        except OSError:
            continue
        stats[int(file.parent.name)] = (name, fields.split())
    used: Counter[str] = Counter()
    parents = [os.getpid()]
    for parent in parents:
        for pid, (name, values) in stats.items():
            if int(values[1]) != parent:
                continue
            parents.append(pid)
            ticks = [int(value) for value in values[11:15]]
            used[name] += sum(ticks[:2])
            used[f"ended children of {name}"] += sum(ticks[2:])
    return used
