//! `keystone webhooks`.

use super::ids;
use clap::Subcommand;
use proto::api::EventType;
use proto::api::timestamp;
use time::format_description::well_known::Rfc3339;

/// What can be done with webhooks.
#[derive(Debug, Subcommand)]
pub enum WebhooksCommand {
    /// List all webhooks, newest first.
    List,
    /// Create a webhook and print its signing secret. The secret is shown only once.
    Create {
        /// Where to send events, such as `https://example.com/events`.
        url: String,
        /// Type of events to send; can be repeated [default: all except session and problem events, `stream.health`, `stream.encoder_changed` and `stream.crash_suspected`].
        #[arg(long = "event", value_name = "TYPE", value_parser = EventType::ALL.map(EventType::as_str))]
        events: Vec<String>,
    },
    /// Delete a webhook. Its pending events are discarded.
    Delete {
        /// The webhook's id.
        #[arg(value_parser = ids::id)]
        webhook: String,
    },
    /// Send a test event.
    Test {
        /// The webhook's id.
        #[arg(value_parser = ids::id)]
        webhook: String,
    },
    /// List deliveries and their results, newest first.
    Deliveries {
        /// The webhook's id.
        #[arg(value_parser = ids::id)]
        webhook: String,
    },
    /// Resend past events, for example after an outage of the receiver. Events are kept for 30 days by default.
    Replay {
        /// The webhook's id.
        #[arg(value_parser = ids::id)]
        webhook: String,
        /// Events since this date (UTC) or time, such as `2026-01-01` or `2026-01-01T18:00:00Z`.
        #[arg(long, value_name = "TIME", value_parser = time)]
        from: String,
        /// Events before this time [default: now].
        #[arg(long, value_name = "TIME", value_parser = time)]
        to: Option<String>,
    },
}

/// Converts to RFC 3339. A date alone means midnight UTC.
fn time(text: &str) -> Result<String, String> {
    timestamp::parse(text)?.format(&Rfc3339).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_a_date_or_a_time_with_a_zone() {
        assert_eq!(time("2026-01-01T18:00:00+01:00").as_deref(), Ok("2026-01-01T17:00:00Z"));
        assert_eq!(time("2026-01-01 18:00:00+0100").as_deref(), Ok("2026-01-01T17:00:00Z"));
        assert_eq!(time("2026-01-01\n").as_deref(), Ok("2026-01-01T00:00:00Z"));
        for bad in ["yesterday", "2026-02-30", "2026-01-01T18:00:00"] {
            assert!(time(bad).is_err(), "{bad}");
        }
    }
}
