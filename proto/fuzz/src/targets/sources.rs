//! What cameras and other servers send to a source.

use super::any;
use bytes::BytesMut;
use pull::{
    hls::{Cursor, Playlist},
    http::{Container, Fragments, Images, take_tag},
    rtp::{Output, Receiver, Reorder, Selection},
    rtsp::{Incoming, RtspReader, Session, Transport, Urls, redirect},
    sdp::Description,
};
use std::time::Duration;

const READ_LEN: usize = 97;

/// A camera's side of a connection. The first description with media sets up the tracks. Channels from 4 on stand for UDP.
pub(super) fn rtsp(data: &[u8]) {
    let url = "rtsp://camera.example/a?b".parse().expect("a URL");
    let mut session = Session::new(Some(("u".into(), "p".into())));
    let mut reader = RtspReader::default();
    let mut receiver = None::<Receiver>;
    let mut reorder = Reorder::default();
    let mut now = Duration::ZERO;
    for piece in data.chunks(READ_LEN) {
        reader.input.extend_from_slice(piece);
        while let Some(incoming) = reader.pop().transpose() {
            match (incoming, &mut receiver) {
                (Err(_), _) => return,
                (Ok(Incoming::Message(message)), receiver) => {
                    session.begin();
                    any((session.react(&message, "*"), session.keep_alive_interval(), Transport::of(&message)));
                    any(message.header("Location").map(|to| redirect(&url, None, to)));
                    let description = Description::parse(&message.body);
                    for media in Selection::of(&description)
                        .ok()
                        .filter(|_| receiver.is_none())
                        .into_iter()
                        .flat_map(|it| it.tracks)
                    {
                        receiver.get_or_insert_default().add(&media, message.start_of(&media.control));
                        for url in Urls::new(&url, &message, &description).track(&media.control) {
                            assert!(
                                session.request("SETUP", &url, None).matches(['\r', '\n']).count() <= 12,
                                "a line was injected"
                            );
                        }
                    }
                }
                (Ok(Incoming::Packet(channel, packet)), Some(receiver)) => {
                    let mut packets = Vec::new();
                    let mut out = Output::default();
                    now += Duration::from_millis(8 * u64::from(channel) + 10);
                    if channel < 4 {
                        packets.push(packet.to_vec())
                    } else {
                        reorder.push(now, packet.to_vec(), &mut packets)
                    }
                    packets.iter().for_each(|packet| {
                        any(receiver.push(now, Some(usize::from(channel / 2 % 2)), packet, &mut out))
                    });
                    for frame in out.items.iter().filter_map(media::Demuxed::frame) {
                        assert!(!frame.data().is_empty() && frame.dts <= frame.pts);
                    }
                }
                (Ok(Incoming::Packet(..)), None) => {}
            }
        }
    }
}

pub(super) fn playlist(data: &[u8]) {
    let Some(Playlist::Media(playlist)) = Playlist::parse(data) else { return };
    let mut cursor = Cursor::default();
    any(playlist.start_delay());
    cursor.due(&playlist).0.iter().for_each(|segment| cursor.pass(segment));
    let is_saturated = playlist.segments.last().is_some_and(|last| last.number == u64::MAX);
    assert!(cursor.due(&playlist).0.is_empty() || is_saturated, "a segment is fetched twice");
}

/// The splitters of endless responses give the same parts however the bytes arrive.
pub(super) fn response(data: &[u8]) {
    fn parts<T>(
        data: &[u8],
        len: usize,
        mut take: impl FnMut(&mut BytesMut) -> Result<Option<T>, pull::Error>,
    ) -> Vec<T> {
        let mut input = BytesMut::new();
        let mut parts = Vec::new();
        for piece in data.chunks(len) {
            input.extend_from_slice(piece);
            parts.extend(std::iter::from_fn(|| take(&mut input).ok()?));
        }
        parts
    }
    any(Container::of(data));
    let frames = pull::mp4::Demuxer::new(data).map(|mut demuxer| demuxer.frames(data)).unwrap_or_default();
    assert!(frames.iter().map(|frame| frame.data().len()).sum::<usize>() <= data.len());
    let [small, whole] = [READ_LEN, usize::MAX].map(|len| {
        let mut images = Images::default();
        let mut fragments = Fragments::default();
        (
            parts(data, len, take_tag),
            parts(data, len, |input| images.take(input)),
            parts(data, len, |input| fragments.take(input)),
        )
    });
    assert_eq!(small, whole);
}
