//! The commands of `control-api`.

use crate::{
    accounts::takeover,
    app::App,
    clear::clear,
    config::Config,
    domain::{
        account::{Email, check_password, display_name},
        stream::handle,
    },
    metrics::Metrics,
    password::Hasher,
    revocations,
    secrets::{
        self,
        rotate::{ACTIVE_IN_SECONDS, rotate},
        seal::Sealer,
    },
    store::{
        cache::{self, Cache},
        migrate::migrate,
        pg::{Db, Pg, audit, secrets::Kind, streamers, users},
    },
};
use anyhow::Context as _;
use clap::{Parser, Subcommand};
use kit::kv::Redis;
use proto::{
    UserId,
    api::{Token, User, UserRole},
};
use serde_json::json;
use std::{
    io::{Read as _, Write as _},
    path::{Path, PathBuf},
};

/// The maximum length of a password on standard input, in bytes.
const PASSWORD_BYTES_MAX: u64 = 4096;

/// Keystone's control plane: the REST API and the media nodes' hooks.
#[derive(Debug, Parser)]
#[command(name = "control-api", version = kit::VERSION)]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
}

impl Args {
    /// The command, which defaults to serving.
    pub fn command(self) -> Command {
        self.command.unwrap_or(Command::Serve)
    }
}

/// Settings come from the environment (docs/config.md).
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Serve (the default).
    Serve,
    /// Print the OpenAPI document of `/api/openapi.json`. Needs no settings.
    Openapi,
    /// Migrate the database and generate missing secrets. Safe to repeat, and to run concurrently. Refuses while a service of
    /// an older minor version is running (docs/upgrade.md).
    Migrate,
    /// Manage administrators.
    #[command(subcommand)]
    Admin(AdminCommand),
    /// Manage the cluster's secrets.
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// Keep revocations through the restore of a backup (docs/backups.md).
    #[command(subcommand)]
    Revocations(RevocationsCommand),
    /// Manage Keystone's data in Redis.
    #[command(subcommand)]
    Redis(RedisCommand),
}

/// `control-api revocations ..`
#[derive(Debug, Subcommand)]
pub enum RevocationsCommand {
    /// Print what the database knows about revocations, before a restore replaces it. The output includes password hashes.
    Save,
    /// Revoke in the restored and migrated database what this file or Redis shows to be revoked.
    Keep {
        /// The output of `revocations save`.
        file: Option<PathBuf>,
    },
}

/// `control-api redis ..`
#[derive(Debug, Subcommand)]
pub enum RedisCommand {
    /// Delete Keystone's keys, except the list of revoked tokens. control-api fills Redis again from the database.
    Clear,
}

/// `control-api admin ..`
#[derive(Debug, Subcommand)]
pub enum AdminCommand {
    /// Create an administrator. An existing account is promoted, enabled, given the new password and signed out. The password is read
    /// from standard input.
    Create {
        /// Login name.
        #[arg(long)]
        email: String,
        /// The password is always read from standard input, which keeps it out of process lists.
        #[arg(long)]
        password_stdin: bool,
    },
}

/// `control-api secrets ..`
#[derive(Debug, Subcommand)]
pub enum SecretsCommand {
    /// Rotate secrets with an overlap, so that logins and sessions continue. Rotates both by default.
    Rotate {
        /// The cluster secret: tickets, session URLs, edge bearers.
        #[arg(long)]
        cluster: bool,
        /// The key that signs publish and play tokens.
        #[arg(long)]
        token_keys: bool,
        /// Rotate during the overlap of an earlier rotation. Credentials from before that rotation stop working.
        #[arg(long)]
        force: bool,
    },
}

pub async fn run(command: Command, config: Config) -> anyhow::Result<()> {
    match command {
        Command::Serve => serve(config).await,
        Command::Openapi => print_description(),
        Command::Migrate => set_up(&config).await,
        Command::Admin(AdminCommand::Create { email, password_stdin: _ }) => create_admin(&config, &email).await,
        Command::Revocations(RevocationsCommand::Save) => {
            say(&serde_json::to_string(&revocations::save(&direct(&config)?).await?)?)
        }
        Command::Revocations(RevocationsCommand::Keep { file }) => keep_revocations(&config, file.as_deref()).await,
        Command::Redis(RedisCommand::Clear) => {
            let redis = Redis::connect(&config.redis).await.map_err(anyhow::Error::msg)?;
            say(&format!("Deleted {} keys from Redis.", clear(&redis).await?))
        }
        Command::Secrets(SecretsCommand::Rotate { cluster, token_keys, force }) => {
            let both = !cluster && !token_keys;
            let kinds = [(cluster || both, Kind::Cluster), (token_keys || both, Kind::TokenKey)];
            rotate_secrets(&config, kinds.into_iter().filter(|(wanted, _)| *wanted).map(|(_, kind)| kind), force).await
        }
    }
}

/// Prints the OpenAPI document. `web/openapi.json` is a copy of this output.
pub fn print_description() -> anyhow::Result<()> {
    let mut text = serde_json::to_string_pretty(&crate::http::openapi::describe("/api"))?;
    text.push('\n');
    std::io::stdout().write_all(text.as_bytes()).context("standard output")
}

async fn serve(config: Config) -> anyhow::Result<()> {
    let app = App::build(config).await?;
    let shutdown = async {
        if let Err(error) = kit::shutdown::signalled().await {
            tracing::error!(%error, "cannot install signal handlers; stopping");
        }
    };
    Ok(app.run(shutdown).await?)
}

/// Migrates the database and generates missing secrets.
pub async fn set_up(config: &Config) -> anyhow::Result<()> {
    crate::upgrade::prepare(config).await.context("migrate")?;
    let applied = migrate(&config.database_url_direct).await.context("migrate")?;
    secrets::ensure(&direct(config)?, &Sealer::of(&config.jwt)).await?;
    tracing::info!(applied, "the database is up to date");
    Ok(())
}

fn direct(config: &Config) -> anyhow::Result<Pg> {
    Pg::for_command(&config.database_url_direct).map_err(anyhow::Error::msg)
}

async fn create_admin(config: &Config, email: &str) -> anyhow::Result<()> {
    let email = Email::parse(email)?;
    let mut password = String::new();
    std::io::stdin().lock().take(PASSWORD_BYTES_MAX).read_to_string(&mut password)?;
    let password = password.trim_end_matches(['\r', '\n']);
    check_password(password).context("on standard input")?;
    let hash = Hasher::new(config.workers).hash(password.to_owned()).await?;
    let transaction = direct(config)?.begin().await?;
    let id = UserId::from_bytes(kit::random::bytes());
    let name = display_name(None, &email)?;
    let made = users::insert(&transaction, id, &email, &name, UserRole::Admin, &hash).await?;
    let was_there = made.is_none();
    let (admin, revoked) = match made {
        Some(user) => {
            // Handles such as `admin` are reserved for admins, and the account was not one when its handle was chosen.
            if let Ok(handle) = handle(&name) {
                streamers::set_handle(&transaction, user.id, &handle).await?;
            }
            (user, Vec::new())
        }
        None => take_over(&transaction, &email, &hash).await?,
    };
    audit::commit(transaction, None, "user.make_admin", ("user", admin.id), json!({})).await?;
    say(&format!("{} is an admin", admin.email))?;
    if was_there {
        say("the account was there before: its password, sign-ins, API keys, second factor and SSO link are revoked")?;
        say("unless it was an admin already, its tokens and share links are revoked and its restreams are off")?;
        say("its streams and stream keys stay: rotate the keys if someone else registered the account")?;
        announce_takeover(config, admin.id, &revoked).await?;
    }
    Ok(())
}

/// Promotes an existing account to administrator. Also returns the tokens that this revoked.
async fn take_over(db: &impl Db, email: &Email, password_hash: &str) -> anyhow::Result<(User, Vec<Token>)> {
    let was_admin = users::by_email(db, email).await?.is_some_and(|(user, _)| user.role == UserRole::Admin);
    let admin = users::promote(db, email, password_hash).await?.context("the account was deleted meanwhile")?;
    takeover::revoke_credentials(db, admin.id).await?;
    let revoked = if was_admin { Vec::new() } else { takeover::revoke_sharing(db, admin.id).await? };
    Ok((admin, revoked.into_iter().map(|(_, token)| token).collect()))
}

async fn announce_takeover(config: &Config, user: UserId, revoked: &[Token]) -> anyhow::Result<()> {
    if let Ok(redis) = Redis::connect(&config.redis).await
        && redis.one(cache::account_changed(user)).await.is_ok()
    {
        let cache = Cache::new(redis, Metrics::default());
        for token in revoked {
            cache.token_revoked(token).await;
        }
        cache.catch_up().await;
        return Ok(());
    }
    say(
        "Redis cannot be reached: open event streams end within 15 minutes, and revoked tokens may admit until they expire",
    )
}

fn read_revocations(file: &Path) -> anyhow::Result<revocations::Saved> {
    let json = std::fs::read(file).with_context(|| file.display().to_string())?;
    // The parser's error could quote a hash.
    serde_json::from_slice(&json)
        .ok()
        .with_context(|| format!("{} is not from `control-api revocations save`", file.display()))
}

async fn keep_revocations(config: &Config, file: Option<&Path>) -> anyhow::Result<()> {
    let replaced = file.map(read_revocations).transpose()?;
    let redis = Redis::connect(&config.redis).await.map_err(anyhow::Error::msg)?;
    revocations::keep(&direct(config)?, &redis, replaced.as_ref()).await?.iter().try_for_each(|line| say(line))
}

async fn rotate_secrets(config: &Config, kinds: impl Iterator<Item = Kind>, force: bool) -> anyhow::Result<()> {
    let pg = direct(config)?;
    for kind in kinds {
        rotate(&pg, &Sealer::of(&config.jwt), kind, force).await?;
        say(&format!("{}: rotated, in use in {ACTIVE_IN_SECONDS} s", kind.as_str()))?;
        if kind == Kind::Cluster && config.edge_secret.is_some() {
            say("cluster: EDGE_SECRET is set and goes on overriding it")?;
        }
    }
    Ok(())
}

fn say(line: &str) -> anyhow::Result<()> {
    writeln!(std::io::stdout(), "{line}")?;
    Ok(())
}
