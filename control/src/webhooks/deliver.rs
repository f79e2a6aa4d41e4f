//! Delivers events: in order for each subject, concurrently across subjects, and independently for each webhook. Every control-api
//! delivers; a lease in PostgreSQL keeps two from sending the same event at once.

use super::{Webhooks, purpose};
use crate::store::pg::{
    StoreResult, audit,
    webhooks::{self as store, AttemptResult, Outgoing, Sealed},
};
use aws_lc_rs::hmac;
use data_encoding::BASE64;
use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use kit::clock;
use proto::api::DeliveryState;
use reqwest::{
    StatusCode,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use serde::Serialize;
use std::{collections::HashMap, time::Duration};
use time::OffsetDateTime;
use tokio::time::{Instant, MissedTickBehavior, interval};
use uuid::Uuid;

/// How often to poll for webhooks with due events.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Concurrent requests per webhook and control-api.
const CONCURRENCY: i64 = 16;
/// Webhooks of accounts that each control-api sends to at once. The installation's webhooks never wait for them.
const ACCOUNT_WEBHOOKS_AT_ONCE: usize = 32;
/// After this time a webhook with a backlog gives up its turn.
const TURN: Duration = Duration::from_secs(10);
/// Seconds after which another control-api may resend an event. This is longer than an attempt can take.
const LEASE_SECONDS: i64 = 20;
/// The initial and maximum retry delay, in seconds.
const PAUSE_SECONDS: u32 = 2;
const PAUSE_SECONDS_MAX: u32 = 600;
const RETRY_AFTER_SECONDS_MAX: i64 = 3_600;
const ERROR_CHARS_MAX: usize = 300;

/// The body of a request.
#[derive(Serialize)]
struct Body<'a> {
    r#type: &'a str,
    #[serde(with = "time::serde::rfc3339")]
    timestamp: OffsetDateTime,
    data: &'a serde_json::Value,
}

impl Webhooks {
    /// Delivers events until it is dropped.
    pub async fn run(&self) {
        let mut ticks = interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut sending = FuturesUnordered::new();
        let mut busy = HashMap::new();
        loop {
            tokio::select! {
                Some(id) = sending.next() => {
                    busy.remove(&id);
                }
                _ = ticks.tick() => match crate::store::pg::periodic(store::due(&self.pg)).await {
                    Ok(due) => {
                        self.metrics.media.job_ran("webhooks", clock::unix());
                        sending.extend(take_turns(due, &mut busy).into_iter().map(|id| self.drain(id)));
                    }
                    Err(error) => tracing::debug!(%error, "events cannot be delivered yet"),
                },
            }
        }
    }

    /// Sends a webhook's due events for one turn. Returns its id.
    async fn drain(&self, id: Uuid) -> Uuid {
        let started = Instant::now();
        let all = async {
            while started.elapsed() < TURN {
                let taken = store::take(&self.pg, id, CONCURRENCY, LEASE_SECONDS).await?;
                if taken.is_empty() {
                    break;
                }
                let sent = taken.iter().map(|event| self.deliver(id, event));
                join_all(sent).await.into_iter().collect::<StoreResult<()>>()?;
            }
            StoreResult::Ok(())
        };
        if let Err(error) = all.await {
            tracing::debug!(%error, webhook = %id, "cannot store delivery results; the events will be resent");
        }
        id
    }

    async fn deliver(&self, id: Uuid, event: &Outgoing) -> StoreResult<()> {
        let response = match self.request(id, event) {
            Ok((headers, body)) => self.client_for(event.owner).post(&event.url, headers, body).await,
            Err(error) => Err(error),
        };
        let mut delay = pause(event.tries, kit::random::bytes());
        match response {
            Ok(response) if response.status == StatusCode::GONE => self.disable(id).await?,
            Ok(response)
                if response.status == StatusCode::TOO_MANY_REQUESTS
                    || response.status >= 300 && response.retry_after_seconds.is_some() =>
            {
                delay = delay.max(response.retry_after_seconds.unwrap_or(0).min(RETRY_AFTER_SECONDS_MAX));
                store::postpone(&self.pg, id, delay).await?;
            }
            Ok(_) | Err(_) => {}
        }
        let what = tried(response.map(|response| response.status));
        let state = store::tried(&self.pg, (id, event.seq), &what, delay).await?;
        let result = match state {
            Some(DeliveryState::Pending) => "failed",
            Some(DeliveryState::Failed) => "given_up",
            // Another control-api finished first, or the webhook was deleted. The event still counts as delivered.
            Some(DeliveryState::Delivered) | None => "delivered",
        };
        self.metrics.media.deliveries.with_label_values(&[result]).inc();
        if let Some(error) = &what.error {
            tracing::info!(webhook = %id, event = %event.id, status = what.status, error, "an event was not delivered");
        }
        Ok(())
    }

    async fn disable(&self, id: Uuid) -> StoreResult<()> {
        tracing::warn!(webhook = %id, "the receiver responded 410 Gone, disabling the webhook");
        let transaction = self.pg.begin().await?;
        store::update(&transaction, id, None, None, Some(false)).await?;
        let detail = serde_json::json!({ "enabled": false, "status": 410 });
        audit::commit(transaction, None, "webhook.update", ("webhook", id), detail).await
    }

    fn request(&self, id: Uuid, event: &Outgoing) -> Result<(HeaderMap, Vec<u8>), String> {
        let body = Body { r#type: event.r#type.as_str(), timestamp: event.at, data: &event.data };
        let body = serde_json::to_vec(&body).map_err(|error| error.to_string())?;
        let open = |sealed: &Vec<u8>| self.secrets.sealer.open(&purpose(id), sealed).map(|opened| opened.plain);
        let Sealed { current, previous } = &event.secrets;
        let secrets = [Some(current), previous.as_ref()].into_iter().flatten().map(open).collect::<Result<Vec<_>, _>>();
        let secrets = secrets.map_err(|error| error.to_string())?;
        let id = event.id.to_string();
        let now = clock::unix().to_string();
        let signatures: Vec<_> = secrets.iter().map(|secret| sign(secret, &id, &now, &body)).collect();
        let headers = [("webhook-id", id), ("webhook-timestamp", now), ("webhook-signature", signatures.join(" "))];
        let header = |(name, value): (&'static str, String)| {
            Some((HeaderName::from_static(name), HeaderValue::from_str(&value).ok()?))
        };
        Ok((headers.into_iter().filter_map(header).collect(), body))
    }
}

/// Selects the due webhooks that can start now, and marks them as busy. The flag says that a webhook belongs to an account.
fn take_turns(due: Vec<(Uuid, bool)>, busy: &mut HashMap<Uuid, bool>) -> Vec<Uuid> {
    let mut of_accounts = busy.values().filter(|of_account| **of_account).count();
    let mut started = Vec::new();
    for (id, of_account) in due {
        if (!of_account || of_accounts < ACCOUNT_WEBHOOKS_AT_ONCE) && busy.insert(id, of_account).is_none() {
            of_accounts += usize::from(of_account);
            started.push(id);
        }
    }
    started
}

fn tried(answer: Result<u16, String>) -> AttemptResult {
    match answer {
        Ok(status @ 200..=299) => AttemptResult { status: Some(status.into()), error: None },
        Ok(status) => {
            AttemptResult { status: Some(status.into()), error: Some(format!("answered with status {status}")) }
        }
        Err(error) => AttemptResult { status: None, error: Some(error.chars().take(ERROR_CHARS_MAX).collect()) },
    }
}

/// `v1,` and the HMAC-SHA256 of id, time and body.
fn sign(secret: &[u8], id: &str, now: &str, body: &[u8]) -> String {
    let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, secret));
    for part in [id.as_bytes(), b".", now.as_bytes(), b".", body] {
        context.update(part);
    }
    format!("v1,{}", BASE64.encode(context.sign().as_ref()))
}

/// The retry delay in seconds: exponential backoff, shortened by up to 25% of jitter.
fn pause(tries: u32, chance: [u8; 1]) -> i64 {
    let doubled = PAUSE_SECONDS.saturating_mul(2_u32.saturating_pow(tries.saturating_sub(1)));
    let longest = i64::from(doubled.min(PAUSE_SECONDS_MAX));
    longest - longest * i64::from(chance[0]) / 1_024
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_stay_below_ten_minutes() {
        let longest: Vec<_> = (1..10).map(|tries| pause(tries, [0])).collect();
        assert_eq!(longest, [2, 4, 8, 16, 32, 64, 128, 256, 512]);
        assert_eq!((pause(3, [255]), pause(u32::MAX, [0]), pause(u32::MAX, [255])), (7, 600, 451));
    }

    #[test]
    fn slow_receivers_of_accounts_do_not_hold_up_the_installation() {
        let mut due: Vec<_> = (1..100).map(|number| (Uuid::from_u128(number), true)).collect();
        let mut busy = HashMap::new();
        assert_eq!(take_turns(due.clone(), &mut busy).len(), ACCOUNT_WEBHOOKS_AT_ONCE);
        due.push((Uuid::nil(), false));
        assert_eq!(take_turns(due.clone(), &mut busy), [Uuid::nil()]);
        busy.remove(&due.remove(0).0);
        assert_eq!(take_turns(due, &mut busy).len(), 1);
    }

    /// The example of the specification.
    #[test]
    fn requests_are_signed_as_the_standard_says() {
        let secret = BASE64.decode(b"MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let signed = sign(&secret, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", br#"{"test": 2432232314}"#);
        assert_eq!(signed, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }
}
