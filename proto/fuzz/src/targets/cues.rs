//! Captions and timed metadata. `mpegts_live` reaches the ID3 reader.

use super::any;
use media::{
    Frame, MediaTime,
    cue::{Cue, CueKind, Scheduler, scte35::Splice, sei},
    format::{cmaf, wire},
};

/// Reads the input as a NAL unit, as a sample, and as records from another edge.
pub(crate) fn sei(data: &[u8]) {
    if let Some(cues) = sei::read(data) {
        assert_eq!(sei::read(&sei::write(cues.iter().map(|(age, cue)| (*age, cue)))), Some(cues));
    }
    let frame = Frame::from_h264(MediaTime::ZERO, true, std::iter::empty());
    any(sei::extract(&mut frame.with_data(sei::insert(data, data))));
    any(wire::WireReader::default().split_from(&mut data.into()));
}

/// A marker that is sent twice is passed on once.
pub(crate) fn scte35(data: &[u8]) {
    let Some(Splice { pts, .. }) = Splice::parse(data) else { return };
    let mut scheduler = Scheduler::default();
    let frame = Frame::from_h264(MediaTime::ZERO, true, std::iter::empty());
    let [_, fits] = [(); 2].map(|()| scheduler.push(Cue::new(CueKind::Scte35, data.to_vec()), pts));
    scheduler.place(&frame, pts.unwrap_or_default());
    assert_eq!(std::iter::from_fn(|| scheduler.pop(&frame, || None)).count(), usize::from(fits));
}

pub(crate) fn emsg(data: &[u8]) {
    any(cmaf::cues(data));
}

/// An uploaded file in either format.
pub(crate) fn subtitles(data: &[u8]) {
    if let Err(error) = proto::wire::subtitles::parse(&String::from_utf8_lossy(data)) {
        assert!((1..=data.len() + 1).contains(&error.line));
    }
}
