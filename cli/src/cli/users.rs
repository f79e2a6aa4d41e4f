//! `keystone users`.

use clap::{Args, Subcommand};
use std::path::PathBuf;

/// The API's role names.
const ROLES: [&str; 2] = ["user", "admin"];

/// What can be done with accounts.
#[derive(Debug, Subcommand)]
pub enum UsersCommand {
    /// List all users, newest first.
    List,
    /// Invite a user and print a code for setting the first password. It is valid for a week.
    Add {
        /// The user's email.
        email: String,
        /// The user's name [default: the part of the email before the `@`].
        #[arg(long)]
        name: Option<String>,
        /// A `user` manages their own streams, an `admin` manages the cluster.
        #[arg(long, value_parser = ROLES, default_value = "user")]
        role: String,
    },
    /// Invite everyone on a list who has no account, and print their links.
    Import {
        /// CSV with the columns `email` and `name`, or lines like `Ann Lee <ann@example.com>`. `-` reads standard input.
        file: PathBuf,
        /// Only show what would happen.
        #[arg(long)]
        dry_run: bool,
        /// The new accounts can only watch.
        #[arg(long)]
        watch_only: bool,
    },
    /// List the invitations that have not been accepted.
    Invitations,
    /// Send an invitation again. The new code replaces the previous one.
    Reinvite {
        /// The user's email.
        email: String,
    },
    /// Print a code for setting a new password. It works once, within a day.
    ResetPassword {
        /// The user's email.
        email: String,
    },
    /// Sign a user out everywhere, stop their streams, and block both until the user is enabled again.
    Disable {
        /// The user's email.
        email: String,
        /// Transfer their streams, with recordings and invitations, to this account.
        #[arg(long, value_name = "EMAIL")]
        transfer_to: Option<String>,
    },
    /// Limit a user to watching, or let them run streams again.
    WatchOnly {
        /// The user's email.
        email: String,
        /// `on` or `off`.
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Enable a disabled user.
    Enable {
        /// The user's email.
        email: String,
    },
    /// Show a user's quotas and usage, or override quotas. Each LIMIT is a number, `unlimited` or `default`.
    Quota(QuotaArgs),
    /// Unlink a user from their SSO identity, so that another identity with the same email can be linked.
    UnlinkSso {
        /// The user's email.
        email: String,
    },
    /// Change a user's role.
    SetRole {
        /// The user's email.
        email: String,
        /// A `user` manages their own streams, an `admin` manages the cluster.
        #[arg(value_parser = ROLES)]
        role: String,
    },
}

/// `keystone users quota`.
#[derive(Debug, Default, Args)]
pub struct QuotaArgs {
    /// The user's email.
    pub email: String,
    /// Storage for recordings, in GB.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub storage_gb: Option<Limit>,
    /// Concurrent live streams.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub live_streams: Option<Limit>,
    /// Total ingest bitrate, in kbit/s.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub ingest_kbps: Option<Limit>,
    /// Enabled restreams.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub restreams: Option<Limit>,
    /// Concurrently transcoded streams.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub transcoded_streams: Option<Limit>,
    /// Concurrent viewers of all streams.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub max_viewers: Option<Limit>,
    /// Traffic per calendar month, in GB.
    #[arg(long, value_name = "LIMIT", value_parser = limit)]
    pub monthly_sent_gb: Option<Limit>,
}

/// A user's override of one quota.
#[derive(Debug, Clone, Copy)]
pub enum Limit {
    Default,
    Unlimited,
    Max(u32),
}

fn limit(text: &str) -> Result<Limit, &'static str> {
    match text {
        "default" => Ok(Limit::Default),
        "unlimited" => Ok(Limit::Unlimited),
        _ => text.parse().map(Limit::Max).map_err(|_| "expected a whole number, `unlimited` or `default`"),
    }
}
