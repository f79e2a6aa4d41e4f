//! Streams and their keys. Changes are stored in PostgreSQL, then applied to Redis and live sessions.

mod announcements;
mod directory;
pub mod keys;
pub mod managers;
mod replay;
mod srt;
pub mod withdrawal;

use crate::{
    access::authorize,
    config::Config,
    domain::{
        account::Email,
        listing::Listing,
        recordings::check_retention,
        settings::{self, Previous, Settings},
        stream::{Facts, ID_LEN, STREAMS_PER_OWNER_MAX, title},
    },
    error::ApiError,
    ports::Ports,
    secrets::SharedSecrets,
    sessions::SessionTable,
    store::{
        cache::{self, Cache},
        pg::{
            Db, Pg, StoreResult, Transaction,
            audit::{self, Actor},
            broadcasts, clips, for_everyone,
            recordings::retention,
            replays, srt_passphrases,
            stream_keys::{self, Which},
            streams::{self as store, StreamRow},
            tokens, transcoding, users,
        },
    },
    tokens::announce_revoked,
};
use cluster::claims::{Claims, SessionSelector};
pub use directory::Directory;
use kit::clock;
use proto::{
    StreamId, UserId,
    access::Action,
    api::{CreateStream, Stream, Token, UpdateStream, VideoMode},
    session::EndReason,
    stream::Visibility,
    stream_key::StreamKey,
};
use serde_json::json;
use std::{sync::Arc, time::Duration};
use tokio::sync::OnceCell;

/// Attempts to generate a free id. A collision is less likely than a broken random source.
const ID_ATTEMPTS_MAX: usize = 3;

/// The directory's maximum size. The most recently started streams are kept.
const LISTED_MAX: i64 = 100_000;
/// Every page waits for the site's settings, also while the database is unavailable.
const DEFAULTS_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Streams {
    pub(crate) pg: Pg,
    pub(crate) cache: Arc<Cache>,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) secrets: Arc<SharedSecrets>,
    pub(crate) sessions: Arc<SessionTable>,
    pub(crate) directory: Directory,
    pub(crate) open_owner: Option<Email>,
    /// Whether streams can be recorded.
    pub(crate) recordings: bool,
    /// `DEFAULT_VIDEO`, or else what the database says.
    pub(crate) default_video: OnceCell<VideoMode>,
}

impl Streams {
    pub fn new(ports: &Ports, claims: &Arc<Claims<Ports>>, config: &Config) -> Self {
        Self {
            pg: ports.pg.clone(),
            cache: Arc::clone(&ports.cache),
            claims: Arc::clone(claims),
            secrets: Arc::clone(&ports.secrets),
            sessions: Arc::clone(&ports.sessions),
            directory: Directory::new(ports.metrics.clone()),
            open_owner: config.open_streams_owner.clone(),
            recordings: config.site.site.recordings,
            default_video: OnceCell::new_with(config.site.site.default_video),
        }
    }

    /// Creates a stream and its first key.
    pub async fn create(&self, body: &CreateStream, by: &Actor) -> Result<(Stream, StreamKey), ApiError> {
        let transaction = self.pg.begin().await?;
        let (made, key) = self.create_in(&transaction, body, by).await?;
        transaction.commit().await?;
        self.cache.stream_changed(&made.facts()).await;
        Ok((made.into_stream(), key))
    }

    /// The caller commits the transaction, and announces the stream.
    pub(crate) async fn create_in(
        &self,
        db: &impl Db,
        body: &CreateStream,
        by: &Actor,
    ) -> Result<(StreamRow, StreamKey), ApiError> {
        let title = title(&body.title)?;
        let mut settings = self.check(settings::initial(body).map_err(ApiError::internal)?)?;
        settings.imply_review(Previous::default());
        if store::count_of(db, by.user).await?.ok_or(ApiError::Unauthenticated)? >= STREAMS_PER_OWNER_MAX {
            return Err(ApiError::TooManyStreams { limit: STREAMS_PER_OWNER_MAX });
        }
        if users::get(db, by.user).await?.is_some_and(|user| user.watch_only) {
            return Err(ApiError::WatchOnly);
        }
        let id = insert(db, by.user, &title, body).await?;
        store::update(db, &id, &settings).await?;
        if let Some(limits) = body.retention {
            check_retention(limits)?;
            retention::set(db, &id, limits).await?;
        }
        let key = self.generate_key(&id)?;
        stream_keys::insert(db, &id, &key.hash(), None, Some(by.user)).await?;
        let detail = json!({ "title": title, "visibility": body.visibility });
        audit::log(db, by, "stream.create", ("stream", &id), detail).await?;
        let made = store::get(db, &id).await?.ok_or(ApiError::StreamNotFound)?;
        Ok((made, key))
    }

    /// Fails if recording is not configured.
    pub(crate) const fn require_recordings(&self) -> Result<(), ApiError> {
        if self.recordings { Ok(()) } else { Err(ApiError::RecordingsOff) }
    }

    /// Creates the stream that a publisher at an open edge names, owned by `OPEN_STREAMS_OWNER`.
    ///
    /// It is public, has its id as its title, and has no key. Returns false if no owner is configured, the owner has too many streams, or
    /// the id belonged to a deleted stream.
    pub async fn create_open(&self, id: &StreamId) -> StoreResult<bool> {
        let Some(email) = &self.open_owner else { return Ok(false) };
        let transaction = self.pg.begin().await?;
        let Some((owner, _)) = users::by_email(&transaction, email).await? else {
            tracing::error!("OPEN_STREAMS_OWNER names no account; publishers of open edges are refused");
            return Ok(false);
        };
        if store::count_of(&transaction, owner.id).await?.is_none_or(|count| count >= STREAMS_PER_OWNER_MAX)
            || !store::insert(&transaction, id, owner.id, id.as_str(), Visibility::Public).await?
        {
            return Ok(false);
        }
        audit::log(&transaction, None, "stream.create", ("stream", id), json!({ "by": "open edge" })).await?;
        let made = store::get(&transaction, id).await?;
        transaction.commit().await?;
        if let Some(made) = made {
            self.cache.stream_changed(&made.facts()).await;
        }
        Ok(true)
    }

    /// Changes a stream, and disconnects the viewers who may no longer watch it.
    pub async fn update(&self, id: &StreamId, body: &UpdateStream, by: &Actor) -> Result<Stream, ApiError> {
        let mut settings = self.check(body.clone())?;
        let (transaction, was) = self.lock(id, by).await?;
        if body.if_access_version.as_ref().is_some_and(|version| *version != was.access_version()) {
            return Err(ApiError::AccessChanged);
        }
        settings.imply_review(Previous { was_rehearsal: was.details.rehearsal, had_audience: was.has_audience() });
        let changed = apply(&transaction, &was, &settings).await?;
        let action = match (was.details.rehearsal, changed.details.rehearsal) {
            (false, true) => "stream.rehearse",
            (true, false) => "stream.go_live",
            (false, false) | (true, true) => "stream.update",
        };
        let became_private =
            was.details.visibility != Visibility::Private && changed.details.visibility == Visibility::Private;
        let may_exclude = became_private || body.audience.is_some();
        let lapsed = if may_exclude { tokens::revoke_lapsed(&transaction, Some(id), None).await? } else { Vec::new() };
        let title = body.title.as_ref().map(|_| &changed.details.title);
        let fields = Vec::from_iter(settings.names());
        let detail = json!({ "title": title, "visibility": body.visibility, "fields": fields });
        audit::commit(transaction, by, action, ("stream", id), detail).await?;
        self.announce(&changed).await;
        announce_revoked(&self.cache, &self.claims, lapsed).await?;
        if became_private {
            self.claims.end_sessions(&SessionSelector::Visibility(id.clone()), EndReason::Revoked).await?;
        }
        if body.rehearsal == Some(true) {
            // After this reason, players ask again and then wait for the stream.
            self.claims.end_sessions(&SessionSelector::Viewers(id.clone()), EndReason::StreamMoved).await?;
        }
        Ok(self.with_viewers(vec![changed]).remove(0))
    }

    fn check(&self, change: UpdateStream) -> Result<Settings, ApiError> {
        if change.record == Some(true) {
            self.require_recordings()?;
        }
        Ok(Settings::check(change, crate::clock::now())?)
    }

    /// Begins a manager's change. See [`authorize`].
    pub(crate) async fn lock(&self, id: &StreamId, by: &Actor) -> Result<(Transaction, StreamRow), ApiError> {
        let transaction = self.pg.begin().await?;
        let (stream, _) = authorize(&transaction, id, by, Action::Manage).await?;
        Ok((transaction, stream))
    }

    /// Commits a change with its audit entry, and announces it.
    async fn commit(
        &self,
        transaction: Transaction,
        id: &StreamId,
        by: &Actor,
        (action, detail): (&str, serde_json::Value),
    ) -> Result<Stream, ApiError> {
        let changed = store::get(&transaction, id).await?.ok_or(ApiError::StreamNotFound)?;
        audit::commit(transaction, by, action, ("stream", id), detail).await?;
        self.announce(&changed).await;
        Ok(self.with_viewers(vec![changed]).remove(0))
    }

    async fn announce(&self, changed: &StreamRow) {
        if changed.details.owner_disabled {
            self.cache.stream_hidden(&changed.facts()).await;
        } else {
            self.cache.stream_changed(&changed.facts()).await;
        }
    }

    /// `None` until the database has answered once.
    pub async fn default_video(&self) -> Option<VideoMode> {
        let read = self.default_video.get_or_try_init(|| transcoding::default_video(&self.pg));
        tokio::time::timeout(DEFAULTS_TIMEOUT, read).await.ok()?.ok().copied()
    }

    /// Deletes a stream with its keys and tokens, and ends its sessions.
    pub async fn delete(&self, facts: &Facts, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        authorize(&transaction, &facts.id, by, Action::Own).await?;
        let deleted = delete(&transaction, facts, by).await?.ok_or(ApiError::StreamNotFound)?;
        transaction.commit().await?;
        self.end_deleted(&deleted).await
    }

    /// Revokes a deleted stream's credentials and ends its sessions. Call it after the commit, so that reconnects are rejected.
    pub async fn end_deleted(&self, Deleted { facts, key_hashes, tokens }: &Deleted) -> Result<(), ApiError> {
        for token in tokens {
            self.claims.degraded.revoke(token.id, cache::unix(token.expires_at), clock::unix());
        }
        self.cache.stream_deleted(facts, key_hashes, tokens).await;
        self.claims.end_sessions(&SessionSelector::Stream(facts.id.clone()), EndReason::Revoked).await?;
        Ok(())
    }

    /// The directory of all live public streams.
    pub async fn directory(&self) -> Result<Arc<Listing>, ApiError> {
        let read = async {
            let rows = store::directory(&self.pg, LISTED_MAX).await?;
            Ok(self.with_viewers(rows.into_iter().map(StreamRow::redacted).collect()))
        };
        self.directory.listing(for_everyone(read)).await
    }

    pub fn with_viewers(&self, rows: Vec<StreamRow>) -> Vec<Stream> {
        let mut streams: Vec<Stream> = rows.into_iter().map(StreamRow::into_stream).collect();
        let live: Vec<&StreamId> =
            streams.iter().filter(|stream| stream.live.is_some()).map(|stream| &stream.id).collect();
        let counts = self.sessions.viewers(&live);
        let live = streams.iter_mut().filter_map(|stream| stream.live.as_mut());
        for (live, viewers) in live.zip(counts) {
            live.viewers = viewers;
            live.audience = viewers;
        }
        streams
    }
}

/// Stores settings, with what they mean for the stream's recordings, and returns the changed stream.
async fn apply(db: &impl Db, was: &StreamRow, settings: &Settings) -> Result<StreamRow, ApiError> {
    let id = &was.details.id;
    store::update(db, id, settings).await?;
    let changed = store::get(db, id).await?.ok_or(ApiError::StreamNotFound)?;
    if changed.details.rehearsal && !was.details.rehearsal {
        replays::mark_rehearsal_start(db, id).await?;
    }
    if was.details.rehearsal && !changed.details.rehearsal {
        broadcasts::went_live(db, id).await?;
    }
    if was.details.review_recordings && !changed.details.review_recordings {
        replays::open_drafts(db, id).await?;
    }
    Ok(changed)
}

/// A deleted stream and its revoked credentials.
#[derive(Debug)]
pub struct Deleted {
    facts: Facts,
    key_hashes: Vec<String>,
    tokens: Vec<Token>,
}

/// Deletes a stream with its keys and tokens; `None` when it is gone already.
pub async fn delete(db: &impl Db, facts: &Facts, by: &Actor) -> Result<Option<Deleted>, ApiError> {
    if !store::delete(db, &facts.id).await? {
        return Ok(None);
    }
    srt_passphrases::delete(db, &facts.id).await?;
    clips::revoke_all(db, Some(&facts.id), None).await?;
    let keys = stream_keys::retire(db, &facts.id, Which::All, 0).await?;
    let tokens = tokens::revoke_all(db, &facts.id).await?;
    audit::log(db, by, "stream.delete", ("stream", &facts.id), json!({})).await?;
    Ok(Some(Deleted { facts: facts.clone(), key_hashes: keys.into_iter().map(|key| key.hash).collect(), tokens }))
}

async fn insert(db: &impl Db, owner: UserId, title: &str, body: &CreateStream) -> Result<StreamId, ApiError> {
    for _ in 0..ID_ATTEMPTS_MAX {
        let id = StreamId::parse(&kit::random::letters(ID_LEN)).map_err(ApiError::internal)?;
        if store::insert(db, &id, owner, title, body.visibility).await? {
            return Ok(id);
        }
    }
    Err(ApiError::internal("every generated stream id was taken"))
}
