//! Why a source is not live. The texts are for the stream's owner, and never have a path, a query or a credential.

use crate::{error::ApiError, libsrt, outbound};

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("The address is not valid.")]
    Address,
    #[error("Cannot pull it: {0}.")]
    Outbound(#[from] outbound::Error),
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
    /// An HTTP or RTSP status. `peer` is `camera` or `server`.
    pub(super) fn status(peer: &'static str, status: u16, has_login: bool) -> Self {
        match status {
            401 if has_login => Self::Password(peer),
            401 => Self::NoLogin(peer),
            404 => Self::NotFound(peer),
            _ => Self::Refused(peer, format!("status {status}")),
        }
    }
}

impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        if matches!(error, ApiError::StreamBusy { .. }) { Self::Busy } else { Self::Publish(error) }
    }
}
