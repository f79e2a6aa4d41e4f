//! A connection from the end of its handshake: HTTP/2 or HTTP/1.1, until the client leaves, nothing moves, or the edge drains.

use super::{
    ALPN_HTTP2, UNSENT_BYTES_MAX,
    bridge::{Activity, Bridge, Routes},
    corked::Corked,
    exchange::Exchange,
};
use crate::cluster::Drain;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::TokioIo;
use kit::permits::Permit;
use std::{cell::Cell, io, net::IpAddr, pin::Pin, rc::Rc, time::Duration};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;

const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A client that neither asks for nor takes anything in one such period is asked to leave, and is disconnected after another.
const IDLE_PERIOD: Duration = Duration::from_secs(60);
/// Concurrent requests on one HTTP/2 connection. RFC 9113 recommends no fewer.
const STREAMS_MAX: u32 = 100;
/// For the URL and headers of a request.
const HEAD_BYTES_MAX: u32 = 32 * 1024;
/// For the request bodies of one HTTP/2 connection that no handler has read yet.
const UNREAD_BYTES_MAX: u32 = 128 * 1024;

pub(super) struct Client {
    socket: Corked<TcpStream>,
    address: IpAddr,
    permit: Permit,
    is_http2: bool,
    activity: Rc<Activity>,
}

impl Client {
    pub(super) fn new(stream: TlsStream<TcpStream>, address: IpAddr, permit: Permit) -> Self {
        let is_http2 = stream.get_ref().1.alpn_protocol() == Some(ALPN_HTTP2);
        Self { socket: Corked::new(stream), address, permit, is_http2, activity: Rc::default() }
    }

    pub(super) async fn serve(mut self, routes: Routes, drain: &Drain) {
        let bridge = Bridge { routes, client: self.address, activity: self.activity.clone() };
        let socket = TokioIo::new(self.socket.clone());
        let result = if self.is_http2 {
            let mut builder = http2::Builder::new(SameThread);
            builder
                .max_concurrent_streams(STREAMS_MAX)
                .max_header_list_size(HEAD_BYTES_MAX)
                .initial_connection_window_size(UNREAD_BYTES_MAX)
                .max_send_buf_size(UNSENT_BYTES_MAX as usize);
            let connection = Box::pin(builder.serve_connection(socket, bridge));
            // After GOAWAY, running responses continue and new requests go through the balancer again.
            self.run(connection, http2::Connection::graceful_shutdown, &drain.started).await
        } else {
            let mut builder = http1::Builder::new();
            builder
                .header_read_timeout(None)
                .max_header_size(HEAD_BYTES_MAX as usize)
                .max_buf_size(UNSENT_BYTES_MAX as usize);
            let connection = Box::pin(builder.serve_connection(socket, bridge));
            // Closing could cross a request. During the drain, each response has `Connection: close` instead.
            let exchange = Rc::<Exchange>::default();
            match exchange.run(self.run(connection, http1::Connection::graceful_shutdown, &drain.over)).await {
                Some(result) => result,
                None => return drop(self.socket.discard_unsent()),
            }
        };
        if let Err(error) = result.and(self.socket.close().await) {
            tracing::debug!(%error, "a TLS connection did not end in order");
        }
    }

    /// A connection that is opened during a drain still gets its first response.
    async fn run<C: Future<Output = hyper::Result<()>>>(
        &mut self,
        mut connection: Pin<Box<C>>,
        ask_to_leave: fn(Pin<&mut C>),
        leaving: &CancellationToken,
    ) -> io::Result<()> {
        tokio::select! {
            result = self.socket.drive(connection.as_mut()) => return result,
            requested = timeout(FIRST_REQUEST_TIMEOUT, self.activity.requested.notified()) => requested?,
        }
        self.permit.request_received();
        // Each poll locks the token, so connections do not share one.
        let leaving = leaving.child_token();
        tokio::select! {
            result = self.socket.drive(connection.as_mut()) => return result,
            () = leaving.cancelled() => {}
            () = until_idle(&self.activity.has_moved) => {}
        }
        ask_to_leave(connection.as_mut());
        tokio::select! {
            result = self.socket.drive(connection.as_mut()) => result,
            () = until_idle(&self.activity.has_moved) => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

async fn until_idle(has_moved: &Cell<bool>) {
    loop {
        has_moved.set(false);
        sleep(IDLE_PERIOD).await;
        if !has_moved.get() {
            return;
        }
    }
}

/// actix's requests cannot leave their thread.
#[derive(Clone, Copy)]
struct SameThread;

impl<F: Future + 'static> hyper::rt::Executor<F> for SameThread {
    fn execute(&self, future: F) {
        tokio::task::spawn_local(run_stream(future));
    }
}

/// A client may stop reading one stream, and keep its connection busy with others.
async fn run_stream(stream: impl Future) {
    let exchange = Rc::<Exchange>::default();
    tokio::select! {
        biased;
        _ = exchange.run(stream) => {}
        () = until_idle(&exchange.has_moved) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_idle_after_a_whole_period_without_progress() {
        let activity = Activity::default();
        let start = Instant::now();
        let progress = async {
            sleep(IDLE_PERIOD / 2).await;
            activity.has_moved.set(true);
        };
        tokio::join!(until_idle(&activity.has_moved), progress);
        assert_eq!(start.elapsed().as_secs(), 2 * IDLE_PERIOD.as_secs());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_is_dropped_once_its_response_has_stalled() {
        let start = Instant::now();
        run_stream(async {
            for _ in 0..5 {
                sleep(IDLE_PERIOD / 2).await;
                super::super::exchange::note_progress();
            }
            sleep(100 * IDLE_PERIOD).await;
        })
        .await;
        assert_eq!(start.elapsed().as_secs(), 4 * IDLE_PERIOD.as_secs());
    }
}
