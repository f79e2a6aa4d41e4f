//! The task that sends a response: a whole HTTP/1.1 connection, or one stream of HTTP/2. Dropping a stream's task resets the stream.

use std::{cell::Cell, rc::Rc};
use tokio_util::sync::CancellationToken;

tokio::task_local! {
    static CURRENT: Rc<Exchange>;
}

#[derive(Default)]
pub(super) struct Exchange {
    hangup: CancellationToken,
    /// Set by each piece of a response.
    pub(super) has_moved: Cell<bool>,
}

impl Exchange {
    /// `None` if a handler has hung up.
    pub(super) async fn run<F: Future>(self: &Rc<Self>, task: F) -> Option<F::Output> {
        tokio::select! {
            biased;
            output = CURRENT.scope(self.clone(), task) => Some(output),
            () = self.hangup.cancelled() => None,
        }
    }
}

/// Cancelling it drops the current task. `None` on the plain listener.
pub(in crate::http) fn hangup() -> Option<CancellationToken> {
    CURRENT.try_with(|exchange| exchange.hangup.clone()).ok()
}

pub(super) fn note_progress() {
    CURRENT.try_with(|exchange| exchange.has_moved.set(true)).ok();
}
