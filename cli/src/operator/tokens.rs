//! `keystone tokens …` lists, creates and revokes a stream's publish and play tokens.

use super::{
    client::{ApiClient, ClientError},
    read::{ago, optional_cell, rfc3339},
    shown::CommandOutput,
    table::Table,
};
use crate::cli::CreateToken;
use proto::api::{IssuedToken, RevokedTokens, Token};
use serde_json::json;

/// The maximum number of tokens listed.
const TOKENS_MAX: usize = 10_000;

pub(crate) async fn list(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let tokens = client.list::<Token>(&format!("/v1/streams/{stream}/tokens?limit=200"), TOKENS_MAX).await?;
    let now_ms = kit::clock::unix_ms();
    let mut table = Table::new(&["id", "action", "expires", "revoked", "viewer", "name"]);
    for token in &tokens.items {
        table.row(vec![
            token.id.to_string(),
            token.action.as_str().to_owned(),
            rfc3339(token.expires_at),
            ago(token.revoked_at, now_ms),
            optional_cell(token.viewer_id.as_deref()),
            optional_cell(token.name.as_deref()),
        ]);
    }
    let shown = CommandOutput::lines(table.lines(), tokens.json);
    Ok(if tokens.is_truncated {
        shown.with_note(format!("Only the newest {TOKENS_MAX} tokens are listed."))
    } else {
        shown
    })
}

pub(crate) async fn create(client: &mut ApiClient, args: CreateToken) -> Result<CommandOutput, ClientError> {
    let CreateToken { stream, publish, ttl, single_use, name, viewer_id, max_viewers } = args;
    let action = if publish { "publish" } else { "play" };
    let body = json!({
        "action": action, "ttl_seconds": ttl.map(|ttl| ttl.as_secs()), "single_use": single_use,
        "name": name, "viewer_id": viewer_id, "max_viewers": max_viewers,
    });
    let created = client.post(&format!("/v1/streams/{stream}/tokens"), &body).await?;
    let issued: IssuedToken = client.parse(&created).await?;
    let id = issued.info.id;
    let expiry = rfc3339(issued.info.expires_at);
    // Standard output has only the token, for scripts.
    Ok(CommandOutput::line(issued.token, created)
        .with_note(format!("The {action} token with the id {id} expires at {expiry}. It is shown only once:")))
}

pub(crate) async fn revoke_all(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let result = client.post("/v1/tokens:revoke-all", &json!({})).await?;
    let RevokedTokens { revoked } = client.parse(&result).await?;
    Ok(CommandOutput::line(format!("Revoked {revoked} tokens and links."), result))
}

pub(crate) async fn revoke(client: &mut ApiClient, stream: &str, id: &str) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/streams/{stream}/tokens/{id}")).await?;
    Ok(CommandOutput::line(format!("Token {id} is revoked."), json!({})))
}
