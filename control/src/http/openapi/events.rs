//! The webhook requests in the OpenAPI document. SQL builds the payloads; `tests/api/` checks real ones against these schemas.

use proto::api::EventType;
use serde_json::{Map, Value, json};

const BROADCAST: [&str; 4] = ["stream", "title", "owner", "broadcast"];
const SESSION: [&str; 4] = ["session", "stream", "protocol", "started_at"];
const RECORDING: [&str; 6] = ["recording", "stream", "started_at", "duration_ms", "bytes", "gaps"];
const QUALITY: [&str; 5] = ["rendition", "first_picture_ms", "round_trip_ms", "loss_percent", "stalled_ms"];
const PROBLEM: [&str; 3] = ["code", "subject", "started_at"];
const PROBLEM_DATA: [&str; 5] = ["detail", "remedy", "stream", "title", "metadata"];
const STREAM_DATA: [&str; 2] = ["description", "metadata"];
const VIEWER_DATA: [&str; 2] = ["viewer_id", "metadata"];

/// An event's summary, and the required and optional fields of its `data`.
fn shape(event: EventType) -> (&'static str, Vec<&'static str>, Vec<&'static str>) {
    let broadcast = |summary, more: &[&'static str]| (summary, [&BROADCAST, more].concat(), STREAM_DATA.into());
    match event {
        EventType::StreamLive => broadcast("A broadcast started", &["protocol", "started_at"]),
        EventType::StreamEnded => {
            broadcast("A broadcast ended", &["protocol", "started_at", "ended_at", "reason", "peak_viewers"])
        }
        EventType::StreamHealth => broadcast("A broadcast's health changed", &[]),
        EventType::StreamEncoderChanged => {
            broadcast("A broadcast switched encoders", &["protocol", "active_encoder", "reason"])
        }
        EventType::StreamCrashSuspected => (
            "A stream may be crashing media nodes",
            vec!["stream", "title", "owner", "session", "nodes"],
            STREAM_DATA.into(),
        ),
        EventType::SessionStarted => ("A viewer joined", SESSION.into(), VIEWER_DATA.into()),
        EventType::SessionEnded => (
            "A viewer left",
            [&SESSION[..], &["ended_at", "reason", "bytes"]].concat(),
            [&VIEWER_DATA[..], &QUALITY].concat(),
        ),
        EventType::RecordingReady => {
            ("A recording is complete", RECORDING.into(), vec!["title", "problem", "metadata"])
        }
        EventType::RecordingFailed => {
            ("A recording has no media", [&RECORDING[..], &["problem"]].concat(), vec!["title", "metadata"])
        }
        EventType::NodeUp => ("A media node joined or returned", vec!["node"], Vec::new()),
        EventType::NodeDown => ("A media node failed", vec!["node"], Vec::new()),
        EventType::ProblemStarted => ("Something needs an administrator", PROBLEM.into(), PROBLEM_DATA.into()),
        EventType::ProblemEnded => ("A problem is over", [&PROBLEM[..], &["ended_at"]].concat(), PROBLEM_DATA.into()),
        EventType::WebhookTest => ("A test was requested", vec!["webhook"], Vec::new()),
    }
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn field(name: &str) -> Value {
    match name {
        "protocol" => reference("Protocol"),
        "reason" => reference("EndReason"),
        "rendition" => reference("Rendition"),
        "active_encoder" => reference("EncoderRole"),
        "started_at" | "ended_at" => json!({ "type": "string", "format": "date-time" }),
        "peak_viewers" | "bytes" | "gaps" => json!({ "type": "integer" }),
        _ if name.ends_with("_ms") => json!({ "type": "integer" }),
        "loss_percent" => json!({ "type": "number" }),
        "nodes" => json!({ "type": "array", "items": { "type": "string" } }),
        "metadata" => json!({ "type": "object", "additionalProperties": { "type": "string" } }),
        _ => json!({ "type": "string" }),
    }
}

/// The path item of an event, and the name and schema of its payload.
pub(super) fn describe(event: EventType) -> (Value, (String, Value)) {
    let (summary, required, optional) = shape(event);
    let name = format!("{event:?}Event");
    let properties: Map<_, _> =
        required.iter().chain(&optional).map(|name| ((*name).to_owned(), field(name))).collect();
    let mut data = json!({ "type": "object", "required": required, "properties": properties });
    if event == EventType::StreamHealth {
        data = json!({ "allOf": [reference("StreamHealth"), data] });
    }
    let payload = json!({
        "type": "object",
        "required": ["type", "timestamp", "data"],
        "properties": {
            "type": { "type": "string", "enum": [event.as_str()] },
            "timestamp": field("started_at"),
            "data": data,
        },
    });
    let header = |name: &str, description: &str| json!({ "name": name, "in": "header", "required": true, "description": description, "schema": { "type": "string" } });
    let item = json!({ "post": {
        "operationId": format!("webhook_{}", event.as_str().replace('.', "_")),
        "summary": summary,
        "tags": ["webhook events"],
        "parameters": [
            header("webhook-id", "The same in every attempt to deliver this event."),
            header("webhook-timestamp", "The Unix time of this attempt."),
            header("webhook-signature", "One or more signatures, as specified by Standard Webhooks."),
        ],
        "requestBody": { "required": true, "content": { "application/json": { "schema": reference(&name) } } },
        "responses": { "2XX": { "description": "The event was received. After any other status it is sent again." } },
    } });
    (item, (name, payload))
}
