"""What the fixtures have from 0.5.0 on. Each `make_` function runs with the release, and its `check_` function with this version."""

from datetime import UTC, datetime
from typing import Any

from harness.cluster import Cluster, frames, is_refused, request
from processes import until

Fixture = dict[str, Any]
RETENTION_DAYS = 30
# At keyframes, so that no frame is encoded again.
TRIM_FROM_MS = 1000
TRIM_TO_MS = 2000
MEMBER_ONLY = {"users": ["member@example.org"]}


def create(cluster: Cluster, author: str, settings: dict[str, Any]) -> tuple[str, str]:
    """Returns the id and the key of a stream that records."""
    created = cluster.api("POST", "/streams", author, {"record": True, **settings})
    return created["stream"]["id"], created["stream_key"]


def record(cluster: Cluster, author: str, stream: str, key: str) -> Fixture:
    recording = cluster.record_broadcast(stream, key, author)
    return {"stream": stream, "id": recording, "frames": frames(cluster.download(stream, recording))}


def api_path(recording: Fixture) -> str:
    return f"/streams/{recording['stream']}/recordings/{recording['id']}"


def url(cluster: Cluster, recording: Fixture, token: str = "", extension: str = "m3u8") -> str:
    return cluster.media_url(f"{recording['stream']}/{recording['id']}.{extension}", token)


def timeline_url(cluster: Cluster, stream: str, interval: dict[str, str], token: str = "") -> str:
    return cluster.media_url(f"{stream}/timeline.m3u8", token, **interval)


def assert_closed(cluster: Cluster, recording: Fixture, token: str, message: str) -> None:
    for extension in ("m3u8", "mp4", "jpg"):
        response = request("GET", url(cluster, recording, token, extension))
        assert is_refused(response), f"{message}: {extension} has status {response[0]}"


def make_audience_replay(cluster: Cluster, author: str) -> Fixture:
    """A trimmed replay for the audience, on a stream that has become public."""
    stream, key = create(cluster, author, {"title": "Staff only", "visibility": "private", "audience": MEMBER_ONLY})
    recording = record(cluster, author, stream, key)
    cluster.api("PUT", f"/streams/{stream}/replay", author, {"recording": recording["id"], "from_ms": TRIM_FROM_MS})
    cluster.api("PATCH", f"/streams/{stream}", author, {"visibility": "public"})
    trimmed = frames(url(cluster, recording, cluster.join(stream, cluster.login("member"))))
    assert 0 < len(trimmed) < len(recording["frames"]) and trimmed == recording["frames"][-len(trimmed) :]
    return {**recording, "trimmed": trimmed}


def check_audience_replay(cluster: Cluster, author: str, replay: Fixture) -> None:
    stream = replay["stream"]
    member = cluster.login("member")
    assert cluster.api("GET", api_path(replay), author)["published_for"] == "audience"
    assert cluster.api("GET", f"/streams/{stream}", member)["replay"] == replay["id"]
    assert frames(url(cluster, replay, cluster.join(stream, member))) == replay["trimmed"], "the audience's replay has other frames"
    assert not cluster.recording_ids(stream), "anyone can list the audience's replay"
    for token in ("", cluster.join(stream, cluster.login("stranger"))):
        assert_closed(cluster, replay, token, "a stranger gets the audience's replay")


def make_long_replay(cluster: Cluster, author: str) -> Fixture:
    """A public replay of two recordings, trimmed at both ends. A third recording stays a draft."""
    stream, key = create(cluster, author, {"title": "In parts", "visibility": "public", "review_recordings": True})
    first, last, draft = (record(cluster, author, stream, key) for _ in range(3))
    trim = {"from_ms": TRIM_FROM_MS, "to_ms": TRIM_TO_MS}
    cluster.api("PUT", f"/streams/{stream}/replay", author, {"recording": first["id"], "last_recording": last["id"], **trim})
    interval = {"from": cluster.api("GET", api_path(first))["media_from"], "to": cluster.api("GET", api_path(last))["media_to"]}
    played = frames(timeline_url(cluster, stream, interval))
    assert played == frames(url(cluster, first)) + frames(url(cluster, last))
    return {"parts": [first, last], "draft": draft, "interval": interval, "frames": played}


def check_long_replay(cluster: Cluster, replay: Fixture) -> None:
    first, last = replay["parts"]
    stream = first["stream"]
    assert cluster.api("GET", f"/streams/{stream}")["replay"] == first["id"]
    assert [part["id"] for part in cluster.api("GET", f"{api_path(first)}/parts")["items"]] == [first["id"], last["id"]]
    assert frames(timeline_url(cluster, stream, replay["interval"])) == replay["frames"], "the replay has other frames"
    assert frames(url(cluster, first)) + frames(url(cluster, last)) == replay["frames"], "the parts have other trims"
    assert_closed(cluster, replay["draft"], "", "anyone gets the draft after the replay")


def make_expired(cluster: Cluster, author: str) -> Fixture:
    """A public stream's recording in its grace period."""
    stream, key = create(cluster, author, {"title": "Expired", "visibility": "public"})
    recording = record(cluster, author, stream, key)
    cluster.api("PUT", f"/streams/{stream}/retention", author, {"days": RETENTION_DAYS})
    cluster.age_recordings(stream, RETENTION_DAYS + 1)
    until("the recording has expired", lambda: not cluster.recording_ids(stream, author))
    return recording


def check_expired(cluster: Cluster, author: str, recording: Fixture) -> None:
    stream = recording["stream"]
    assert not cluster.recording_ids(stream), "anyone can list the expired recording"
    for token in ("", cluster.api("POST", f"/streams/{stream}/tokens", author, {"action": "play"})["token"]):
        assert_closed(cluster, recording, token, "a viewer gets the expired recording")
    expired = cluster.api("GET", f"/streams/{stream}/recordings?expired=true", author)["items"]
    assert [item["id"] for item in expired] == [recording["id"]]
    cluster.api("POST", f"{api_path(recording)}:restore", author)
    until("the restored recording plays", lambda: request("GET", url(cluster, recording))[0] == 200)
    assert frames(url(cluster, recording)) == recording["frames"], "the restored recording has other frames"


def make_pending_manager(cluster: Cluster, author: str) -> str:
    stream = str(cluster.api("POST", "/streams", author, {"title": "Offered", "visibility": "private"})["stream"]["id"])
    assert cluster.api("POST", f"/streams/{stream}/managers", author, {"email": "manager@example.org"})["pending"]
    return stream


def check_pending_manager(cluster: Cluster, author: str, stream: str) -> None:
    manager = cluster.login("manager")
    assert [offered["id"] for offered in cluster.api("GET", "/streams?owner=offered", manager)["items"]] == [stream]
    cluster.api("POST", f"/streams/{stream}/managers:accept", manager)
    [accepted] = cluster.api("GET", f"/streams/{stream}/managers", author)["items"]
    assert not accepted.get("pending"), accepted


def make_clip(cluster: Cluster, author: str) -> Fixture:
    """A link to a private stream's draft."""
    stream, key = create(cluster, author, {"title": "Clipped", "visibility": "private", "review_recordings": True})
    recording = record(cluster, author, stream, key)
    interval = {"from": cluster.api("GET", api_path(recording), author)["media_from"], "to": datetime.now(UTC).isoformat()}
    return {**recording, "code": cluster.api("POST", f"/streams/{stream}/clips", author, interval)["code"]}


def check_clip(cluster: Cluster, clip: Fixture) -> None:
    opened = cluster.api("POST", f"/streams/{clip['stream']}/clips:open", body={"code": clip["code"]})
    for name in ("hls", "mp4"):
        assert frames(opened[name]) == clip["frames"], f"the clip's {name} has other frames"
    assert_closed(cluster, clip, "", "anyone gets the clip's recording")


def make_changed_audience(cluster: Cluster, author: str) -> list[Fixture]:
    """A private stream gets an audience during its first broadcast, and another one before its second."""
    stream, key = create(cluster, author, {"title": "Handed over", "visibility": "private"})
    with cluster.publish(key):
        first = until("it is recorded", lambda: cluster.recording_ids(stream, author))[0]
        until("segments are stored", lambda: len(cluster.stored_segments(stream, first)) >= 2)
        cluster.api("PATCH", f"/streams/{stream}", author, {"audience": MEMBER_ONLY})
        until("the audience's segments are stored", lambda: len(cluster.stored_segments(stream, first)) >= 5)
    cluster.ready_recording(stream, first, author)
    cluster.api("PATCH", f"/streams/{stream}", author, {"audience": {"users": ["successor@example.org"]}})
    return [{"stream": stream, "id": first, "frames": frames(cluster.download(stream, first))}, record(cluster, author, stream, key)]


def check_changed_audience(cluster: Cluster, author: str, drafts: list[Fixture]) -> None:
    stream = drafts[0]["stream"]
    assert is_refused(cluster.try_api("POST", f"/streams/{stream}/tokens:join", cluster.login("member"))), "the earlier audience joined"
    successor = cluster.join(stream, cluster.login("successor"))
    preview = cluster.preview_token(stream, author)
    for draft in drafts:
        assert frames(url(cluster, draft, preview)) == draft["frames"], "a draft has other frames"
        assert_closed(cluster, draft, successor, "the new audience gets a draft")


def make_states(cluster: Cluster) -> Fixture:
    author = cluster.login("author")
    return {
        "audience_replay": make_audience_replay(cluster, author),
        "long_replay": make_long_replay(cluster, author),
        "expired": make_expired(cluster, author),
        "pending_manager": make_pending_manager(cluster, author),
        "clip": make_clip(cluster, author),
        "changed_audience": make_changed_audience(cluster, author),
    }


def check_states(cluster: Cluster, states: Fixture) -> None:
    """Restores the expired recording and accepts the offer, so it passes once per cluster."""
    author = cluster.login("author")
    check_audience_replay(cluster, author, states["audience_replay"])
    check_long_replay(cluster, states["long_replay"])
    check_expired(cluster, author, states["expired"])
    check_pending_manager(cluster, author, states["pending_manager"])
    check_clip(cluster, states["clip"])
    check_changed_audience(cluster, author, states["changed_audience"])
