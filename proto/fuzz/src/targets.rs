//! The fuzz targets: each takes any bytes, passes them to one parser and checks the result's invariants. A panic is a
//! bug.
//!
//! A new target is a file in `targets/`, a line here, and seeds in `corpus/NAME/`. libFuzzer (`main.rs`) and the
//! ordinary test `proto/tests/suite/fuzz_corpus.rs` call the same functions.

#[path = "targets/cues.rs"]
mod cues;
#[path = "targets/gossip.rs"]
mod gossip;
#[path = "targets/handle.rs"]
mod handle;
#[path = "targets/hls.rs"]
mod hls;
#[path = "targets/media.rs"]
mod media;
#[path = "targets/rtmp.rs"]
mod rtmp;
#[path = "targets/rtp.rs"]
mod rtp;
#[path = "targets/sdp.rs"]
mod sdp;
#[path = "targets/sources.rs"]
mod sources;
#[path = "targets/srt.rs"]
mod srt;
#[path = "targets/stream_key.rs"]
mod stream_key;
#[path = "targets/stun.rs"]
mod stun;
#[path = "targets/text.rs"]
mod text;
#[path = "targets/ticket.rs"]
mod ticket;

/// Name and function.
pub(crate) type Target = (&'static str, fn(&[u8]));

/// Every target.
pub(crate) const ALL: &[Target] = &[
    ("aac", media::aac),
    ("bridge", media::bridge),
    ("cmaf", hls::fragments),
    ("cue_emsg", cues::emsg),
    ("cue_scte35", cues::scte35),
    ("cue_sei", cues::sei),
    ("gossip", gossip::run),
    ("h264", media::h264),
    ("handle", handle::run),
    ("hls_events", hls::events),
    ("hls_segmenter", hls::segmenter),
    ("media", media::inspect),
    ("mpegts", media::segment),
    ("mpegts_live", media::live_stream),
    ("rtcp", rtp::reports),
    ("rtmp_amf0", rtmp::amf0),
    ("rtmp_chunk", rtmp::chunk),
    ("rtmp_handshake", rtmp::handshake),
    ("rtmp_session", rtmp::session),
    ("rtp", rtp::packet),
    ("sdp_answer", sdp::answer),
    ("sdp_fragment", sdp::fragment),
    ("sdp_offer", sdp::offer),
    ("segment_name", hls::segment),
    ("source_playlist", sources::playlist),
    ("source_response", sources::response),
    ("source_rtsp", sources::rtsp),
    ("splice", media::splice),
    ("srt_handshake", srt::handshake),
    ("srt_packet", srt::packet),
    ("srt_session", srt::session),
    ("srt_streamid", srt::stream_id),
    ("stream_key", stream_key::run),
    ("stun", stun::run),
    ("subtitles", cues::subtitles),
    ("text", text::file),
    ("ticket", ticket::run),
    ("timestamp", text::instant),
    ("transcode", media::transcode),
    ("viewer", hls::viewer),
];

/// Discards a result, where the only requirement is that the call returns.
fn any<T>(value: T) {
    std::hint::black_box(value);
}
