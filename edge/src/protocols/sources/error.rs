//! Explains why a source is not live. The texts are for the stream's owner, and never have a path, a query or a credential.

use crate::{
    error::ApiError,
    net::{libsrt, outbound},
};
use proto::api::SourceStep;
use pull::auth::Denied;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("The address is not valid.")]
    Address,
    #[error("Cannot pull the source: {0}.")]
    Outbound(#[from] outbound::Error),
    #[error(
        "The certificate is not trusted, which is usual for a camera. To trust it, set the source's fingerprint to {0}."
    )]
    Untrusted(String),
    #[error("The certificate does not have the source's fingerprint. If it was replaced, set the fingerprint to {0}.")]
    OtherCertificate(String),
    #[error("The {0} asks for a kind of login that is not supported. Choose digest or basic in its settings.")]
    LoginMethod(&'static str),
    #[error(
        "The {0} denied access (status 403). Check that the user may view it, and that the address has not expired."
    )]
    Forbidden(&'static str),
    /// A failed RTSP request: how the camera reacted, and what it was asked to do.
    #[error("The camera {0} when it was asked {1}.")]
    Request(String, &'static str),
    #[error("The camera lists neither video nor audio at this path.")]
    NoTracks,
    #[error("The camera sends {0}, which cannot be pulled. Choose H.264 or H.265, and AAC, in its settings.")]
    Codec(&'static str),
    #[error(
        "The camera agreed to send, but no media arrived. Check that its stream is enabled, and that no firewall blocks UDP."
    )]
    NoPackets,
    #[error("This edge cannot receive UDP: {0}.")]
    Udp(std::io::Error),
    #[error("The server did not answer in time.")]
    Timeout,
    #[error("The playlist was found, but its media cannot be loaded. {0}")]
    Segment(Box<Self>),
    #[error(transparent)]
    Input(#[from] pull::Error),
    #[error("The {0} rejected the password.")]
    Password(&'static str),
    #[error("The {0} needs a user and password. Add them to the address.")]
    NoLogin(&'static str),
    #[error("The {0} has no stream at this path.")]
    NotFound(&'static str),
    #[error("The {0} refused the request ({1}).")]
    Refused(&'static str, String),
    #[error("The server did not accept the connection. Check the address, the stream ID and the passphrase.")]
    NotAccepted,
    #[error("The server does not speak {0} as expected.")]
    Protocol(&'static str),
    #[error("The connection was closed.")]
    Closed,
    #[error("No media has arrived for {} s.", super::sink::MEDIA_TIMEOUT.as_secs())]
    Silent,
    #[error("The stream has ended.")]
    Ended,
    #[error("This is not supported: {0}.")]
    Unsupported(&'static str),
    #[error("{0} is larger than {1} MiB.")]
    TooLarge(&'static str, usize),
    #[error("It sends more than {} Mbit/s.", super::sink::BYTES_PER_SECOND_MAX / 125_000)]
    TooFast,
    #[error("This edge cannot pull SRT: {0}.")]
    Srt(#[from] libsrt::Error),
    #[error("A recording cannot be read: {0}.")]
    Recording(ApiError),
    #[error("The files of all its recordings are missing or damaged.")]
    Unreadable,
    #[error("Another encoder is publishing the stream.")]
    Busy,
    #[error("It cannot be published: {0}.")]
    Publish(ApiError),
    #[error("Its broadcast was ended, and starts again.")]
    Interrupted,
}

impl Error {
    /// `peer` is `camera` or `server`.
    pub(super) const fn denied(peer: &'static str, why: Denied) -> Self {
        match why {
            Denied::NoLogin => Self::NoLogin(peer),
            Denied::Password => Self::Password(peer),
            Denied::Method => Self::LoginMethod(peer),
        }
    }

    /// Whether the same request, or a similar one, may succeed.
    pub(super) const fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Outbound(outbound::Error::Name { .. } | outbound::Error::Connect { .. })
                | Self::Forbidden(_)
                | Self::NotFound(_)
                | Self::Refused(..)
                | Self::Request(..)
                | Self::Protocol(_)
                | Self::Closed
                | Self::Timeout
                | Self::Input(pull::Error::Unreadable(_))
        )
    }

    pub(super) const fn step(&self) -> SourceStep {
        match self {
            Self::Address | Self::Outbound(outbound::Error::Name { .. } | outbound::Error::Private { .. }) => {
                SourceStep::Address
            }
            Self::Outbound(_)
            | Self::NotAccepted
            | Self::Timeout
            | Self::Udp(_)
            | Self::Srt(_)
            | Self::Input(pull::Error::WebServer) => SourceStep::Connect,
            Self::Untrusted(_) | Self::OtherCertificate(_) => SourceStep::Certificate,
            Self::Password(_) | Self::NoLogin(_) | Self::LoginMethod(_) | Self::Forbidden(_) => SourceStep::Login,
            Self::NotFound(_)
            | Self::Refused(..)
            | Self::Request(..)
            | Self::NoTracks
            | Self::Protocol(_)
            | Self::Input(pull::Error::Unreadable(_)) => SourceStep::Stream,
            Self::Codec(_)
            | Self::NoPackets
            | Self::Segment(_)
            | Self::Input(_)
            | Self::Closed
            | Self::Silent
            | Self::Ended
            | Self::Unsupported(_)
            | Self::TooLarge(..)
            | Self::TooFast
            | Self::Recording(_)
            | Self::Unreadable
            | Self::Busy
            | Self::Publish(_)
            | Self::Interrupted => SourceStep::Media,
        }
    }

    /// The SHA-256 of a certificate that was refused.
    pub(super) fn fingerprint(&self) -> Option<String> {
        if let Self::Untrusted(found) | Self::OtherCertificate(found) = self { Some(found.clone()) } else { None }
    }
}

impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        if matches!(error, ApiError::StreamBusy { .. }) { Self::Busy } else { Self::Publish(error) }
    }
}
