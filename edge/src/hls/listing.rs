//! A node's playlist as viewers see it: written once, and the viewer's value put between its pieces for each. Pure: time comes in.

use super::{etag, jumps::NodePlaylist};
use bytes::{Bytes, BytesMut};
use proto::{
    fleet::Placement,
    viewer,
    wire::m3u8::{Error, NodeName, Playlist, View},
};
use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// Stands for the viewer's value while the pieces are cut: no playlist that was parsed holds it.
const MARK: &str = "\u{1}";
/// How long a segment may be asked for after the last playlist that named it: nodes delete files soon after.
const NAMED_FOR: Duration = Duration::from_secs(30);
/// How far before the first segment of a list its neighbours may be asked for, by number: another edge may have named them a moment ago.
const BEFORE: u64 = 4;

/// One state of a stream's playlist.
#[derive(Debug)]
pub(crate) struct Listing {
    /// The placement it was made for.
    pub(super) at: Arc<Placement>,
    pieces: Vec<Bytes>,
    /// Its text without viewer values.
    pub(super) public: Bytes,
    /// Its entity tag; that of what each viewer gets.
    pub(super) etag: String,
    /// Upper bound of a segment's length.
    pub(super) target: Duration,
    /// The node's numbers of the first and the last segment.
    numbers: (u64, u64),
    stale_upto: Option<u64>,
    named: HashMap<NodeName, Instant>,
    /// The latest segment, which every player can start from.
    pub(super) last: NodeName,
    /// The beginning of an MP4 that the latest needs, if it is one.
    pub(super) map: Option<NodeName>,
    pub(super) made: Instant,
}

impl Listing {
    /// Makes of a node's playlist what viewers of the placement see; `None` while it holds nothing of this publish. `before` is the last one that was
    /// made for the stream.
    /// Fails where the node is set up in a way that cannot be served.
    pub(super) fn make(
        playlist: &NodePlaylist,
        at: &Arc<Placement>,
        age: Duration,
        before: Option<&Self>,
        now: Instant,
    ) -> Result<Option<Self>, Error> {
        let mut list = Playlist::parse(&playlist.text, &at.stream)?;
        // A node that has forgotten the stream counts from zero again.
        let end = list.sequence.saturating_add(list.segments.len() as u64);
        let stale_upto = before.and_then(|before| before.stale_for(at)).filter(|stale| *stale < end);
        let view = View {
            stream: &at.stream,
            epoch: at.epoch,
            age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX),
            stale_upto,
            viewer: Some(MARK),
        };
        let Some(from) = list.begins_at(&view) else { return Ok(None) };
        // `age` keeps growing after the publish has ended, which must not bring back segments of an earlier one.
        let listed_from = before.filter(|before| before.at.epoch == at.epoch).map_or(0, |before| before.numbers.0);
        let from = from.max(usize::try_from(listed_from.saturating_sub(list.sequence)).unwrap_or(usize::MAX));
        // Only now, because a discontinuity at a jump is not the start of a publish.
        let mut after_jump = false;
        for segment in &mut list.segments {
            segment.discontinuity |= std::mem::replace(&mut after_jump, playlist.jumps.contains(&segment.name));
        }
        let shown = list.segments.get(from..).unwrap_or_default();
        let Some(last) = shown.last() else { return Ok(None) };
        let text = list.render(&view, from).ok_or(Error::Value { tag: "EXT-X-MEDIA-SEQUENCE" })?;
        let pieces: Vec<Bytes> = text
            .split(&format!("?{}={MARK}", viewer::PARAM))
            .map(|piece| Bytes::copy_from_slice(piece.as_bytes()))
            .collect();
        let public: Bytes = pieces.iter().flatten().copied().collect();
        let first = list.sequence.saturating_add(u64::try_from(from).unwrap_or(0));
        let count = u64::try_from(shown.len()).unwrap_or(0);
        let mut named: HashMap<NodeName, Instant> = before
            .filter(|before| before.at.epoch == at.epoch)
            .map(|before| before.named.iter().map(|(name, when)| (name.clone(), *when)).collect())
            .unwrap_or_default();
        named.retain(|_, when| now.saturating_duration_since(*when) < NAMED_FOR);
        let maps = shown.iter().filter_map(|segment| segment.map.as_ref());
        named.extend(shown.iter().map(|segment| &segment.name).chain(maps).map(|name| (name.clone(), now)));
        Ok(Some(Self {
            at: at.clone(),
            pieces,
            etag: etag(&public),
            public,
            target: Duration::from_secs(list.target_seconds),
            numbers: (first, first.saturating_add(count).saturating_sub(1)),
            stale_upto,
            last: last.name.clone(),
            map: last.map.clone(),
            named,
            made: now,
        }))
    }

    /// Whether this lists an earlier publish than `at`, from the same playlist of the same node.
    pub(super) fn precedes(&self, at: &Placement) -> bool {
        self.at.epoch < at.epoch && self.stale_for(at).is_some()
    }

    /// Up to which number the node's segments are of an earlier publish, when the stream is at `at` now.
    fn stale_for(&self, at: &Placement) -> Option<u64> {
        let same_run = self.at.node == at.node && self.at.service == at.service;
        if !same_run || self.at.epoch > at.epoch {
            return None;
        }
        if self.at.epoch == at.epoch { self.stale_upto } else { Some(self.numbers.1) }
    }

    /// Its text with a viewer's value in every URI.
    pub(super) fn for_viewer(&self, value: &str) -> Bytes {
        let each = value.len() + viewer::PARAM.len() + 2;
        let mut out = BytesMut::with_capacity(self.public.len() + self.pieces.len() * each);
        for (index, piece) in self.pieces.iter().enumerate() {
            if index > 0 {
                out.extend_from_slice(b"?");
                out.extend_from_slice(viewer::PARAM.as_bytes());
                out.extend_from_slice(b"=");
                out.extend_from_slice(value.as_bytes());
            }
            out.extend_from_slice(piece);
        }
        out.freeze()
    }

    /// Whether a segment may be asked of the node: this list or a recent one named it, or its number is just before those named.
    pub(super) fn names(&self, name: &NodeName, now: Instant) -> bool {
        let recent = |when: &Instant| now.saturating_duration_since(*when) < NAMED_FOR;
        if self.named.get(name).is_some_and(recent) {
            return true;
        }
        let (first, last) = self.numbers;
        let near = |number: u64| number >= first.saturating_sub(BEFORE) && number <= last;
        let fresh = |number: u64| self.stale_upto.is_none_or(|stale| number > stale);
        name.kind() == self.last.kind() && name.number().is_some_and(|number| near(number) && fresh(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{NodeId, ServiceId, SessionId, StreamId, session::Protocol};

    fn at(node: &str, epoch: u64) -> Arc<Placement> {
        Arc::new(Placement {
            stream: StreamId::parse("cam").unwrap(),
            node: NodeId::parse(node).unwrap(),
            service: ServiceId::parse("run").unwrap(),
            epoch,
            session: SessionId::from_bytes([0; 16]),
            protocol: Protocol::Rtmp,
            since_ms: 0,
        })
    }

    fn list(first: u64, count: u64) -> String {
        let mut text = format!("#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-MEDIA-SEQUENCE:{first}\n#EXT-X-TARGETDURATION:2\n");
        (first..first + count).for_each(|n| text.push_str(&format!("#EXTINF:2.0, no desc\ncam-{n}.ts\n")));
        text
    }

    fn make(text: &str, at: &Arc<Placement>, before: Option<&Listing>, now: Instant) -> Option<Listing> {
        let playlist = NodePlaylist { text: text.to_owned().into(), jumps: Vec::new() };
        Listing::make(&playlist, at, Duration::from_secs(3600), before, now).unwrap()
    }

    #[test]
    fn a_viewers_value_stands_behind_every_uri_and_nowhere_in_the_public_text() {
        let one = make(&list(3, 2), &at("n1", 1), None, Instant::now()).unwrap();
        let public = String::from_utf8(one.public.to_vec()).unwrap();
        let own = String::from_utf8(one.for_viewer("VALUE").to_vec()).unwrap();
        assert!(public.ends_with("cam.1.3.ts\n#EXTINF:2.0, no desc\ncam.1.4.ts\n"), "{public}");
        assert_eq!(own.replace("?v=VALUE", ""), public);
        assert_eq!(own.matches("?v=VALUE\n").count(), 2);
        assert!(!public.contains(MARK));
    }

    #[test]
    fn names_stay_valid_for_a_while_after_they_were_last_listed() {
        let start = Instant::now();
        let name = |text: &str| NodeName::parse(text).unwrap();
        let one = make(&list(10, 3), &at("n1", 1), None, start).unwrap();
        assert!(one.names(&name("12.ts"), start) && one.names(&name("6.ts"), start));
        assert!(
            !one.names(&name("5.ts"), start) && !one.names(&name("13.ts"), start) && !one.names(&name("12.m4s"), start)
        );
        let later = start + Duration::from_secs(20);
        let two = make(&list(20, 3), &at("n1", 1), Some(&one), later).unwrap();
        assert!(two.names(&name("10.ts"), later), "named 20 s ago");
        assert!(!two.names(&name("10.ts"), start + Duration::from_secs(31)));
        let moved = make(&list(0, 1), &at("n2", 2), Some(&two), later).unwrap();
        assert!(!moved.names(&name("20.ts"), later), "another epoch's");
    }

    #[test]
    fn what_was_seen_of_the_publish_before_is_not_shown_again() {
        let now = Instant::now();
        let one = make(&list(10, 3), &at("n1", 1), None, now).unwrap();
        assert!(make(&list(10, 3), &at("n1", 2), Some(&one), now).is_none(), "nothing new yet");
        let two = make(&list(11, 3), &at("n1", 2), Some(&one), now).unwrap();
        let text = String::from_utf8(two.public.to_vec()).unwrap();
        assert!(text.contains("cam.2.13.ts") && !text.contains("cam.2.12.ts"), "{text}");
        let three = make(&list(11, 4), &at("n1", 2), Some(&two), now).unwrap();
        assert!(!String::from_utf8(three.public.to_vec()).unwrap().contains("cam.2.12.ts"));
        assert!(make(&list(0, 3), &at("n2", 3), Some(&three), now).is_some(), "another node counts anew");
        assert!(make(&list(0, 3), &at("n1", 3), Some(&three), now).is_some(), "the node forgot the stream");
    }

    #[test]
    fn the_playlist_of_an_ended_publish_does_not_grow_backwards() {
        let (at, now) = (at("n1", 2), Instant::now());
        let text = list(0, 3) + "#EXT-X-DISCONTINUITY\n#EXTINF:2.0,\ncam-3.ts\n";
        let playlist = NodePlaylist { text: text.clone().into(), jumps: Vec::new() };
        let live = Listing::make(&playlist, &at, Duration::from_secs(3), None, now).unwrap().unwrap();
        assert_eq!(live.numbers, (3, 3));
        assert_eq!(make(&text, &at, Some(&live), now).unwrap().public, live.public);
    }
}
