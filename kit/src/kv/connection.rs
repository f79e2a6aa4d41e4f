//! One `fred` client, from its connect to its first failure.
//!
//! It has no reconnect policy. [`super::Redis`] replaces it instead, so that no command waits for a reconnect or runs twice, and a new connection
//! is checked before it is used.

use super::{Cmd, KvError, PUBSUB_BACKLOG, Reply};
use bytes::Bytes;
use fred::{
    clients::Client,
    error::Error,
    interfaces::{ClientLike as _, ClusterInterface as _, EventInterface as _, PubsubInterface as _},
    types::{Builder, ClusterHash, CustomCommand, Message, Value, config::Config},
    util::redis_keyslot,
};
use tokio::sync::broadcast;
use tokio_util::task::AbortOnDropHandle;

/// Error codes with which a server says that it cannot serve now, whatever the command.
const UNAVAILABLE_CODES: [&str; 7] = ["READONLY", "LOADING", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK"];

/// The task that owns the sockets. It ends when they fail, and dropping it closes them.
pub(super) type Driver = AbortOnDropHandle<Result<(), Error>>;

/// Why a connection cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("the server is a read-only replica; point at the primary, or at Sentinel")]
    Replica,
    #[error("{0}")]
    Client(#[from] Error),
    #[error("the server does not respond")]
    Timeout,
    #[error("the connection was closed")]
    Closed,
}

/// Carries many round trips at once. Callers limit the time.
#[derive(Clone)]
pub(super) struct Connection(Client);

impl Connection {
    pub(super) async fn open(config: Config) -> Result<(Self, Driver), Fault> {
        let client = Builder::from_config(config)
            .with_performance_config(|config| config.broadcast_channel_capacity = PUBSUB_BACKLOG)
            .with_connection_config(|config| config.tcp.nodelay = Some(true))
            .build()?;
        let mut driver = AbortOnDropHandle::new(client.connect());
        // Commands are queued until the client has connected.
        tokio::select! {
            biased;
            ended = &mut driver => return Err(ended.ok().and_then(Result::err).map_or(Fault::Closed, Fault::Client)),
            pong = client.ping::<Value>(None) => pong?,
        };
        Ok((Self(client), driver))
    }

    /// Checks that the server, or every primary of a cluster, responds.
    pub(super) async fn ping(&self) -> Result<(), Fault> {
        for slot in self.shards() {
            let ping = CustomCommand::new_static("PING", ClusterHash::Custom(slot), false);
            self.0.custom_raw(ping, Vec::<Bytes>::new()).await?;
        }
        Ok(())
    }

    /// Checks that the server responds and is a primary. A demoted one keeps its clients and answers PING, so this tries a write that changes
    /// nothing. ROLE would need more rights than a restricted ACL user has.
    pub(super) async fn check_primary(&self) -> Result<(), Fault> {
        if self.0.is_clustered() {
            return self.ping().await;
        }
        let (command, args) = routed(Cmd::del(proto::keys::WRITE_PROBE));
        match self.0.custom::<Value, _>(command, args).await {
            Err(error) if code(&error) == Some("READONLY") => Err(Fault::Replica),
            Err(error) if classify(&error) == KvError::Unavailable => Err(error.into()),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Returns when the server has the subscription.
    pub(super) async fn subscribe(&self, channels: Vec<String>) -> Result<(), Error> {
        if !channels.is_empty() {
            self.0.subscribe(channels).await?;
        }
        // `fred` does not wait for the confirmation.
        self.0.ping::<Value>(None).await.map(drop)
    }

    pub(super) fn messages(&self) -> broadcast::Receiver<Message> {
        self.0.message_rx()
    }

    pub(super) async fn run(&self, commands: Vec<Cmd>) -> Result<Vec<Reply>, KvError> {
        let pipeline = self.0.pipeline();
        for (command, args) in commands.into_iter().map(routed) {
            pipeline.custom::<Value, _>(command, args).await.map_err(|error| classify(&error))?;
        }
        let results = pipeline.try_all::<Value>().await;
        results.into_iter().map(|result| reply(result.map_err(|error| classify(&error))?)).collect()
    }

    /// One hash slot of each primary, ascending.
    fn shards(&self) -> Vec<u16> {
        let mut slots = self.0.cached_cluster_state().map_or_else(|| vec![0], |state| state.unique_hash_slots());
        slots.sort_unstable();
        slots
    }
}

/// Routes a command to the slot of its key or channel.
fn routed(command: Cmd) -> (CustomCommand, Vec<Bytes>) {
    let key = command.args.get(if command.name == "EVAL" { 2 } else { 0 });
    let slot = ClusterHash::Custom(key.map_or(0, |key| redis_keyslot(key)));
    (CustomCommand::new_static(command.name, slot, false), command.args)
}

/// The code of an error that the server sent. `fred` gives most of these the same kind as its own errors, which are sentences.
fn code(error: &Error) -> Option<&str> {
    error
        .details()
        .split(' ')
        .next()
        .filter(|code| code.len() > 2 && code.bytes().all(|byte| byte.is_ascii_uppercase()))
}

pub(super) fn classify(error: &Error) -> KvError {
    // Before Redis 7, an error inside a script is wrapped in ERR.
    let refused =
        code(error).is_some_and(|code| !UNAVAILABLE_CODES.contains(&code)) && !error.details().contains("-READONLY");
    if refused { KvError::Refused(error.details().to_owned()) } else { KvError::Unavailable }
}

fn reply(value: Value) -> Result<Reply, KvError> {
    Ok(match value {
        Value::Null => Reply::Nil,
        Value::Integer(number) => Reply::Int(number),
        Value::String(text) => Reply::Text(text.into_inner()),
        Value::Bytes(bytes) => Reply::Text(bytes),
        Value::Array(items) => Reply::List(items.into_iter().map(reply).collect::<Result<_, _>>()?),
        // Only RESP3 and transactions have these.
        Value::Boolean(_) | Value::Double(_) | Value::Map(_) | Value::Queued => return Err(KvError::Shape),
    })
}
