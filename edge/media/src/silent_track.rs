//! Adds silent AAC to video without audio, for platforms that require an audio track.

use crate::{
    Catalog, Frame, MediaTime, Track, TrackId, TrackKind,
    codec::{Codec, audio::AudioConfig},
    slate::{AAC_FRAME_SAMPLES, PLAIN_AAC},
    time::ms,
};
use std::sync::Arc;

/// A longer gap in the video is a gap in the silence too.
const GAP_MAX: MediaTime = ms(5_000);

#[derive(Debug)]
pub struct SilentTrack {
    silence: Frame,
    sample_rate: u32,
    /// When the current run of silence began, and how many frames it has.
    run: Option<(MediaTime, i64)>,
    /// The stream's own audio must be later than the newest silence, and silence later than its newest audio.
    newest_silence: Option<MediaTime>,
    newest_audio: Option<MediaTime>,
    /// The stream's catalog, and the same with the silent track.
    catalogs: [Arc<Catalog>; 2],
}

impl SilentTrack {
    /// `newest_audio` is the timestamp of audio that is already buffered. A track that merely starts late then needs no change of format.
    pub fn new(newest_audio: Option<MediaTime>) -> Option<Self> {
        let config = AudioConfig::from_aac(&PLAIN_AAC)?;
        let track = Track::new(TrackId::AUDIO, Codec::Aac, PLAIN_AAC.to_vec());
        let silence = Frame::audio(&track, ms(0), config.silent_aac_frame()?);
        Some(Self {
            silence,
            sample_rate: config.sample_rate,
            run: None,
            newest_silence: None,
            newest_audio,
            catalogs: Default::default(),
        })
    }

    /// Passes a frame to `out`, after any silence that is due.
    pub fn push(&mut self, frame: &Frame, mut out: impl FnMut(&Frame)) {
        let catalog = &frame.payload.catalog;
        if catalog.main(TrackKind::Audio).is_some() || Some(frame.dts) <= self.newest_audio {
            self.run = None;
            if frame.kind() == TrackKind::Video {
                out(frame);
            } else if Some(frame.dts) > self.newest_silence {
                self.newest_audio = Some(frame.dts);
                out(frame);
            }
            return;
        }
        let [original, extended] = &mut self.catalogs;
        if !Arc::ptr_eq(original, catalog) {
            *original = catalog.clone();
            *extended = catalog.clone();
            if let Some(track) = self.silence.format() {
                Arc::make_mut(extended).insert(track.clone());
            }
        }
        let mut emit = |mut frame: Frame| {
            frame.payload.catalog = extended.clone();
            out(&frame);
        };
        if self.newest_silence.is_some_and(|newest| frame.dts - newest > GAP_MAX) {
            self.run = None;
        }
        let (start, count) = self.run.get_or_insert((frame.dts, 0));
        for _ in 0..=GAP_MAX.ticks(self.sample_rate) / AAC_FRAME_SAMPLES {
            let at = *start + MediaTime::from_ticks(*count * AAC_FRAME_SAMPLES, self.sample_rate);
            if at > frame.dts {
                break;
            }
            emit(self.silence.clone().at(at));
            *count += 1;
            self.newest_silence = Some(at);
        }
        emit(frame.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::flv::{Demuxer, Tag};

    fn video(at: i64) -> Tag {
        Tag::avc_frame(ms(at), ms(at), true, &[1])
    }

    fn audio(at: i64) -> Tag {
        Tag::aac_frame(ms(at), &[1])
    }

    fn audio_times(buffered: Option<MediaTime>, tags: impl IntoIterator<Item = Tag>) -> Vec<i64> {
        let mut track = SilentTrack::new(buffered).unwrap();
        let mut demuxer = Demuxer::default();
        let mut times = Vec::new();
        for frame in tags.into_iter().filter_map(|tag| demuxer.push(tag)) {
            track.push(&frame, |frame| times.extend((frame.kind() == TrackKind::Audio).then_some(frame.dts.millis())));
        }
        times
    }

    #[test]
    fn silence_keeps_pace_with_the_video_and_skips_its_long_gaps() {
        let times = audio_times(None, (0..=640_000).step_by(40).chain([700_000]).map(video));
        assert_eq!(times[30_000..], [640_000, 700_000]);
    }

    #[test]
    fn silence_yields_to_audio_and_returns_when_that_ends() {
        let tags = [video(0), video(40), audio(10), audio(30), video(80), video(20_000), video(20_040)];
        assert_eq!(audio_times(None, tags), [0, 21, 30, 20_000, 20_021]);
    }

    #[test]
    fn audio_that_starts_late_gets_no_silence() {
        assert_eq!(audio_times(Some(ms(50)), [video(0), video(40), audio(50), video(80)]), [50]);
    }
}
