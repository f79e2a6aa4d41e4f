//! What a viewer played, and the figures that follow from it. Times are Unix milliseconds.

use crate::report::{median, worst};
use serde_json::Value;
use std::ops::Range;

pub(crate) const FRAME_MS: f64 = 1_000.0 / 30.0;
/// A/V sync is the median over this time after a switch.
const SYNC_WINDOW_MS: f64 = 5_000.0;
const BEEP_INTERVAL_MS: f64 = 1_000.0;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Frame {
    pub(crate) at: f64,
    pub(crate) height: u32,
    /// Frames presented so far. It includes those for which the page's callback came too late.
    pub(crate) presented: u32,
    /// Its position in the clip, if the viewer inspects frames.
    pub(crate) number: Option<u32>,
    /// When its last packet arrived, by WebRTC.
    pub(crate) received_at: Option<f64>,
}

#[derive(Debug, Clone, Copy)]
struct AudioStats {
    at: f64,
    concealed_ms: f64,
    lost_packets: f64,
    /// How far Chromium knows its video to be ahead of its audio, by the sender reports.
    video_lead_ms: Option<f64>,
}

/// What Chromium concealed, and the packets that it never got.
pub(crate) struct AudioDamage {
    pub(crate) concealed_ms: f64,
    pub(crate) lost_packets: f64,
}

/// How far video is ahead of audio, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Offset {
    pub(crate) played: f64,
    /// Without the part that Chromium's own buffers add.
    pub(crate) sent: f64,
}

#[derive(Debug, Default)]
pub(crate) struct Recording {
    frames: Vec<Frame>,
    audio: Vec<AudioStats>,
    beeps: Vec<f64>,
    failures: Vec<String>,
}

impl Recording {
    pub(crate) fn parse(value: Value) -> anyhow::Result<Self> {
        let (frames, audio, beeps, failures): (Vec<_>, Vec<_>, _, _) = serde_json::from_value(value)?;
        let frame = |(at, height, presented, number, received_at)| Frame { at, height, presented, number, received_at };
        let stats = |(at, concealed_ms, lost_packets, video_lead_ms)| AudioStats {
            at,
            concealed_ms,
            lost_packets,
            video_lead_ms,
        };
        let frames = frames.into_iter().map(frame).collect();
        let audio = audio.into_iter().map(stats).collect();
        Ok(Self { frames, audio, beeps, failures })
    }

    pub(crate) fn frames(&self, span: &Range<f64>) -> &[Frame] {
        let index = |time| self.frames.partition_point(|frame| frame.at < time);
        &self.frames[index(span.start)..index(span.end)]
    }

    /// Whether an inspecting viewer has heard no beep.
    pub(crate) const fn is_silent(&self) -> bool {
        self.beeps.is_empty()
    }

    /// The height of what was on the screen.
    pub(crate) fn height_at(&self, time: f64) -> Option<u32> {
        self.frames(&(0.0..time)).last().map(|frame| frame.height)
    }

    /// From the start of `span` to the first frame with such a height; infinite without one.
    pub(crate) fn time_until(&self, span: &Range<f64>, wanted: impl Fn(u32) -> bool) -> f64 {
        self.frames(span).iter().find(|frame| wanted(frame.height)).map_or(f64::INFINITY, |frame| frame.at - span.start)
    }

    pub(crate) fn longest_freeze(&self, span: &Range<f64>) -> f64 {
        let times = || self.frames(span).iter().map(|frame| frame.at);
        worst([span.start].into_iter().chain(times()).zip(times().chain([span.end])).map(|(from, to)| to - from))
    }

    /// When the frame size changed.
    pub(crate) fn switches(&self, span: &Range<f64>) -> impl Iterator<Item = f64> {
        self.frames(span).windows(2).filter(|pair| pair[0].height != pair[1].height).map(|pair| pair[1].at)
    }

    pub(crate) fn audio_damage(&self, span: &Range<f64>) -> AudioDamage {
        let at = |time| self.audio.iter().rfind(|stats| stats.at <= time);
        match (at(span.start), at(span.end)) {
            (Some(first), Some(last)) => AudioDamage {
                concealed_ms: last.concealed_ms - first.concealed_ms,
                lost_packets: last.lost_packets - first.lost_packets,
            },
            _ => AudioDamage { concealed_ms: f64::NAN, lost_packets: f64::NAN },
        }
    }

    /// Whether the session failed, or showed nothing in the last second before `end`.
    pub(crate) fn is_lost(&self, end: f64) -> bool {
        self.failures.iter().for_each(|failure| supervisor::say::note(failure));
        !self.failures.is_empty() || self.frames(&(end - 1_000.0..end)).is_empty()
    }

    /// The A/V offset after `time`. `None` if no audio marker falls within decoded video.
    pub(crate) fn sync_after(&self, time: f64) -> Option<Offset> {
        let beeps = self.beeps.iter().filter(|beep| (time..time + SYNC_WINDOW_MS).contains(beep));
        let offsets: Vec<_> = beeps.filter_map(|beep| self.offset_at(*beep)).collect();
        let played: Vec<_> = offsets.iter().map(|offset| offset.played).collect();
        let sent: Vec<_> = offsets.iter().map(|offset| offset.sent).collect();
        (!sent.is_empty()).then(|| Offset { played: median(&played), sent: median(&sent) })
    }

    fn offset_at(&self, beep: f64) -> Option<Offset> {
        let half = BEEP_INTERVAL_MS / 2.0;
        let near = beep - half..beep + half;
        let leads: Vec<_> = self
            .audio
            .iter()
            .filter(|stats| near.contains(&stats.at))
            .filter_map(|stats| stats.video_lead_ms)
            .collect();
        let lead = (!leads.is_empty()).then(|| median(&leads))?;
        let offset = |frame: &Frame| {
            let position = f64::from(frame.number?) * FRAME_MS + beep - frame.at;
            Some((position - lead + half).rem_euclid(BEEP_INTERVAL_MS) - half)
        };
        let offsets: Vec<_> = self.frames(&near).iter().filter_map(offset).collect();
        if offsets.is_empty() {
            return None;
        }
        let sent = median(&offsets);
        Some(Offset { played: sent + lead, sent })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_viewer_that_stops_is_frozen_and_never_switches() {
        let frames = [(10.0, 360), (40.0, 240)].map(|(at, height)| Frame {
            at,
            height,
            presented: 0,
            number: None,
            received_at: None,
        });
        let recording = Recording { frames: frames.into(), ..Recording::default() };
        let span = 0.0..2_000.0;
        assert_eq!(recording.longest_freeze(&span), 1_960.0);
        assert_eq!(
            [240, 144].map(|wanted| recording.time_until(&span, |height| height == wanted)),
            [40.0, f64::INFINITY]
        );
        assert_eq!(recording.switches(&span).collect::<Vec<_>>(), [40.0]);
        assert!(recording.is_lost(span.end) && recording.sync_after(0.0).is_none());
    }

    #[test]
    fn the_offset_that_chromium_knows_of_is_not_the_senders() {
        let recording = Recording {
            frames: vec![Frame { at: 900.0, height: 360, presented: 1, number: Some(30), received_at: None }],
            audio: vec![AudioStats { at: 1_000.0, concealed_ms: 0.0, lost_packets: 0.0, video_lead_ms: Some(70.0) }],
            beeps: vec![1_000.0],
            failures: Vec::new(),
        };
        let offset = recording.sync_after(0.0).unwrap();
        assert_eq!((offset.played.round(), offset.sent.round()), (100.0, 30.0));
    }
}
