//! How a camera departs from the specification, or from what is usual.

use std::net::SocketAddr;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quirk {
    /// `o=` and `c=` lack their addresses.
    ShortOrigin,
    SpacesInOrigin,
    /// No session section, LF for CRLF, and a final NUL.
    BareDescription,
    LowerCaseCodecs,
    /// `a=fmtp` precedes `a=rtpmap`.
    FormatBeforeMap,
    NoClockRate,
    /// They are only in the stream.
    NoParameterSets,
    StaleParameterSets,
    /// `a=rtpmap` says stereo for mono.
    WrongChannels,
    /// `a=rtpmap` says 8 kHz for 16 kHz.
    WrongAudioRate,
    /// `a=fmtp` has only `config`.
    BareAudioFormat,
    /// An `a=sendonly` track precedes the audio.
    TalkBack,
    AllSendOnly,
    /// An ONVIF metadata track.
    Metadata,

    ShortSdes,
    NoReports,
    /// A STAP-A ends in four zeros.
    PaddedAggregate,
    SetsOnlyInDescription,
    /// Keyframes have a second PPS, which no slice uses.
    TwoPictureSets,
    /// Single NAL units have a start code.
    StartCodes,
    /// An FU-A has both the start and the end bit.
    SingleFragments,
    NoEndBits,
    NoMarkers,
    AllMarkers,
    Padding,
    Extension,
    EmptyPackets,
    /// Packets of an unannounced payload type.
    ForeignPackets,
    ConstantSequence,
    /// All tracks count together.
    SharedSequence,
    /// Once, with new sequence numbers.
    SsrcChange,
    /// AAC frames keep their ADTS header.
    Adts,
    /// Timestamps and sequence numbers wrap after a second.
    Wrap,
    /// Once, all timestamps fall by 1 s.
    StepBack,
    /// Once, all timestamps rise by an hour.
    Leap,
    /// Once, between two tracks' sender reports, their wall clock steps by 2 s.
    WallClockStep,

    Basic,
    Digest,
    DigestQop,
    DigestSha256,
    /// Unquoted values, and no commas.
    LooseChallenge,
    EmptyPassword,
    /// After each use.
    ExpiringNonce,
    ClosesAfterChallenge,
    NoOptions,
    NoReason,
    /// Lower case, LF for CRLF, no `CSeq`, and a line without a colon.
    LooseHeaders,
    /// SETUP announces another SSRC.
    WrongSsrc,
    /// The second SETUP returns another session, but the first one counts.
    SecondSession,
    /// The same, but the second one counts.
    ReplacedSession,
    OtherChannels,
    NoContentBase,
    RelativeBase,
    /// Control URLs name another host, as behind NAT.
    ForeignControl,
    WrongRtpInfo,
    /// It precedes the response to PLAY.
    EarlyMedia,
    /// Stray bytes between packets.
    Noise,
    /// The camera sends a request of its own.
    AsksOptions,
    SilentKeepAlive,
    /// It is listed, but refused.
    NoGetParameter,
    UdpOnly,
    /// By UDP, packets are swapped and repeated.
    Reordering,
    /// 1% of the packets are lost, and the same ones in every loop of the clip.
    Lossy,

    /// TLS 1.2 with a self-signed certificate.
    Tls,
    /// With `Tls`: the camera lacks the certificate's key.
    WrongKey,
    Redirect(SocketAddr),
    /// SETUP for TCP succeeds, but only UDP has media.
    SilentTcp,
    /// On the loopback interface. Only the video is sent.
    MulticastOnly(SocketAddr),
    /// A session ends after 6 s without a request.
    ShortTimeout,
    RefusesAudio,
    ClosesAtAudio,
    UnknownAudio,
    /// Audio tracks are English, then German.
    Languages,
    /// Once, a frame lacks its first fragment, without a gap in the sequence.
    LostStart,
    /// Once.
    LostPacket,
    /// It runs at 90 kHz, whatever the SDP says.
    FastAudioClock,
    EndlessFrame,
    EndlessHeader,
    HugeDescription,
}

impl Quirk {
    /// Of the SDP.
    pub const DESCRIPTION: &[Self] = &[
        Self::ShortOrigin,
        Self::SpacesInOrigin,
        Self::BareDescription,
        Self::LowerCaseCodecs,
        Self::FormatBeforeMap,
        Self::NoClockRate,
        Self::NoParameterSets,
        Self::StaleParameterSets,
        Self::WrongChannels,
        Self::WrongAudioRate,
        Self::BareAudioFormat,
        Self::TalkBack,
        Self::AllSendOnly,
        Self::Metadata,
    ];
    /// Of RTP and RTCP, with H.264 and AAC. None of them loses media.
    pub const PACKETS: &[Self] = &[
        Self::ShortSdes,
        Self::NoReports,
        Self::PaddedAggregate,
        Self::SetsOnlyInDescription,
        Self::TwoPictureSets,
        Self::StartCodes,
        Self::SingleFragments,
        Self::NoEndBits,
        Self::NoMarkers,
        Self::AllMarkers,
        Self::Padding,
        Self::Extension,
        Self::EmptyPackets,
        Self::ForeignPackets,
        Self::ConstantSequence,
        Self::SharedSequence,
        Self::SsrcChange,
        Self::Adts,
        Self::Wrap,
        Self::StepBack,
        Self::Leap,
        Self::WallClockStep,
    ];
    /// Of RTSP. None of them loses media.
    pub const SESSION: &[Self] = &[
        Self::Basic,
        Self::Digest,
        Self::DigestQop,
        Self::DigestSha256,
        Self::LooseChallenge,
        Self::EmptyPassword,
        Self::ExpiringNonce,
        Self::ClosesAfterChallenge,
        Self::NoOptions,
        Self::NoReason,
        Self::LooseHeaders,
        Self::WrongSsrc,
        Self::SecondSession,
        Self::ReplacedSession,
        Self::OtherChannels,
        Self::NoContentBase,
        Self::RelativeBase,
        Self::ForeignControl,
        Self::WrongRtpInfo,
        Self::EarlyMedia,
        Self::Noise,
        Self::AsksOptions,
        Self::SilentKeepAlive,
        Self::NoGetParameter,
        Self::UdpOnly,
        Self::Reordering,
    ];

    /// About a quarter of `quirks`. The same seed gives the same ones.
    pub fn choose(seed: u64, quirks: &[Self]) -> Vec<Self> {
        let is_chosen = |quirk: &Self| <md5::Md5 as md5::Digest>::digest(format!("{seed} {quirk:?}"))[0] < 64;
        let mut chosen: Vec<_> = quirks.iter().copied().filter(is_chosen).collect();
        // With these pairs, the parameter sets or the order of packets cannot be known.
        for (first, second) in [
            (Self::NoParameterSets, Self::SetsOnlyInDescription),
            (Self::StaleParameterSets, Self::SetsOnlyInDescription),
            (Self::UdpOnly, Self::ConstantSequence),
            (Self::UdpOnly, Self::SharedSequence),
        ] {
            if chosen.contains(&first) {
                chosen.retain(|quirk| *quirk != second);
            }
        }
        chosen
    }
}
