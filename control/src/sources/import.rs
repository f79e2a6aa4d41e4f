//! Creates a stream with a source for each new camera of a list, and renames the others on request.

use super::Sources;
use crate::{
    access::authorize,
    domain::{
        settings,
        source::list::{Camera, List, Row},
        stream::{Facts, STREAMS_PER_OWNER_MAX},
    },
    error::ApiError,
    store::pg::{
        Db,
        audit::{self, Actor},
        sources::{self as store, Settings},
        streams, users,
    },
    streams::Streams,
};
use proto::{
    access::Action,
    api::{ImportOutcome, ImportedRow, SourceImport, UpdateStream, User, UserRole},
    internal::source_hash,
};
use serde_json::json;
use std::collections::HashMap;
use uuid::Uuid;

/// The invalid rows that a refusal names. A dry run lists all.
const ERRORS_MAX: usize = 100;

/// Fails unless the account may test and import sources. `for_users` is the setting `SOURCES_FOR_USERS`.
pub fn check_puller(account: &User, for_users: bool) -> Result<(), ApiError> {
    if account.role != UserRole::Admin && !for_users {
        return Err(ApiError::SourcesRestricted);
    }
    if account.watch_only { Err(ApiError::WatchOnly) } else { Ok(()) }
}

fn check_rows(rows: &[ImportedRow]) -> Result<(), ApiError> {
    let mut errors = rows.iter().filter_map(|row| Some(format!("line {}: {}", row.line, row.error.as_ref()?)));
    let mut named: Vec<_> = errors.by_ref().take(ERRORS_MAX).collect();
    if named.is_empty() {
        return Ok(());
    }
    let others = errors.count();
    if others > 0 {
        named.push(format!("A dry run also lists the other {others}"));
    }
    Err(ApiError::bad_request(format!("nothing was imported. {}", named.join(". "))))
}

async fn rename_streams(db: &impl Db, rows: &[ImportedRow], by: &Actor) -> Result<Vec<Facts>, ApiError> {
    let mut renamed = Vec::new();
    for row in rows {
        let ImportedRow { title, stream: Some(id), previous_title: Some(_), .. } = row else { continue };
        authorize(db, id, by, Action::Manage).await?;
        let change = UpdateStream { title: Some(title.clone()), ..UpdateStream::default() };
        streams::update(db, id, &settings::Settings::check(change, crate::clock::now())?).await?;
        audit::log(db, by, "stream.update", ("stream", id), json!({ "title": title, "fields": ["title"] })).await?;
        renamed.push(streams::get(db, id).await?.ok_or(ApiError::StreamNotFound)?.facts());
    }
    Ok(renamed)
}

impl Sources {
    /// Adds all new cameras, or none. A dry run reports invalid rows instead of failing.
    pub async fn import(
        &self,
        streams: &Streams,
        list: List,
        dry_run: bool,
        rename: bool,
        by: &Actor,
        for_users: bool,
    ) -> Result<SourceImport, ApiError> {
        let transaction = self.ports.pg.begin().await?;
        // This locks the account, so that concurrent imports see each other's cameras.
        streams::count_of(&transaction, by.user).await?;
        // The account may have lost the right while its file arrived.
        let account = users::lock_enabled(&transaction, by.user).await?.ok_or(ApiError::Unauthenticated)?;
        check_puller(&account, for_users)?;
        let owned = store::of_owner(&transaction, by.user).await?;
        let identity = |source: &Settings| Some((self.open(source)?.url, source.zone.clone()));
        let known: HashMap<_, _> =
            owned.iter().filter_map(|(id, title, source)| Some((identity(source.as_ref()?)?, (id, title)))).collect();
        let mut rows = Vec::new();
        let mut new = Vec::new();
        for Row { line, title, camera } in list.rows {
            let server = camera.as_ref().ok().map(|camera| camera.server.clone());
            let camera = camera.and_then(|camera| {
                if camera.stream.record {
                    streams.require_recordings().map_err(|error| error.to_string())?;
                }
                Ok(camera)
            });
            let (outcome, existing, error) = match camera.map(|camera| (known.get(&camera.identity()), camera)) {
                Err(error) => (ImportOutcome::Invalid, None, Some(error)),
                Ok((Some(existing), _)) => (ImportOutcome::Exists, Some(*existing), None),
                Ok((None, camera)) => {
                    new.push(camera);
                    (ImportOutcome::New, None, None)
                }
            };
            let stream = existing.map(|(id, _)| id.clone());
            let previous_title = existing.map(|(_, stored)| stored.clone()).filter(|stored| *stored != title);
            rows.push(ImportedRow { line, title, outcome, server, stream, previous_title, error });
        }
        if i64::try_from(owned.len() + new.len()).unwrap_or(i64::MAX) > STREAMS_PER_OWNER_MAX {
            return Err(ApiError::TooManyStreams { limit: STREAMS_PER_OWNER_MAX });
        }
        if dry_run {
            return Ok(SourceImport { rows, ignored_columns: list.ignored_columns });
        }
        check_rows(&rows)?;
        let mut changed = if rename { rename_streams(&transaction, &rows, by).await? } else { Vec::new() };
        for (row, Camera { stream, address, server, mode, zone }) in
            rows.iter_mut().filter(|row| row.outcome == ImportOutcome::New).zip(new)
        {
            let stream = streams.create_in(&transaction, &stream, by).await?.0.facts();
            let id = Uuid::new_v4();
            let detail = json!({ "server": server, "mode": mode });
            let source = Settings {
                id,
                server: Some(server),
                address: Some(self.seal(id, &address)?),
                mode,
                zone,
                ..Settings::default()
            };
            store::put(&transaction, &stream.id, &source_hash(&stream.id), &source).await?;
            audit::log(&transaction, by, "stream.set_source", ("stream", &stream.id), detail).await?;
            row.stream = Some(stream.id.clone());
            changed.push(stream);
        }
        transaction.commit().await?;
        for stream in &changed {
            self.ports.cache.stream_changed(stream).await;
        }
        Ok(SourceImport { rows, ignored_columns: list.ignored_columns })
    }
}
