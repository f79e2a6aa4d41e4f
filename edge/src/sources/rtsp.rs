//! Pulls RTSP, with RTP in the same TCP connection.

use super::{
    error::Error,
    sink::{Item, Sink},
};
use crate::outbound::{self, Outbound};
use futures_util::StreamExt as _;
use media::{
    Demuxed, Frame, MediaTime, Track, TrackId, TrackKind,
    codec::Codec,
    pulled::{DecodeTimes, LipSync},
};
use retina::{
    client::{
        Credentials, Described, InitialTimestampPolicy, PlayOptions, Session, SessionOptions, SetupOptions, Stream,
        TeardownPolicy, UnassignedChannelDataPolicy,
    },
    codec::{CodecItem, FrameFormat, ParametersRef},
};
use std::{io, time::Duration};
use tokio::time::{Instant, timeout};
use url::Url;

const PORT: u16 = 554;
/// For each of the server's addresses.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(5);
/// A broadcast starts with a keyframe, unless the camera sends none for this long.
const KEYFRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// A track's first frames can precede the start that the camera has announced.
const START: MediaTime = MediaTime::from_millis(60_000);

#[derive(Debug, Clone, Copy)]
enum Format {
    Framed(Codec),
    G711 { is_a_law: bool },
}

fn format(stream: &Stream) -> Option<Format> {
    let is_telephone = stream.clock_rate_hz() == 8_000 && stream.channels().is_none_or(|channels| channels.get() == 1);
    match (stream.media(), stream.encoding_name()) {
        ("video", "h264") => Some(Format::Framed(Codec::H264)),
        ("video", "h265") => Some(Format::Framed(Codec::Hevc)),
        ("audio", "mpeg4-generic") => Some(Format::Framed(Codec::Aac)),
        ("audio", name @ ("pcma" | "pcmu")) if is_telephone => Some(Format::G711 { is_a_law: name == "pcma" }),
        _ => None,
    }
}

fn time(timestamp: retina::Timestamp) -> MediaTime {
    START + MediaTime::from_ticks(timestamp.elapsed(), timestamp.clock_rate().get())
}

fn sender_report(packet: &retina::rtcp::ReceivedCompoundPacket) -> Option<(MediaTime, u64)> {
    let report = packet.pkts().find_map(|packet| packet.as_sender_report().ok().flatten())?;
    Some((time(packet.rtp_timestamp()?), report.ntp_timestamp().0))
}

fn cause(error: &retina::Error) -> Option<&io::Error> {
    std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source())
        .find_map(|error| error.downcast_ref())
}

/// The library's own texts can quote the address.
fn explain(error: &retina::Error, has_login: bool) -> Error {
    let text = error.to_string();
    match error.status_code() {
        Some(status) => Error::status("camera", status, has_login),
        None if cause(error).is_some() || text.contains("EOF") || text.starts_with("Error ") => Error::Closed,
        None => Error::Protocol("RTSP"),
    }
}

async fn describe(
    outbound: &Outbound,
    mut url: Url,
    login: Option<&(String, String)>,
) -> Result<Session<Described>, Error> {
    let (host, mut last) = (url.host_str().ok_or(Error::Address)?.to_owned(), Error::Address);
    for at in outbound.addresses(&host, url.port().unwrap_or(PORT)).await? {
        // The library would resolve a name again.
        url.set_ip_host(at.ip()).map_err(|()| Error::Address)?;
        let options = SessionOptions::default()
            .creds(login.cloned().map(|(username, password)| Credentials { username, password }))
            .user_agent(format!("Keystone/{}", kit::VERSION))
            .unassigned_channel_data(UnassignedChannelDataPolicy::Ignore)
            .teardown(TeardownPolicy::Auto);
        let cause = match timeout(DESCRIBE_TIMEOUT, Session::describe(url.clone(), options)).await {
            Ok(Ok(session)) => return Ok(session),
            Ok(Err(error)) => match error.to_string().strip_prefix("Unable to connect to RTSP server: ") {
                Some(cause) => io::Error::other(cause),
                None => return Err(explain(&error, login.is_some())),
            },
            Err(elapsed) => elapsed.into(),
        };
        last = outbound::Error::Connect { host: host.clone(), cause }.into();
    }
    Err(last)
}

/// The indices of the video and the audio to pull.
async fn choose_tracks(streams: &[Stream], sink: &mut Sink) -> Result<(Option<usize>, Option<usize>), Error> {
    let count = |kind| streams.iter().filter(|stream| stream.media() == kind).count();
    let first = |kind| streams.iter().position(|stream| stream.media() == kind && format(stream).is_some());
    let (video, audio) = (first("video"), first("audio"));
    if video.is_none() && (count("video") > 0 || audio.is_none()) {
        return Err(Error::Unsupported("its video is neither H.264 nor H.265; change that in the camera's settings"));
    }
    if count("video") + count("audio") > video.iter().chain(&audio).count() {
        sink.send(Item::Fault(media::Fault::OtherTracks)).await?;
    }
    Ok((video, audio))
}

pub(super) async fn pull(
    outbound: &Outbound,
    url: Url,
    login: Option<&(String, String)>,
    sink: &mut Sink,
) -> Result<(), Error> {
    let explain = |error| explain(&error, login.is_some());
    let mut session = describe(outbound, url, login).await?;
    let formats: Vec<_> = session.streams().iter().map(format).collect();
    let (video, audio) = choose_tracks(session.streams(), sink).await?;
    for index in video.into_iter().chain(audio) {
        session.setup(index, SetupOptions::default().frame_format(FrameFormat::MP4)).await.map_err(explain)?;
    }
    let options = PlayOptions::default().initial_timestamp(InitialTimestampPolicy::Permissive);
    let mut items = session.play(options).await.and_then(Session::demuxed).map_err(explain)?;
    let mut decode_times = DecodeTimes::default();
    let (mut sync, mut skip_until) = (LipSync::default(), video.map(|_| Instant::now() + KEYFRAME_TIMEOUT));
    while let Some(item) = items.next().await.transpose().map_err(explain)? {
        let (index, timestamp, is_keyframe, loss, data) = match &item {
            CodecItem::VideoFrame(frame) => {
                (frame.stream_id(), frame.timestamp(), frame.is_random_access_point(), frame.loss(), frame.data())
            }
            CodecItem::AudioFrame(frame) => (frame.stream_id(), frame.timestamp(), true, frame.loss(), frame.data()),
            CodecItem::Rtcp(packet) => {
                let track = if Some(packet.stream_id()) == video { TrackKind::Video } else { TrackKind::Audio };
                sender_report(packet).into_iter().for_each(|(timestamp, ntp)| sync.report(track, timestamp, ntp));
                continue;
            }
            CodecItem::MessageFrame(_) | _ => continue,
        };
        let (dts, pts) = if Some(index) == video {
            decode_times.next(time(timestamp))
        } else if let Some(pts) = sync.audio(time(timestamp)) {
            (pts, pts)
        } else {
            continue;
        };
        skip_until.take_if(|until| (Some(index) == video && is_keyframe) || Instant::now() >= *until);
        if skip_until.is_some() {
            continue;
        }
        let track = match formats.get(index).copied().flatten() {
            Some(Format::Framed(codec)) => {
                let config = match items.streams().get(index).and_then(Stream::parameters) {
                    Some(ParametersRef::Video(parameters)) => parameters.extra_data(),
                    Some(ParametersRef::Audio(parameters)) => parameters.extra_data(),
                    _ => continue,
                };
                Track::new(if Some(index) == video { TrackId::VIDEO } else { TrackId::AUDIO }, codec, config.to_vec())
            }
            Some(Format::G711 { is_a_law: true }) => {
                Track::new(TrackId::AUDIO, Codec::Flash("G.711 A-law"), vec![0x72])
            }
            Some(Format::G711 { is_a_law: false }) => {
                Track::new(TrackId::AUDIO, Codec::Flash("G.711 mu-law"), vec![0x82])
            }
            None => continue,
        };
        let frame = Demuxed::Frame(Frame::new(&track, (dts, pts), is_keyframe, data.to_vec()));
        for item in (loss > 0).then_some(Demuxed::Loss).into_iter().chain([frame]).map(Item::Demuxed) {
            sink.send(item).await?;
        }
    }
    Err(Error::Closed)
}
