//! Sources: cameras and other addresses that edges pull, and programmes of recordings that they play.
//!
//! Stores their settings, with the addresses sealed, and assigns them to edges.

mod import;
mod programme;

pub use import::check_puller;

use crate::{
    access::authorize,
    domain::source::{self as rules, address},
    error::ApiError,
    ports::Ports,
    sessions::traffic,
    store::pg::{
        audit::{self, Actor},
        leases, pictures, sealed,
        sources::{self as store, Leased, Settings},
    },
};
use cluster::{
    Invalid,
    claims::{Claims, SessionSelector},
    scheduler::Offer,
};
use proto::{
    EdgeId, StreamId,
    access::Action,
    api::{EncoderRole, PutSource, Source, SourceFailure, SourceMode, SourceState, SourceStep, SourceTest, TestSource},
    fleet::{EdgeInfo, EdgeState, FLEET_ALIVE_MS},
    internal::{
        Cover, SOURCE_TEST_PATH, SOURCES_MAX, SourceAddress, SourceInput, SourceReport, SourceWork, SourcesRequest,
        bearer, source_credential, source_hash,
    },
    session::EndReason,
};
use serde_json::json;
use std::{sync::Arc, time::Duration};
use uuid::Uuid;

/// An edge waits up to 30 s for a keyframe, and then decodes it.
const TEST_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Debug)]
pub struct Sources {
    pub(crate) ports: Ports,
    pub(crate) claims: Arc<Claims<Ports>>,
}

impl Sources {
    pub async fn get(&self, stream: &StreamId) -> Result<Source, ApiError> {
        let pg = &self.ports.pg;
        let settings = store::get_settings(pg, stream).await?.ok_or(ApiError::SourceNotFound)?;
        let mut private_recordings = Vec::new();
        if !settings.recordings.is_empty() {
            // A programme that no edge plays would otherwise list what it may no longer play.
            private_recordings = programme::review(pg, stream, &settings).await?.private_recordings;
        }
        let mut source = store::get(pg, stream).await?.ok_or(ApiError::SourceNotFound)?;
        source.private_recordings = private_recordings;
        if source.state == SourceState::Waiting {
            source.error = self.edge_in(source.zone.as_deref()).await.err();
        }
        Ok(source)
    }

    pub async fn put(&self, stream: &StreamId, body: &PutSource, by: &Actor) -> Result<Source, ApiError> {
        let invalid = |field, rule| Err(Invalid { field, rule }.into());
        let zone = rules::zone(body.zone.as_deref())?;
        let backup = body.role == Some(EncoderRole::Backup);
        if backup && body.mode == SourceMode::OnDemand {
            return invalid("mode", "must be `always` for a backup, which has to be ready");
        }
        let transaction = self.ports.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        let stored = store::lock(&transaction, stream).await?;
        let id = stored.as_ref().map_or_else(Uuid::new_v4, |stored| stored.id);
        let mode = body.mode;
        let empty = Settings { id, mode, backup, zone, ..Settings::default() };
        let settings = match (&body.url, &body.recordings, stored) {
            (Some(_), Some(_), _) => return invalid("url", "cannot be combined with `recordings`"),
            (_, None, _) if body.start_at.is_some() || body.repeats || body.allow_private => {
                return invalid("recordings", "are needed for `start_at`, `loop` and `allow_private`");
            }
            (Some(url), None, _) => {
                let (address, server) = address(url)?;
                Settings { server: Some(server), address: Some(self.seal(id, &address)?), ..empty }
            }
            (None, Some(ids), _) => Settings {
                recordings: ids.clone(),
                consented: programme::check(&transaction, stream, ids, by.user, body.allow_private).await?,
                start_at: Some(body.start_at.unwrap_or_else(crate::clock::now)),
                repeats: body.repeats,
                made_by: Some(by.user),
                ..empty
            },
            (None, None, Some(stored)) => Settings { mode, backup, zone: empty.zone, ..stored },
            (None, None, None) => return invalid("url", "or `recordings` is required"),
        };
        let settings = self.pin(settings, body.fingerprint.as_deref())?;
        store::put(&transaction, stream, &source_hash(stream), &settings).await?;
        let detail = json!({
            "server": settings.server, "recordings": settings.recordings.len(), "private_recordings": settings.consented,
            "mode": mode, "backup": backup,
        });
        audit::commit(transaction, by, "stream.set_source", ("stream", stream), detail).await?;
        self.get(stream).await
    }

    fn seal(&self, id: Uuid, address: &SourceAddress) -> Result<Vec<u8>, ApiError> {
        let plain = serde_json::to_vec(address).map_err(ApiError::internal)?;
        self.ports.secrets.sealer.seal(&sealed::SOURCE.purpose(id), &plain).map_err(ApiError::internal)
    }

    fn open(&self, settings: &Settings) -> Option<SourceAddress> {
        let opened =
            self.ports.secrets.sealer.open(&sealed::SOURCE.purpose(settings.id), settings.address.as_ref()?).ok()?;
        serde_json::from_slice(&opened.plain).ok()
    }

    fn pin(&self, settings: Settings, fingerprint: Option<&str>) -> Result<Settings, ApiError> {
        let Some(fingerprint) = fingerprint else { return Ok(settings) };
        let address = self.open(&settings).ok_or(Invalid { field: "fingerprint", rule: "needs `url`" })?;
        Ok(Settings { address: Some(self.seal(settings.id, &rules::pinned(address, fingerprint)?)?), ..settings })
    }

    /// An edge that can pull in this zone. The error is for the stream's owner.
    async fn edge_in(&self, zone: Option<&str>) -> Result<EdgeInfo, String> {
        let oldest_ms = kit::clock::unix_ms().saturating_sub(FLEET_ALIVE_MS);
        let is_fit = |edge: &EdgeInfo| edge.seen_at_ms > oldest_ms && (zone.is_none() || edge.zone.as_deref() == zone);
        let rank = |edge: &EdgeInfo| (edge.version == kit::VERSION, edge.state == EdgeState::Ready, edge.seen_at_ms);
        let place = zone.map(|zone| format!(" in the zone {zone}")).unwrap_or_default();
        let best = self.ports.edges().await.into_iter().filter(is_fit).max_by_key(rank);
        best.ok_or_else(|| format!("No edge that pulls sources is running{place}."))
    }

    /// Has an edge connect to an address. Nothing is stored.
    pub async fn test(&self, body: &TestSource) -> Result<SourceTest, ApiError> {
        let address = rules::pinned(address(&body.url)?.0, body.fingerprint.as_deref().unwrap_or_default())?;
        let failed = |detail| SourceTest {
            failure: Some(SourceFailure { step: SourceStep::Connect, detail, fingerprint: None }),
            ..SourceTest::default()
        };
        let edge = match self.edge_in(rules::zone(body.zone.as_deref())?.as_deref()).await {
            Ok(edge) => edge,
            Err(detail) => return Ok(failed(detail)),
        };
        let bearer = bearer(&self.ports.secrets.get()?.keyring.current, &edge.id, kit::clock::unix());
        let request = self.ports.srs.http().post(format!("{}{SOURCE_TEST_PATH}", edge.url)).bearer_auth(bearer);
        let response =
            async { request.timeout(TEST_TIMEOUT).json(&address).send().await?.error_for_status()?.json().await };
        Ok(response.await.unwrap_or_else(|error: reqwest::Error| {
            tracing::warn!(edge = %edge.id, cause = %kit::telemetry::chain(&error), "an edge did not test a source");
            failed("The test could not run, because the edge is busy or unreachable. Try again.".to_owned())
        }))
    }

    /// Also ends its broadcast, even if its edge is unreachable.
    pub async fn delete(&self, stream: &StreamId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.ports.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        if !store::delete(&transaction, stream).await? {
            return Err(ApiError::SourceNotFound);
        }
        audit::commit(transaction, by, "stream.delete_source", ("stream", stream), json!({})).await?;
        let publishers = SessionSelector::Credential(stream.clone(), source_credential(stream));
        self.claims.end_sessions(&publishers, EndReason::Kicked).await?;
        Ok(())
    }

    /// An authorized viewer wants a stream that is offline. Returns whether it has an on-demand source.
    pub async fn demand(&self, stream: &StreamId) -> Result<bool, ApiError> {
        Ok(store::demand(&self.ports.pg, std::slice::from_ref(stream)).await? > 0)
    }

    pub async fn slate(&self, stream: &StreamId) -> Result<Option<Cover>, ApiError> {
        Ok(pictures::slate(&self.ports.pg, stream).await?)
    }

    /// Stores an edge's reports, and returns the sources assigned to it.
    pub async fn work(&self, edge: &EdgeId, request: &SourcesRequest) -> Result<Vec<SourceWork>, ApiError> {
        if request.reports.len().max(request.awaited.len()) > SOURCES_MAX {
            return Err(ApiError::bad_request(format!("a list may have at most {SOURCES_MAX} entries")));
        }
        let pg = &self.ports.pg;
        if !leases::SOURCES.exists(pg).await? {
            return Ok(Vec::new());
        }
        for report in &request.reports {
            store::report(pg, edge, report).await?;
        }
        // This comes first, because the demand may have expired while PostgreSQL was unavailable.
        let held = store::held(pg, edge).await?;
        self.extend_demand(&held).await?;
        let SourcesRequest { zone, draining, awaited, .. } = request;
        if !draining {
            store::take_back(pg, edge).await?;
        }
        let room = SOURCES_MAX.saturating_sub(held.len()) as u64;
        let offer =
            Offer { zone: zone.as_deref(), room, capacity: room, hands_over: true, is_draining: *draining, awaited };
        let surplus = self.ports.schedule(&leases::SOURCES, edge, &offer).await?;
        if !surplus.is_empty() {
            store::give_up(pg, edge, &surplus).await?;
        }
        let mut work = Vec::new();
        for source in store::of_edge(pg, edge, request.draining).await? {
            let input = self.input(&source).await?;
            let Leased { stream, settings, leaving, replaces, revision } = source;
            match input {
                Ok(input) => {
                    work.push(SourceWork { stream, input, backup: settings.backup, revision, replaces, leaving })
                }
                Err(error) => {
                    let state = SourceState::Failed;
                    let error = Some(error.to_owned());
                    store::report(pg, edge, &SourceReport { stream, state, error, unreadable: Vec::new() }).await?;
                }
            }
        }
        Ok(work)
    }

    /// The inner error is for the stream's owner.
    async fn input(
        &self,
        Leased { stream, settings, .. }: &Leased,
    ) -> Result<Result<SourceInput, &'static str>, ApiError> {
        if settings.address.is_some() {
            return Ok(self
                .open(settings)
                .map(SourceInput::Address)
                .ok_or("The stored address cannot be decrypted. Enter it again."));
        }
        Ok(programme::review(&self.ports.pg, stream, settings).await?.schedule.map(SourceInput::Recordings))
    }

    /// Keeps on-demand sources running while they are watched. Viewers behind a CDN have no sessions, but their edges'
    /// traffic shows them.
    async fn extend_demand(&self, held: &[(StreamId, SourceMode)]) -> Result<(), ApiError> {
        let streams: Vec<_> =
            held.iter().filter(|(_, mode)| *mode == SourceMode::OnDemand).map(|(stream, _)| stream).collect();
        let viewers = self.ports.sessions.viewers(&streams);
        let egress = if viewers.contains(&0) { traffic::egress(&self.ports.kv).await.ok() } else { None };
        let is_sent =
            |stream: &StreamId| egress.as_ref().and_then(|egress| egress.get(stream)).is_some_and(|kbps| *kbps > 0);
        let watched: Vec<_> = streams
            .into_iter()
            .zip(viewers)
            .filter(|(stream, viewers)| *viewers > 0 || is_sent(stream))
            .map(|(stream, _)| stream.clone())
            .collect();
        if !watched.is_empty() {
            store::demand(&self.ports.pg, &watched).await?;
        }
        Ok(())
    }
}
