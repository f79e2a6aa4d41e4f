//! Why a description, an answer or a fragment is refused.

/// The class of an error, as reported to the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Not a session description: 400.
    Malformed,
    /// A valid session description that the edge cannot serve: 422.
    Unusable,
}

/// Why an offer is refused. `section` counts `m=` lines from 0, `line` counts lines from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SdpError {
    /// No text.
    #[error("the description is empty")]
    Empty,
    /// More bytes than [`super::BODY_BYTES_MAX`].
    #[error("the description has {got} bytes, at most {limit} are read")]
    TooLong { got: usize, limit: usize },
    /// Not UTF-8.
    #[error("the description is not UTF-8")]
    NotText,
    /// More lines than [`super::LINES_MAX`].
    #[error("the description has more than {limit} lines")]
    TooManyLines { limit: usize },
    /// A line longer than [`super::LINE_BYTES_MAX`].
    #[error("line {line} has {got} bytes, at most {limit} are read")]
    LineTooLong { line: usize, got: usize, limit: usize },
    /// The first line is not `v=0`.
    #[error("the description does not begin with `v=0`")]
    Start,
    /// Not `letter=value`, a line type that is not allowed there, or an invalid value.
    #[error("line {line} is not a line of a session description")]
    Line { line: usize },
    /// More sections than [`super::SECTIONS_MAX`].
    #[error("the description has more than {limit} media sections")]
    TooManySections { limit: usize },
    /// An attribute that does not follow its grammar, or contradicts another one.
    #[error("`a={name}` is malformed{}", Section(*.section))]
    Attribute { section: Option<usize>, name: &'static str },

    /// No audio and no video.
    #[error("there is no audio or video section")]
    NoMedia,
    /// Neither audio, video nor a data channel.
    #[error("section {section} is neither audio, video nor a data channel")]
    MediaKind { section: usize },
    /// Not RTP over DTLS.
    #[error("section {section} is not RTP over DTLS (UDP/TLS/RTP/SAVPF)")]
    Protocol { section: usize },
    /// A direction the role forbids: a publisher must send, a player must receive.
    #[error("section {section} is {direction}, but must be {wanted} or sendrecv")]
    Direction { section: usize, direction: &'static str, wanted: &'static str },
    /// No `a=mid`.
    #[error("section {section} has no a=mid")]
    NoMid { section: usize },
    /// Another section has the same `mid`.
    #[error("section {section} has the same a=mid as another")]
    SameMid { section: usize },
    /// No `a=group:BUNDLE`.
    #[error("there is no a=group:BUNDLE")]
    NoBundle,
    /// A section outside the BUNDLE group.
    #[error("section {section} is not in the BUNDLE group")]
    NotBundled { section: usize },
    /// Neither `a=rtcp-mux` nor `a=rtcp-mux-only`.
    #[error("section {section} has no a=rtcp-mux")]
    NoRtcpMux { section: usize },
    /// No ICE credentials.
    #[error("section {section} has no a=ice-ufrag or no a=ice-pwd")]
    NoIce { section: usize },
    /// No DTLS fingerprint.
    #[error("section {section} has no a=fingerprint")]
    NoFingerprint { section: usize },
    /// A DTLS role other than active, passive or actpass, or not the same in all sections.
    #[error("section {section} has an a=setup that cannot be answered")]
    Setup { section: usize },
    /// No codec that the edge supports.
    #[error("section {section} does not offer {wanted}")]
    Codec { section: usize, wanted: &'static str },
    /// Two tracks of a kind in a publisher's offer.
    #[error("section {section} is a second {media} track; one audio and one video track can be published")]
    TwoTracks { section: usize, media: &'static str },
    /// A publisher's tracks belong to several streams.
    #[error("the tracks belong to {got} media streams; one can be published")]
    TwoStreams { got: usize },
}

struct Section(Option<usize>);

impl std::fmt::Display for Section {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Some(section) => write!(f, " in section {section}"),
            None => f.write_str(" in the session part"),
        }
    }
}

impl SdpError {
    /// Classifies the error for the client.
    pub const fn kind(&self) -> Kind {
        let malformed = matches!(
            self,
            Self::Empty
                | Self::TooLong { .. }
                | Self::NotText
                | Self::TooManyLines { .. }
                | Self::LineTooLong { .. }
                | Self::Start
                | Self::Line { .. }
                | Self::TooManySections { .. }
                | Self::Attribute { .. }
        );
        if malformed { Kind::Malformed } else { Kind::Unusable }
    }
}

/// Why no answer could be produced. The client neither caused it nor can fix it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AnswerError {
    /// Not a session description.
    #[error("the node's answer cannot be read")]
    Text(#[from] SdpError),
    /// No section, or none with media.
    #[error("the node's answer has no media")]
    NoMedia,
    /// ICE credentials missing, malformed, or not the same in all sections.
    #[error("the node's answer has no usable ICE credentials")]
    Ice,
    /// No DTLS fingerprint.
    #[error("the node's answer has no fingerprint")]
    NoFingerprint,
    /// The node wants to initiate the DTLS handshake.
    #[error("the node's answer has an a=setup that does not fit the offer")]
    Setup,
    /// No usable candidate, or more than [`super::CANDIDATES_MAX`].
    #[error("the answer would have no candidate, or too many")]
    Candidates,
    /// An invalid media stream id.
    #[error("the answer's media stream id is malformed")]
    Msid,
    /// More bytes than [`super::ANSWER_BYTES_MAX`].
    #[error("the answer would have {got} bytes, at most {limit} are read by every client")]
    TooLong { got: usize, limit: usize },
}

/// Why a PATCH body is not a valid trickle fragment: 400.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FragmentError {
    /// More bytes than [`super::FRAGMENT_BYTES_MAX`].
    #[error("the fragment has {got} bytes, at most {limit} are read")]
    TooLong { got: usize, limit: usize },
    /// Not UTF-8.
    #[error("the fragment is not UTF-8")]
    NotText,
    /// A line that is not `letter=value`, or longer than [`super::LINE_BYTES_MAX`].
    #[error("line {line} of the fragment is not a line of a session description")]
    Line { line: usize },
    /// Neither credentials, candidates nor an end of candidates.
    #[error("the fragment has neither ICE credentials nor candidates")]
    Empty,
    /// Credentials with an invalid length or character, or conflicting ones.
    #[error("the fragment's ICE credentials are malformed or contradict each other")]
    Credentials,
    /// A candidate that does not follow its grammar.
    #[error("line {line} of the fragment is not a candidate")]
    Candidate { line: usize },
}
