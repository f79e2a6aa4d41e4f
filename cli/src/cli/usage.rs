//! `keystone usage`.

use super::{ApiArgs, ids};
use clap::Args;

#[derive(Debug, Args)]
pub struct UsageArgs {
    #[command(flatten)]
    pub api: ApiArgs,
    /// The first day in UTC, such as 2027-01-01 [default: the first of the month].
    #[arg(long, value_name = "DATE")]
    pub from: Option<String>,
    /// The last day [default: today].
    #[arg(long, value_name = "DATE")]
    pub to: Option<String>,
    /// Show all accounts; for administrators.
    #[arg(long, conflicts_with = "account")]
    pub all: bool,
    /// Show another account, by its email or id; for administrators.
    #[arg(long)]
    pub account: Option<String>,
    /// Show only this stream.
    #[arg(long, value_parser = ids::stream)]
    pub stream: Option<String>,
    /// Add the rows up for each stream, account or day.
    #[arg(long, default_value = "stream", value_parser = ["stream", "account", "day"])]
    pub by: String,
    /// Print CSV with exact numbers.
    #[arg(long, conflicts_with = "json")]
    pub csv: bool,
}
