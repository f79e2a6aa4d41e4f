//! `/internal/v1/work`: one exchange in which an edge reports on all its work and gets more. Its parts are sources,
//! outputs, recordings and transcoding. Usage has a route of its own.

use super::{
    body,
    caller::{Edge, part},
    recordings_internal,
    upload::Upload,
};
use crate::{
    config::Config,
    error::ApiError,
    outputs::Outputs,
    ports::Ports,
    sources::Sources,
    store::pg::{periodic, transcoding, usage},
};
use actix_web::{HttpRequest, web};
use cluster::Invalid;
use proto::{EdgeId, internal::TranscodingRequest};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

const REQUEST_BYTES_MAX: usize = 1024 * 1024;

/// Takes a [`proto::internal::WorkRequest`]. A part that fails is left out of the response, so that the others' leases stay valid.
pub async fn exchange(
    caller: Edge,
    req: HttpRequest,
    upload: Upload,
) -> Result<web::Json<Map<String, Value>>, ApiError> {
    let report = upload.report::<Map<_, _>>(&caller, REQUEST_BYTES_MAX).await?;
    let parts = report.value.into_iter().filter(|(_, request)| !request.is_null());
    let results = parts
        .map(async |(name, request)| run(&req, &caller.edge, &name, request).await.map(|response| (name, response)));
    let mut response = Map::new();
    let mut failure = None;
    for result in periodic(futures_util::future::join_all(results)).await {
        match result {
            Ok((name, value)) => {
                response.insert(name, value);
            }
            Err(error) => failure = Some(error),
        }
    }
    match failure {
        Some(error) if response.is_empty() => return Err(error),
        Some(error) => tracing::error!(cause = %kit::telemetry::chain(&error), "a part of an edge's work has failed"),
        None => {}
    }
    Ok(web::Json(response))
}

/// `POST /internal/v1/usage`.
pub async fn add_usage(caller: Edge, ports: web::Data<Ports>, upload: Upload) -> Result<web::Json<Value>, ApiError> {
    let report = upload.report(&caller, REQUEST_BYTES_MAX).await?;
    usage::add(&ports.pg, &caller.edge, &report.value).await?;
    Ok(web::Json(json!({})))
}

fn read<T: DeserializeOwned>(request: Value) -> Result<T, ApiError> {
    serde_path_to_error::deserialize(request).map_err(|error| body::bad_field(&error))
}

async fn run(req: &HttpRequest, edge: &EdgeId, name: &str, request: Value) -> Result<Value, ApiError> {
    let ports = part::<Ports>(req);
    let config = part::<Config>(req);
    Ok(match name {
        "sources" => json!(part::<Sources>(req).work(edge, &read(request)?).await?),
        "outputs" => json!(part::<Outputs>(req).work(&ports, edge, &read(request)?).await?),
        "recordings" => json!(recordings_internal::exchange(&ports, config.rollover, edge, read(request)?).await?),
        "transcoding" => {
            let TranscodingRequest { streams } = read(request)?;
            if streams.len() > TranscodingRequest::STREAMS_MAX {
                return Err(Invalid { field: "streams", rule: "must have at most 512 entries" }.into());
            }
            json!(
                transcoding::policies(&ports.pg, &streams, &config.site.site, config.quotas.transcoded_streams).await?
            )
        }
        _ => return Err(ApiError::bad_request("the parts are sources, outputs, recordings and transcoding")),
    })
}
