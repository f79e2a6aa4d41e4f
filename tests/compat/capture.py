#!/usr/bin/env python3
"""Captures the fixtures of a release with its own programs: capture.py CHECKOUT PROGRAMS FOLDER. Needs SRS."""

import json
import shutil
import sys
import tempfile
from pathlib import Path
from typing import Any

from harness import PASSWORD, Cluster, frames, run, totp, until, webhook_receiver
from surface import surface

EVENTS = ["stream.live", "stream.ended", "session.started", "session.ended", "recording.ready"]


def create_accounts(cluster: Cluster) -> dict[str, Any]:
    for name in ("owner", "careful"):
        cluster.api("POST", "/auth/register", body={"email": f"{name}@example.org", "password": PASSWORD, "display_name": f"Zoë {name}"})
    run(cluster.programs / "control-api", "admin", "create", "--email", "owner@example.org", stdin=PASSWORD, env=cluster.settings)
    owner, careful = cluster.login("owner"), cluster.login("careful")
    secret = cluster.api("POST", "/auth/totp", careful)["secret"]
    cluster.api("PUT", "/auth/totp", careful, {"secret": secret, "code": totp(secret), "current_password": PASSWORD})
    cluster.api("POST", "/auth/handle", owner, {"handle": "renamed"})
    picture = cluster.home / "picture.png"
    run("ffmpeg", "-f", "lavfi", "-i", "color=red:s=128x128", "-frames:v", "1", picture)
    cluster.api("PUT", "/auth/me/picture", owner, picture.read_bytes())
    cluster.cli("login", cluster.origin, "--email", "owner@example.org", stdin=f"{PASSWORD}\n")
    return {
        "totp_secret": secret,
        "api_key": cluster.api("POST", "/auth/api-keys", owner, {"name": "Script", "scopes": ["streams:read"]})["key"],
        "reset_code": cluster.api("POST", "/users", owner, {"email": "invited@example.org"})["reset"]["code"],
    }


def broadcast(cluster: Cluster, owner: str) -> dict[str, Any]:
    """A recorded private broadcast with a viewer, a restream to a second stream, and a webhook."""
    url, received = webhook_receiver()
    webhook = cluster.api("POST", "/webhooks", owner, {"url": url, "events": EVENTS})
    source = cluster.api("POST", "/streams", owner, {"title": "Évening show", "visibility": "private", "record": True})
    target = cluster.api("POST", "/streams", owner, {"title": "Restream", "visibility": "public"})
    stream = source["stream"]["id"]
    path = f"/streams/{stream}"
    cluster.api("POST", f"{path}/keys", owner, {"name": "Studio"})
    cluster.api("POST", f"{path}/outputs", owner, {"name": "Copy", "url": cluster.rtmp, "stream_key": target["stream_key"]})
    link = cluster.api("POST", f"{path}/tokens", owner, {"action": "play", "link": True, "name": "Guests", "ttl_seconds": 86400})
    with cluster.publish(source["stream_key"]):
        until("the restream is live", lambda: cluster.api("GET", f"/streams/{target['stream']['id']}").get("live"))
        run("ffmpeg", "-i", f"{cluster.rtmp}/{stream}?token={link['token']}", "-t", "3", "-f", "null", "-")
        recording = cluster.api("GET", f"{path}/recordings", owner)["items"][0]["id"]
        cluster.api("POST", f"{path}/recordings/{recording}:stop", owner)
        until("a sample is stored", lambda: cluster.sql("SELECT 1 FROM samples"))
    until("all events are delivered", lambda: {json.loads(body)["type"] for _, body in received} == set(EVENTS))
    until("both broadcasts have ended", lambda: not cluster.sql("SELECT 1 FROM broadcasts WHERE ended_at IS NULL"))
    until("the restream is off", lambda: not cluster.sql("SELECT 1 FROM outputs WHERE lease_until > now()"))
    cluster.cli("recordings", "download", stream, recording, cluster.home / "recording.mp4")
    return {
        "stream": stream,
        "stream_key": source["stream_key"],
        "restream_target": target["stream"]["id"],
        "link_code": link["code"],
        "webhook_secret": webhook["secret"],
        "events": {event["type"]: sorted(event["data"]) for event in (json.loads(body) for _, body in received)},
        "recording": recording,
        "frames": frames(cluster.home / "recording.mp4"),
    }


def dump(cluster: Cluster) -> str:
    # The only row that is not written by the programs: a pending kick lasts for milliseconds.
    cluster.sql("""INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
                   VALUES ('gone', 'a1b2c3d4', 'e5f6g7h8', 'kicked', now() + interval '1 hour')""")
    tables = cluster.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").split()
    empty = [table for table in tables if not cluster.sql(f"SELECT 1 FROM {table} LIMIT 1")]
    assert not empty, f"add rows to {empty}"
    lines = run("pg_dump", "--no-owner", "--no-privileges", cluster.settings["DATABASE_URL"]).splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("--", "\n", "\\restrict", "\\unrestrict", "SET transaction_timeout")))


def main(checkout: Path, programs: Path, folder: Path) -> None:
    folder.mkdir()
    (folder / "surface.txt").write_text("".join(f"{line}\n" for line in sorted(surface(checkout, programs))))
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        with cluster.up():
            expected = create_accounts(cluster)
            owner = cluster.login("owner")
            expected |= broadcast(cluster, owner)
            parts = ("", "/keys", "/tokens", "/outputs", "/broadcasts", "/views", "/recordings")
            paths = ["/auth/me", "/auth/api-keys", "/users", "/audit", *(f"/streams/{expected['stream']}{part}" for part in parts)]
            expected["responses"] = {path: cluster.api("GET", path, owner) for path in paths}
            expected["captured_at"] = cluster.sql("SELECT now()")
            (folder / "database.sql").write_text(dump(cluster))
        (folder / "expected.json").write_text(json.dumps(expected, indent=1, ensure_ascii=False) + "\n")
        shutil.copytree(cluster.data / "recordings", folder / "data" / "recordings")
        for name in ("secrets.json", "version"):
            shutil.copyfile(cluster.data / name, folder / "data" / name)
        shutil.copyfile(cluster.profile, folder / "profile.json")


if __name__ == "__main__":
    main(*(Path(argument).resolve() for argument in sys.argv[1:]))
