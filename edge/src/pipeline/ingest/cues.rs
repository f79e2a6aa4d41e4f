//! Puts the encoder's cues and the posted ones among a publisher's frames.

use crate::clients::sessions::{
    Session,
    cues::{micros, next_id},
};
use kit::rate::Rate;
use media::{
    Frame, Language, MediaTime, TrackId,
    cue::{Cue, CueKind, Scheduler},
};
use proto::wire::rtmp::amf0::{self, Value};
use std::time::Duration;

/// Each kind has this limit, so that an ID3 tag with every frame costs no ad marker.
const ENCODER_RATE: Rate = Rate::per_second(10, 30);

#[derive(Debug, Default)]
pub(super) struct Cues {
    pub(super) scheduler: Scheduler,
    rate_states: [u64; CueKind::ALL.len()],
}

impl Cues {
    /// Returns whether the encoder's cue is within the limits.
    pub(super) fn push(&mut self, now: Duration, cue: Cue, pts: Option<MediaTime>) -> bool {
        let state = &mut self.rate_states[cue.kind as usize];
        ENCODER_RATE.take(*state, micros(now)).map(|next| *state = next).is_ok() && self.scheduler.push(cue, pts)
    }

    /// Appends the frame after its cues.
    pub(super) fn interleave(&mut self, frame: Frame, session: &Session, out: &mut Vec<Frame>) {
        let inbox = session.cues.get().filter(|_| frame.track == TrackId::VIDEO);
        while let Some((cue, pts)) = self.scheduler.pop(&frame, || inbox?.take()) {
            let id = if cue.id == 0 { next_id() } else { cue.id };
            out.push(Frame { dts: frame.dts, ..Cue { id, ..cue }.to_frame(pts) });
        }
        out.push(frame);
    }
}

/// `onTextData` as a caption, or `onCuePoint` as metadata in JSON.
pub(super) fn from_script(message: &[u8]) -> Option<Cue> {
    // An AMF3 message starts with a zero, and continues in AMF0.
    let body = message.strip_prefix(&[0]).unwrap_or(message);
    let values = amf0::read_first(body.strip_prefix(b"\x02\0\x0d@setDataFrame").unwrap_or(body), 2).ok()?;
    let [name, value] = values.as_slice() else { return None };
    match name.text()? {
        "onTextData" => {
            let language = value.get("language").or_else(|| value.get("lang")).and_then(Value::text);
            let text = value.get("text")?.text()?.trim_end_matches('\0').to_owned();
            Some(Cue { language: language.and_then(Language::parse), ..Cue::new(CueKind::Caption, text) })
        }
        "onCuePoint" => Some(Cue::new(CueKind::Metadata, to_json(value).to_string())),
        _ => None,
    }
}

/// [`amf0::DEPTH_MAX`] limits the recursion.
fn to_json(value: &Value) -> serde_json::Value {
    match value {
        Value::Number(number) => (*number).into(),
        Value::Boolean(flag) => (*flag).into(),
        Value::Text(text) => text.as_str().into(),
        Value::Object(fields) => fields.iter().map(|(name, value)| (name.as_str(), to_json(value))).collect(),
        Value::Array(values) => values.iter().map(to_json).collect(),
        Value::Null => serde_json::Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_costs_no_cue_of_another() {
        let mut cues = Cues::default();
        let mut accepts = |kind| cues.push(Duration::from_secs(60), Cue::new(kind, "text"), None);
        assert_eq!((0..100).filter(|_| accepts(CueKind::Id3)).count(), 30);
        assert!([CueKind::Caption, CueKind::Metadata, CueKind::Scte35].into_iter().all(accepts));
    }

    #[test]
    fn script_messages_become_cues_with_any_prefix() {
        for prefix in [&b""[..], b"\0", b"\x02\0\x0d@setDataFrame"] {
            let read = |name| {
                let mut body = prefix.to_vec();
                amf0::push_text(name, &mut body);
                Value::texts(&[("language", "ger"), ("text", "\"Tür\"")]).push(&mut body);
                from_script(&body)
            };
            let caption = Cue { language: Language::parse("de"), ..Cue::new(CueKind::Caption, "\"Tür\"") };
            let metadata = Cue::new(CueKind::Metadata, r#"{"language":"ger","text":"\"Tür\""}"#);
            assert_eq!(["onTextData", "onCuePoint", "onMetaData"].map(read), [Some(caption), Some(metadata), None]);
        }
    }
}
