"""Checks what the fixtures have from 0.4.0 on: an event with its people and replay, a rehearsal, an HEVC recording and retention."""

from typing import Any

from harness.cluster import Cluster, frames, is_refused, request
from processes import run, until

Fixture = dict[str, Any]
# Longer than the fixtures' retention.
EXPIRED_DAYS = 31


def check_manager(cluster: Cluster, event: Fixture, manager: str) -> None:
    """A manager has the settings, the draft and the untrimmed replay, but cannot delete the stream."""
    stream = event["stream"]
    cluster.api("GET", f"/streams/{stream}/keys", manager)
    assert is_refused(cluster.try_api("DELETE", f"/streams/{stream}", manager)), "a manager deleted the stream"
    assert cluster.recording_ids(stream, manager) == [event["draft"], event["replay"]]
    token = cluster.preview_token(stream, manager)
    assert frames(cluster.media_url(f"{stream}/{event['draft']}.m3u8", token)) == event["draft_frames"], "the draft has other frames"
    assert cluster.watch(stream, event["replay"], token) == event["whole"], "the untrimmed replay has other frames or captions"


def check_viewer(cluster: Cluster, event: Fixture, token: str) -> None:
    """A viewer's token plays the trimmed replay, and not the draft."""
    stream = event["stream"]
    assert cluster.watch(stream, event["replay"], token) == event["trimmed"], "the trimmed replay has other frames or captions"
    for suffix in (".m3u8", ".mp4"):
        assert is_refused(request("GET", cluster.media_url(f"{stream}/{event['draft']}{suffix}", token))), f"a viewer gets the draft's {suffix}"


def check_audience(cluster: Cluster, event: Fixture) -> None:
    stream = event["stream"]
    path = f"/streams/{stream}"
    member = cluster.login("member")
    assert cluster.recording_ids(stream, member) == [event["replay"]]
    assert is_refused(cluster.try_api("GET", f"{path}/keys", member)), "a member manages the stream"
    assert is_refused(cluster.try_api("POST", "/streams", member, {"title": "Mine"})), "an account that only watches created a stream"
    check_viewer(cluster, event, cluster.join(stream, member))
    check_viewer(cluster, event, cluster.api("POST", f"{path}/tokens:open", body={"code": event["invitation_code"]})["token"])
    for name in ("blocked", "stranger"):
        assert is_refused(cluster.try_api("POST", f"{path}/tokens:join", cluster.login(name))), f"{name} joined"
    for suffix in (".m3u8", ".mp4", "/captions.json"):
        assert is_refused(request("GET", cluster.media_url(f"{stream}/{event['replay']}{suffix}"))), f"anyone gets the replay's {suffix}"


def check_rehearsal(cluster: Cluster, rehearsal: Fixture, host: str) -> None:
    """Only managers see the broadcast of a public stream in rehearsal, and it is not recorded."""
    stream = rehearsal["stream"]
    preview = cluster.media_url(f"{stream}.m3u8", cluster.preview_token(stream, host))
    with cluster.publish(rehearsal["stream_key"]):
        until("the host plays the rehearsal", lambda: request("GET", preview)[0] == 200)
        assert request("GET", cluster.media_url(f"{stream}.m3u8"))[0] == 404, "the stream is not offline to viewers"
        assert not cluster.api("GET", f"/streams/{stream}").get("live"), "the rehearsal is listed as live"
        assert not cluster.recording_ids(stream, host), "the rehearsal is recorded"


def check_hevc(cluster: Cluster, hevc: Fixture) -> None:
    file = cluster.download(hevc["stream"], hevc["recording"])
    codec = run("ffprobe", "-v", "error", "-select_streams", "v", "-show_entries", "stream=codec_name", "-of", "csv=p=0", file)
    assert codec.strip() == "hevc", f"the MP4 has {codec}"
    assert frames(file) == hevc["frames"], "the HEVC MP4 has other frames"
    playlist = cluster.media_url(f"{hevc['stream']}/{hevc['recording']}.m3u8", format="fmp4")
    assert frames(playlist) == hevc["frames"], "the HEVC playlist has other frames"


def check_event(cluster: Cluster, expected: Fixture) -> None:
    """Changes nothing that a later call depends on."""
    check_manager(cluster, expected["event"], cluster.login("manager"))
    check_audience(cluster, expected["event"])
    check_rehearsal(cluster, expected["rehearsal"], cluster.login("host"))
    check_hevc(cluster, expected["hevc"])


def check_retention(cluster: Cluster, expected: Fixture) -> None:
    """Once they are older than the limit, the draft expires, and the replay and the kept recording stay."""
    event = expected["event"]
    hevc = expected["hevc"]
    host = cluster.login("host")
    # In this order, the job that expires the draft has seen the other two.
    cluster.age_recordings(hevc["stream"], EXPIRED_DAYS)
    cluster.age_recordings(event["stream"], EXPIRED_DAYS)
    until("the draft has expired", lambda: event["draft"] not in cluster.recording_ids(event["stream"], host))
    assert cluster.recording_ids(event["stream"], host) == [event["replay"]], "the replay has expired"
    assert cluster.recording_ids(hevc["stream"], host) == [hevc["recording"]], "the kept recording has expired"
