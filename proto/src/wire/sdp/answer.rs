//! The edge's SDP answer to a client, and the negotiated parameters.

use super::{
    ANSWER_BYTES_MAX, CANDIDATES_MAX, LAYERS_MAX, attribute,
    error::AnswerError,
    offer::{self, Fate, Offer, Setup},
    text::{Block, Description, Section},
};
use crate::session::Role;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// Transport-wide sequence numbers, for the sender's bandwidth estimation.
const TRANSPORT_WIDE: &str = "http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01";
/// Names the layer of a packet (RFC 8852).
const LAYER: &str = "urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id";
/// Also needed to demultiplex a video packet within its bundle. It is announced so that clients may send it.
const SECTION: &str = "urn:ietf:params:rtp-hdrext:sdes:mid";
/// The supported RTCP feedback.
const FEEDBACK: [&str; 3] = ["nack", "nack pli", "ccm fir"];
/// Constrained Baseline, which every decoder supports and SRS prefers.
const BASELINE: &str = "42e01f";

/// The edge's local parameters.
#[derive(Clone, Copy)]
pub struct AnswerOptions<'a> {
    pub ufrag: &'a str,
    pub password: &'a str,
    /// The fingerprint of its certificate, `sha-256 AB:CD:..`.
    pub fingerprint: &'a str,
    /// Where the client sends its packets.
    pub hosts: &'a [Host],
    /// The media stream of all sections. It must be a single token, such as the stream id.
    pub msid: &'a str,
    /// The audio and video SSRCs that a viewer receives.
    pub sources: [u32; 2],
}

crate::debug_fields!(AnswerOptions<'_> { hosts, msid });

/// The negotiated format of one track.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Format {
    pub payload_type: u8,
    /// The RTX payload type (RFC 4588), if any. Browsers also use it for bandwidth probes.
    pub retransmission: Option<u8>,
    /// The extension id of transport-wide sequence numbers, if the client offered them.
    pub transport_wide: Option<u8>,
    /// The video is VP8 instead of H.264.
    pub vp8: bool,
}

/// The SSRC of a viewer's retransmissions, given that of its video.
pub const fn rtx_source(video: u32) -> u32 {
    video ^ 0x4000_0000
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The SDP, with CRLF line endings.
    pub text: String,
    /// The edge initiates the DTLS handshake.
    pub active: bool,
    pub audio: Option<Format>,
    pub video: Option<Format>,
}

impl Offer {
    /// Answers the offer.
    ///
    /// Sections keep the offer's order. Those that its role may use are accepted. Data channels and disabled sections
    /// are rejected.
    pub fn answer(&self, options: &AnswerOptions<'_>) -> Result<Answer, AnswerError> {
        if !attribute::is_printable(options.msid) {
            return Err(AnswerError::Msid);
        }
        let active = self.setup() == Setup::Passive;
        let candidates = candidate_lines(options.hosts)?;
        let mut builder = Builder { offer: self, options, active, candidates, audio: None, video: None };
        let mut text = builder.write(usize::MAX);
        if text.len() > ANSWER_BYTES_MAX {
            // In a bundle, all sections share the first one's candidates (RFC 8843 section 7.1.3).
            text = builder.write(1);
        }
        let got = text.len();
        if got > ANSWER_BYTES_MAX {
            return Err(AnswerError::TooLong { got, limit: ANSWER_BYTES_MAX });
        }
        Ok(Answer { text, active, audio: builder.audio, video: builder.video })
    }
}

struct Builder<'a> {
    offer: &'a Offer,
    options: &'a AnswerOptions<'a>,
    active: bool,
    candidates: Vec<String>,
    audio: Option<Format>,
    video: Option<Format>,
}

impl Builder<'_> {
    fn write(&mut self, mut repeat: usize) -> String {
        let mut sections = Vec::with_capacity(self.offer.text.sections.len());
        let mut bundle = String::from("a=group:BUNDLE");
        for (place, (offered, fate)) in self.offer.text.sections.iter().zip(&self.offer.fates).enumerate() {
            let mut section = match fate {
                Fate::Media => self.media(place, offered),
                Fate::Data | Fate::Off => {
                    sections.push(self.rejected(offered));
                    continue;
                }
            };
            bundle.push(' ');
            bundle.push_str(offered.mid().unwrap_or_default());
            if let Some(left) = repeat.checked_sub(1) {
                repeat = left;
                section.block.lines.extend_from_slice(&self.candidates);
                section.block.lines.push("a=end-of-candidates".to_owned());
            }
            sections.push(section);
        }
        Description { session: self.session(bundle), sections }.write()
    }

    fn session(&self, bundle: String) -> Block {
        let id = self
            .options
            .ufrag
            .bytes()
            .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
        let lines = vec![
            "v=0".to_owned(),
            format!("o=- {} 2 IN IP4 0.0.0.0", id >> 2),
            "s=-".to_owned(),
            "t=0 0".to_owned(),
            "a=ice-lite".to_owned(),
            "a=ice-options:trickle ice2".to_owned(),
            bundle,
            format!("a=msid-semantic: WMS {}", self.options.msid),
        ];
        Block { lines }
    }

    /// The lines every section on the shared transport begins with.
    fn shared(&self, mid: Option<&str>, direction: &str) -> Vec<String> {
        let mut lines = vec![
            "c=IN IP4 0.0.0.0".to_owned(),
            format!("a=ice-ufrag:{}", self.options.ufrag),
            format!("a=ice-pwd:{}", self.options.password),
            format!("a=fingerprint:{}", self.options.fingerprint),
            format!("a=setup:{}", if self.active { "active" } else { "passive" }),
        ];
        lines.extend(mid.map(|mid| format!("a=mid:{mid}")));
        lines.push(format!("a={direction}"));
        lines.extend(["a=rtcp-mux".to_owned(), "a=rtcp-mux-only".to_owned()]);
        lines
    }

    fn media(&mut self, place: usize, offered: &Section) -> Section {
        let publishes = self.offer.role() == Role::Publish;
        let block = &offered.block;
        let payload_type = chosen(offered, self.offer.role());
        let mut format = Format {
            payload_type: payload_type.parse().unwrap_or_default(),
            vp8: offer::uses_vp8(offered, self.offer.role()),
            ..Format::default()
        };
        let mut lines = self.shared(offered.mid(), if publishes { "recvonly" } else { "sendonly" });
        if block.has("rtcp-rsize") {
            lines.push("a=rtcp-rsize".to_owned());
        }
        for map in block.attributes("rtpmap") {
            if map.split(' ').next() == Some(payload_type) {
                lines.push(format!("a=rtpmap:{map}"));
            }
        }
        lines.extend(fmtp(offered, payload_type, self.offer.role()));
        for kind in FEEDBACK {
            if offers_feedback(block, payload_type, kind) {
                lines.push(format!("a=rtcp-fb:{payload_type} {kind}"));
            }
        }
        if publishes || !offered.is_audio() {
            if offers_feedback(block, payload_type, "transport-cc") {
                format.transport_wide = extension(block, TRANSPORT_WIDE);
            }
            if let Some(id) = format.transport_wide {
                lines.push(format!("a=rtcp-fb:{payload_type} transport-cc"));
                lines.push(format!("a=extmap:{id} {TRANSPORT_WIDE}"));
            }
            format.retransmission = retransmission(block, payload_type);
            if let Some(rtx) = format.retransmission {
                lines.push(format!("a=rtpmap:{rtx} rtx/90000"));
                lines.push(format!("a=fmtp:{rtx} apt={payload_type}"));
            }
        }
        if publishes {
            layers(block, &mut lines);
        } else {
            self.push_sources(place, offered, &format, &mut lines);
        }
        let rtx = format.retransmission.map(|rtx| rtx.to_string());
        let formats = std::iter::once(payload_type.to_owned()).chain(rtx).collect();
        if offered.is_audio() {
            self.audio = Some(format);
        } else {
            self.video = Some(format);
        }
        Section { formats, block: Block { lines }, port: 9, ..offered.clone() }
    }

    /// Announces the track that a viewer receives, and its SSRCs.
    fn push_sources(&self, place: usize, offered: &Section, format: &Format, lines: &mut Vec<String>) {
        let track = format!("{} {}{place}", self.options.msid, offered.media);
        let [audio, video] = self.options.sources;
        let source = if offered.is_audio() { audio } else { video };
        lines.push(format!("a=msid:{track}"));
        let rtx = format.retransmission.map(|_| rtx_source(source));
        if let Some(rtx) = rtx {
            lines.push(format!("a=ssrc-group:FID {source} {rtx}"));
        }
        for source in std::iter::once(source).chain(rtx) {
            lines.push(format!("a=ssrc:{source} cname:{}", self.options.msid));
            lines.push(format!("a=ssrc:{source} msid:{track}"));
        }
    }

    /// A rejected section. It still has the transport attributes, because aiortc rejects an answer without them.
    fn rejected(&self, offered: &Section) -> Section {
        let mut lines = self.shared(offered.mid(), "inactive");
        if offered.is_data() {
            lines.retain(|line| !line.starts_with("a=rtcp-mux"));
        }
        Section { block: Block { lines }, port: 0, ..offered.clone() }
    }
}

/// Whether this kind of RTCP feedback is offered for the payload type, or for all.
fn offers_feedback(block: &Block, payload_type: &str, kind: &str) -> bool {
    let mut all = block.attributes("rtcp-fb").filter_map(attribute::format_and_rest);
    all.any(|(format, rest)| (format == "*" || format == payload_type) && rest == kind)
}

/// Chooses the payload type. For H.264, it prefers Constrained Baseline in packetization mode 1.
fn chosen(offered: &Section, role: Role) -> &str {
    let rank = |pt: &&str| {
        let Some(parameters) = offer::format_parameters(offered, pt) else { return 2 };
        let is = |name, value: &str| {
            attribute::parameter(parameters, name).is_some_and(|found| found.eq_ignore_ascii_case(value))
        };
        match (is("packetization-mode", "1"), is("profile-level-id", BASELINE)) {
            (true, true) => 0,
            (true, false) => 1,
            (false, _) => 2,
        }
    };
    offer::served(offered, role).min_by_key(rank).unwrap_or_default()
}

/// The offered format parameters, with stereo switched on for Opus (RFC 7587 section 7.1): browsers downmix unless the receiver asks for it.
fn fmtp(offered: &Section, payload_type: &str, role: Role) -> Option<String> {
    let parameters = offer::format_parameters(offered, payload_type);
    if !offered.is_audio() {
        return Some(format!("a=fmtp:{payload_type} {}", parameters?));
    }
    let stereo = if role == Role::Publish { "stereo=1" } else { "stereo=1;sprop-stereo=1" };
    let kept = |one: &&str| !matches!(one.split('=').next(), Some("" | "stereo" | "sprop-stereo"));
    let given = parameters.unwrap_or_default().split(';').map(str::trim);
    let list: Vec<&str> = given.filter(kept).chain([stereo]).collect();
    Some(format!("a=fmtp:{payload_type} {}", list.join(";")))
}

/// The RTX payload type associated with `payload_type`.
fn retransmission(block: &Block, payload_type: &str) -> Option<u8> {
    let is_rtx = |format: &str| {
        let mut all = block.attributes("rtpmap").filter_map(attribute::format_and_rest);
        all.any(|(one, codec)| one == format && codec.eq_ignore_ascii_case("rtx/90000"))
    };
    let mut all = block.attributes("fmtp").filter_map(attribute::format_and_rest);
    let (rtx, _) =
        all.find(|(one, parameters)| attribute::parameter(parameters, "apt") == Some(payload_type) && is_rtx(one))?;
    rtx.parse().ok().filter(|rtx| *rtx < 128)
}

/// The id of an offered header extension, if it fits the one-byte format.
fn extension(block: &Block, uri: &str) -> Option<u8> {
    let mut all = block.attributes("extmap").filter_map(|value| value.split_once(' '));
    let (number, _) = all.find(|(_, rest)| rest.split(' ').next() == Some(uri))?;
    let number = number.split_once('/').map_or(number, |(number, _)| number);
    number.parse().ok().filter(|number| (1..=14).contains(number))
}

/// Accepts all of a publisher's simulcast layers (RFC 8853), because encoders abort if one is rejected.
fn layers(block: &Block, lines: &mut Vec<String>) {
    let Some(sent) = block.attributes("simulcast").find_map(sent_layers) else { return };
    let Some(id) = extension(block, LAYER) else { return };
    let names = sent.split(';').filter_map(|one| one.split(',').next()).map(|name| name.trim_start_matches('~'));
    let offered = |name: &&str| block.attributes("rid").any(|rid| rid.split(' ').next() == Some(name));
    let names: Vec<&str> = names.filter(|name| attribute::is_token(name)).filter(offered).collect();
    if !(2..=LAYERS_MAX).contains(&names.len()) {
        return;
    }
    lines.push(format!("a=extmap:{id} {LAYER}"));
    if let Some(id) = extension(block, SECTION) {
        lines.push(format!("a=extmap:{id} {SECTION}"));
    }
    lines.extend(names.iter().map(|name| format!("a=rid:{name} recv")));
    lines.push(format!("a=simulcast:recv {}", names.join(";")));
}

/// The list that follows `send` in a `simulcast` attribute.
fn sent_layers(value: &str) -> Option<&str> {
    let mut words = value.split_ascii_whitespace();
    words.find(|word| *word == "send")?;
    words.next()
}

/// A host candidate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Host {
    pub at: SocketAddr,
    pub over: Over,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Over {
    Udp,
    /// Passive ICE-TCP (RFC 6544).
    Tcp,
}

impl Host {
    /// Its `a=candidate` line as the `index`th of a list.
    ///
    /// The priority is RFC 8445's (section 5.1.2.1): type preference 126, or 90 on TCP as in browsers, whose local
    /// preference begins with the direction (RFC 6544 section 4.2); the rest of the local preference makes each
    /// priority unique.
    fn line(&self, index: u32) -> String {
        let ip = self.at.ip();
        let port = self.at.port();
        let (kind, local, name, end) = match self.over {
            Over::Udp => (126_u32, 0xffff_u32.saturating_sub(index), "udp", ""),
            Over::Tcp => (90, (4_u32 << 13) | 0x1fff_u32.saturating_sub(index), "tcp", " tcptype passive"),
        };
        let priority = (kind << 24) | (local << 8) | 255;
        format!("a=candidate:{index} 1 {name} {priority} {ip} {port} typ host{end}")
    }
}

/// The `a=candidate` lines of these, an IPv4 UDP host first: `FFmpeg` uses no other.
fn candidate_lines(hosts: &[Host]) -> Result<Vec<String>, AnswerError> {
    let unusable = hosts.iter().any(|host| host.at.port() == 0 || host.at.ip().is_unspecified());
    if unusable || hosts.is_empty() || hosts.len() > CANDIDATES_MAX {
        return Err(AnswerError::Candidates);
    }
    let mut ranked = hosts.to_vec();
    ranked.sort_by_key(|host| (host.over, host.at.is_ipv6()));
    Ok((0..).zip(&ranked).map(|(index, host)| host.line(index)).collect())
}
