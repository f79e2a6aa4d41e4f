//! Edits FLV files of H.264 and AAC into streams that FFmpeg's muxer does not write. Pure.

/// The file header and the first `PreviousTagSize`.
pub(crate) const HEADER_BYTES: usize = 13;
const TAG_HEADER_BYTES: usize = 11;
/// Frame type and codec, packet type, composition time.
const AVC_HEADER_BYTES: usize = 5;
const AUDIO: u8 = 8;
const VIDEO: u8 = 9;
const AVC_KEYFRAME: u8 = 0x17;
const FILLER_NAL: u8 = 12;
/// When timestamps jump or wrap: in the middle of the judged window.
const EVENT_MS: u32 = 10_000;
/// Identifies ATSC A/53 caption data in an SEI message.
pub(crate) const CAPTIONS_IDENTIFIER: &[u8; 4] = b"GA94";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tag {
    kind: u8,
    pub(crate) timestamp: u32,
    body: Vec<u8>,
}

impl Tag {
    /// The sequence header of Enhanced RTMP for stereo Opus at 48 kHz, with a pre-skip of 312 samples.
    pub(crate) fn opus_header() -> Self {
        Self { kind: AUDIO, timestamp: 0, body: b"\x90OpusOpusHead\x01\x02\x38\x01\x80\xbb\0\0\0\0\0".to_vec() }
    }

    pub(crate) fn opus(timestamp: u32, packet: &[u8]) -> Self {
        Self { kind: AUDIO, timestamp, body: [b"\x91Opus", packet].concat() }
    }

    pub(crate) fn is_video(&self) -> bool {
        self.kind == VIDEO
    }

    pub(crate) fn is_audio(&self) -> bool {
        self.kind == AUDIO
    }

    pub(crate) fn is_keyframe(&self) -> bool {
        self.is_video_frame() && self.body.first() == Some(&AVC_KEYFRAME)
    }

    pub(crate) fn is_video_frame(&self) -> bool {
        self.kind == VIDEO && self.body.get(1) == Some(&1)
    }

    /// Whether this is metadata or a sequence header.
    pub(crate) fn is_header(&self) -> bool {
        !matches!(self.kind, AUDIO | VIDEO) || self.body.get(1) == Some(&0)
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let [extended, timestamp @ ..] = self.timestamp.to_be_bytes();
        let size = length(self.body.len());
        let total = length(self.body.len() + TAG_HEADER_BYTES);
        [&[self.kind][..], &size[1..], &timestamp, &[extended, 0, 0, 0], &self.body, &total].concat()
    }
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).unwrap_or(u32::MAX).to_be_bytes()
}

/// The complete tags of a file.
pub(crate) fn tags(file: &[u8]) -> impl Iterator<Item = Tag> {
    let mut rest = file.get(HEADER_BYTES..).unwrap_or_default();
    std::iter::from_fn(move || {
        let &[kind, s2, s1, s0, t2, t1, t0, t3, ..] = rest.split_off(..TAG_HEADER_BYTES)? else { return None };
        let body = rest.split_off(..u32::from_be_bytes([0, s2, s1, s0]) as usize)?.to_vec();
        rest.split_off(..4)?;
        Some(Tag { kind, timestamp: u32::from_be_bytes([t3, t2, t1, t0]), body })
    })
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TrackKinds {
    video: bool,
    audio: bool,
}

/// Whether the header announces video and audio. Players such as mpegts.js wait for exactly these tracks.
pub(crate) fn announced_tracks(file: &[u8]) -> Option<TrackKinds> {
    file.get(4).map(|flags| TrackKinds { video: flags & 1 != 0, audio: flags & 4 != 0 })
}

/// `file` with its first video frames replaced by those of `opening`, each part after its own sequence header.
pub(crate) fn with_opening(opening: &[u8], file: &[u8]) -> Vec<u8> {
    let is_header = |tag: &Tag| tag.kind == VIDEO && tag.body.get(1) == Some(&0);
    let mut replacements = tags(opening).filter(|tag| is_header(tag) || tag.is_video_frame());
    let mut second_header = tags(file).find(is_header);
    let mut out = file.get(..HEADER_BYTES).unwrap_or_default().to_vec();
    for mut tag in tags(file) {
        if tag.kind == VIDEO {
            if let Some(replacement) = replacements.next() {
                tag.body = replacement.body;
            } else if let Some(header) = second_header.take() {
                out.extend(Tag { timestamp: tag.timestamp, ..header }.to_bytes());
            }
        }
        out.extend(tag.to_bytes());
    }
    out
}

/// `file` with the audio of `first` until the event, each part after its own sequence header.
pub(crate) fn with_first_audio(first: &[u8], file: &[u8]) -> Vec<u8> {
    let before = tags(first).filter(|tag| tag.is_audio() && tag.timestamp < EVENT_MS);
    let after = tags(file).filter_map(|tag| match (tag.is_audio(), tag.is_header()) {
        (true, true) => Some(Tag { timestamp: EVENT_MS, ..tag }),
        (true, false) if tag.timestamp < EVENT_MS => None,
        _ => Some(tag),
    });
    let mut all: Vec<_> = after.chain(before).collect();
    all.sort_by_key(|tag| tag.timestamp);
    file.iter().copied().take(HEADER_BYTES).chain(all.iter().flat_map(Tag::to_bytes)).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edit {
    /// Timestamps start at `from` and jump `by` milliseconds.
    Jump { from: u32, by: i32 },
    /// Timestamps overflow a counter of this many bits.
    Wrap(u32),
    /// Filler data brings keyframes and other frames to these sizes.
    Pad { keyframe: usize, other: usize },
    /// Every frame carries CEA-608 data.
    Captions,
    /// One audio frame between two beeps loses its second half.
    DamageAudio,
    /// Video is sent this many milliseconds late, with its own timestamps.
    DelayVideo(u32),
    /// The same for audio, including its sequence header.
    DelayAudio(u32),
    /// Audio begins after this many milliseconds.
    StartAudio(u32),
    /// Nothing is sent for this many milliseconds before the event, and then all of it at once.
    Stall(u32),
    /// The tags are sent as they are, which FFmpeg does not do across a pause of one track.
    Unchanged,
    /// As in television, there is no IDR frame, and a recovery point is the second message of its SEI.
    Television,
    /// There is no video sequence header.
    NoVideoHeader,
    /// As from some phones, there are no sequence headers, video has start codes, and audio has ADTS headers.
    StartCodes,
}

impl Edit {
    /// When a tag that has not been edited is sent, in milliseconds.
    pub(crate) fn due(self, tag: &Tag) -> u32 {
        if let Self::DelayVideo(delay) = self
            && tag.is_video_frame()
        {
            return tag.timestamp + delay;
        }
        if let Self::DelayAudio(delay) = self
            && tag.is_audio()
        {
            return tag.timestamp + delay;
        }
        if let Self::StartAudio(start) = self
            && tag.is_audio()
        {
            return tag.timestamp.max(start);
        }
        let is_held = matches!(self, Self::Stall(duration) if (EVENT_MS - duration..EVENT_MS).contains(&tag.timestamp));
        if is_held { EVENT_MS } else { tag.timestamp }
    }

    pub(crate) fn omits(self, tag: &Tag) -> bool {
        match self {
            Self::Television => !tag.is_header() && tag.timestamp < 900,
            Self::NoVideoHeader => tag.kind == VIDEO && tag.is_header(),
            Self::StartAudio(start) => tag.is_audio() && !tag.is_header() && tag.timestamp < start,
            Self::StartCodes => tag.is_header(),
            Self::Unchanged
            | Self::DelayAudio(_)
            | Self::Jump { .. }
            | Self::Wrap(_)
            | Self::Pad { .. }
            | Self::Captions
            | Self::DamageAudio
            | Self::DelayVideo(_)
            | Self::Stall(_) => false,
        }
    }

    pub(crate) fn apply(self, tag: &mut Tag) {
        match self {
            Self::Television if tag.is_video_frame() => rewrite_units(tag, |unit| {
                let unit = unit
                    .strip_prefix(&[6, 6])
                    .map_or_else(|| unit.to_vec(), |rest| [&[6, 3, 1, 0xff, 6], rest].concat());
                [&length(unit.len()), &*unit].concat()
            }),
            Self::StartCodes if tag.is_video_frame() => rewrite_units(tag, |unit| [&[0, 0, 0, 1], unit].concat()),
            // AAC-LC, 48 kHz, stereo.
            Self::StartCodes if tag.is_audio() => {
                let [_, high, middle, low] = length((tag.body.len() + 5) << 5 | 0x80_001f);
                tag.body.splice(2..2, [0xff, 0xf1, 0x4c, high, middle, low, 0xfc]);
            }
            Self::Jump { from, by } => {
                tag.timestamp =
                    (tag.timestamp + from).wrapping_add_signed(if tag.timestamp < EVENT_MS { 0 } else { by });
            }
            Self::Wrap(bits) => tag.timestamp = tag.timestamp.wrapping_sub(EVENT_MS) & (u32::MAX >> (32 - bits)),
            Self::Pad { keyframe, other } if tag.is_video_frame() => {
                let size = if tag.body[0] == AVC_KEYFRAME { keyframe } else { other };
                let filler = vec![0xff; size.saturating_sub(tag.body.len())];
                tag.body = [&tag.body[..], &length(filler.len() + 2), &[FILLER_NAL], &filler, &[0x80]].concat();
            }
            Self::Captions if tag.is_video_frame() => {
                // Roll-up mode, carriage return and "OK", with odd parity.
                let pairs = [0xfc, 0x94, 0x25, 0xfc, 0x94, 0xad, 0xfc, 0x4f, 0xcb];
                let sei =
                    [&[6, 4, 20, 0xb5, 0, 0x31][..], CAPTIONS_IDENTIFIER, &[3, 0x43, 0xff], &pairs, &[0xff, 0x80]]
                        .concat();
                // Broadcast encoders put captions before the slices, and OBS after them.
                let at = if tag.is_keyframe() { AVC_HEADER_BYTES } else { tag.body.len() };
                tag.body.splice(at..at, length(sei.len()).into_iter().chain(sei));
            }
            Self::DamageAudio if tag.is_audio() && (EVENT_MS + 500..EVENT_MS + 521).contains(&tag.timestamp) => {
                tag.body.truncate(tag.body.len() / 2);
            }
            Self::StartAudio(start) if tag.is_audio() => tag.timestamp = tag.timestamp.max(start),
            Self::Unchanged
            | Self::Television
            | Self::DelayAudio(_)
            | Self::StartAudio(_)
            | Self::NoVideoHeader
            | Self::StartCodes
            | Self::Pad { .. }
            | Self::Captions
            | Self::DamageAudio
            | Self::DelayVideo(_)
            | Self::Stall(_) => {}
        }
    }
}

/// Replaces each NAL unit of a frame, and its length.
fn rewrite_units(tag: &mut Tag, rewrite: impl Fn(&[u8]) -> Vec<u8>) {
    let units = tag.body.split_off(AVC_HEADER_BYTES);
    let mut rest = units.as_slice();
    while let Some((len, after)) = rest.split_first_chunk()
        && let Some((unit, after)) = after.split_at_checked(u32::from_be_bytes(*len) as usize)
    {
        tag.body.extend(rewrite(unit));
        rest = after;
    }
}

/// Whether a file contains video and audio tags.
pub(crate) fn present_tracks(file: &[u8]) -> TrackKinds {
    TrackKinds { video: tags(file).any(|tag| tag.kind == VIDEO), audio: tags(file).any(|tag| tag.kind == AUDIO) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn video(timestamp: u32, packet_type: u8, content: u8) -> Tag {
        Tag { kind: VIDEO, timestamp, body: vec![AVC_KEYFRAME, packet_type, 0, 0, 0, content] }
    }

    fn file(tags: &[Tag]) -> Vec<u8> {
        b"FLV\x01\x05\0\0\0\x09\0\0\0\0".iter().copied().chain(tags.iter().flat_map(Tag::to_bytes)).collect()
    }

    #[test]
    fn a_truncated_file_yields_its_complete_tags() {
        let tag = video(0x1234_5678, 1, 9);
        let bytes = file(std::slice::from_ref(&tag));
        assert_eq!(tags(&bytes).collect::<Vec<_>>(), [tag]);
        assert!((0..bytes.len()).all(|end| tags(&bytes[..end]).next().is_none()));
        assert_eq!(announced_tracks(&bytes), Some(TrackKinds { video: true, audio: true }));
        assert_eq!(present_tracks(&bytes), TrackKinds { video: true, audio: false });
    }

    #[test]
    fn timestamps_wrap_and_jump_at_the_event() {
        let around = |edit: Edit| {
            [EVENT_MS - 1, EVENT_MS].map(|timestamp| {
                let mut tag = video(timestamp, 1, 0);
                edit.apply(&mut tag);
                tag.timestamp
            })
        };
        assert_eq!(around(Edit::Wrap(31)), [0x7fff_ffff, 0]);
        assert_eq!(around(Edit::Wrap(32)), [u32::MAX, 0]);
        assert_eq!(around(Edit::Jump { from: 60_000, by: -60_000 }), [69_999, 10_000]);
    }

    #[test]
    fn the_second_sequence_header_follows_the_opening() {
        let opening = file(&[video(0, 0, 1), video(0, 1, 1), video(0, 2, 1)]);
        let joined = with_opening(&opening, &file(&[video(0, 0, 2), video(0, 1, 2), video(33, 1, 2)]));
        assert_eq!(joined, file(&[video(0, 0, 1), video(0, 1, 1), video(33, 0, 2), video(33, 1, 2)]));
    }
}
