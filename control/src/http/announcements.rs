//! `/v1/streams/{stream}/announcements`: mail to a stream's audience, with an invitation or the news of a replay.

use super::{body::Json, caller::Owner};
use crate::{config::Config, error::ApiError, mail::Mailer, streams::Streams};
use actix_web::web::{self, Data};
use proto::api::{Announce, Announcements};

/// The mailer, if the caller may use it. With open registration only administrators may, because anyone could
/// otherwise write to every account, or to any address.
fn mailer<'a>(owner: &Owner, config: &'a Config) -> Result<&'a Mailer, ApiError> {
    let mailer = config.mail.as_ref().ok_or(ApiError::MailOff)?;
    if config.registration_open && !owner.is_admin { Err(ApiError::MailRestricted) } else { Ok(mailer) }
}

/// Get the mail to a stream's audience
///
/// How many people it would reach, and what was last sent.
#[utoipa::path(get, path = "/v1/streams/{stream}/announcements", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Announcements), (status = 403, description = "mail-restricted"),
        (status = 404, description = "stream-not-found"), (status = 409, description = "mail-off")))]
pub async fn announcements(
    owner: Owner,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Announcements>, ApiError> {
    mailer(&owner, &config)?;
    streams.announcements(&owner.stream.details.id).await.map(web::Json)
}

/// Mail a stream's audience
///
/// Queues the invitation, or the news of the replay, for each member. A stream can send each kind three times a day.
#[utoipa::path(post, path = "/v1/streams/{stream}/announcements", tag = "streams", request_body = Announce, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Announcements), (status = 403, description = "mail-restricted"),
        (status = 404, description = "stream-not-found"), (status = 409, description = "mail-off"),
        (status = 422, description = "invalid-value"), (status = 429, description = "rate-limited")))]
pub async fn announce(
    owner: Owner,
    body: Json<Announce>,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Announcements>, ApiError> {
    let id = &owner.stream.details.id;
    streams.mail_audience(id, body.value.kind, &mailer(&owner, &config)?.origin, &owner.by).await?;
    streams.announcements(id).await.map(web::Json)
}
