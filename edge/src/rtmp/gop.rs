//! The newest seconds of a stream, from a keyframe on: one task writes, any number of readers on any thread follow without a lock.
//!
//! Each tag leads to the next. The writer holds the oldest that is kept; a reader holds none, so one that falls further behind than that finds its place
//! gone, and goes on at the newest keyframe.

mod reader;

pub(crate) use reader::Reader;

use super::tag::Tag;
use media::{codec::Codec, format::flv::Packet};
use proto::wire::rtmp::{media::Frame, message::kind};
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
};
use tokio::sync::Notify;

/// How much media is buffered, besides the rest of the GOP that it starts in.
const KEPT_MS: i32 = 3_000;
/// The size limit of the buffer: a 10 s GOP at 50 Mbit/s.
const KEPT_BYTES_MAX: usize = 64 * 1024 * 1024;
/// A larger GOP is evicted in parts, so that readers who keep up never lose their position.
const GROUP_BYTES_MAX: usize = 4 * 1024 * 1024;
/// A node has forwarded a keyframe that was this old when the node was last alive.
const PASSED_ON_MS: i32 = 1_000;
/// A track that is absent for this long is not announced to new readers.
const TRACK_TIMEOUT_MS: i32 = 10_000;
/// Audio has started after this much video.
const AUDIO_PROBE_MS: i32 = 1_000;
/// Video has started after this much audio. A WebRTC publisher's video reaches RTMP with the next keyframe, which SRS requests every 2 s.
const VIDEO_PROBE_MS: i32 = 3_000;

#[derive(Debug)]
struct Entry {
    /// Counts the tags of the stream.
    index: u64,
    tag: Tag,
    next: OnceLock<Arc<Entry>>,
}

impl Drop for Entry {
    /// One after the other: left to itself each would be dropped within the one before.
    fn drop(&mut self) {
        let mut next = self.next.take();
        while let Some(entry) = next {
            next = Arc::into_inner(entry).and_then(|mut entry| entry.next.take());
        }
    }
}

/// Where a reader begins.
#[derive(Debug, Default, Clone)]
struct Start {
    /// What a decoder needs, and the keyframe.
    tags: Vec<Tag>,
    at: Weak<Entry>,
}

impl Start {
    fn is_buffered(&self) -> bool {
        self.at.strong_count() > 0
    }
}

/// The tracks that the stream has.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Tracks {
    audio: bool,
    video: bool,
    /// No further track is expected.
    complete: bool,
}

#[derive(Debug, Default)]
struct State {
    /// Where readers begin that were waiting for the stream to start.
    first: Start,
    newest: Start,
    tracks: Tracks,
}

/// What the writer and the readers of a stream share.
#[derive(Debug, Default)]
pub(crate) struct GopCache {
    state: Mutex<State>,
    changed: Notify,
}

impl GopCache {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Consecutive tags that are evicted together.
#[derive(Debug)]
struct Group {
    first: Arc<Entry>,
    /// False for the later parts of a large GOP.
    is_start: bool,
    bytes: usize,
}

#[derive(Debug, Default)]
struct Track {
    sequence_header: Option<Tag>,
    /// The timestamp of its newest tag; `None` once that is older than [`TRACK_TIMEOUT_MS`].
    active_at: Option<u32>,
}

/// The signed distance between two timestamps, which wrap.
const fn age(now: u32, then: u32) -> i32 {
    now.wrapping_sub(then).cast_signed()
}

#[derive(Debug, Default)]
pub(crate) struct Writer {
    cache: Arc<GopCache>,
    newest: Option<Arc<Entry>>,
    groups: VecDeque<Group>,
    bytes: usize,
    metadata: Option<Tag>,
    audio: Track,
    video: Track,
    tracks: Tracks,
    first_frame: Option<u32>,
    keyframe: Weak<Entry>,
}

impl Writer {
    pub(crate) fn new(cache: Arc<GopCache>) -> Self {
        Self { cache, ..Self::default() }
    }

    pub(crate) fn push(&mut self, tag: Tag) {
        if let Some(header) = self.update_tracks(&tag) {
            self.append(header);
        }
        self.append(tag);
        self.cache.changed.notify_waiters();
    }

    /// Returns the sequence header of a track that resumes, because readers that joined in its absence lack it.
    fn update_tracks(&mut self, tag: &Tag) -> Option<Tag> {
        let (track, other) = match tag.kind {
            kind::AUDIO => (&mut self.audio, &mut self.video),
            kind::VIDEO => (&mut self.video, &mut self.audio),
            _ => {
                self.metadata = Some(tag.clone());
                return None;
            }
        };
        other.active_at.take_if(|at| age(tag.time, *at) > TRACK_TIMEOUT_MS);
        let resumes = track.active_at.replace(tag.time).is_none();
        if tag.is_header() {
            track.sequence_header = Some(tag.clone());
            return None;
        }
        if Packet::parse(tag.kind, &tag.payload).is_some_and(|packet| packet.codec == Codec::Mp3) {
            track.sequence_header = None;
        }
        let header = track.sequence_header.as_ref().filter(|_| resumes).map(|header| header.at(tag.time));
        let (audio, video) = (self.audio.active_at.is_some(), self.has_video());
        let probe_ms = if video { AUDIO_PROBE_MS } else { VIDEO_PROBE_MS };
        let probed = age(tag.time, *self.first_frame.get_or_insert(tag.time)) >= probe_ms;
        let tracks = Tracks { audio, video, complete: self.tracks.complete || probed || (audio && video) };
        if std::mem::replace(&mut self.tracks, tracks) != tracks {
            self.cache.state().tracks = tracks;
        }
        header
    }

    fn append(&mut self, tag: Tag) {
        let index = self.newest.as_ref().map_or(0, |newest| newest.index + 1);
        let (time, frame, bytes) = (tag.time, tag.frame(), tag.payload.len() + size_of::<Entry>());
        // Without a keyframe to start from, readers still get audio.
        let has_keyframe = self.has_video() && self.keyframe.strong_count() > 0;
        let is_start = frame == Frame::Keyframe || (tag.kind == kind::AUDIO && frame == Frame::Other && !has_keyframe);
        let entry = Arc::new(Entry { index, tag, next: OnceLock::new() });
        if frame == Frame::Keyframe {
            self.keyframe = Arc::downgrade(&entry);
        }
        if is_start {
            let start = Start { tags: self.start(&entry.tag), at: Arc::downgrade(&entry) };
            let mut state = self.cache.state();
            if !state.newest.is_buffered() {
                state.first = start.clone();
            }
            state.newest = start;
        }
        match self.groups.back_mut() {
            Some(group) if !is_start && group.bytes < GROUP_BYTES_MAX => group.bytes += bytes,
            Some(_) | None => self.groups.push_back(Group { first: entry.clone(), is_start, bytes }),
        }
        self.bytes += bytes;
        if let Some(previous) = self.newest.replace(entry.clone()) {
            // An entry is the newest only once, so this cannot fail.
            drop(previous.next.set(entry));
        }
        while (self.bytes > KEPT_BYTES_MAX || self.is_oldest_expired(time))
            && let Some(group) = self.groups.pop_front()
        {
            self.bytes -= group.bytes;
        }
    }

    /// A start stays until the next start is old enough to replace it.
    fn is_oldest_expired(&self, now: u32) -> bool {
        let mut groups = self.groups.iter();
        let successor = groups.next().and_then(|oldest| groups.find(|group| group.is_start || !oldest.is_start));
        successor.is_some_and(|group| age(now, group.first.tag.time) >= KEPT_MS)
    }

    pub(super) const fn has_video(&self) -> bool {
        self.video.active_at.is_some()
    }

    /// Metadata and the sequence headers of active tracks.
    fn headers(&self) -> impl Iterator<Item = &Tag> {
        let active = [&self.audio, &self.video].into_iter().filter(|track| track.active_at.is_some());
        self.metadata.iter().chain(active.filter_map(|track| track.sequence_header.as_ref()))
    }

    /// The headers at the timestamp of `tag`, followed by it.
    fn start(&self, tag: &Tag) -> Vec<Tag> {
        self.headers().map(|header| header.at(tag.time)).chain([tag.clone()]).collect()
    }

    /// The newest tag's time.
    pub(crate) fn time(&self) -> Option<u32> {
        self.newest.as_ref().map(|newest| newest.tag.time)
    }

    /// All that is kept, the oldest first.
    pub(super) fn tags(&self) -> impl Iterator<Item = &Tag> {
        let first = self.groups.front().map(|group| &*group.first);
        std::iter::successors(first, |entry| entry.next.get().map(|next| &**next)).map(|entry| &entry.tag)
    }

    /// Whether a decoder has this header already.
    pub(super) fn has_header(&self, tag: &Tag) -> bool {
        self.headers().any(|header| header.kind == tag.kind && header.payload == tag.payload)
    }

    /// What another media node is sent first: from a keyframe on that the one before has passed on, which was last alive at `time` of the stream.
    /// Without a previous node, that is the newest GOP.
    pub(crate) fn resume(&self, time: Option<u32>) -> Vec<Tag> {
        let mut starts = self.groups.iter().filter(|group| group.is_start).map(|group| &group.first);
        let passed_on = starts.clone().rfind(|start| time.is_none_or(|time| age(time, start.tag.time) >= PASSED_ON_MS));
        let Some(start) = passed_on.or_else(|| starts.next()) else { return self.headers().cloned().collect() };
        let after = std::iter::successors(start.next.get(), |entry| entry.next.get()).map(|entry| entry.tag.clone());
        self.start(&start.tag).into_iter().chain(after).collect()
    }
}

#[cfg(test)]
mod tests;
