//! Packages a stream's further video tracks: the encoder's, the transcoder's, and the H.264 copy.
//!
//! Each rendition has a rung with its own segmenter. A rung is made for its first frame, and withdrawn when its track has ended.

use super::{Event, Segmenter, Window, segmenter::RenditionSegmenter};
use crate::{Frame, MediaTime, TrackId, codec::Codec, time::ms};
use proto::api::Rendition;
use std::collections::BTreeMap;

/// A track of the encoder has ended when the main video advances this far without it.
const ENCODER_TRACK_TIMEOUT: MediaTime = ms(5_000);
/// The same for a copy that no player asks for. Viewers of other protocols may keep it running.
const COPY_TIMEOUT: MediaTime = ms(1_000);

/// What the transcoder makes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    pub running: Vec<Rendition>,
    /// Those in the stream's settings. Their windows outlast a failed job.
    pub wanted: Vec<Rendition>,
    /// The width and height of the copy, if it runs or could start.
    pub copy_offer: Option<(u32, u32)>,
    pub is_copy_wanted: bool,
}

#[derive(Debug)]
struct Rung {
    segmenter: RenditionSegmenter,
    is_derived: bool,
    /// Its newest timestamp, and that of the main video when it arrived.
    dts: MediaTime,
    seen_at: Option<MediaTime>,
}

impl Rung {
    fn has_ended(&self, name: Rendition, main: Option<MainVideo>, plan: &Plan) -> bool {
        let idle = match (main, self.seen_at) {
            (Some(main), Some(seen_at)) => main.newest - seen_at,
            _ => MediaTime::ZERO,
        };
        if name == Rendition::Source {
            let is_kept = plan.is_copy_wanted && plan.copy_offer.is_some();
            idle > COPY_TIMEOUT && !is_kept
        } else if self.is_derived {
            !plan.wanted.contains(&name)
        } else {
            idle > ENCODER_TRACK_TIMEOUT
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct MainVideo {
    newest: MediaTime,
    codec: Codec,
}

#[derive(Debug, Default)]
pub struct Ladder {
    pub plan: Plan,
    rungs: BTreeMap<Rendition, Rung>,
    main: Option<MainVideo>,
    /// The number of renditions that the window expects.
    announced: u8,
}

impl Ladder {
    /// Takes the frames of all tracks. `new_run` must return a random number.
    pub fn push(&mut self, frame: &Frame, new_run: impl Fn() -> u32) {
        let Some(track) = frame.format() else { return };
        if frame.track == TrackId::VIDEO {
            self.main = Some(MainVideo { newest: frame.dts, codec: track.codec });
            for rung in self.rungs.values_mut() {
                rung.seen_at.get_or_insert(frame.dts);
            }
            return;
        }
        let Some(name) = track.rendition else { return };
        // A copy of H.264 is usually for WebRTC alone.
        let needs_copy = self.plan.is_copy_wanted || self.main.is_some_and(|main| main.codec != Codec::H264);
        if name == Rendition::Source && !needs_copy {
            return;
        }

        let is_derived = track.derived_from.is_some();
        let new =
            || Rung { segmenter: RenditionSegmenter::new(name, new_run()), is_derived, dts: frame.dts, seen_at: None };
        let rung = self.rungs.entry(name).or_insert_with(new);
        // A new job starts with frames that may have been packaged already.
        if rung.is_derived != is_derived || (is_derived && frame.dts < rung.dts) {
            *rung = new();
        }
        rung.dts = frame.dts;
        rung.seen_at = None;
        rung.segmenter.push(frame);
    }

    /// Tells the window which renditions there are.
    pub fn announce(&mut self, window: &Window, events: &mut Vec<Event>) {
        let plan = &self.plan;
        let main = self.main;
        let ended = self.rungs.extract_if(.., |name, rung| rung.has_ended(*name, main, plan));
        events.extend(ended.map(|(name, _)| Event::Rendition { name, event: Box::new(Event::Withdraw) }));

        let from_encoder = self.rungs.values().filter(|rung| !rung.is_derived).count();
        let renditions = u8::try_from(plan.running.len() + from_encoder).unwrap_or(u8::MAX);
        if self.announced != renditions {
            self.announced = renditions;
            events.push(Event::Announce { renditions });
            self.rungs
                .retain(|name, rung| !rung.is_derived || *name == Rendition::Source || plan.running.contains(name));
        }
        if plan.copy_offer != window.copy_offer() {
            events.push(Event::CopyOffer(plan.copy_offer));
        }
    }

    /// Writes the parts of `window` for which it has the frames. `parent` is the segmenter that fills the window.
    pub fn write(&mut self, parent: &Segmenter, window: &Window, events: &mut Vec<Event>) {
        for rung in self.rungs.values_mut() {
            rung.segmenter.write(parent, window, events);
        }
    }
}
