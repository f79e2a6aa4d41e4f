"""Runs one control-api on loopback with its own database and Redis. Needs TEST_DATABASE_URL from `keystone-dev test-stores`."""

import contextlib
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

from harness.cluster import assert_no_panic  # noqa: E402
from harness.environment import programs_folder  # noqa: E402
from processes import reserve_port  # noqa: E402

PROGRAM = str(programs_folder() / "control-api")
TIMEOUT_SECONDS = 60


@dataclass
class ControlApi:
    url: str
    database_url: str
    redis_port: int
    password: str
    token: str = ""

    def call(self, path: str, body: object = None) -> Any:
        """Sends a GET, or a POST if there is a body, as the administrator."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        request = urllib.request.Request(self.url + path, data, headers)
        with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
            return json.load(response)

    def sign_in(self) -> None:
        """Gets an access token, which lasts 15 minutes."""
        credentials = {"email": "admin@example.org", "password": self.password}
        self.token = self.call("/v1/auth/login", credentials)["access_token"]


def sql(database_url: str, statements: str) -> None:
    subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", database_url], input=statements, text=True, check=True)


@contextlib.contextmanager
def process(command: list[str], env: dict[str, str] | None = None) -> Iterator[None]:
    with tempfile.TemporaryFile("a+") as log, subprocess.Popen(command, env=env, stderr=log) as child:
        try:
            yield
        finally:
            child.kill()
            log.seek(0)
            errors = log.read()
            print(errors, end="", file=sys.stderr)
            assert_no_panic(errors, command[0])


@contextlib.contextmanager
def running() -> Iterator[ControlApi]:
    server = os.environ["TEST_DATABASE_URL"]
    name = f"check_{secrets.token_hex(6)}"
    database_url = urllib.parse.urlsplit(server)._replace(path=name).geturl()
    listen = f"127.0.0.1:{reserve_port()}"
    api = ControlApi(f"http://{listen}", database_url, reserve_port(), secrets.token_hex(16))
    env = {
        "DATABASE_URL": database_url,
        "REDIS_ADDR": f"127.0.0.1:{api.redis_port}",
        "JWT_SECRET": secrets.token_hex(32),
        "CONTROL_LISTEN": listen,
        "REGISTRATION": "open",
        "RUST_LOG": "error",
    }
    with contextlib.ExitStack() as stack:
        sql(server, f"CREATE DATABASE {name}")
        stack.callback(sql, server, f"DROP DATABASE {name} WITH (FORCE)")
        redis = ["redis-server", "--bind", "127.0.0.1", "--port", str(api.redis_port), "--save", ""]
        stack.enter_context(process([*redis, "--logfile", os.devnull]))
        for command in (["migrate"], ["admin", "create", "--email", "admin@example.org"]):
            subprocess.run([PROGRAM, *command], env=env, input=api.password.encode(), stdout=subprocess.DEVNULL, check=True)
        stack.enter_context(process([PROGRAM], env))
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not api.token:
            try:
                api.sign_in()
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)
        yield api
