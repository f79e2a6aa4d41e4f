//! Rolling upgrades from and to 0.3, whose edges exchange frames as FLV tags, and renditions as tags of two further types.

use super::{Feed, Messages, Subscription, Track};
use bytes::BytesMut;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use media::{
    Frame, MediaTime, TrackId,
    codec::Codec,
    format::{
        flv::{Demuxer, Muxer, Tag},
        wire::{Message, Writer},
    },
};
use proto::api::Rendition;
use std::time::Duration;

const STATUS: u8 = 1;
/// The shorter side and the delay in milliseconds as 2 bytes each, a keyframe flag, and H.264 with its parameter sets.
const RENDITION: u8 = 2;

impl Track {
    /// What to ask such an edge for. It converts all video to H.264.
    pub(super) fn previous(self) -> Self {
        if self.has_messages() { Self::Previous { renditions: self == Self::Renditions } } else { self }
    }
}

pub(super) fn upgrade(Subscription { chunks, .. }: Subscription) -> Subscription {
    let (mut input, mut demuxer, mut writer) = (BytesMut::new(), Demuxer::default(), Writer::default());
    let chunks = chunks.map_ok(move |chunk| {
        input.extend_from_slice(&chunk);
        let (tags, mut out) = (std::iter::from_fn(|| Tag::split_from(&mut input)), Vec::new());
        tags.filter_map(|tag| read(tag, &mut demuxer)).for_each(|message| writer.write(&message, &mut out));
        out.into()
    });
    Subscription { backlog_len: 0, chunks: chunks.boxed() }
}

fn read(tag: Tag, demuxer: &mut Demuxer) -> Option<Message> {
    match (tag.tag_type, &*tag.body) {
        (STATUS, [flags, ..]) => Some(Message::Status { converting: flags & 1 != 0 }),
        (RENDITION, &[s1, s0, d1, d0, flags, ..]) => {
            let side = u32::from(u16::from_be_bytes([s1, s0]));
            let name = Rendition::ALL.into_iter().find(|name| name.short_side().unwrap_or(0) == side)?;
            let track =
                media::Track { rendition: Some(name), ..media::Track::new(TrackId::derived(name), Codec::H264, "") };
            let time = MediaTime::from_millis(tag.timestamp.into());
            let frame = Frame::new(&track, (time, time), flags & 1 != 0, tag.body.slice(5..));
            Some(Message::Frame { frame, delay: Duration::from_millis(u16::from_be_bytes([d1, d0]).into()) })
        }
        _ => demuxer.push(tag).map(Into::into),
    }
}

pub(crate) fn downgrade(feed: Feed) -> Feed {
    let chunks = stream::unfold((Messages::new(feed), Muxer::default()), async |(mut messages, mut muxer)| {
        let (mut tags, mut out) = (Vec::new(), Vec::new());
        match messages.next().await? {
            Message::Status { converting } => Tag::new(STATUS, 0, vec![u8::from(converting)]).write(&mut out),
            Message::Frame { frame, .. } if frame.track.is_published() => _ = muxer.push(&frame, &mut tags),
            Message::Frame { frame, .. } if frame.track == TrackId::CUES => {}
            Message::Frame { frame, delay } => {
                let numbers = [frame.format()?.rendition?.short_side().unwrap_or(0).into(), delay.as_millis()];
                let [side, delay] = numbers.map(|number| u16::try_from(number).unwrap_or(u16::MAX).to_be_bytes());
                let whole = Frame::from_h264(frame.pts, frame.keyframe, frame.h264_units());
                let body = [&side[..], &delay, &[frame.keyframe.into()], whole.data()].concat();
                Tag::new(RENDITION, frame.pts.wrapping_ticks(1_000), body).write(&mut out);
            }
        }
        tags.iter().for_each(|tag| tag.write(&mut out));
        Some((out.into(), (messages, muxer)))
    });
    Feed::new(Vec::new(), chunks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn version_1_survives_both_translations() {
        let (at, mut sent) = (MediaTime::ZERO, Vec::new());
        let rendition = Tag::new(RENDITION, 4_000, vec![1, 104, 0, 70, 1, 0, 0, 0, 1, 0x65]);
        for tag in
            [Tag::avc_config(at, &[1]), Tag::avc_frame(at, at, true, &[7]), Tag::new(STATUS, 0, vec![1]), rendition]
        {
            tag.write(&mut sent);
        }
        let upgraded =
            upgrade(Feed::new(sent.chunks(7).map(|piece| piece.to_vec().into()).collect(), stream::empty()).into());
        let downgraded = downgrade(Feed::new(Vec::new(), upgraded.chunks.map(Result::unwrap)));
        assert_eq!(downgraded.chunks.collect::<Vec<_>>().await.concat(), sent);
    }
}
