//! `keystone login` and `keystone logout`.

use super::{
    address::find_api,
    client::{ClientError, explain},
    profile::{DEFAULT, Profile, file},
    shown::CommandOutput,
    version::explain_unreadable,
};
use crate::cli::{ApiArgs, Login};
use proto::api::UserRole;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use serde_json::json;
use std::{io::BufRead as _, path::PathBuf};
use supervisor::{
    api::{Api, ApiError},
    config::Config,
    say,
};

/// The path of the selected profile.
pub(crate) fn profile_file(args: &ApiArgs, config: &Config) -> Result<PathBuf, ClientError> {
    let folder = config.config_dir.as_ref().ok_or(ClientError::NoHome)?.join("keystone");
    file(&folder, args.profile.as_deref().or(config.profile.as_deref()).unwrap_or(DEFAULT))
}

pub(crate) async fn login(args: &Login, config: &Config) -> Result<CommandOutput, ClientError> {
    let base = find_api(&args.url).await?;
    let file = profile_file(&args.api, config)?;
    let email = match &args.email {
        Some(email) => email.clone(),
        None => answer("Email: ", Echo::On)?,
    };
    let password = answer("Password: ", Echo::Off)?;
    let api = Api::new(&base);
    let mut signed_in = api.login(&email, &password, None).await;
    if signed_in.as_ref().is_err_and(|error| error.is("code-needed")) {
        let code = answer("Two-factor code: ", Echo::On)?.trim().to_owned();
        if code.is_empty() {
            return Err(ClientError::CodeNeeded);
        }
        signed_in = api.login(&email, &password, Some(code)).await;
    }
    let signed_in = match signed_in {
        Err(ApiError::Body { why, .. }) => return Err(explain_unreadable(&api, why).await),
        result => result.map_err(|error| explain(&base, error))?,
    };
    let is_admin = signed_in.user.role == UserRole::Admin;
    let name = file.file_stem().unwrap_or_default().to_owned();
    let profile = Profile::create(&base, signed_in, file)?;
    let mut shown = CommandOutput::line(
        format!("Signed in to {base} as {}.", profile.email),
        json!({ "api": base, "email": profile.email, "profile": name.to_string_lossy() }),
    );
    if !is_admin {
        shown = shown.with_note(
            "This account is not an administrator: it can run only its own streams and those that it manages.",
        );
    }
    Ok(shown)
}

pub(crate) async fn logout(args: &ApiArgs, config: &Config) -> Result<CommandOutput, ClientError> {
    let file = profile_file(args, config)?;
    let Some(profile) = Profile::read(&file)? else { return Err(ClientError::SignedOut { base: None }) };
    let line = format!("Signed out of {}.", profile.api);
    profile.end().await?;
    Ok(CommandOutput::line(line, json!({})))
}

/// Whether the terminal shows what is typed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Echo {
    On,
    Off,
}

/// Prompts on the terminal, without echo for secrets. Piped input works too.
fn answer(question: &str, echo: Echo) -> Result<String, ClientError> {
    let stdin = std::io::stdin();
    let failed = |why: String| ClientError::UnexpectedResponse(format!("the terminal can't be read: {why}"));
    let before = tcgetattr(&stdin).ok();
    if let Some(before) = &before {
        if echo == Echo::Off {
            let mut quiet = before.clone();
            quiet.local_modes.remove(LocalModes::ECHO);
            tcsetattr(&stdin, OptionalActions::Flush, &quiet).map_err(|error| failed(error.to_string()))?;
        }
        // Only now, because turning the echo off discards what has been typed.
        say::ask(question);
    }
    let mut line = String::new();
    let read = stdin.lock().read_line(&mut line);
    if echo == Echo::Off
        && let Some(before) = before
    {
        tcsetattr(&stdin, OptionalActions::Flush, &before).map_err(|error| failed(error.to_string()))?;
        say::note("");
    }
    read.map_err(|error| failed(error.to_string()))?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}
