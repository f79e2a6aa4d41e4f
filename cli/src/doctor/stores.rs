//! Queries the stores through the same clients as the services.

use super::facts::{Postgres, ProbeResult, Redis};
use kit::{
    env::Env,
    kv::{Cmd, Kv, PubSubMessage, Redis as RedisStore, RedisConfig, events},
};
use proto::{
    event::{Event, EventEnvelope},
    keys,
};
use secrecy::SecretString;
use std::{collections::BTreeMap, net::IpAddr, time::Duration};

/// The timeout per store.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);
/// How long the test event may take.
const EVENT_TIMEOUT: Duration = Duration::from_secs(3);

/// PostgreSQL's state, and how far its clock is ahead in milliseconds.
pub(super) async fn postgres(url: &str) -> (ProbeResult<Postgres>, Option<i64>) {
    match tokio::time::timeout(STORE_TIMEOUT, ask_postgres(url)).await {
        Ok(Ok((store, ahead))) => (Ok(store), Some(ahead)),
        Ok(Err(why)) => (Err(why), None),
        Err(_) => (Err(format!("timed out after {STORE_TIMEOUT:?}")), None),
    }
}

async fn ask_postgres(url: &str) -> Result<(Postgres, i64), String> {
    let secret = SecretString::from(url.to_owned());
    let client = kit::pg::direct(&secret).await?;
    // Behind a pooler, `pg_stat_ssl` would describe the pooler's connection instead of ours.
    let tls = kit::pg::Connector::new(&secret)?.uses_tls().await;
    let text = |error: tokio_postgres::Error| kit::telemetry::chain(&error);
    let sql = "select (extract(epoch from clock_timestamp()) * 1000)::bigint, \
               to_regclass('refinery_schema_history') is not null";
    let row = client.query_typed(sql, &[]).await.map_err(text)?.pop().ok_or("the query returned no rows")?;
    let ahead = row.get::<_, i64>(0).saturating_sub(now_ms());
    let migration = if row.get::<_, bool>(1) {
        let sql = "select max(version)::int from refinery_schema_history";
        client.query_typed(sql, &[]).await.map_err(text)?.pop().and_then(|row| row.get::<_, Option<i32>>(0))
    } else {
        None
    };
    let host = url::Url::parse(url).ok().and_then(|url| url.host_str().map(str::to_owned)).unwrap_or_default();
    Ok((Postgres { migration, tls, local: is_local(&host) }, ahead))
}

/// Redis's state, and how far its clock is ahead in milliseconds.
pub(super) async fn redis(settings: &BTreeMap<String, String>) -> (ProbeResult<Redis>, Option<i64>) {
    match tokio::time::timeout(STORE_TIMEOUT, ask_redis(settings)).await {
        Ok(Ok((store, ahead))) => (Ok(store), Some(ahead)),
        Ok(Err(why)) => (Err(why), None),
        Err(_) => (Err(format!("timed out after {STORE_TIMEOUT:?}")), None),
    }
}

async fn ask_redis(settings: &BTreeMap<String, String>) -> Result<(Redis, i64), String> {
    let mut env = Env::new(settings.clone());
    let config = RedisConfig::read(&mut env);
    env.finish(()).map_err(|mistakes| mistakes.to_string())?;
    RedisStore::check(&config).await?;
    let kv = RedisStore::connect(&config).await?;
    let info = info(&kv).await?;
    let get = |name: &str| info.get(name).map(String::as_str).unwrap_or_default();
    let number = |name: &str| get(name).parse::<u64>().ok();
    let seconds = kv
        .one(Cmd::new("TIME"))
        .await
        .ok()
        .and_then(|reply| reply.list().ok())
        .and_then(|parts| parts.first().and_then(|part| part.text().and_then(|text| text.parse::<i64>().ok())));
    let now = now_ms();
    let saved = number("rdb_last_save_time").filter(|at| *at > 0 && get("rdb_last_bgsave_status") == "ok");
    let saves = get("rdb_saves").parse::<u64>().unwrap_or(1) > 0;
    let named = |name: &str| settings.get(name).filter(|value| !value.is_empty()).cloned();
    let url = named("REDIS_URL");
    let host = match &url {
        Some(url) => url::Url::parse(url).ok().and_then(|url| url.host_str().map(str::to_owned)).unwrap_or_default(),
        None => named("REDIS_ADDR")
            .unwrap_or_default()
            .rsplit_once(':')
            .map(|(host, _)| host.to_owned())
            .unwrap_or_default(),
    };
    let store = Redis {
        aof: get("aof_enabled") == "1",
        last_save_seconds: saved
            .filter(|_| saves)
            .and_then(|at| u64::try_from(now / 1000).ok().map(|now| now.saturating_sub(at))),
        policy: get("maxmemory_policy").to_owned(),
        maxmemory: number("maxmemory").unwrap_or_default(),
        role: get("role").to_owned(),
        local: is_local(&host),
        tls: url.is_some_and(|url| url.starts_with("rediss")),
        event_failure: send_event(&kv).await.err(),
    };
    // TIME has whole seconds in its first part; half a second is the best guess.
    let ahead = seconds.map_or(0, |at| at.saturating_mul(1000).saturating_add(500).saturating_sub(now));
    Ok((store, if ahead.abs() <= 500 { 0 } else { ahead }))
}

/// Publishes an event as control-api does, and waits for it as an edge does.
async fn send_event(kv: &Kv) -> ProbeResult<()> {
    let mut messages = kv.messages();
    let channels = [keys::EVENTS, keys::VIEWER_EVENTS].map(str::to_owned).to_vec();
    kv.subscribe(channels).await.map_err(|error| format!("cannot subscribe to {}: {error}", keys::EVENTS))?;
    // It only makes the edges read what they read every few seconds anyway.
    let published = kv.one(events::event(&Event::SecretsChanged)).await.and_then(|reply| reply.int());
    let number = published.map_err(|error| format!("cannot publish an event: {error}"))?.unsigned_abs();
    let is_probe = |payload: &[u8]| serde_json::from_slice::<EventEnvelope>(payload).is_ok_and(|it| it.n == number);
    let arrival = async {
        loop {
            match messages.recv().await {
                Ok(PubSubMessage::Message { payload, .. }) if is_probe(&payload) => return Ok(()),
                Ok(PubSubMessage::Message { .. }) => {}
                Ok(PubSubMessage::Reconnected) | Err(_) => return Err("the subscription was interrupted".to_owned()),
            }
        }
    };
    let late = |_| format!("an event was published, but did not arrive within {EVENT_TIMEOUT:?}");
    tokio::time::timeout(EVENT_TIMEOUT, arrival).await.map_err(late)?
}

async fn info(kv: &Kv) -> Result<BTreeMap<String, String>, String> {
    let reply = kv.one(Cmd::new("INFO")).await.map_err(|error| error.to_string())?;
    let text = reply.text().ok_or("unexpected response to INFO")?;
    Ok(text.lines().filter_map(|line| line.trim().split_once(':')).map(|(k, v)| (k.to_owned(), v.to_owned())).collect())
}

fn is_local(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Unix milliseconds.
pub(super) fn now_ms() -> i64 {
    i64::try_from(kit::clock::unix_ms()).unwrap_or(i64::MAX)
}
