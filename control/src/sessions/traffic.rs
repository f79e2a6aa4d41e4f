//! Session traffic statistics, which edges write to Redis.

use crate::{
    domain::metadata::valid_viewer_id,
    store::pg::{
        Pg,
        tokens::{self, Labels},
        views::Ended,
    },
};
use futures_util::future::{join, join3};
use kit::{
    clock,
    kv::{Cmd, Kv, KvError},
};
use proto::{
    EdgeId, SessionId, StreamId, TokenId,
    api::{SessionRead, View},
    keys,
    session::{Credential, Known, Protocol, Role, Session},
    traffic::{Sample, VIEWER_INTERVAL_MAX_MS},
};
use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};
use time::OffsetDateTime;

fn percent(permille: u32) -> f64 {
    f64::from(permille) / 10.0
}

/// When the viewer left. That is before the session closed if it timed out, or if its edge's report was delayed.
fn left_at(session: &Session, last_sample: Option<Sample>) -> Option<OffsetDateTime> {
    let closed_at = session.closed_at?;
    match last_sample.and_then(sampled_at) {
        Some(at) => Some(at.max(session.opened_at).min(closed_at)),
        None => Some(closed_at),
    }
}

fn sampled_at(sample: Sample) -> Option<OffsetDateTime> {
    let since_epoch = Duration::from_millis(sample.at_ms).try_into().ok()?;
    OffsetDateTime::UNIX_EPOCH.checked_add(since_epoch)
}

/// Builds the view records of ended sessions. `carried` is the edge's report for a single session, which is more accurate than Redis.
pub async fn views(kv: &Kv, ended: &[&Known], carried: Option<Sample>) -> Vec<Ended> {
    let viewers: Vec<&Known> = ended.iter().copied().filter(|known| known.session.role == Role::Play).collect();
    // Only HLS viewers use several edges.
    let asked = viewers.iter().filter(|known| carried.is_none() || known.session.protocol == Protocol::Hls);
    let asked: Vec<&Session> = asked.map(|known| &known.session).collect();
    let tokens: Vec<TokenId> = viewers.iter().copied().filter_map(token_of).collect();
    let (samples, issued) = join(samples(kv, &asked), issuers_viewer_ids(kv, &tokens)).await;
    let view = |session: &Session, token: Option<TokenId>| {
        let counted = samples.get(&session.id).copied().unwrap_or_default();
        let own = carried.unwrap_or_default();
        let quality = own.quality.or(counted.quality);
        Some(View {
            id: session.id,
            stream: session.stream.clone(),
            protocol: session.protocol,
            edge: session.edge.clone(),
            ip: session.ip,
            started_at: session.opened_at,
            ended_at: left_at(session, carried)?,
            reason: session.reason?,
            bytes: own.sent.max(counted.sent).min(u64::MAX / 2),
            first_picture_ms: quality.first_picture_ms.map(u64::from),
            round_trip_ms: quality.round_trip_ms.map(u64::from),
            jitter_ms: quality.jitter_ms.map(u64::from),
            loss_percent: quality.loss_permille.map(percent),
            stalled_ms: quality.stalled_ms.map(u64::from),
            rendition: own.rendition.or(counted.rendition),
            viewer_id: token.and_then(|token| issued.get(&token).cloned()),
            name: None,
            metadata: BTreeMap::new(),
        })
    };
    let mut views = Vec::new();
    for known in viewers {
        let token = token_of(known);
        if let Some(view) = view(&known.session, token) {
            views.push(Ended { view, token });
        }
    }
    views
}

/// Adds traffic statistics and share link names to sessions. Statistics are absent without Redis, and for sessions whose media bypasses the
/// edges.
pub async fn shown(pg: &Pg, kv: &Kv, sessions: Vec<Known>) -> Vec<SessionRead> {
    let asked: Vec<&Session> = sessions.iter().map(|known| &known.session).collect();
    let tokens: Vec<TokenId> = sessions.iter().filter_map(token_of).collect();
    let (samples, mut labels, issued) =
        join3(samples(kv, &asked), labels(pg, &tokens), issuers_viewer_ids(kv, &tokens)).await;
    labels.extend(issued.into_iter().map(|(token, id)| (token, Labels { name: None, viewer_id: Some(id) })));
    let add = |known: Known| {
        let found = token_of(&known).and_then(|token| labels.get(&token));
        let Labels { name: link, viewer_id } = found.cloned().unwrap_or_default();
        let session = known.session;
        let sample = samples.get(&session.id);
        let quality = sample.map(|sample| sample.quality).unwrap_or_default();
        SessionRead {
            bytes_received: sample.map(|sample| sample.received),
            bytes_sent: sample.map(|sample| sample.sent),
            kbps: sample.map(|sample| sample.kbps),
            loss_percent: quality.loss_permille.map(percent),
            jitter_ms: quality.jitter_ms,
            round_trip_ms: quality.round_trip_ms,
            first_picture_ms: quality.first_picture_ms,
            rendition: sample.and_then(|sample| sample.rendition),
            link,
            viewer_id,
            session,
        }
    };
    sessions.into_iter().map(add).collect()
}

pub(super) fn token_of(known: &Known) -> Option<TokenId> {
    known.credential.as_ref().and_then(Credential::token)
}

async fn labels(pg: &Pg, tokens: &[TokenId]) -> HashMap<TokenId, Labels> {
    if tokens.is_empty() {
        return HashMap::new();
    }
    tokens::labels(pg, tokens).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "sessions are listed without link names and viewer ids");
        HashMap::new()
    })
}

/// The viewer ids that edges have read from the tokens of other issuers.
pub(super) async fn issuers_viewer_ids(kv: &Kv, tokens: &[TokenId]) -> HashMap<TokenId, String> {
    let tokens: Vec<TokenId> = tokens.iter().copied().filter(TokenId::is_foreign).collect();
    if tokens.is_empty() {
        return HashMap::new();
    }
    let replies = kv.run(tokens.iter().map(|token| Cmd::get(&keys::viewer_id(token))).collect()).await;
    let replies = replies.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot read the viewer ids of other issuers' tokens");
        Vec::new()
    });
    let mut viewer_ids = HashMap::new();
    for (token, reply) in tokens.into_iter().zip(replies) {
        let Some(text) = reply.text() else { continue };
        if let Some(viewer_id) = valid_viewer_id(text) {
            viewer_ids.insert(token, viewer_id);
        }
    }
    viewer_ids
}

/// The sums over the edges that have carried each session.
async fn samples(kv: &Kv, sessions: &[&Session]) -> HashMap<SessionId, Sample> {
    let reads = |session: &&Session| {
        let own = session.edge.as_ref().map(|edge| Cmd::on("HGET", &keys::traffic(edge)).arg(session.id.to_string()));
        std::iter::once(Cmd::hgetall(&keys::session_traffic(&session.id))).chain(own)
    };
    let reads: Vec<_> = sessions.iter().flat_map(reads).collect();
    let replies = if reads.is_empty() { Vec::new() } else { kv.run(reads).await.unwrap_or_default() };
    let mut replies = replies.into_iter();
    let now_ms = clock::unix_ms();
    let sum = |session: &&Session| {
        let mut by_edge = replies.next()?.map().unwrap_or_default();
        if let Some(edge) = &session.edge {
            let reply = replies.next()?;
            if let Some(own) = reply.text() {
                by_edge.insert(edge.to_string(), own.to_owned().into());
            }
        }
        let mut sum = None::<Sample>;
        for (edge, text) in &by_edge {
            let Ok(text) = std::str::from_utf8(text) else { continue };
            let Some(sample) = Sample::decode(text) else { continue };
            let is_own = session.edge.as_ref().is_some_and(|own| own.as_str() == edge);
            let allowance_ms = if is_own && session.role == Role::Play { VIEWER_INTERVAL_MAX_MS } else { 0 };
            sum = Some(sum.unwrap_or_default().and(sample, now_ms.saturating_sub(allowance_ms)));
        }
        Some((session.id, sum?))
    };
    sessions.iter().filter_map(sum).collect()
}

/// What all edges together send to the viewers of each stream, in kbit/s.
pub async fn egress(kv: &Kv) -> Result<HashMap<StreamId, u64>, KvError> {
    let reads: Vec<_> = edges(kv).await?.iter().map(|edge| Cmd::get(&keys::egress(edge))).collect();
    let replies = if reads.is_empty() { Vec::new() } else { kv.run(reads).await? };
    let mut totals = HashMap::new();
    for reply in &replies {
        let Some(text) = reply.text() else { continue };
        let Ok(report) = serde_json::from_str::<HashMap<StreamId, u64>>(text) else { continue };
        for (stream, kbps) in report {
            let total: &mut u64 = totals.entry(stream).or_default();
            *total = total.saturating_add(kbps);
        }
    }
    Ok(totals)
}

async fn edges(kv: &Kv) -> Result<Vec<EdgeId>, KvError> {
    let names = kv.one(Cmd::on("HKEYS", keys::EDGES)).await?.texts()?;
    Ok(names.iter().filter_map(|name| EdgeId::parse(name).ok()).collect())
}
