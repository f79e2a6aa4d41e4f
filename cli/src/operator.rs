//! The commands that manage a running cluster. They call control-api through [`client::ApiClient`], as the signed-in
//! account, which must be an administrator only for some of them.
//!
//! Text is made from a response's `proto` type. `--json` prints the response as it was sent.

mod access;
mod address;
pub(crate) mod client;
mod clips;
mod download;
mod drill;
mod edges;
mod health;
mod ladder;
mod list;
mod login;
mod nodes;
mod profile;
mod read;
mod recordings;
mod route;
#[cfg(test)]
mod samples;
mod shown;
mod status;
mod streams;
mod table;
mod tokens;
mod usage;
mod users;
mod version;
mod webhooks;

use crate::cli::{
    ApiArgs, ClipsCommand, EdgesCommand, Ladder, Login, NodesCommand, RecordingsCommand, Status, StreamsCommand,
    TokensCommand, UsersCommand, WebhooksCommand,
};
use client::ApiClient;
pub use client::ClientError;
pub use drill::drill;
use recordings::Mark;
use serde_json::json;
use shown::{CommandOutput, Progress};
use std::{process::ExitCode, time::Duration};
use supervisor::{config::Config, say};
pub use usage::usage;

/// The refresh interval of `keystone status --watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// Clears the terminal.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// `keystone login`.
pub async fn login(args: Login, config: Config) -> anyhow::Result<ExitCode> {
    login::login(&args, &config).await?.print(args.api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone logout`.
pub async fn logout(args: ApiArgs, config: Config) -> anyhow::Result<ExitCode> {
    login::logout(&args, &config).await?.print(args.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone status`. Exit code 1 unless it says OK.
pub async fn status(args: Status, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&args.api, &config).await?;
    loop {
        let snapshot = status::Snapshot::fetch(&mut client).await?;
        let written = if args.api.json {
            say::write(&snapshot.json())
        } else {
            let lines = snapshot.lines(kit::clock::unix_ms(), usize::from(args.sessions)).join("\n");
            say::write(&format!("{}{lines}", if args.watch { CLEAR } else { "" }))
        };
        if !args.watch || !written {
            return Ok(if snapshot.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

/// `keystone nodes …`.
pub async fn nodes(api: ApiArgs, command: NodesCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        NodesCommand::List => nodes::list(&mut client).await?,
        NodesCommand::Show { node } => nodes::show(&mut client, &node).await?,
        NodesCommand::Add(add) => nodes::add(&mut client, &add).await?,
        NodesCommand::Cordon { node, force } => nodes::cordon(&mut client, &node, force).await?,
        NodesCommand::Drain { node, deadline, no_wait, force } => {
            let options = nodes::DrainOptions { deadline, wait: !no_wait, progress: Progress::of(&api) };
            nodes::drain(&mut client, &node, options, force).await?
        }
        NodesCommand::Undrain { node } => nodes::undrain(&mut client, &node).await?,
        NodesCommand::Remove { node, force } => nodes::remove(&mut client, &node, force).await?,
        NodesCommand::RotateSecret { node, overlap } => nodes::rotate(&mut client, &node, overlap).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone edges …`.
pub async fn edges(api: ApiArgs, command: EdgesCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        EdgesCommand::List => edges::list(&mut client).await?,
        EdgesCommand::Drain { edge, deadline, no_wait } => {
            let options = nodes::DrainOptions { deadline, wait: !no_wait, progress: Progress::of(&api) };
            edges::drain(&mut client, &edge, options).await?
        }
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone users …`.
pub async fn users(api: ApiArgs, command: UsersCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        UsersCommand::List => users::list(&mut client).await?,
        UsersCommand::Add { email, name, role } => users::add(&mut client, &email, name.as_deref(), &role).await?,
        UsersCommand::Import { file, dry_run, watch_only } => {
            users::import(&mut client, &file, dry_run, watch_only).await?
        }
        UsersCommand::Invitations => users::invitations(&mut client).await?,
        UsersCommand::Reinvite { email } => users::reinvite(&mut client, &email).await?,
        UsersCommand::ResetPassword { email } => users::reset_password(&mut client, &email).await?,
        UsersCommand::WatchOnly { email, state } => access::watch_only(&mut client, &email, state == "on").await?,
        UsersCommand::Disable { email, transfer_to: Some(to) } => {
            access::replace_owner(&mut client, &email, &to).await?
        }
        UsersCommand::Disable { email, transfer_to: None } => users::disable(&mut client, &email).await?,
        UsersCommand::Enable { email } => users::enable(&mut client, &email).await?,
        UsersCommand::Quota(args) => users::quota(&mut client, &args).await?,
        UsersCommand::UnlinkSso { email } => users::unlink_sso(&mut client, &email).await?,
        UsersCommand::SetRole { email, role } => users::set_role(&mut client, &email, &role).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone streams …`.
pub async fn streams(api: ApiArgs, command: StreamsCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        StreamsCommand::List { all: true, .. } => streams::list(&mut client, "all").await?,
        StreamsCommand::List { offered: true, .. } => streams::list(&mut client, "offered").await?,
        StreamsCommand::List { .. } => streams::list(&mut client, "me").await?,
        StreamsCommand::Create { title, visibility, record } => {
            streams::create(&mut client, &title, &visibility, record).await?
        }
        StreamsCommand::Import { file, dry_run, rename, retention_days } => {
            streams::import(&mut client, &file, dry_run, rename, retention_days).await?
        }
        StreamsCommand::Delete { stream } => streams::delete(&mut client, &stream).await?,
        StreamsCommand::Show { stream } => streams::show(&mut client, &stream).await?,
        StreamsCommand::Source(source) => streams::source(&mut client, source).await?,
        StreamsCommand::Slate { stream, state } => streams::slate(&mut client, &stream, &state).await?,
        StreamsCommand::Access(command) => access::run(&mut client, command).await?,
        StreamsCommand::End { stream } => streams::end(&mut client, &stream).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone tokens …`.
pub async fn tokens(api: ApiArgs, command: TokensCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        TokensCommand::List { stream } => tokens::list(&mut client, &stream).await?,
        TokensCommand::Create(args) => tokens::create(&mut client, args).await?,
        TokensCommand::Revoke { stream, id } => tokens::revoke(&mut client, &stream, &id).await?,
        TokensCommand::RevokeAll { yes: _ } => tokens::revoke_all(&mut client).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone clips …`.
pub async fn clips(api: ApiArgs, command: ClipsCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        ClipsCommand::List { stream } => clips::list(&mut client, &stream).await?,
        ClipsCommand::Create(args) => clips::create(&mut client, args).await?,
        ClipsCommand::Revoke { stream, id } => clips::revoke(&mut client, &stream, &id).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone recordings …`.
pub async fn recordings(api: ApiArgs, command: RecordingsCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        RecordingsCommand::List { stream, expired: false } => recordings::list(&mut client, &stream, "").await?,
        RecordingsCommand::List { stream, expired: true } => {
            recordings::list(&mut client, &stream, "&expired=true").await?
        }
        RecordingsCommand::Restore { recording } => recordings::restore(&mut client, &recording).await?,
        RecordingsCommand::ResumeExpiry => recordings::resume_expiry(&mut client).await?,
        RecordingsCommand::Start { stream } => recordings::start(&mut client, &stream).await?,
        RecordingsCommand::Stop { stream } => recordings::stop(&mut client, &stream).await?,
        RecordingsCommand::Download { recording, file, force, clip } => {
            recordings::download(&mut client, &recording, file, force, &clip, Progress::of(&api)).await?
        }
        RecordingsCommand::Timeline { stream, from, to } => {
            recordings::timeline(&mut client, &stream, from, to).await?
        }
        RecordingsCommand::Export { stream, file, force, from, to } => {
            recordings::export(&mut client, &stream, &file, force, from..to, Progress::of(&api)).await?
        }
        RecordingsCommand::Retention { stream, days, max_bytes, reset } => {
            recordings::retention(&mut client, &stream, days, max_bytes, reset).await?
        }
        RecordingsCommand::Keep { recording } => recordings::mark(&mut client, &recording, Mark::Kept).await?,
        RecordingsCommand::Unkeep { recording } => recordings::mark(&mut client, &recording, Mark::NotKept).await?,
        RecordingsCommand::Delete { recording } => recordings::delete(&mut client, &recording).await?,
        RecordingsCommand::Publish { recording } => recordings::mark(&mut client, &recording, Mark::Published).await?,
        RecordingsCommand::Unpublish { recording } => recordings::mark(&mut client, &recording, Mark::Private).await?,
        RecordingsCommand::AdoptStore { edge } => recordings::adopt_store(&mut client, &edge).await?,
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone webhooks …`.
pub async fn webhooks(api: ApiArgs, command: WebhooksCommand, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let shown = match command {
        WebhooksCommand::List => webhooks::list(&mut client).await?,
        WebhooksCommand::Create { url, events } => webhooks::create(&mut client, &url, &events).await?,
        WebhooksCommand::Delete { webhook } => webhooks::delete(&mut client, &webhook).await?,
        WebhooksCommand::Test { webhook } => webhooks::test(&mut client, &webhook).await?,
        WebhooksCommand::Deliveries { webhook } => webhooks::deliveries(&mut client, &webhook).await?,
        WebhooksCommand::Replay { webhook, from, to } => {
            webhooks::replay(&mut client, &webhook, &from, to.as_deref()).await?
        }
    };
    shown.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone health STREAM`.
pub async fn health(api: ApiArgs, stream: &str, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let report = health::fetch(&mut client, stream).await?;
    CommandOutput::lines(report.lines(stream), report.json).print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone ladder STREAM`.
pub async fn ladder(api: ApiArgs, stream: &str, set: Option<Ladder>, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    ladder::run(&mut client, stream, set).await?.print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone route STREAM`.
pub async fn route(api: ApiArgs, stream: &str, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    let explained = client.get(&format!("/v1/streams/{stream}/route?explain=1")).await?;
    let lines = route::lines(stream, &client.parse(&explained).await?);
    CommandOutput::lines(lines, explained).print(api.json);
    Ok(ExitCode::SUCCESS)
}

/// `keystone kick SESSION`.
pub async fn kick(api: ApiArgs, session: &str, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&api, &config).await?;
    client.delete(&format!("/v1/sessions/{session}")).await?;
    CommandOutput::line(format!("Session {session} is disconnected."), json!({})).print(api.json);
    Ok(ExitCode::SUCCESS)
}
