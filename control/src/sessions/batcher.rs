//! Joins concurrent Redis requests into one pipeline. A round trip costs Redis several times as much as a command.

use futures_util::{FutureExt as _, future::BoxFuture};
use kit::{
    kv::{Cmd, Kv, KvError, KvStore, PubSubMessage, Reply},
    shutdown::needs_restart,
};
use std::time::Duration;
use tokio::sync::{broadcast, mpsc, oneshot};

/// The least time between pipelines that are not full. A request to an idle batcher does not wait.
const BATCH_INTERVAL: Duration = Duration::from_millis(25);
const REQUESTS_MAX: usize = 256;

type Request = (Vec<Cmd>, oneshot::Sender<Result<Vec<Reply>, KvError>>);

#[derive(Debug)]
pub(super) struct Batcher {
    kv: Kv,
    requests: mpsc::Sender<Request>,
}

impl Batcher {
    /// A failed pipeline fails all of its requests.
    pub(super) fn wrap(kv: Kv) -> Kv {
        let (requests, mut queue) = mpsc::channel(REQUESTS_MAX);
        let inner = kv.clone();
        tokio::spawn(async move { while needs_restart("session batches", collect(&inner, &mut queue)).await {} });
        Kv::new(Self { kv, requests })
    }
}

/// Returns when the batcher is dropped.
async fn collect(kv: &Kv, queue: &mut mpsc::Receiver<Request>) {
    let mut batch = Vec::new();
    while let count @ 1.. = queue.recv_many(&mut batch, REQUESTS_MAX).await {
        // Concurrently, so that the timeouts of an unresponsive Redis do not add up.
        tokio::spawn(send(kv.clone(), std::mem::take(&mut batch)));
        if count < REQUESTS_MAX {
            tokio::time::sleep(BATCH_INTERVAL).await;
        }
    }
}

async fn send(kv: Kv, batch: Vec<Request>) {
    let mut all = Vec::new();
    let mut callers = Vec::new();
    for (commands, caller) in batch {
        callers.push((commands.len(), caller));
        all.extend(commands);
    }
    let mut replies = kv.run(all).await.map(Vec::into_iter);
    for (count, caller) in callers {
        let own = replies.as_mut().map(|replies| replies.take(count).collect()).map_err(|error| error.clone());
        // The caller may have been cancelled.
        caller.send(own).ok();
    }
}

impl KvStore for Batcher {
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async move {
            let (caller, replies) = oneshot::channel();
            self.requests.send((commands, caller)).await.map_err(|_| KvError::Unavailable)?;
            replies.await.map_err(|_| KvError::Unavailable)?
        }
        .boxed()
    }

    fn subscribe(&self, channels: Vec<String>) -> BoxFuture<'_, Result<(), KvError>> {
        self.kv.subscribe(channels).boxed()
    }

    fn messages(&self) -> broadcast::Receiver<PubSubMessage> {
        self.kv.messages()
    }

    fn connected(&self) -> bool {
        self.kv.connected()
    }
}
