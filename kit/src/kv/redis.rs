//! [`KvStore`] on `fred`: a pool of connections for commands and one for messages, each checked and replaced when it fails.

use super::{
    Cmd, Kv, KvError, KvStore, PUBSUB_BACKLOG, PubSubMessage, ROUND_TRIP_MAX, Reply,
    config::RedisConfig,
    connection::{Connection, Driver, Fault, classify},
    copies,
};
use crate::shutdown::contain;
use futures_util::{FutureExt as _, future::BoxFuture};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    convert::Infallible,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Notify, broadcast, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

/// The number of command connections. Each multiplexes concurrent requests.
const POOL_SIZE: usize = 4;
/// Between attempts to connect. It doubles with each failure.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// For all pooled connections but the first. They are checked at once when a command fails, or when the first one fails or is slow.
const RARE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const SLOW_CHECK: Duration = Duration::from_millis(100);
/// For connecting and for a check. A service starts without Redis after this.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Holds a connection while it is healthy.
type Slot = watch::Sender<Option<Connection>>;

/// What the store shares with the tasks that maintain its connections.
struct Shared {
    config: RedisConfig,
    pool: [Slot; POOL_SIZE],
    subscriber: Slot,
    channels: Mutex<BTreeSet<String>>,
    messages: broadcast::Sender<PubSubMessage>,
    /// A command failed: the pool is checked at once.
    suspect: Notify,
    /// The server has become a replica. The subscriber cannot find that out itself.
    demoted: Notify,
    /// No connection was left, and the server has not been told yet.
    was_lost: AtomicBool,
}

/// The Redis client of a service. Dropping it closes its connections.
pub struct Redis {
    shared: Arc<Shared>,
    next: AtomicUsize,
    _tasks: JoinSet<()>,
}

impl fmt::Debug for Redis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redis").field("connected", &self.connected()).finish_non_exhaustive()
    }
}

impl Redis {
    /// Starts connecting and waits briefly. An unavailable Redis is not an error: calls fail until it is back. Returns
    /// a message for the operator if the settings are invalid.
    pub async fn connect(config: &RedisConfig) -> Result<Kv, String> {
        config.validate()?;
        let shared = Arc::new(Shared {
            config: config.clone(),
            pool: Default::default(),
            subscriber: Slot::default(),
            channels: Mutex::default(),
            messages: broadcast::Sender::new(PUBSUB_BACKLOG),
            suspect: Notify::new(),
            demoted: Notify::new(),
            was_lost: AtomicBool::new(false),
        });
        let mut tasks: JoinSet<()> = (0..POOL_SIZE).map(|index| shared.clone().maintain_pooled(index)).collect();
        tasks.spawn(shared.clone().maintain_subscriber());
        let connected = async {
            for slot in shared.pool.iter().chain([&shared.subscriber]) {
                drop(slot.subscribe().wait_for(Option::is_some).await);
            }
        };
        if timeout(RESPONSE_TIMEOUT, connected).await.is_err() {
            tracing::warn!("Redis is not responding yet; starting without it");
        }
        Ok(Kv::new(Self { shared, next: AtomicUsize::new(0), _tasks: tasks }))
    }

    /// One attempt to connect. Fails with the reason, for the operator.
    pub async fn check(config: &RedisConfig) -> Result<(), String> {
        config.validate()?;
        open_primary(config, 0).await.map(drop).map_err(|fault| fault.to_string())
    }

    /// The next healthy connection, in round-robin order.
    fn connection(&self) -> Option<Connection> {
        let first = self.next.fetch_add(1, Ordering::Relaxed);
        (0..POOL_SIZE).find_map(|step| self.shared.pool[first.wrapping_add(step) % POOL_SIZE].borrow().clone())
    }
}

impl Shared {
    async fn maintain_pooled(self: Arc<Self>, index: usize) {
        let mut backoff = BACKOFF_MIN;
        let mut logged = String::new();
        for attempt in 0.. {
            let Err(fault) =
                contain("Redis connection", self.serve(attempt, index)).await.unwrap_or(Err(Fault::Closed));
            if self.pool[index].send_replace(None).is_some() {
                backoff = BACKOFF_MIN;
                logged = String::new();
                self.suspect.notify_waiters();
            }
            if !self.is_connected() {
                self.was_lost.store(true, Ordering::Relaxed);
            }
            if matches!(fault, Fault::Replica) {
                self.demoted.notify_waiters();
            }
            // All connections fail for the same reason: one logs it, once.
            if index == 0 && fault.to_string() != logged {
                logged = fault.to_string();
                tracing::warn!(error = %fault, "cannot connect to Redis");
            }
            back_off(&mut backoff).await;
        }
    }

    /// Connects, and keeps the connection in the pool until it fails.
    async fn serve(&self, attempt: usize, index: usize) -> Result<Infallible, Fault> {
        let (connection, driver) = self.open_pooled(attempt).await?;
        self.pool[index].send_replace(Some(connection.clone()));
        tokio::select! {
            _ = driver => Err(Fault::Closed),
            failed = self.check_pooled(&connection, index) => failed,
        }
    }

    fn is_connected(&self) -> bool {
        self.pool.iter().any(|slot| slot.borrow().is_some())
    }

    /// A server that was away may have missed a revocation, and the control-api that knows may be gone. So it is marked before it answers
    /// any other command of this process.
    async fn open_pooled(&self, attempt: usize) -> Result<(Connection, Driver), Fault> {
        let (connection, driver) = open_primary(&self.config, attempt).await?;
        if self.was_lost.load(Ordering::Relaxed) {
            // A server that refuses the mark must still be usable, and its refusal is reported.
            if bounded(async { Ok(connection.run(copies::mark_behind()).await) }).await? == Err(KvError::Unavailable) {
                return Err(Fault::Closed);
            }
            self.was_lost.store(false, Ordering::Relaxed);
        }
        Ok((connection, driver))
    }

    async fn check_pooled(&self, connection: &Connection, index: usize) -> Result<Infallible, Fault> {
        let interval = if index == 0 { CHECK_INTERVAL } else { RARE_CHECK_INTERVAL };
        loop {
            drop(timeout(interval, self.suspect.notified()).await);
            let mut check = std::pin::pin!(bounded(connection.check_primary()));
            tokio::select! {
                result = &mut check => result?,
                () = sleep(SLOW_CHECK), if index == 0 => {
                    self.suspect.notify_waiters();
                    check.await?;
                }
            }
        }
    }

    async fn maintain_subscriber(self: Arc<Self>) {
        let mut backoff = BACKOFF_MIN;
        let mut was_subscribed = false;
        for attempt in 0.. {
            let listening = contain("Redis subscription", self.listen(attempt, was_subscribed));
            let Err(fault) = listening.await.unwrap_or(Err(Fault::Closed));
            tracing::debug!(error = %fault, "not subscribed to Redis");
            if self.subscriber.send_replace(None).is_some() {
                backoff = BACKOFF_MIN;
                was_subscribed = true;
            }
            back_off(&mut backoff).await;
        }
    }

    /// Subscribes, and forwards messages until the connection fails.
    async fn listen(&self, attempt: usize, was_subscribed: bool) -> Result<Infallible, Fault> {
        let demoted = self.demoted.notified();
        let (connection, driver) = if self.config.is_cluster() {
            bounded(Connection::open(self.config.for_messages(attempt))).await?
        } else {
            open_primary(&self.config, attempt).await?
        };
        let mut incoming = connection.messages();
        let channels = self.channels.lock().iter().cloned().collect();
        bounded(async { Ok(connection.subscribe(channels).await?) }).await?;
        self.subscriber.send_replace(Some(connection.clone()));
        if was_subscribed {
            // There may be no receivers.
            self.messages.send(PubSubMessage::Reconnected).ok();
        }
        let forward = async {
            loop {
                let message = match incoming.recv().await {
                    Ok(message) => {
                        let payload = message.value.into_bytes().unwrap_or_default();
                        PubSubMessage::Message { channel: message.channel.to_string(), payload }
                    }
                    Err(broadcast::error::RecvError::Lagged(_)) => PubSubMessage::Reconnected,
                    Err(broadcast::error::RecvError::Closed) => return,
                };
                self.messages.send(message).ok();
            }
        };
        let check = async {
            loop {
                sleep(CHECK_INTERVAL).await;
                bounded(connection.ping()).await?;
            }
        };
        tokio::select! {
            () = forward => Err(Fault::Closed),
            _ = driver => Err(Fault::Closed),
            () = demoted => Err(Fault::Replica),
            failed = check => failed,
        }
    }
}

async fn open_primary(config: &RedisConfig, attempt: usize) -> Result<(Connection, Driver), Fault> {
    bounded(async {
        let (connection, driver) = Connection::open(config.for_commands(attempt)).await?;
        connection.check_primary().await?;
        Ok((connection, driver))
    })
    .await
}

/// The work is boxed, because opening a connection would make every caller's future large.
fn bounded<T>(work: impl Future<Output = Result<T, Fault>>) -> impl Future<Output = Result<T, Fault>> {
    timeout(RESPONSE_TIMEOUT, Box::pin(work)).map(|result| result.unwrap_or(Err(Fault::Timeout)))
}

async fn back_off(backoff: &mut Duration) {
    sleep(*backoff).await;
    *backoff = (*backoff * 2).min(BACKOFF_MAX);
}

impl KvStore for Redis {
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async move {
            let connection = self.connection().ok_or(KvError::Unavailable)?;
            let result = timeout(ROUND_TRIP_MAX + self.shared.config.margin, connection.run(commands))
                .await
                .unwrap_or(Err(KvError::Unavailable));
            if result == Err(KvError::Unavailable) {
                self.shared.suspect.notify_waiters();
                // A broken connection fails at once. A caller that retries in a loop must not starve the task that replaces it.
                tokio::task::yield_now().await;
            }
            result
        }
        .boxed()
    }

    fn subscribe(&self, channels: Vec<String>) -> BoxFuture<'_, Result<(), KvError>> {
        async move {
            self.shared.channels.lock().extend(channels.iter().cloned());
            let connection = self.shared.subscriber.borrow().clone().ok_or(KvError::Unavailable)?;
            let subscribed = timeout(ROUND_TRIP_MAX + self.shared.config.margin, connection.subscribe(channels)).await;
            subscribed.map_err(|_| KvError::Unavailable)?.map_err(|error| classify(&error))
        }
        .boxed()
    }

    fn messages(&self) -> broadcast::Receiver<PubSubMessage> {
        self.shared.messages.subscribe()
    }

    fn connected(&self) -> bool {
        self.shared.is_connected()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{env::Env, testing::TestRedis};
    use bytes::Bytes;

    async fn kv(redis: &TestRedis) -> Kv {
        let mut env = Env::new([("REDIS_ADDR".to_owned(), redis.addr())]);
        Redis::connect(&RedisConfig::read(&mut env)).await.unwrap()
    }

    #[tokio::test]
    async fn commands_run_in_order_in_one_round_trip() {
        let redis = TestRedis::start();
        let kv = kv(&redis).await;
        let replies = kv
            .run(vec![
                Cmd::set("a", "1", None),
                Cmd::get("a"),
                Cmd::get("none"),
                Cmd::hset("h", "f", "v"),
                Cmd::hgetall("h"),
                Cmd::eval("return redis.call('INCRBY', KEYS[1], ARGV[1])", "a").num(4),
            ])
            .await
            .unwrap();
        assert_eq!(replies[1].text(), Some("1"));
        assert!(replies[2].is_nil());
        assert_eq!(replies[4].clone().map().unwrap()["f"], Bytes::from("v"));
        assert_eq!(replies[5].int(), Ok(5));
        let binary = Bytes::from_static(b"\xff\0");
        let stored = kv
            .run(vec![Cmd::set("b", &binary, None), Cmd::get("b"), Cmd::set("n", "nil", None), Cmd::get("n")])
            .await
            .unwrap();
        assert_eq!((stored[1].bytes(), stored[3].text()), (Some(&binary), Some("nil")));
        assert_eq!(kv.one(Cmd::on("HKEYS", "h")).await, Ok(Reply::List(vec![Reply::Text("f".into())])));
        assert_eq!(kv.run(Vec::new()).await, Ok(Vec::new()));
        assert!(matches!(kv.one(Cmd::on("INCR", "h")).await, Err(KvError::Refused(_))));
    }

    #[tokio::test]
    async fn messages_arrive_and_a_reconnect_is_reported() {
        let redis = TestRedis::start();
        let kv = kv(&redis).await;
        let mut messages = kv.messages();
        kv.subscribe(vec!["c".to_owned()]).await.unwrap();
        kv.one(Cmd::publish("c", "hello")).await.unwrap();
        assert_eq!(
            messages.recv().await.unwrap(),
            PubSubMessage::Message { channel: "c".into(), payload: "hello".into() }
        );
        kv.one(Cmd::new("CLIENT").arg("KILL").arg("TYPE").arg("pubsub")).await.unwrap();
        assert_eq!(messages.recv().await.unwrap(), PubSubMessage::Reconnected);
        let received = async {
            loop {
                // The client resubscribes some time after the reconnect.
                kv.one(Cmd::publish("c", "again")).await.unwrap();
                let next = tokio::time::timeout(Duration::from_millis(50), messages.recv()).await;
                if let Ok(Ok(PubSubMessage::Message { payload, .. })) = next {
                    return payload;
                }
            }
        };
        let received = tokio::time::timeout(Duration::from_secs(10), received).await.unwrap();
        assert_eq!(received, Bytes::from("again"));
    }

    #[tokio::test]
    async fn calls_fail_at_once_while_the_server_is_unavailable() {
        let redis = TestRedis::start();
        let kv = kv(&redis).await;
        kv.ping().await.unwrap();
        drop(redis);
        let began = tokio::time::Instant::now();
        while kv.connected() {
            assert!(began.elapsed() < Duration::from_secs(10), "the loss of the server is not noticed");
            kv.ping().await.ok();
        }
        assert_eq!(kv.ping().await, Err(KvError::Unavailable));
    }
}
