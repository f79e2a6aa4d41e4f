//! Transcoding policy for edges.

use super::{body, caller::Edge};
use crate::{
    config::Config,
    error::ApiError,
    store::pg::{Pg, transcoding as store},
};
use actix_web::web::{self, Data};
use cluster::Invalid;
use proto::internal::{TranscodingPolicy, TranscodingRequest};

/// A stream id in a JSON list takes less than 128 bytes.
const REQUEST_BYTES_MAX: usize = TranscodingRequest::STREAMS_MAX * 128;

/// `POST /internal/v1/transcoding`: the ladder of each stream, and whether its owner's quota allows transcoding it.
pub async fn policies(
    _: Edge,
    payload: web::Payload,
    pg: Data<Pg>,
    config: Data<Config>,
) -> Result<web::Json<Vec<TranscodingPolicy>>, ApiError> {
    let TranscodingRequest { streams } = body::parse(&body::read(payload, REQUEST_BYTES_MAX).await?)?;
    if streams.len() > TranscodingRequest::STREAMS_MAX {
        return Err(Invalid { field: "streams", rule: "must have at most 512 entries" }.into());
    }
    Ok(web::Json(store::policies(&**pg, &streams, &config.site.site, config.quotas.transcoded_streams).await?))
}
