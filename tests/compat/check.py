#!/usr/bin/env python3
"""Checks this version against the fixtures of every release: check.py surface|upgrade PROGRAMS."""

import base64
import hmac
import json
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import PASSWORD, Cluster, frames, request, run, totp, until, webhook_receiver
from surface import breaks, surface

HERE = Path(__file__).resolve().parent
# The edge has no API description.
SIGNALLING = ["whip/x", "whep/x", "sessions/x", "whip/", "whep/", "whip-play/", "publish/", "play/"]
MEDIA = ["{stream}.m3u8", "{stream}.flv", "{stream}.jpg", "{stream}/{recording}.m3u8", "{stream}/{recording}.jpg", "{stream}/{recording}.mp4"]
# A restream URL may contain a stream key, so the audit log withholds it.
INTENDED_DIFFERENCES = {"/audit.items[].detail.url is missing"}
Expected = dict[str, Any]


def url_path(url: str) -> str:
    """The port and the tokens in a URL differ with each cluster."""
    return url.partition("?")[0].split("/", 3)[-1]


def differences(old: object, new: object, at: str) -> Iterator[str]:
    """Values of `old` that `new` lacks. `new` may have more fields and items, and other times."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name, value in old.items():
            if name not in new:
                yield f"{at}.{name} is missing"
            elif name != "at" and not name.endswith("_at"):
                yield from differences(value, new[name], f"{at}.{name}")
    elif isinstance(old, list) and isinstance(new, list):
        for item in old:
            candidates = [list(differences(item, other, f"{at}[]")) for other in new]
            yield from sorted(candidates, key=len)[0] if candidates else [f"{at} is empty"]
    elif isinstance(old, str) and isinstance(new, str) and "://" in old:
        yield from differences(url_path(old), url_path(new), at)
    elif old != new:
        yield f"{at} was {old!r} and is {new!r}"


def migrate(cluster: Cluster, release: Path) -> None:
    """Migrations keep every row and every column of the release."""
    cluster.sql((release / "database.sql").read_text())
    queries = cluster.sql("""SELECT format('SELECT %L, %s FROM %I;', table_name, string_agg(quote_ident(column_name), ', '), table_name)
                             FROM information_schema.columns WHERE table_schema = 'public' GROUP BY table_name""")
    before = set(cluster.sql(queries).splitlines())
    run(cluster.programs / "control-api", "migrate", env=cluster.settings)
    lost = before - set(cluster.sql(queries).splitlines())
    assert before and not lost, f"migrations changed these rows: {lost}"


def move_to_present(cluster: Cluster, captured_at: str, webhook_url: str) -> None:
    """Shifts all times so that nothing has expired, and points webhooks at this run's receiver."""
    age = cluster.sql(f"SELECT extract(epoch FROM now() - '{captured_at}')::bigint")
    cluster.sql(f"""SET session_replication_role = replica;
                    SELECT format('UPDATE %I SET %s', table_name, string_agg(format('%1$I = %1$I + %2$L', column_name, '{age} s'), ', '))
                    FROM information_schema.columns WHERE table_schema = 'public' AND udt_name = 'timestamptz' AND is_generated = 'NEVER'
                    GROUP BY table_name \\gexec
                    UPDATE webhooks SET url = '{webhook_url}';""")


def check_accounts(cluster: Cluster, expected: Expected) -> None:
    owner = cluster.login("owner")
    changed = [line for path, old in expected["responses"].items() for line in differences(old, cluster.api("GET", path, owner), path)]
    assert set(changed) <= INTENDED_DIFFERENCES, "\n".join(changed)
    cluster.login("careful", code=totp(expected["totp_secret"]))
    cluster.api("POST", "/auth/password:reset", body={"code": expected["reset_code"], "password": PASSWORD})
    cluster.login("invited")
    assert cluster.api("GET", f"/streams/{expected['stream']}", expected["api_key"])["visibility"] == "private"


def check_recording(cluster: Cluster, release: Path, expected: Expected) -> None:
    """The CLI downloads it with the old profile, and a guest plays it with the old share link."""
    profile = json.loads((release / "profile.json").read_text())
    cluster.profile.parent.mkdir()
    cluster.profile.write_text(json.dumps({**profile, "api": f"{cluster.origin}/api", "expires_at": 0}))
    stream, recording, file = expected["stream"], expected["recording"], cluster.home / "recording.mp4"
    cluster.cli("recordings", "download", stream, recording, file)
    assert frames(file) == expected["frames"], "the MP4 has other frames"
    token = cluster.api("POST", f"/streams/{stream}/tokens:open", body={"code": expected["link_code"]})["token"]
    assert frames(f"{cluster.origin}/live/{stream}/{recording}.m3u8?token={token}") == expected["frames"], "the playlist has other frames"


def check_edge_routes(cluster: Cluster, expected: Expected) -> None:
    edge = f"http://{cluster.settings['EDGE_LISTEN']}"
    for path in (f"{prefix}/{rest}" for prefix in ("/rtc/v1", "/v1") for rest in SIGNALLING):
        assert request("OPTIONS", edge + path)[0] < 300, path
    for path in (f"{prefix}/{rest.format(**expected)}" for prefix in ("/live", "/hls") for rest in MEDIA):
        assert request("GET", edge + path)[0] == 401, f"{path} is private"
    for path in ("/healthz", "/readyz", "/metrics"):
        assert request("GET", edge + path)[0] == 200, path
    assert request("OPTIONS", f"{edge}/rtc/v1/unknown")[0] == 404


def check_broadcast(cluster: Cluster, expected: Expected, received: list[tuple[dict[str, str], bytes]]) -> None:
    """The old stream key publishes, the sealed restream key opens, and webhooks have their old secret and fields."""
    cluster.sql(f"UPDATE outputs SET url = '{cluster.rtmp}'")
    with cluster.publish(expected["stream_key"]):
        until("the restream is live", lambda: cluster.api("GET", f"/streams/{expected['restream_target']}").get("live"))
    until("the end is delivered", lambda: any(json.loads(body)["type"] == "stream.ended" for _, body in received))
    key = base64.b64decode(expected["webhook_secret"].removeprefix("whsec_"))
    for headers, body in received:
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        assert base64.b64encode(hmac.digest(key, signed, "sha256")).decode() in headers["webhook-signature"]
        event = json.loads(body)
        assert set(expected["events"][event["type"]]) <= set(event["data"]), event


def check_upgrade(release: Path, programs: Path) -> None:
    expected = json.loads((release / "expected.json").read_text())
    webhook_url, received = webhook_receiver()
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        shutil.copytree(release / "data", cluster.data)
        with cluster.up(stores_only=True):
            migrate(cluster, release)
            move_to_present(cluster, expected["captured_at"], webhook_url)
        with cluster.up():
            check_accounts(cluster, expected)
            check_recording(cluster, release, expected)
            check_edge_routes(cluster, expected)
            check_broadcast(cluster, expected, received)


def check_surface(release: Path, programs: Path) -> None:
    found = breaks(set((release / "surface.txt").read_text().splitlines()), surface(HERE.parent.parent, programs))
    assert not found, "\n".join([f"clients of {release.name} would break:", *found])


if __name__ == "__main__":
    releases = sorted((HERE / "tests").iterdir())
    assert releases, "there are no fixtures"
    for folder in releases:
        {"surface": check_surface, "upgrade": check_upgrade}[sys.argv[1]](folder, Path(sys.argv[2]).resolve())
