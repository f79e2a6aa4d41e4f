//! Cuts off a response. Ending its body is not enough: a server notices that only once the client has taken what is queued.

use super::tls;
use crate::net::descriptor::Descriptor;
use actix_web::HttpRequest;
use socket2::Socket;
use std::{io, net::Shutdown, time::Duration};
use tokio_util::sync::CancellationToken;

/// Dropping it leaves the response alone. In HTTP/1 it cuts the connection, so the response must have `Connection: close`.
pub(super) enum Hangup {
    Plain(Socket),
    Tls(CancellationToken),
}

impl Hangup {
    /// Only the request's handler may call it.
    pub(super) fn of(req: &HttpRequest) -> io::Result<Self> {
        tls::hangup().map_or_else(|| Descriptor::duplicate(req).map(Self::Plain), |token| Ok(Self::Tls(token)))
    }

    /// Discards whatever has not been sent.
    pub(super) fn now(self) {
        match self {
            Self::Tls(token) => token.cancel(),
            Self::Plain(socket) => {
                // The shutdown fails actix's pending write, and then it closes its descriptor too.
                let cut = socket.set_linger(Some(Duration::ZERO)).and_then(|()| socket.shutdown(Shutdown::Both));
                if let Err(error) = cut {
                    tracing::debug!(%error, "the connection is closed already");
                }
            }
        }
    }
}
