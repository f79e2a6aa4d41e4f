//! `keystone webhooks …` manages webhooks, and shows and repeats their deliveries.

use super::{
    client::{ApiClient, ClientError},
    read::{ago, text},
    shown::CommandOutput,
    table::Table,
};
use proto::api::{Delivery, NewWebhook, Replayed, Webhook};
use serde_json::{Value, json};

/// The maximum number of webhooks listed.
const WEBHOOKS_MAX: usize = 10_000;
/// The maximum number of deliveries listed.
const DELIVERIES_MAX: usize = 1_000;

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let webhooks = client.list::<Webhook>("/v1/webhooks", WEBHOOKS_MAX).await?;
    let mut table = Table::new(&["webhook", "url", "enabled", "waiting", "failed", "events"]);
    for webhook in &webhooks.items {
        table.row(vec![
            text(&webhook.id),
            text(&webhook.url),
            text(&webhook.enabled),
            text(&webhook.pending),
            text(&webhook.failed),
            text(&webhook.events),
        ]);
    }
    Ok(CommandOutput::lines(table.lines(), webhooks.json))
}

pub(crate) async fn create(client: &mut ApiClient, url: &str, events: &[String]) -> Result<CommandOutput, ClientError> {
    let created = client.post("/v1/webhooks", &body_of(url, events)).await?;
    let new: NewWebhook = client.parse(&created).await?;
    let id = new.webhook.id;
    // The secret alone on standard output, for scripts.
    Ok(CommandOutput::line(new.secret, created)
        .with_note(format!("Webhook {id} is created. Its signing secret, shown only once:")))
}

/// Without types, the API chooses.
fn body_of(url: &str, events: &[String]) -> Value {
    if events.is_empty() { json!({ "url": url }) } else { json!({ "url": url, "events": events }) }
}

pub(crate) async fn delete(client: &mut ApiClient, webhook: &str) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/webhooks/{webhook}")).await?;
    Ok(CommandOutput::line(format!("Webhook {webhook} is deleted."), json!({})))
}

pub(crate) async fn test(client: &mut ApiClient, webhook: &str) -> Result<CommandOutput, ClientError> {
    let answer = client.post(&format!("/v1/webhooks/{webhook}:test"), &json!({})).await?;
    let line = format!("A test event is being sent. To see whether it arrived: keystone webhooks deliveries {webhook}");
    Ok(CommandOutput::line(line, answer))
}

pub(crate) async fn deliveries(client: &mut ApiClient, webhook: &str) -> Result<CommandOutput, ClientError> {
    let path = format!("/v1/webhooks/{webhook}/deliveries?limit=200");
    let deliveries = client.list(&path, DELIVERIES_MAX).await?;
    let shown = CommandOutput::lines(table(&deliveries.items, kit::clock::unix_ms()).lines(), deliveries.json);
    Ok(if deliveries.is_truncated {
        shown.with_note(format!("Only the newest {DELIVERIES_MAX} deliveries are listed."))
    } else {
        shown
    })
}

fn table(deliveries: &[Delivery], now_ms: u64) -> Table {
    let mut table = Table::new(&["event", "about", "happened", "state", "tries", "answer"]);
    for delivery in deliveries {
        table.row(vec![
            text(&delivery.r#type),
            text(&delivery.subject),
            ago(Some(delivery.at), now_ms),
            text(&delivery.state),
            text(&delivery.tries),
            delivery.error.as_ref().map_or_else(|| text(&delivery.status), text),
        ]);
    }
    table
}

pub(crate) async fn replay(
    client: &mut ApiClient,
    webhook: &str,
    from: &str,
    to: Option<&str>,
) -> Result<CommandOutput, ClientError> {
    let answer = client.post(&format!("/v1/webhooks/{webhook}:replay"), &json!({ "from": from, "to": to })).await?;
    let Replayed { events } = client.parse(&answer).await?;
    Ok(CommandOutput::line(format!("{events} events are sent again."), answer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    #[test]
    fn the_api_chooses_the_events_unless_some_are_named() {
        assert_eq!(body_of("https://a.example", &[]), json!({"url": "https://a.example"}));
        let some = json!({"url": "https://a.example", "events": ["node.up"]});
        assert_eq!(body_of("https://a.example", &["node.up".to_owned()]), some);
    }

    #[test]
    fn a_delivery_shows_its_error_or_its_response() {
        let deliveries = [
            json!({"type": "stream.live", "subject": "stream/cam1", "at": "1970-01-01T00:00:01Z", "state": "pending", "tries": 3,
                "status": 500, "error": "answered 500"}),
            json!({"type": "node.up", "subject": "node/n1", "at": "1970-01-01T00:00:02Z", "state": "delivered", "tries": 1, "status": 204}),
        ]
        .map(|changes| samples::changed(json!({"id": samples::id(1), "data": {}}), changes));
        let lines = table(&deliveries, 10_000).lines();
        assert_eq!(lines[1], "stream.live  stream/cam1   9 s ago  pending        3  answered 500");
        assert!(lines[2].ends_with("delivered      1  204"), "{}", lines[2]);
    }
}
