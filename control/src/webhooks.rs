//! Webhooks: events sent to a company's own services, signed as on standardwebhooks.com.

mod client;
mod deliver;

pub use client::Client;

use crate::{
    error::ApiError,
    metrics::Metrics,
    secrets::SharedSecrets,
    store::pg::{
        Pg,
        audit::{self, Actor},
        sealed, webhooks as store,
    },
};
use cluster::Invalid;
use data_encoding::BASE64;
use proto::{
    UserId,
    api::{CreateWebhook, Delivery, EventType, NewWebhook, ReplayEvents, UpdateWebhook, Webhook},
};
use serde_json::json;
use std::sync::Arc;
use url::Url;
use uuid::Uuid;

const INSTALLATION_WEBHOOKS_MAX: i64 = 20;
const WEBHOOKS_PER_ACCOUNT_MAX: i64 = 5;
const URL_LEN_MAX: usize = 2_000;
const SECRET_BYTES: usize = 32;
/// How long requests are also signed with the previous secret, in seconds.
const OVERLAP_SECONDS: i64 = 24 * 3600;
/// The maximum number of events per `:replay`.
const REPLAYED_MAX: i64 = 100_000;

#[derive(Debug)]
pub struct Webhooks {
    pub(crate) pg: Pg,
    pub(crate) secrets: Arc<SharedSecrets>,
    pub(crate) metrics: Metrics,
    pub(crate) client: Client,
    /// Has its own connections, so that none to a private address is reused for an account.
    pub(crate) account_client: Client,
}

impl Webhooks {
    /// Creates a webhook for an account's streams or, without an `owner`, for the whole installation.
    pub async fn create(
        &self,
        owner: Option<UserId>,
        body: &CreateWebhook,
        by: &Actor,
    ) -> Result<NewWebhook, ApiError> {
        let url = self.url(&body.url, owner)?;
        let events = match &body.events {
            Some(wanted) => events(wanted, owner)?,
            None => EventType::ALL.into_iter().filter(|of| !of.is_opt_in() && is_available(*of, owner)).collect(),
        };
        let limit = if owner.is_some() { WEBHOOKS_PER_ACCOUNT_MAX } else { INSTALLATION_WEBHOOKS_MAX };
        let id = Uuid::new_v4();
        let secret = kit::random::bytes::<SECRET_BYTES>();
        let sealed = self.seal(id, &secret)?;
        let transaction = self.pg.begin().await?;
        let webhook = store::insert(&transaction, owner, (id, &sealed), &url, &events, limit).await?;
        let webhook = webhook.ok_or(ApiError::TooManyWebhooks { limit })?;
        audit::commit(transaction, by, "webhook.create", ("webhook", id), detail(&webhook)).await?;
        Ok(NewWebhook { webhook, secret: shown(&secret) })
    }

    pub async fn update(
        &self,
        id: Uuid,
        owner: Option<UserId>,
        body: &UpdateWebhook,
        by: &Actor,
    ) -> Result<Webhook, ApiError> {
        let url = body.url.as_deref().map(|url| self.url(url, owner)).transpose()?;
        let events = body.events.as_deref().map(|wanted| events(wanted, owner)).transpose()?;
        let transaction = self.pg.begin().await?;
        let webhook = store::update(&transaction, id, url.as_deref(), events.as_deref(), body.enabled).await?;
        let webhook = webhook.ok_or(ApiError::WebhookNotFound)?;
        audit::commit(transaction, by, "webhook.update", ("webhook", id), detail(&webhook)).await?;
        Ok(webhook)
    }

    pub async fn rotate_secret(&self, id: Uuid, by: &Actor) -> Result<NewWebhook, ApiError> {
        let secret = kit::random::bytes::<SECRET_BYTES>();
        let sealed = self.seal(id, &secret)?;
        let transaction = self.pg.begin().await?;
        let webhook = store::rotate(&transaction, id, &sealed, OVERLAP_SECONDS).await?;
        let webhook = webhook.ok_or(ApiError::WebhookNotFound)?;
        audit::commit(transaction, by, "webhook.rotate_secret", ("webhook", id), json!({})).await?;
        Ok(NewWebhook { webhook, secret: shown(&secret) })
    }

    pub async fn delete(&self, id: Uuid, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        if !store::delete(&transaction, id).await? {
            return Err(ApiError::WebhookNotFound);
        }
        audit::commit(transaction, by, "webhook.delete", ("webhook", id), json!({})).await?;
        Ok(())
    }

    pub async fn test(&self, id: Uuid) -> Result<Delivery, ApiError> {
        store::test(&self.pg, id).await?.ok_or(ApiError::WebhookNotFound)
    }

    /// Queues the events of a period for redelivery. Returns their number.
    pub async fn replay(&self, id: Uuid, body: &ReplayEvents, by: &Actor) -> Result<u64, ApiError> {
        let transaction = self.pg.begin().await?;
        let count = store::replay(&transaction, id, body.from, body.to, REPLAYED_MAX).await?;
        audit::commit(transaction, by, "webhook.replay", ("webhook", id), json!({ "events": count })).await?;
        Ok(count)
    }

    const fn client_for(&self, owner: Option<UserId>) -> &Client {
        if owner.is_some() { &self.account_client } else { &self.client }
    }

    fn url(&self, text: &str, owner: Option<UserId>) -> Result<String, Invalid> {
        let wrong = |rule| Invalid { field: "url", rule };
        if text.len() > URL_LEN_MAX {
            return Err(wrong("must have at most 2000 characters"));
        }
        let url = Url::parse(text).map_err(|_| wrong("must be a URL like https://example.com/events"))?;
        if !["http", "https"].contains(&url.scheme()) {
            return Err(wrong("must start with https:// or http://"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(wrong("must have no user or password"));
        }
        if !self.client_for(owner).allows(&url) {
            return Err(wrong(match owner {
                Some(_) => {
                    "is in a private network or on this server, and WEBHOOK_NETWORKS_FOR_USERS does not allow it"
                }
                None => "is in a private network that WEBHOOK_NETWORKS does not allow",
            }));
        }
        Ok(url.into())
    }

    fn seal(&self, id: Uuid, secret: &[u8]) -> Result<Vec<u8>, ApiError> {
        self.secrets.sealer.seal(&purpose(id), secret).map_err(ApiError::internal)
    }
}

fn purpose(id: Uuid) -> String {
    sealed::WEBHOOK.purpose(id)
}

fn shown(secret: &[u8]) -> String {
    format!("whsec_{}", BASE64.encode(secret))
}

const fn is_available(event: EventType, owner: Option<UserId>) -> bool {
    owner.is_none() || !event.is_admin_only()
}

fn events(wanted: &[EventType], owner: Option<UserId>) -> Result<Vec<EventType>, Invalid> {
    if !wanted.iter().all(|event| is_available(*event, owner)) {
        return Err(Invalid {
            field: "events",
            rule: "must not include node.up, node.down, problem.started or problem.ended, which are for administrators",
        });
    }
    let found: Vec<_> = EventType::ALL.into_iter().filter(|of| wanted.contains(of)).collect();
    if found.is_empty() || wanted.contains(&EventType::WebhookTest) {
        let rule = "must be one or more of stream.live, stream.ended, stream.health, stream.encoder_changed, stream.crash_suspected, session.started, session.ended, recording.ready, recording.failed, node.up, node.down, problem.started, problem.ended";
        return Err(Invalid { field: "events", rule });
    }
    Ok(found)
}

fn detail(webhook: &Webhook) -> serde_json::Value {
    // A URL's path may be a secret, as with chat services.
    let host = Url::parse(&webhook.url).ok().and_then(|url| url.host_str().map(str::to_owned));
    json!({ "host": host, "events": webhook.events, "enabled": webhook.enabled })
}
