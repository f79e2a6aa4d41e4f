//! Carries cues inside H.264, as an SEI unit of unregistered user data.
//!
//! That takes them through SRS and to WebRTC viewers. docs/captions.md describes the payload.

pub use crate::codec::h264::user_data::insert;

use super::{Cue, QUEUE_MAX};
use crate::{Frame, MediaTime, codec::h264::user_data, time::ms};
use bytes::{Buf as _, BufMut as _, Bytes};

const UUID: &[u8; 16] = b"keystone.cues.v1";

/// The NAL unit for these cues, each with how long before the frame it was due.
pub fn write<'a>(cues: impl IntoIterator<Item = (MediaTime, &'a Cue)>) -> Vec<u8> {
    let mut payload = Vec::new();
    for (age, cue) in cues {
        payload.put_u16(age.millis().max(0).try_into().unwrap_or(u16::MAX));
        cue.write(&mut payload);
    }
    user_data::write(UUID, &payload)
}

/// The cues in a NAL unit and their ages, up to the first invalid one. `None` for any other unit.
pub fn read(unit: &[u8]) -> Option<Vec<(MediaTime, Cue)>> {
    user_data::read(UUID, unit).map(parse)
}

/// Reverses [`insert`], and returns what [`read`] does.
pub fn extract(frame: &mut Frame) -> Option<Vec<(MediaTime, Cue)>> {
    user_data::extract(UUID, frame).map(parse)
}

fn parse(mut payload: Bytes) -> Vec<(MediaTime, Cue)> {
    let entries = std::iter::from_fn(|| {
        let age = ms(payload.try_get_u16().ok()?.into());
        let cue = Cue::read(&mut payload)?;
        Some((age, cue))
    });
    entries.take(QUEUE_MAX).collect()
}
