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
    types::{
        Builder, ClusterHash, CustomCommand, Message, Value,
        config::{Config, Server, ServerConfig},
    },
    util::redis_keyslot,
};
use proto::internal::Store;
use tokio::sync::broadcast;
use tokio_util::task::AbortOnDropHandle;

/// Error codes with which a server says that it cannot serve now, whatever the command.
const UNAVAILABLE_CODES: [&str; 7] = ["READONLY", "LOADING", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK"];

/// The limit on a script's keys that are named in a refusal.
const NAMED_KEYS_MAX: usize = 5;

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
    #[error("no Sentinel knows a primary of this name")]
    NoPrimary,
    #[error("the connection was closed")]
    Closed,
}

/// Carries many round trips at once. Callers limit the time.
#[derive(Clone)]
pub(super) struct Connection(Client);

impl Connection {
    pub(super) async fn open(mut config: Config) -> Result<(Self, Driver), Fault> {
        // `fred` would confirm Sentinel's answer with ROLE, which the manual's ACL denies. Callers use `check_primary`.
        if let ServerConfig::Sentinel { hosts, service_name, username, password } = config.server.clone() {
            let login = Config { username, password, database: None, ..config.clone() };
            config.server = ServerConfig::Centralized { server: find_primary(hosts, &service_name, &login).await? };
        }
        Self::connect(config).await
    }

    async fn connect(config: Config) -> Result<(Self, Driver), Fault> {
        let connected = Self::start(config).await;
        if let Err(Fault::Client(error)) = &connected {
            record_refusal("a connection", error);
        }
        connected
    }

    async fn start(config: Config) -> Result<(Self, Driver), Fault> {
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
        let probed = self.0.custom::<Value, _>(command, args).await;
        match probed.inspect_err(|error| record_refusal(&format!("DEL {}", proto::keys::WRITE_PROBE), error)) {
            Err(error) if code(&error) == Some("READONLY") => Err(Fault::Replica),
            Err(error) if classify(&error) == KvError::Unavailable => Err(error.into()),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Returns when the server has the subscription. A refusal closes the connection, because its replies are then out of step.
    pub(super) async fn subscribe(&self, channels: Vec<String>) -> Result<(), Error> {
        let operation = format!("SUBSCRIBE {}", channels.join(" "));
        // `fred` expects no reply to SUBSCRIBE. It gives a refusal to the next command if that is already waiting, and otherwise drops it.
        let pipeline = self.0.pipeline();
        if !channels.is_empty() {
            pipeline.subscribe(channels).await?;
        }
        pipeline.ping::<Value>(None).await?;
        let Err(error) = pipeline.last::<Value>().await else { return Ok(()) };
        record_refusal(&operation, &error);
        self.0.quit().await.ok();
        Err(error)
    }

    pub(super) fn messages(&self) -> broadcast::Receiver<Message> {
        self.0.message_rx()
    }

    pub(super) async fn run(&self, commands: Vec<Cmd>) -> Result<Vec<Reply>, KvError> {
        let operations: Vec<_> = commands.iter().map(Operation::of).collect();
        let pipeline = self.0.pipeline();
        for (command, args) in commands.into_iter().map(routed) {
            pipeline.custom::<Value, _>(command, args).await.map_err(|error| classify(&error))?;
        }
        let results = pipeline.try_all::<Value>().await;
        for (operation, result) in operations.iter().zip(&results) {
            if let Err(error) = result {
                record_refusal(&operation.to_string(), error);
            }
        }
        results.into_iter().map(|result| reply(result.map_err(|error| classify(&error))?)).collect()
    }

    /// One hash slot of each primary, ascending.
    fn shards(&self) -> Vec<u16> {
        let mut slots = self.0.cached_cluster_state().map_or_else(|| vec![0], |state| state.unique_hash_slots());
        slots.sort_unstable();
        slots
    }
}

/// A command's name and keys, without its values.
struct Operation {
    name: &'static str,
    keys: Vec<Bytes>,
}

impl Operation {
    fn of(command: &Cmd) -> Self {
        let keys = match command.args.as_slice() {
            [_script, count, rest @ ..] if command.name == "EVAL" => {
                let count = String::from_utf8_lossy(count).parse().unwrap_or(0_usize);
                rest.iter().take(count.min(NAMED_KEYS_MAX))
            }
            args => args.iter().take(1),
        };
        Self { name: command.name, keys: keys.cloned().collect() }
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)?;
        self.keys.iter().try_for_each(|key| write!(f, " {}", String::from_utf8_lossy(key)))
    }
}

/// Records the errors that the server has sent, except those of one that is starting or moving its data.
fn record_refusal(operation: &str, error: &Error) {
    if code(error).is_some_and(|code| code == "READONLY" || !UNAVAILABLE_CODES.contains(&code)) {
        crate::refusals::record(Store::Redis, operation, cause(error));
    }
}

/// The server's message. That about an unknown command goes on to quote its arguments, which may be secrets.
fn cause(error: &Error) -> &str {
    error.details().split(", with args").next().unwrap_or_default()
}

/// Asks the Sentinels in turn. Fails with the last one's fault.
async fn find_primary(sentinels: Vec<Server>, name: &str, login: &Config) -> Result<Server, Fault> {
    let mut fault = Fault::NoPrimary;
    for server in sentinels {
        match ask_sentinel(Config { server: ServerConfig::Centralized { server }, ..login.clone() }, name).await {
            Ok(primary) => return Ok(primary),
            Err(error) => fault = error,
        }
    }
    Err(fault)
}

async fn ask_sentinel(config: Config, name: &str) -> Result<Server, Fault> {
    let (sentinel, _driver) = Connection::connect(config).await?;
    let (command, args) = routed(Cmd::new("SENTINEL").arg("get-master-addr-by-name").arg(name));
    let address: Option<(String, u16)> = sentinel.0.custom(command, args).await?;
    let (host, port) = address.ok_or(Fault::NoPrimary)?;
    Ok(Server::new(host, port))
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
    if refused { KvError::Refused(cause(error).to_owned()) } else { KvError::Unavailable }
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
