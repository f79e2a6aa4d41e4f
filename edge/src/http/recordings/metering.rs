//! Counts the bytes of recordings as they are sent, so that an aborted download counts only in part.

use super::Services;
use crate::clients::sessions::{Amount, Sessions};
use actix_web::{
    Error, FromRequest as _,
    body::{BodySize, BoxBody, MessageBody},
    dev::{ServiceRequest, ServiceResponse},
    http::Method,
    middleware::Next,
    web,
};
use bytes::Bytes;
use proto::{StreamId, api::UsageKind};
use std::{
    pin::Pin,
    task::{Context, Poll},
};

struct MeteredBody {
    body: BoxBody,
    sessions: Sessions,
    stream: StreamId,
    kind: UsageKind,
}

impl MessageBody for MeteredBody {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let next = Pin::new(&mut self.body).poll_next(context);
        if let Poll::Ready(Some(Ok(chunk))) = &next {
            self.sessions.meter(&self.stream, self.kind, Amount::bytes(chunk.len() as u64));
        }
        next
    }
}

pub(in crate::http) async fn count(req: ServiceRequest, next: Next<BoxBody>) -> Result<ServiceResponse, Error> {
    let response = next.call(req).await?;
    let req = response.request();
    let stream = StreamId::parse(req.match_info().query("stream")).ok();
    let Some(stream) = stream.filter(|_| response.status().is_success() && req.method() == Method::GET) else {
        return Ok(response);
    };
    let is_download = req.match_info().get("segment").is_none() && req.match_info().as_str().ends_with(".mp4");
    let kind = if is_download { UsageKind::Download } else { UsageKind::Replay };
    let services = web::Data::<Services>::extract(req).await?;
    let sessions = services.cluster.replica.sessions.clone();
    Ok(response.map_body(|_, body| BoxBody::new(MeteredBody { body, sessions, stream, kind })))
}
