"""The states that the previous release does not know. It must read them as closed, and leave them intact (docs/upgrade.md)."""

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from harness import Cluster, frames, is_refused, request, until

RETENTION_DAYS = 30
# Between the second and the third keyframe.
TRIM_FROM_MS = 1500
THIRD_KEYFRAME = 10
# The previous release checks accounts' tokens once a minute, and may have just missed its turn.
TOKEN_SWEEP_SECONDS = 130
CLIP_URLS = ("hls", "mp4", "picture")


@dataclass(frozen=True)
class Recording:
    stream: str
    id: str
    frames: list[str]

    @property
    def api_path(self) -> str:
        return f"/streams/{self.stream}/recordings/{self.id}"

    def url(self, cluster: Cluster, extension: str, token: str = "") -> str:
        return cluster.media_url(f"{self.stream}/{self.id}.{extension}", token)


def record(cluster: Cluster, author: str, settings: dict[str, Any]) -> Recording:
    created = cluster.api("POST", "/streams", author, {"record": True, **settings})
    stream = created["stream"]["id"]
    recording = cluster.record_broadcast(stream, created["stream_key"], author)
    return Recording(stream, recording, frames(cluster.download(stream, recording)))


def assert_closed(cluster: Cluster, recording: Recording, token: str, message: str) -> None:
    for extension in ("m3u8", "mp4", "jpg"):
        response = request("GET", recording.url(cluster, extension, token))
        assert is_refused(response), f"{message}: {extension} has status {response[0]}"


def expire(cluster: Cluster, stream: str, author: str) -> None:
    """Lets the running control-api apply retention to all recordings of a stream."""
    cluster.api("PUT", f"/streams/{stream}/retention", author, {"days": RETENTION_DAYS})
    cluster.age_recordings(stream, RETENTION_DAYS + 1)
    until("the recordings have expired", lambda: not cluster.recording_ids(stream, author))


class AudienceReplay:
    """A trimmed replay for the audience, on a stream that has become public."""

    def __init__(self, cluster: Cluster, author: str) -> None:
        self.recording = record(cluster, author, {"title": "Staff only", "visibility": "private", "audience": {"users": ["member@example.org"]}})
        path = f"/streams/{self.recording.stream}"
        cluster.api("PUT", f"{path}/replay", author, {"recording": self.recording.id, "from_ms": TRIM_FROM_MS})
        cluster.api("PATCH", path, author, {"visibility": "public"})
        self.frame_count = len(self.play(cluster))
        self.stranger_token = cluster.join(self.recording.stream, cluster.login("stranger"))

    def play(self, cluster: Cluster) -> list[str]:
        return frames(self.recording.url(cluster, "m3u8", cluster.join(self.recording.stream, cluster.login("member"))))

    def check(self, cluster: Cluster, is_control_current: bool) -> None:
        # The previous release starts at the keyframe before the trim, and this version encodes the frames up to the next one again.
        played = self.play(cluster)
        assert self.frame_count <= len(played) < len(self.recording.frames), f"a member gets {len(played)} frames of the replay"
        unchanged = self.recording.frames[THIRD_KEYFRAME:]
        assert played[-len(unchanged) :] == unchanged, "the replay has other frames"
        assert not cluster.recording_ids(self.recording.stream), "anyone can list the audience's replay"
        assert_closed(cluster, self.recording, "", "anyone gets the audience's replay")
        if is_control_current:
            self.stranger_token = cluster.join(self.recording.stream, cluster.login("stranger"))
        else:
            response = cluster.try_api("POST", f"/streams/{self.recording.stream}/tokens:join", cluster.login("stranger"))
            assert is_refused(response), f"a stranger gets a token that opens private recordings: {response}"
            playlist = self.recording.url(cluster, "m3u8", self.stranger_token)
            until("the stranger's earlier token has ended", lambda: is_refused(request("GET", playlist)), TOKEN_SWEEP_SECONDS)
        assert_closed(cluster, self.recording, self.stranger_token, "a stranger who has joined gets the audience's replay")

    def check_is_back(self, cluster: Cluster, author: str) -> None:
        assert cluster.api("GET", self.recording.api_path, author)["published_for"] == "audience"
        assert cluster.api("GET", f"/streams/{self.recording.stream}", cluster.login("member"))["replay"] == self.recording.id
        assert len(self.play(cluster)) == self.frame_count, "the replay has another trim"


class ExpiredRecording:
    """A public stream's recording in its grace period."""

    def __init__(self, cluster: Cluster, author: str) -> None:
        self.recording = record(cluster, author, {"title": "Expired", "visibility": "public"})
        self.media_from = cluster.api("GET", self.recording.api_path, author)["media_from"]
        self.segments = cluster.stored_segments(self.recording.stream, self.recording.id)
        expire(cluster, self.recording.stream, author)

    def timeline_url(self, cluster: Cluster, token: str = "") -> str:
        parameters = {"from": self.media_from}
        return cluster.media_url(f"{self.recording.stream}/timeline.m3u8", token, **parameters)

    def check(self, cluster: Cluster, author: str) -> None:
        stream = self.recording.stream
        assert not cluster.recording_ids(stream), "anyone can list the expired recording"
        play_token = cluster.api("POST", f"/streams/{stream}/tokens", author, {"action": "play"})["token"]
        for token in ("", play_token):
            assert_closed(cluster, self.recording, token, "a viewer gets the expired recording")
            assert is_refused(request("GET", self.timeline_url(cluster, token))), "the timeline has the expired recording"
        assert cluster.stored_segments(stream, self.recording.id) == self.segments, "the expired recording was erased"

    def check_is_back(self, cluster: Cluster, author: str) -> None:
        expired = cluster.api("GET", f"/streams/{self.recording.stream}/recordings?expired=true", author)["items"]
        assert [recording["id"] for recording in expired] == [self.recording.id]
        cluster.api("POST", f"{self.recording.api_path}:restore", author)
        playlist = self.recording.url(cluster, "m3u8")
        until("the restored recording plays", lambda: request("GET", playlist)[0] == 200)
        assert frames(playlist) == self.recording.frames, "the restored recording has other frames"
        assert frames(self.timeline_url(cluster)) == self.recording.frames, "the timeline has other frames"


class PendingManager:
    def __init__(self, cluster: Cluster, author: str) -> None:
        self.stream = cluster.api("POST", "/streams", author, {"title": "Offered", "visibility": "private"})["stream"]["id"]
        assert cluster.api("POST", f"/streams/{self.stream}/managers", author, {"email": "manager@example.org"})["pending"]

    def check(self, cluster: Cluster, is_control_current: bool) -> None:
        manager = cluster.login("manager")
        path = f"/streams/{self.stream}"
        for method, target, body in [
            ("GET", path, None),
            ("GET", f"{path}/keys", None),
            ("POST", f"{path}/tokens", {"action": "play", "preview": True}),
            ("POST", f"{path}/tokens:join", None),
        ]:
            response = cluster.try_api(method, target, manager, body)
            assert response[0] < 300 if is_control_current else is_refused(response), f"a pending manager's {method} {target}: {response}"

    def check_is_back(self, cluster: Cluster, author: str) -> None:
        manager = cluster.login("manager")
        assert [stream["id"] for stream in cluster.api("GET", "/streams?owner=offered", manager)["items"]] == [self.stream]
        cluster.api("POST", f"/streams/{self.stream}/managers:accept", manager)
        [accepted] = cluster.api("GET", f"/streams/{self.stream}/managers", author)["items"]
        assert not accepted.get("pending"), accepted


class ClipLink:
    """A link to a private stream's draft."""

    def __init__(self, cluster: Cluster, author: str) -> None:
        self.recording = record(cluster, author, {"title": "Clipped", "visibility": "private", "review_recordings": True})
        self.path = f"/streams/{self.recording.stream}/clips"
        interval = {"from": cluster.api("GET", self.recording.api_path, author)["media_from"], "to": datetime.now(UTC).isoformat()}
        self.code = cluster.api("POST", self.path, author, interval)["code"]
        opened = self.open(cluster)
        # Each start has other ports.
        self.urls = {name: opened[name].removeprefix(cluster.origin) for name in CLIP_URLS}

    def open(self, cluster: Cluster) -> dict[str, Any]:
        return cluster.api("POST", f"{self.path}:open", body={"code": self.code})

    def check(self, cluster: Cluster, is_current: bool) -> None:
        for name, url in self.urls.items():
            response = request("GET", cluster.origin + url)
            assert response[0] == 200 if is_current else is_refused(response), f"the clip's {name}: {response[0]} {response[1][:200]!r}"

    def check_is_back(self, cluster: Cluster) -> None:
        opened = self.open(cluster)
        for name in ("hls", "mp4"):
            assert frames(opened[name]) == self.recording.frames, f"the clip's {name} has other frames"


def expiry_pause(cluster: Cluster) -> dict[str, Any] | None:
    return cluster.api("GET", "/recordings/storage", cluster.login("owner")).get("expiry_paused")


def check_limited_rewind(cluster: Cluster, author: str, is_edge_current: bool) -> None:
    """An audience that is added during a broadcast gets nothing from before. The state ends with the broadcast, so each check makes its own."""
    created = cluster.api("POST", "/streams", author, {"title": "Late audience", "visibility": "private", "record": True})
    stream = created["stream"]["id"]
    with cluster.publish(created["stream_key"]):
        recording = until("it is recorded", lambda: cluster.recording_ids(stream, author))[0]
        until("segments are stored", lambda: len(cluster.stored_segments(stream, recording)) >= 2)
        added_at = datetime.now(UTC)
        cluster.api("PATCH", f"/streams/{stream}", author, {"audience": {"users": ["member@example.org"]}})
        member = cluster.join(stream, cluster.login("member"))
        preview = cluster.preview_token(stream, author)

        def dates(token: str) -> list[datetime]:
            _, playlist = request("GET", cluster.media_url(f"{stream}/{recording}.m3u8", token))
            return [datetime.fromisoformat(date) for date in re.findall(r"#EXT-X-PROGRAM-DATE-TIME:(\S+)", playlist.decode())]

        before = len(cluster.stored_segments(stream, recording))
        until("the audience's segments are stored", lambda: len(cluster.stored_segments(stream, recording)) >= before + 5)
        assert dates(preview)[0] < added_at, "the manager cannot rewind"
        until("the member plays the broadcast", lambda: request("GET", cluster.media_url(f"{stream}.m3u8", member))[0] == 200)
        if is_edge_current:
            assert until("the member rewinds", lambda: dates(member))[0] >= added_at, "the audience rewinds to before it was added"
        else:
            assert is_refused(request("GET", cluster.media_url(f"{stream}/{recording}.m3u8", member))), "the audience rewinds without a limit"


class NewStates:
    """Made through this version's API, by the ordinary account `author`."""

    def __init__(self, cluster: Cluster) -> None:
        author = cluster.login("author")
        self.replay = AudienceReplay(cluster, author)
        self.expired = ExpiredRecording(cluster, author)
        self.manager = PendingManager(cluster, author)
        self.clip = ClipLink(cluster, author)
        cluster.sql("UPDATE recording_expiry SET checked_at = checked_at - interval '2 days'")
        until("the pause is stored", lambda: cluster.sql("SELECT reason FROM recording_expiry"))
        self.pause = expiry_pause(cluster)
        assert self.pause, "expiry is not paused"

    def check(self, cluster: Cluster, is_control_current: bool, is_edge_current: bool) -> None:
        author = cluster.login("author")
        self.replay.check(cluster, is_control_current)
        self.expired.check(cluster, author)
        self.manager.check(cluster, is_control_current)
        self.clip.check(cluster, is_control_current and is_edge_current)
        if is_control_current:
            assert expiry_pause(cluster) == self.pause, "the pause of expiry has changed"
            check_limited_rewind(cluster, author, is_edge_current)

    def check_are_back(self, cluster: Cluster) -> None:
        self.check(cluster, is_control_current=True, is_edge_current=True)
        author = cluster.login("author")
        self.replay.check_is_back(cluster, author)
        self.expired.check_is_back(cluster, author)
        self.manager.check_is_back(cluster, author)
        self.clip.check_is_back(cluster)
        cluster.api("POST", "/recordings/expiry:resume", cluster.login("owner"))
        assert not expiry_pause(cluster), "expiry is still paused"
