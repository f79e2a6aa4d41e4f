//! Sends MPEG-TS to an SRT viewer or restream server.

use super::libsrt::{Error, PAYLOAD_LEN, Socket};
use crate::pipeline::playback::Playback;
use media::format::mpegts::LiveMuxer;
use std::convert::Infallible;
use tokio::time::{Instant, sleep};

/// Unacknowledged packets at first. A receiver starts with a whole GOP, which would overflow its link if it were sent at once.
const WINDOW_INITIAL: u32 = 128;
/// The window doubles every second, up to half of libsrt's buffer.
const WINDOW_DOUBLINGS_MAX: u32 = 5;

pub(crate) struct Sender<F> {
    socket: Socket,
    first_sent_at: Option<Instant>,
    /// Counts the bytes sent.
    on_sent: F,
}

impl<F: Fn(u64)> Sender<F> {
    pub(crate) const fn new(socket: Socket, on_sent: F) -> Self {
        Self { socket, first_sent_at: None, on_sent }
    }

    /// Sends whole packets.
    pub(super) async fn send(&mut self, packets: &[u8]) -> Result<(), Error> {
        let started = *self.first_sent_at.get_or_insert_with(Instant::now);
        for message in packets.chunks(PAYLOAD_LEN) {
            let window = || WINDOW_INITIAL << started.elapsed().as_secs().min(WINDOW_DOUBLINGS_MAX.into());
            while self.socket.unacknowledged_packets()? >= window() || !self.socket.send(message)? {
                if self.socket.is_connected() != Some(true) {
                    return Err(Error::Call("the connection is closed".to_owned()));
                }
                sleep(super::POLL_INTERVAL).await;
            }
        }
        (self.on_sent)(packets.len() as u64);
        Ok(())
    }

    /// Sends a stream's frames until the connection fails.
    pub(crate) async fn remux(&mut self, media: &mut Playback) -> Result<Infallible, Error> {
        let mut muxer = LiveMuxer::default();
        let mut packets = Vec::new();
        media.catalog().await;
        loop {
            media.read(|frame| muxer.push(frame, &mut packets));
            self.send(&packets).await?;
            packets.clear();
            media.ready().await;
        }
    }

    /// Waits until the receiver has everything, or has gone.
    pub(crate) async fn flush(&self) {
        while self.socket.unacknowledged_packets().is_ok_and(|count| count > 0) {
            sleep(super::POLL_INTERVAL).await;
        }
    }
}
