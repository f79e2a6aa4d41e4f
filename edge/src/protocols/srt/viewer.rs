//! Plays a stream to an SRT viewer: an SRT publisher's own transport stream, and otherwise the stream's frames.

use super::{
    feed,
    libsrt::{Error, Socket},
    sender::Sender,
};
use crate::{
    clients::sessions::Session,
    pipeline::{
        pace::Pace,
        playback::Playback,
        stream::{Stream, StreamState},
        upstream::Upstream,
    },
};
use media::AudioChoice;
use proto::{SessionId, session::Protocol};
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{sync::watch, time::timeout};

/// When a feed ends, its publisher has probably left. If it is still on air after this long, only the connection to its edge was lost.
const REOPEN_DELAY: Duration = Duration::from_secs(2);

pub(super) struct Viewer<'a> {
    pub(super) upstream: &'a Arc<Upstream>,
    pub(super) stream: &'a Stream,
    pub(super) session: &'a Session,
}

/// Returns when another publisher is live.
async fn replaced(state: &mut watch::Receiver<StreamState>, publisher: SessionId) {
    drop(state.wait_for(|state| state.live().is_some_and(|at| at.session != publisher)).await);
}

impl Viewer<'_> {
    /// Follows the stream from one publisher to the next, until the connection fails.
    pub(super) async fn play(&self, socket: Socket) -> Result<Infallible, Error> {
        let mut sender = Sender::new(socket, |len| self.session.traffic.sent(len));
        let mut state = self.stream.state();
        let _urgency = self.stream.pacing().require(Pace::Buffer);
        let not_before_ms = self.session.bounds.not_before_ms;
        loop {
            let live = state.wait_for(|state| state.live().is_some()).await.ok().and_then(|it| it.live().cloned());
            let Some(at) = live.filter(|at| at.protocol == Protocol::Srt) else { break };
            let Some(mut feed) = feed::open(self.upstream, self.stream, at.session).await else {
                if state.borrow().has_left(at.session) {
                    continue;
                }
                break;
            };
            feed.set_not_before(not_before_ms);
            loop {
                let packets = tokio::select! {
                    biased;
                    packets = feed.next() => packets,
                    () = replaced(&mut state, at.session) => None,
                };
                let Some(packets) = packets else { break };
                sender.send(&packets).await?;
            }
            drop(feed);
            timeout(REOPEN_DELAY, replaced(&mut state, at.session)).await.ok();
        }
        let mut watched = Playback::new(self.upstream, self.stream, AudioChoice::MAIN);
        watched.set_not_before(not_before_ms);
        sender.remux(&mut watched).await
    }
}
