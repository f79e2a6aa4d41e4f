//! Converts claim rows to the types that the rules use.

use super::super::{Row, StoreError, StoreResult, column};
use cluster::{
    claims::{
        reconnect::PublisherStatus,
        records::{ClaimResult, Ended, Evicted, GrantedClaim, Left, LiveClaim},
        rules::{Claim, ClaimState},
    },
    connection::ConnectionId,
};
use proto::{TokenId, internal::Credential, session::Protocol};

pub(super) fn credential_columns(credential: &Credential) -> (&'static str, String) {
    match credential {
        Credential::StreamKey { hash } => ("stream_key", hash.clone()),
        Credential::Token { jti } => ("token", jti.to_string()),
        Credential::Open => ("open", String::new()),
    }
}

/// An invalid row, which only a bug or an external edit can cause.
fn broken(what: &str) -> StoreError {
    StoreError::Refused(format!("the claims table holds an invalid {what}").into())
}

pub(super) fn credential_in(row: &Row, kind_column: &str, value_column: &str) -> StoreResult<Credential> {
    let kind: String = column(row, kind_column)?;
    let value: String = column(row, value_column)?;
    Ok(match kind.as_str() {
        "stream_key" => Credential::StreamKey { hash: value },
        "token" => Credential::Token { jti: TokenId::parse(&value).map_err(|_| broken("token id"))? },
        // `open` is the only other kind that `credential_columns` writes.
        _ => Credential::Open,
    })
}

pub(super) fn claim(row: &Row) -> StoreResult<Option<Claim>> {
    let Some(epoch) = column(row, "epoch")? else { return Ok(None) };
    let state: String = column(row, "state")?;
    let session = column(row, "session")?;
    let client = column(row, "client")?;
    let state = match (state.as_str(), session, column(row, "node")?, column(row, "service")?, client) {
        ("reserved", Some(session), Some(node), Some(service), _) => {
            ClaimState::Reserved { session, node, service, until_ms: column(row, "until_ms")? }
        }
        ("live", Some(session), Some(node), Some(service), Some(client)) => {
            ClaimState::Live { session, owner: ConnectionId { node, service, client } }
        }
        ("free", Some(session), Some(node), Some(service), Some(client)) => {
            ClaimState::Free { last: Some((session, ConnectionId { node, service, client })) }
        }
        ("free", ..) => ClaimState::Free { last: None },
        _ => return Err(broken("state")),
    };
    Ok(Some(Claim { epoch, state, credential: credential_in(row, "credential_kind", "credential")? }))
}

/// The row as a live claim; `None` when it is not live.
pub(super) fn held(row: &Row) -> StoreResult<Option<LiveClaim>> {
    // The state's `owner` is the publisher's connection. The column `owner` is the stream's account.
    let Some(Claim { epoch, state: ClaimState::Live { session, owner: from }, credential }) = claim(row)? else {
        return Ok(None);
    };
    // An unknown protocol from a newer version counts as RTMP, the simplest case.
    let protocol = column(row, "protocol").unwrap_or(Protocol::Rtmp);
    let stream = column(row, "stream")?;
    let ip = column(row, "ip")?;
    let edge = column(row, "edge")?;
    let owner = column(row, "owner")?;
    let broadcast = column(row, "broadcast")?;
    let since_ms = column(row, "since_ms")?;
    Ok(Some(LiveClaim { stream, epoch, session, from, protocol, ip, edge, credential, broadcast, since_ms, owner }))
}

/// The last publisher of a free claim, even if its session was cleared so that it cannot publish again.
fn left(row: &Row) -> StoreResult<Option<Left>> {
    let state: Option<String> = column(row, "state")?;
    let node = column(row, "node")?;
    let service = column(row, "service")?;
    let client = column(row, "client")?;
    match (state.as_deref(), node, service, client) {
        (Some("free"), Some(node), Some(service), Some(client)) => {
            Ok(Some(Left { from: ConnectionId { node, service, client }, at_ms: column(row, "since_ms")? }))
        }
        _ => Ok(None),
    }
}

/// The result of a statement that requests a claim. The `taken_*` columns are what it granted.
///
/// `before`, `claim`, `left` and `status` are views of the claim as it was before the statement.
pub(super) fn asked(row: &Row) -> StoreResult<ClaimResult> {
    let taken = match column(row, "taken_epoch")? {
        Some(epoch) => {
            Some(GrantedClaim { epoch, node: column(row, "taken_node")?, service: column(row, "taken_service")? })
        }
        None => None,
    };
    let before = held(row)?;
    let claim = claim(row)?;
    let left = left(row)?;
    let evicted = if column(row, "evicted")? { Some(read!(row, Evicted { owns_kick, reconnect_ms })?) } else { None };
    let status = status(row)?;
    let broadcast = column(row, "taken_broadcast")?;
    let owner = column(row, "owner")?;
    let seen = column(row, "seen")?;
    let now_ms = column(row, "now_ms")?;
    Ok(ClaimResult { owner, taken, before, claim, left, evicted, status, broadcast, seen, now_ms })
}

pub(super) fn status(row: &Row) -> StoreResult<PublisherStatus> {
    read!(row, PublisherStatus { backup, silent_ms, ending })
}

pub(super) fn ended(row: &Row) -> StoreResult<Ended> {
    read!(row, Ended { stream, epoch, session, live, node, service, client, owner, reconnect_ms })
}
