//! `keystone clips`.

use super::ids;
use clap::{Args, Subcommand};
use proto::api::timestamp;
use time::OffsetDateTime;

/// What can be done with clip links.
#[derive(Debug, Subcommand)]
pub enum ClipsCommand {
    /// List a stream's valid clip links, newest first.
    List {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Print a link that plays one interval of a stream's recordings, and nothing else. It is shown only once.
    Create(CreateClip),
    /// Revoke a clip link.
    Revoke {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// The link's id, as shown by `keystone clips list`.
        #[arg(value_parser = ids::id)]
        id: String,
    },
}

/// `keystone clips create`.
#[derive(Debug, Args)]
pub struct CreateClip {
    /// The stream's id or watch URL.
    #[arg(value_parser = ids::stream)]
    pub stream: String,
    /// A time with its zone, such as 2026-12-01T14:00+01:00.
    #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
    pub from: OffsetDateTime,
    /// In the past, and at most 25 hours after --from.
    #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
    pub to: OffsetDateTime,
    /// What the link's page shows [default: the stream's title].
    #[arg(long)]
    pub title: Option<String>,
    /// How many days the link lasts [default: 7].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=366))]
    pub days: Option<u64>,
}
