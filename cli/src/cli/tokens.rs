//! `keystone tokens`.

use super::ids;
use clap::{Args, Subcommand};
use std::time::Duration;
use supervisor::args::seconds;

/// What can be done with tokens.
#[derive(Debug, Subcommand)]
pub enum TokensCommand {
    /// List a stream's tokens and share links, newest first.
    List {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Create a token for playing a stream, and print it. It is shown only once.
    Create(CreateToken),
    /// Revoke a token or share link, and disconnect its sessions.
    Revoke {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// The token's id, as shown by `keystone tokens list`.
        #[arg(value_parser = ids::id)]
        id: String,
    },
    /// Revoke the tokens and links of all streams and accounts, and disconnect their sessions.
    RevokeAll {
        /// Confirm it. It cannot be undone.
        #[arg(long, required = true)]
        yes: bool,
    },
}

/// `keystone tokens create`.
#[derive(Debug, Args)]
pub struct CreateToken {
    /// The stream's id or watch URL.
    #[arg(value_parser = ids::stream)]
    pub stream: String,
    /// Make it a token for publishing instead.
    #[arg(long)]
    pub publish: bool,
    /// How long it admits new sessions, e.g. `90s` or `2h` [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    pub ttl: Option<Duration>,
    /// Admit only one session.
    #[arg(long)]
    pub single_use: bool,
    /// A name for the list of tokens.
    #[arg(long)]
    pub name: Option<String>,
    /// Your own id of the viewer, for sessions, views and webhooks.
    #[arg(long, value_name = "ID", conflicts_with = "publish")]
    pub viewer_id: Option<String>,
    /// How many may watch with it at once.
    #[arg(long, value_name = "COUNT", conflicts_with = "publish")]
    pub max_viewers: Option<u32>,
}
