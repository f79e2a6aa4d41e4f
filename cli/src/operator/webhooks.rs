//! `keystone webhooks …` manages webhooks, and shows and repeats their deliveries.

use super::{
    client::{ApiClient, ClientError},
    read::{ago, typed},
    shown::CommandOutput,
    table::Table,
    view::{View, field},
};
use proto::api::{Delivery, NewWebhook, Replayed, Webhook};
use serde_json::{Value, json};

/// The maximum number of webhooks listed.
const WEBHOOKS_MAX: usize = 10_000;
/// The maximum number of deliveries listed.
const DELIVERIES_MAX: usize = 1_000;

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let (webhooks, _) = client.all("/v1/webhooks", WEBHOOKS_MAX).await?;
    let mut table = Table::new(&["webhook", "url", "enabled", "waiting", "failed", "events"]);
    for webhook in View::<Webhook>::each(&webhooks) {
        table.row(vec![
            field!(webhook.id).text(),
            field!(webhook.url).text(),
            field!(webhook.enabled).text(),
            field!(webhook.pending).text(),
            field!(webhook.failed).text(),
            field!(webhook.events).text(),
        ]);
    }
    Ok(CommandOutput::lines(table.lines(), Value::Array(webhooks)))
}

pub(crate) async fn create(client: &mut ApiClient, url: &str, events: &[String]) -> Result<CommandOutput, ClientError> {
    let created = client.post("/v1/webhooks", &body_of(url, events)).await?;
    let new = View::<NewWebhook>::new(&created);
    let id = field!(new.webhook.id).text();
    // The secret alone on standard output, for scripts.
    Ok(CommandOutput::line(field!(new.secret).text(), created)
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
    let (deliveries, more) = client.all(&path, DELIVERIES_MAX).await?;
    let shown = CommandOutput::lines(table(&deliveries, kit::clock::unix_ms()).lines(), Value::Array(deliveries));
    Ok(if more { shown.with_note(format!("Only the newest {DELIVERIES_MAX} deliveries are listed.")) } else { shown })
}

fn table(deliveries: &[Value], now_ms: u64) -> Table {
    let mut table = Table::new(&["event", "about", "happened", "state", "tries", "answer"]);
    for delivery in View::<Delivery>::each(deliveries) {
        table.row(vec![
            field!(delivery.r#type).text(),
            field!(delivery.subject).text(),
            ago(field!(delivery.at).time(), now_ms),
            field!(delivery.state).text(),
            field!(delivery.tries).text(),
            field!(delivery.error).optional_text().unwrap_or_else(|| field!(delivery.status).text()),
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
    let Replayed { events } = typed(&answer)?;
    Ok(CommandOutput::line(format!("{events} events are sent again."), answer))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        ];
        let lines = table(&deliveries, 10_000).lines();
        assert_eq!(lines[1], "stream.live  stream/cam1   9 s ago  pending        3  answered 500");
        assert!(lines[2].ends_with("delivered      1  204"), "{}", lines[2]);
    }
}
