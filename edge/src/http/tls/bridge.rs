//! Hands hyper's requests to actix's routes, and their responses back. The two use different versions of the `http` crate.

use crate::error::ApiError;
use actix_http::{BoxedPayloadStream, Payload, error::PayloadError};
use actix_service::{Service as _, boxed::RcService};
use actix_web::{
    HttpResponse, ResponseError as _,
    body::{BodySize, BoxBody, MessageBody as _},
    dev::ServiceResponse,
    http::{self, ConnectionType, header},
};
use bytes::Bytes;
use futures_util::{future::LocalBoxFuture, stream};
use hyper::{
    Method, Request, Response, StatusCode, Version,
    body::{Body, Frame, Incoming},
    header::{CONNECTION, CONTENT_LENGTH, HeaderName, HeaderValue},
};
use std::{
    cell::Cell,
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, ready},
};
use tokio::sync::Notify;

pub(super) type Routes = RcService<actix_http::Request, ServiceResponse, actix_web::Error>;

/// What the requests of a connection tell its timeouts.
#[derive(Default)]
pub(super) struct Activity {
    pub(super) requested: Notify,
    /// Set by each request, and by each piece of a response.
    pub(super) has_moved: Cell<bool>,
}

/// The service of one connection.
pub(super) struct Bridge {
    pub(super) routes: Routes,
    pub(super) client: IpAddr,
    pub(super) activity: Rc<Activity>,
}

impl hyper::service::Service<Request<Incoming>> for Bridge {
    type Response = Response<ResponseBody>;
    type Error = hyper::http::Error;
    type Future = LocalBoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        self.activity.requested.notify_one();
        self.activity.has_moved.set(true);
        let activity = self.activity.clone();
        let method = request.method().clone();
        let version = request.version();
        let handler = to_actix(request, self.client).map(|request| self.routes.call(request));
        Box::pin(async move {
            let response = match handler {
                Some(handler) => handler.await.map_or_else(HttpResponse::from_error, HttpResponse::from),
                None => ApiError::BadRequest("the request's path or a header is malformed".to_owned()).error_response(),
            };
            to_hyper(response, &method, version, activity)
        })
    }
}

fn to_actix(request: Request<Incoming>, client: IpAddr) -> Option<actix_http::Request> {
    let (parts, body) = request.into_parts();
    let mut request = actix_http::Request::with_payload(payload(body));
    let head = request.head_mut();
    head.method = parts.method.as_str().parse().ok()?;
    head.uri = parts.uri.path_and_query()?.as_str().parse().ok()?;
    head.version = if parts.version == Version::HTTP_2 { http::Version::HTTP_2 } else { http::Version::HTTP_11 };
    head.peer_addr = Some(SocketAddr::new(client, 0));
    for (name, value) in &parts.headers {
        head.headers.append(name.as_str().parse().ok()?, header::HeaderValue::from_bytes(value.as_bytes()).ok()?);
    }
    if let Some(authority) = parts.uri.authority() {
        head.headers.insert(header::HOST, authority.as_str().parse().ok()?);
    }
    Some(request)
}

fn payload(mut body: Incoming) -> Payload {
    if body.is_end_stream() {
        return Payload::None;
    }
    let pieces: BoxedPayloadStream = Box::pin(stream::poll_fn(move |cx| {
        // Trailers become an empty piece.
        let piece = Pin::new(&mut body).poll_frame(cx).map_ok(|frame| frame.into_data().unwrap_or_default());
        piece.map_err(|error| PayloadError::Incomplete(Some(io::Error::other(error))))
    }));
    pieces.into()
}

fn to_hyper(
    response: HttpResponse,
    method: &Method,
    version: Version,
    activity: Rc<Activity>,
) -> hyper::http::Result<Response<ResponseBody>> {
    /// `Content-Length`, `Connection` and hyper's `Date`.
    const ADDED_HEADERS: usize = 3;
    let (head, body) = response.into_parts();
    let status = StatusCode::from_u16(head.status().as_u16())?;
    let mut headers = hyper::HeaderMap::with_capacity(head.headers().len() + ADDED_HEADERS);
    for (name, value) in head.headers() {
        headers.append(HeaderName::try_from(name.as_str())?, HeaderValue::from_bytes(value.as_bytes())?);
    }
    if version != Version::HTTP_2 && head.head().connection_type() == ConnectionType::Close {
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    let is_bodiless = [StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&status);
    let size = if is_bodiless { BodySize::None } else { body.size() };
    if let BodySize::Sized(len) = size {
        headers.insert(CONTENT_LENGTH, len.into());
    }
    let left = if method == Method::HEAD { BodySize::None } else { size };
    let mut response = Response::new(ResponseBody { body, left, activity });
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

pub(super) struct ResponseBody {
    body: BoxBody,
    /// With a known size, the last piece also ends the HTTP/2 stream.
    left: BodySize,
    activity: Rc<Activity>,
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.is_end_stream() {
            return Poll::Ready(None);
        }
        let Some(piece) = ready!(Pin::new(&mut self.body).poll_next(cx)) else { return Poll::Ready(None) };
        let piece = piece.map_err(|error| {
            tracing::warn!(%error, "a response broke off");
            io::Error::other(error.to_string())
        })?;
        self.activity.has_moved.set(true);
        super::exchange::note_progress();
        if let BodySize::Sized(left) = &mut self.left {
            *left = left.saturating_sub(piece.len() as u64);
        }
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.left.is_eof()
    }
}
