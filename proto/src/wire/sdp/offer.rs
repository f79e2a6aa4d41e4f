//! Parses and validates a client's offer.

use super::{
    MID_BYTES_MAX, attribute,
    error::SdpError,
    text::{Block, Description, Section},
};
use crate::session::Role;
use std::collections::{BTreeMap, BTreeSet};

/// DTLS role that an offer asks for or an answer takes (RFC 4145 section 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// It initiates the handshake.
    Active,
    /// It waits for the other side's handshake.
    Passive,
    ActPass,
}

impl Setup {
    /// Reads an offer's value; an offer without one means `active`.
    pub(super) fn of_offer(value: Option<&str>) -> Option<Self> {
        match value {
            None | Some("active") => Some(Self::Active),
            Some("passive") => Some(Self::Passive),
            Some("actpass") => Some(Self::ActPass),
            Some(_) => None,
        }
    }
}

/// An offer that the edge can serve and that the specifications allow. Made only by [`Offer::inspect`].
#[derive(Clone)]
pub struct Offer {
    pub(super) role: Role,
    pub(super) text: Description,
    pub(super) fates: Vec<Fate>,
    ufrag: String,
    password: String,
    fingerprints: Vec<String>,
    setup: Setup,
}

crate::debug_fields!(Offer { role, fates });

impl Offer {
    /// Reads an offer and checks that a client in this role may make it and the edge can serve it.
    /// [`SdpError::kind`] says what to answer.
    pub fn inspect(bytes: &[u8], role: Role) -> Result<Self, SdpError> {
        let text = Description::parse(bytes)?;
        let fates = fates(&text)?;
        all(&text, &fates, role)?;
        let section = fates.iter().position(|fate| *fate == Fate::Media).ok_or(SdpError::NoMedia)?;
        let part = text.sections.get(section).ok_or(SdpError::NoMedia)?;
        let find = |name| transport(&text, part, name);
        let ufrag = find("ice-ufrag").ok_or(SdpError::NoIce { section })?.to_owned();
        let password = find("ice-pwd").ok_or(SdpError::NoIce { section })?.to_owned();
        let setup = Setup::of_offer(find("setup")).ok_or(SdpError::Setup { section })?;
        let fingerprints = fingerprints(&text, part).map(str::to_owned).collect();
        Ok(Self { role, ufrag, password, fingerprints, setup, fates, text })
    }

    /// The role it was inspected for.
    pub const fn role(&self) -> Role {
        self.role
    }

    /// The client's ICE ufrag: the second half of the session's STUN username, and what a trickle fragment is compared with.
    pub fn ufrag(&self) -> &str {
        &self.ufrag
    }

    /// The client's ICE password: a secret.
    pub fn password(&self) -> &str {
        &self.password
    }

    /// The fingerprints of the client's certificate, as written.
    pub fn fingerprints(&self) -> &[String] {
        &self.fingerprints
    }

    /// Whether FFmpeg's WHIP muxer wrote it.
    pub fn is_from_ffmpeg(&self) -> bool {
        self.text.session.lines.iter().any(|line| line.starts_with("o=FFmpeg "))
    }

    /// The DTLS role the client asks for. With [`Setup::Passive`] the edge initiates the handshake.
    pub const fn setup(&self) -> Setup {
        self.setup
    }

    /// The `mid` of each section, in order; `None` for a disabled section without one.
    pub fn mids(&self) -> impl ExactSizeIterator<Item = Option<&str>> {
        self.text.sections.iter().map(|section| section.mid())
    }

    /// Whether audio is offered.
    pub fn has_audio(&self) -> bool {
        self.media().any(|(_, section)| section.is_audio())
    }

    /// Whether video is offered.
    pub fn has_video(&self) -> bool {
        self.media().any(|(_, section)| section.is_video())
    }

    /// The audio and video sections, with their index in the offer.
    pub(super) fn media(&self) -> impl Iterator<Item = (usize, &Section)> {
        media_sections(&self.text, &self.fates)
    }
}

/// How a section is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// Audio or video. The answer accepts it.
    Media,
    /// A data channel. The answer rejects it.
    Data,
    /// Disabled by the client. The answer rejects it.
    Off,
}

/// The audio and video sections, with their index in the offer.
fn media_sections<'a>(text: &'a Description, fates: &'a [Fate]) -> impl Iterator<Item = (usize, &'a Section)> {
    let all = text.sections.iter().zip(fates).enumerate();
    all.filter(|(_, (_, fate))| **fate == Fate::Media).map(|(index, (section, _))| (index, section))
}

/// Classifies each section.
pub(super) fn fates(text: &Description) -> Result<Vec<Fate>, SdpError> {
    let fate = |(section, part): (usize, &Section)| match () {
        () if part.is_off() => Ok(Fate::Off),
        () if part.is_data() => Ok(Fate::Data),
        () if part.is_audio() || part.is_video() => Ok(Fate::Media),
        () => Err(SdpError::MediaKind { section }),
    };
    let fates: Vec<Fate> = text.sections.iter().enumerate().map(fate).collect::<Result<_, _>>()?;
    if fates.contains(&Fate::Media) { Ok(fates) } else { Err(SdpError::NoMedia) }
}

/// The `mid`s of the first BUNDLE group.
pub(super) fn bundle(text: &Description) -> Option<impl Iterator<Item = &str>> {
    for group in text.session.attributes("group") {
        let mut words = group.split_ascii_whitespace();
        if words.next() == Some("BUNDLE") {
            return Some(words);
        }
    }
    None
}

/// The value of a transport attribute: the section's, the session's, or for a `bundle-only` section the one of the section whose
/// transport it shares (RFC 8843 section 7.1.3: it leaves them out).
pub(super) fn transport<'a>(text: &'a Description, part: &'a Section, name: &'a str) -> Option<&'a str> {
    if let Some(value) = text.inherited(part, name) {
        return Some(value);
    }
    let tag = bundle(text)?.next()?;
    let shared = text.sections.iter().find(|section| section.mid() == Some(tag))?;
    if part.block.has("bundle-only") { shared.block.attribute(name) } else { None }
}

/// All certificate fingerprints of a section's transport.
pub(super) fn fingerprints<'a>(text: &'a Description, part: &'a Section) -> impl Iterator<Item = &'a str> {
    let tag = bundle(text).and_then(|mut mids| mids.next());
    let tagged = text.sections.iter().find(|section| section.mid() == tag).map(|section| &section.block);
    let blocks = [Some(&part.block), Some(&text.session), tagged];
    let nearest = blocks.into_iter().flatten().find(|block| block.has("fingerprint"));
    nearest.into_iter().flat_map(|block| block.attributes("fingerprint"))
}

/// Validates the session part and each media section.
pub(super) fn all(text: &Description, fates: &[Fate], role: Role) -> Result<(), SdpError> {
    session(&text.session)?;
    for (section, part) in media_sections(text, fates) {
        grammar(section, &part.block)?;
        protocol(section, part)?;
        direction(text, section, part, role)?;
    }
    let bundled: BTreeSet<&str> = bundle(text).ok_or(SdpError::NoBundle)?.collect();
    let mut mids = BTreeSet::new();
    for (section, part) in media_sections(text, fates) {
        let mid = part.mid().ok_or(SdpError::NoMid { section })?;
        if !mids.insert(mid) {
            return Err(SdpError::SameMid { section });
        }
        if !bundled.contains(mid) {
            return Err(SdpError::NotBundled { section });
        }
        security(text, section, part)?;
        if served(part, role).next().is_none() {
            let wanted = if part.is_audio() { "opus" } else { "H264 with packetization-mode=1" };
            return Err(SdpError::Codec { section, wanted });
        }
    }
    match role {
        Role::Publish => tracks(media_sections(text, fates)),
        Role::Play => Ok(()),
    }
}

fn wrong(section: Option<usize>, name: &'static str) -> SdpError {
    SdpError::Attribute { section, name }
}

fn session(block: &Block) -> Result<(), SdpError> {
    let fits = block.attributes("fingerprint").all(attribute::is_fingerprint);
    if fits { Ok(()) } else { Err(wrong(None, "fingerprint")) }
}

/// Rejects malformed attributes that the session depends on. Others are ignored, like unknown ones.
fn grammar(section: usize, block: &Block) -> Result<(), SdpError> {
    let check = |name: &'static str, fits: fn(&str) -> bool| match block.attributes(name).all(fits) {
        true => Ok(()),
        false => Err(wrong(Some(section), name)),
    };
    check("rtpmap", |value| attribute::rtpmap(value).is_some())?;
    check("fingerprint", attribute::is_fingerprint)?;
    check("mid", |value| attribute::is_token(value) && value.len() <= MID_BYTES_MAX)?;
    if block.attributes("mid").count() > 1 {
        return Err(wrong(Some(section), "mid"));
    }
    Ok(())
}

fn protocol(section: usize, part: &Section) -> Result<(), SdpError> {
    // JSEP (RFC 8829 section 5.1.2) requires an answerer to treat these as equivalent.
    const PROTOCOLS: [&str; 5] =
        ["UDP/TLS/RTP/SAVPF", "UDP/TLS/RTP/SAVP", "TCP/DTLS/RTP/SAVPF", "TCP/DTLS/RTP/SAVP", "RTP/SAVPF"];
    if PROTOCOLS.contains(&part.protocol.as_str()) { Ok(()) } else { Err(SdpError::Protocol { section }) }
}

pub(super) const DIRECTIONS: [&str; 4] = ["sendrecv", "sendonly", "recvonly", "inactive"];

fn direction(text: &Description, section: usize, part: &Section, role: Role) -> Result<(), SdpError> {
    let named = |block: &Block| DIRECTIONS.into_iter().filter(|name| block.has(name)).collect::<Vec<_>>();
    let own = named(&part.block);
    let shared = named(&text.session);
    let direction = match (own.as_slice(), shared.as_slice()) {
        ([one], _) | ([], [one]) => *one,
        ([], []) => "sendrecv",
        (_, _) => return Err(wrong(Some(section), "sendrecv")),
    };
    let wanted = match role {
        Role::Publish => "sendonly",
        Role::Play => "recvonly",
    };
    if direction == wanted || direction == "sendrecv" {
        Ok(())
    } else {
        Err(SdpError::Direction { section, direction, wanted })
    }
}

/// Validates the transport attributes: rtcp-mux, ICE and DTLS.
fn security(text: &Description, section: usize, part: &Section) -> Result<(), SdpError> {
    let find = |name| transport(text, part, name);
    if find("rtcp-mux").is_none() && find("rtcp-mux-only").is_none() {
        return Err(SdpError::NoRtcpMux { section });
    }
    let ufrag = find("ice-ufrag").ok_or(SdpError::NoIce { section })?;
    let password = find("ice-pwd").ok_or(SdpError::NoIce { section })?;
    if !attribute::is_ufrag(ufrag) {
        return Err(wrong(Some(section), "ice-ufrag"));
    }
    if !attribute::is_password(password) {
        return Err(wrong(Some(section), "ice-pwd"));
    }
    if find("fingerprint").is_none() {
        return Err(SdpError::NoFingerprint { section });
    }
    // One transport carries all sections, so it has one DTLS role.
    let first = text.sections.iter().find(|s| !s.is_off() && !s.is_data());
    let shared = first.and_then(|s| transport(text, s, "setup"));
    match Setup::of_offer(find("setup")) {
        Some(setup) if Some(setup) == Setup::of_offer(shared) => Ok(()),
        Some(_) | None => Err(SdpError::Setup { section }),
    }
}

/// Payload types, as written, that the edge can serve: Opus, and H.264 unless it is interleaved. A publisher without H.264 may send VP8.
pub(super) fn served(part: &Section, role: Role) -> impl Iterator<Item = &str> {
    let codec = if part.is_audio() {
        "opus"
    } else if uses_vp8(part, role) {
        "VP8"
    } else {
        "H264"
    };
    with_codec(part, codec)
}

pub(super) fn uses_vp8(part: &Section, role: Role) -> bool {
    role == Role::Publish && with_codec(part, "H264").next().is_none() && with_codec(part, "VP8").next().is_some()
}

impl Offer {
    /// Whether a publisher's video would have to be converted.
    pub fn sends_vp8(&self) -> bool {
        self.media().any(|(_, part)| uses_vp8(part, self.role()))
    }
}

/// The payload types of a codec that the section lists, except interleaved ones.
fn with_codec<'a>(part: &'a Section, wanted: &'static str) -> impl Iterator<Item = &'a str> {
    part.block.attributes("rtpmap").filter_map(move |value| {
        let (payload_type, _) = value.split_once(' ')?;
        let map = attribute::rtpmap(value)?;
        if !map.codec.eq_ignore_ascii_case(wanted) {
            return None;
        }
        let is_listed = part.formats.iter().any(|format| format == payload_type);
        if !is_listed || is_interleaved(part, payload_type) {
            return None;
        }
        Some(payload_type)
    })
}

fn is_interleaved(part: &Section, payload_type: &str) -> bool {
    let Some(parameters) = format_parameters(part, payload_type) else { return false };
    attribute::parameter(parameters, "packetization-mode") == Some("2")
}

/// The parameters in a payload type's first `fmtp` attribute.
pub(super) fn format_parameters<'a>(part: &'a Section, payload_type: &str) -> Option<&'a str> {
    let mut all = part.block.attributes("fmtp").filter_map(attribute::format_and_rest);
    let (_, parameters) = all.find(|(format, _)| *format == payload_type)?;
    Some(parameters)
}

/// Track of each source of a section: the source's own `msid`, else the section's.
pub(super) fn source_tracks(part: &Section) -> BTreeMap<u32, Option<&str>> {
    fn second(msid: &str) -> Option<&str> {
        msid.split_ascii_whitespace().nth(1)
    }
    let own = part.block.attribute("msid").and_then(second);
    let mut tracks = BTreeMap::new();
    for (number, name, value) in part.block.attributes("ssrc").filter_map(attribute::source) {
        let Some(value) = value else { continue };
        let entry = tracks.entry(number).or_insert(own);
        if name == "msid"
            && let Some(track) = second(value)
        {
            *entry = Some(track);
        }
    }
    tracks
}

/// At most one audio and one video track, all of one stream (RFC 9725 section 4.4.2).
fn tracks<'a>(media: impl Iterator<Item = (usize, &'a Section)>) -> Result<(), SdpError> {
    let mut kinds = BTreeSet::new();
    let mut streams = BTreeSet::new();
    for (section, part) in media {
        let media = if part.is_audio() { "audio" } else { "video" };
        let tracks: BTreeSet<Option<&str>> = source_tracks(part).into_values().collect();
        if !kinds.insert(media) || tracks.len() > 1 {
            return Err(SdpError::TwoTracks { section, media });
        }
        let stream = |msid: &'a str| msid.split_ascii_whitespace().next().filter(|id| *id != "-");
        if part.block.has("msid") {
            streams.extend(part.block.attributes("msid").filter_map(stream));
        } else {
            let named =
                part.block.attributes("ssrc").filter_map(attribute::source).filter(|(_, name, _)| *name == "msid");
            streams.extend(named.filter_map(|(_, _, value)| stream(value?)));
        }
    }
    if streams.len() > 1 { Err(SdpError::TwoStreams { got: streams.len() }) } else { Ok(()) }
}
