//! Redis access: pipelined commands, and subscriptions that survive a reconnect.
//!
//! [`KvStore`] abstracts the client, so that only [`connection`] and [`config`] depend on `fred`. [`Cmd`] builds
//! commands. Every call has a timeout, and fails immediately while the server is unavailable.

mod cmd;
mod config;
mod connection;
pub mod copies;
pub mod events;
pub mod placed;
mod redis;

pub use cmd::{Cmd, Reply};
pub use config::RedisConfig;
pub use redis::Redis;

use futures_util::future::BoxFuture;
use std::{fmt, sync::Arc, time::Duration};
use tokio::sync::broadcast;

/// How long a round trip may take before Redis counts as unavailable.
pub const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);
/// Messages a subscriber may lag behind before it loses some.
pub const PUBSUB_BACKLOG: usize = 4096;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KvError {
    /// Not connected, or timed out.
    #[error("Redis is unavailable")]
    Unavailable,
    /// Redis returned an error: a bug in Keystone, or a missing permission.
    #[error("Redis refused a command: {0}")]
    Refused(String),
    /// The reply has the wrong type for the command: a bug in Keystone, or another program's key.
    #[error("unexpected reply type from Redis")]
    Shape,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PubSubMessage {
    Message {
        channel: String,
        payload: bytes::Bytes,
    },
    /// The connection was restored, or its reader fell behind. Messages may have been lost, so reload the state that
    /// they update.
    Reconnected,
}

/// The Redis operations that Keystone needs.
pub trait KvStore: Send + Sync + fmt::Debug {
    /// Runs the commands in order in one round trip. Returns the first error, if any.
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>>;
    /// Subscribes [`KvStore::messages`] to more channels. Subscriptions survive reconnects.
    fn subscribe(&self, channels: Vec<String>) -> BoxFuture<'_, Result<(), KvError>>;
    /// A receiver of all messages from now on. A `Lagged` receiver has lost some, as if by [`PubSubMessage::Reconnected`].
    fn messages(&self) -> broadcast::Receiver<PubSubMessage>;
    /// Whether the server was connected a moment ago.
    fn connected(&self) -> bool;
}

/// A shared handle to the store, with helpers for common calls.
#[derive(Debug, Clone)]
pub struct Kv(Arc<dyn KvStore>);

impl Kv {
    pub fn new(store: impl KvStore + 'static) -> Self {
        Self(Arc::new(store))
    }

    /// Runs the commands in order in one round trip. When it fails, none, some or all of the commands may have been carried out.
    pub async fn run(&self, commands: Vec<Cmd>) -> Result<Vec<Reply>, KvError> {
        self.0.run(commands).await
    }

    pub async fn one(&self, command: Cmd) -> Result<Reply, KvError> {
        self.0.run(vec![command]).await?.pop().ok_or(KvError::Shape)
    }

    /// Reads a key as JSON. `None` if it is absent or cannot be parsed, as with another program's key; that is logged.
    pub async fn json<T: serde::de::DeserializeOwned>(&self, key: &str) -> Result<Option<T>, KvError> {
        self.one(Cmd::get(key)).await?.json()
    }

    pub async fn ping(&self) -> Result<(), KvError> {
        self.one(Cmd::new("PING")).await.map(|_| ())
    }

    /// Adds channels to what [`Kv::messages`] receives.
    pub async fn subscribe(&self, channels: Vec<String>) -> Result<(), KvError> {
        self.0.subscribe(channels).await
    }

    pub fn messages(&self) -> broadcast::Receiver<PubSubMessage> {
        self.0.messages()
    }

    /// Whether the server was connected a moment ago.
    pub fn connected(&self) -> bool {
        self.0.connected()
    }
}

#[cfg(test)]
mod tests;
