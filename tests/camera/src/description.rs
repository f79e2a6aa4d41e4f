//! The camera's SDP.

use crate::{clip::Clip, quirk::Quirk};

/// Of 640 × 480.
const STALE_SETS: &str = "Z0IAHpWoKA9k,aM48gA==";
pub(crate) const FOREIGN_BASE: &str = "rtsp://camera.invalid/inner/";

/// The value of a format parameter.
pub(crate) fn parameter<'a>(section: &'a str, name: &str) -> Option<&'a str> {
    section.split([';', ' ', '\r']).find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}

/// The control URL of the clip's track N ends in `track=N`.
pub fn describe(clip: &Clip, quirks: &[Quirk]) -> String {
    let has = |quirk| quirks.contains(&quirk);
    let origin = match () {
        () if has(Quirk::ShortOrigin) => "o=- 1 1 IN\r\nc=IN",
        () if has(Quirk::SpacesInOrigin) => "o=Test Camera Company 1 1 IN IP4 0.0.0.0",
        () => "o=- 1 1 IN IP4 0.0.0.0",
    };
    let mut text = String::new();
    for (index, track) in clip.tracks.iter().enumerate() {
        if index == 1 && has(Quirk::TalkBack) && !has(Quirk::AllSendOnly) {
            text += "m=audio 0 RTP/AVP 0\r\na=rtpmap:0 PCMU/8000\r\na=sendonly\r\na=control:talk\r\n";
        }
        text += &quirks.iter().fold(track.description.clone(), |section, quirk| change(section, index, *quirk));
        text += &format!("a=control:{}track={index}\r\n", if has(Quirk::ForeignControl) { FOREIGN_BASE } else { "" });
    }
    if has(Quirk::Metadata) {
        text += "m=application 0 RTP/AVP 107\r\na=rtpmap:107 vnd.onvif.metadata/90000\r\na=control:events\r\n";
    }
    if has(Quirk::BareDescription) {
        return text.replace('\r', "").trim_end().to_owned() + "\0";
    }
    format!("v=0\r\n{origin}\r\ns=Camera\r\nt=0 0\r\na=control:*\r\n{text}")
}

fn change(section: String, index: usize, quirk: Quirk) -> String {
    let line = |start| section.split_inclusive('\n').find(|line| line.starts_with(start)).unwrap_or_default();
    match (quirk, index) {
        (Quirk::LowerCaseCodecs, _) => section.replace("H264/", "h264/").replace("MPEG4-GENERIC", "mpeg4-generic"),
        (Quirk::FormatBeforeMap, _) => section.replace(line("a=rtpmap"), "") + line("a=rtpmap"),
        (Quirk::AllSendOnly, _) => section + "a=sendonly\r\n",
        (Quirk::NoClockRate, 0) => section.replace("/90000", ""),
        (Quirk::NoParameterSets, 0) => section.replace(line("a=fmtp"), ""),
        (Quirk::StaleParameterSets, 0) => {
            section.replace(parameter(&section, "sprop-parameter-sets").unwrap_or(STALE_SETS), STALE_SETS)
        }
        (Quirk::WrongChannels, 1) => section.replace("000/1", "000/2"),
        (Quirk::WrongAudioRate, 1) => section.replace("/16000", "/8000"),
        (Quirk::BareAudioFormat, 1) => section.replace(line("a=fmtp"), "a=fmtp:97 config=1408\r\n"),
        (Quirk::UnknownAudio, 1) => section.replace("MPEG4-GENERIC", "G729"),
        (Quirk::Languages, 1) => section + "a=lang:en\r\n",
        (Quirk::Languages, 2) => section + "a=lang:de\r\n",
        _ => section,
    }
}
