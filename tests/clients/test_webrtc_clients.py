"""Third-party WHIP and WHEP clients carry video and audio through a cluster (README.md)."""

import json
import runpy
import sys
from pathlib import Path

import pytest

from harness.tools import INSTALL_TIMEOUT_SECONDS
from processes import run

HERE = Path(__file__).resolve().parent
RUNNER = runpy.run_path(str(HERE / "run"))
CLIENT_TIMEOUT_SECONDS = 300


def check_client(cluster, client, *flags):
    with cluster.up(*flags, replicas=2):
        output = run(sys.executable, HERE / "run", "--url", cluster.origin, "--only", client, timeout=CLIENT_TIMEOUT_SECONDS)
    result = json.loads(output)
    if "skipped" in result:
        pytest.skip(result["skipped"])
    assert result["ok"], result


@pytest.fixture(scope="module")
def installed():
    run(HERE / "setup", timeout=INSTALL_TIMEOUT_SECONDS)


@pytest.mark.parametrize("client", RUNNER["QUICK"])
def test_client_from_pypi(cluster, client):
    check_client(cluster, client)


@pytest.mark.release
@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize("media", [pytest.param("srs", marks=pytest.mark.srs), "builtin"])
@pytest.mark.parametrize("client", [*RUNNER["PUBLISHERS"], *RUNNER["VIEWERS"]])
def test_every_client(cluster, client, media):
    # libnice, under GStreamer and Meetecho's client, never uses loopback.
    addresses = run("hostname", "--all-ip-addresses").split()
    if not addresses:
        pytest.skip("needs an address besides loopback: use tests/clients/in-netns")
    cluster.overrides = {"KEYSTONE_MEDIA": media, "REGISTRATION": "open"}
    check_client(cluster, client, "--host", addresses[0])
