//! Decides which tracks of a stream a reader gets.
//!
//! Most selections only filter frames. If a viewer has chosen another audio track, its frames and the catalog are also
//! relabelled, so that an output sees it as the main one.

mod h264_view;

pub use h264_view::H264View;

use crate::{Catalog, Frame, Language, MediaTime, TrackId, TrackKind};
use std::{borrow::Cow, sync::Arc};

/// A pull learns of further tracks just after the main ones, so a new reader waits this long for its choice.
const CHOICE_TIMEOUT: MediaTime = MediaTime::from_millis(300);

/// The audio track that a viewer asks for. While the stream has no such track, the viewer gets the main one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AudioChoice {
    Index(u8),
    Language(Language),
}

impl AudioChoice {
    pub const MAIN: Self = Self::Index(0);

    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok().map(Self::Index).or_else(|| Language::parse(text).map(Self::Language))
    }

    /// A language also matches a track of another region, if no track has the same tag.
    pub fn resolve(self, catalog: &Catalog) -> Option<TrackId> {
        let audio = || catalog.tracks().filter(|track| track.id.kind == TrackKind::Audio);
        let found = match self {
            Self::Index(index) => catalog.get(TrackId::audio(index)),
            Self::Language(wanted) => audio()
                .find(|track| track.language == Some(wanted))
                .or_else(|| audio().find(|track| track.language.is_some_and(|own| own.primary() == wanted.primary()))),
        };
        found.map(|track| track.id)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Selection {
    /// The tracks of the catalog, and derived ones.
    All,
    /// The publisher's tracks.
    Published,
    MainVideo,
    /// The main video and one audio track, which becomes the main one. With `renditions`, also the encoder's other versions of both.
    Program {
        audio: AudioChoice,
        renditions: bool,
    },
}

/// Applies a [`Selection`] to the frames of one reader.
#[derive(Debug)]
pub struct Selector {
    selection: Selection,
    /// The stream's catalog, and the reader's.
    catalogs: [Arc<Catalog>; 2],
    audio: Option<TrackId>,
    first: Option<MediaTime>,
    newest_audio: Option<MediaTime>,
}

impl Selector {
    pub fn new(selection: Selection) -> Self {
        Self { selection, catalogs: Default::default(), audio: None, first: None, newest_audio: None }
    }

    pub fn select<'a>(&mut self, frame: &'a Frame) -> Option<Cow<'a, Frame>> {
        let is_video = |renditions| frame.track == TrackId::VIDEO || (renditions && frame.kind() == TrackKind::Video);
        let is_selected = match self.selection {
            Selection::Published | Selection::Program { audio: AudioChoice::MAIN, renditions: true }
                if frame.track == TrackId::OPUS =>
            {
                true
            }
            Selection::All => frame.track != TrackId::OPUS,
            _ if !frame.track.is_published() => false,
            Selection::Published => true,
            Selection::MainVideo => frame.track == TrackId::VIDEO,
            Selection::Program { audio: AudioChoice::MAIN, renditions } => {
                frame.track.is_main() || is_video(renditions)
            }
            Selection::Program { audio, renditions } => {
                return self.with_audio(frame, audio, is_video(renditions)).map(Cow::Owned);
            }
        };
        is_selected.then_some(Cow::Borrowed(frame))
    }

    /// Passes the selected video and the chosen audio, with a catalog in which that audio is the main track.
    fn with_audio(&mut self, frame: &Frame, choice: AudioChoice, is_video: bool) -> Option<Frame> {
        let [source, own] = &mut self.catalogs;
        let is_overdue = frame.dts - *self.first.get_or_insert(frame.dts) >= CHOICE_TIMEOUT;
        if !Arc::ptr_eq(source, &frame.payload.catalog) || (is_overdue && self.audio.is_none()) {
            *source = frame.payload.catalog.clone();
            *own = frame.payload.catalog.clone();
            self.audio = choice.resolve(source);
            if self.audio.is_none() && is_overdue {
                self.audio = Some(TrackId::AUDIO);
            }
            Arc::make_mut(own).retain(|track| track.id != TrackId::AUDIO);
            if let Some(mut track) = self.audio.and_then(|id| source.get(id)).cloned() {
                track.id = TrackId::AUDIO;
                Arc::make_mut(own).insert(track);
            }
        }
        // After a change of track, the first frames may be behind those of the previous one.
        let is_audio = Some(frame.track) == self.audio && Some(frame.dts) > self.newest_audio;
        if !is_audio && !is_video {
            return None;
        }
        let mut frame = frame.clone();
        if is_audio {
            frame.track = TrackId::AUDIO;
            self.newest_audio = Some(frame.dts);
        }
        frame.payload.catalog = own.clone();
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Cataloger, Track, codec::Codec, time::ms};

    #[test]
    fn a_viewer_hears_the_chosen_track_while_it_exists_and_the_main_one_otherwise() {
        let tracks = [(0, "en"), (1, "de-CH"), (2, "de")].map(|(index, tag)| Track {
            language: Language::parse(tag),
            ..Track::new(TrackId::audio(index), Codec::Aac, vec![index])
        });
        for (choice, expected) in
            [("1", &[0, 1, 0][..]), ("ger", &[0, 2, 0]), ("de-AT", &[0, 1, 0]), ("fr", &[0]), ("7", &[0])]
        {
            let mut selector =
                Selector::new(Selection::Program { audio: AudioChoice::parse(choice).unwrap(), renditions: false });
            let mut cataloger = Cataloger::default();
            let mut heard = Vec::new();
            for at in (0..20).map(|second| ms(second * 1_000)) {
                for track in tracks.iter().filter(|track| track.id.is_main() || (ms(1_000)..ms(4_000)).contains(&at)) {
                    let frame = cataloger.attach(Frame::new(track, (at, at), false, track.config.clone()));
                    if let Some(frame) = selector.select(&frame) {
                        assert_eq!((frame.track, frame.config()), (TrackId::AUDIO, frame.data()));
                        heard.push(frame.data()[0]);
                    }
                }
            }
            heard.dedup();
            assert_eq!(heard, expected, "{choice}");
        }
    }
}
