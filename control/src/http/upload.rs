//! Bodies that are too large for [`body::Json`]. Nothing is read until the handler, having checked rights and target, asks for it.

use super::{
    body::{self, BODY_SECONDS_MAX},
    caller::{Edge, part},
};
use crate::{
    error::ApiError,
    limits::{Limits, Sender},
    shares::Permit,
};
use actix_web::{
    FromRequest, HttpRequest, HttpResponse,
    body::SizedStream,
    dev::Payload,
    http::header::{self, ContentType},
    web::{self, Bytes, Data},
};
use futures_util::{StreamExt as _, future::LocalBoxFuture, stream};
use proto::UserId;
use serde::de::DeserializeOwned;
use std::{convert::Infallible, time::Duration};
use tokio::{sync::mpsc, time::timeout};

const CHUNK_BYTES: usize = 64 * 1024;

/// A request's body, not read yet.
pub struct Upload {
    payload: web::Payload,
    /// `None` if it is sent in chunks.
    announced: Option<usize>,
    limits: Data<Limits>,
}

proto::debug_fields!(Upload { announced });

/// What a body was parsed to. It counts against the limits until it is dropped.
#[derive(Debug)]
pub struct Parsed<T> {
    pub value: T,
    _memory: Permit,
    /// Limits how many bodies are parsed and stored at once; see [`Limits::turn`].
    _turn: Option<Permit>,
}

impl FromRequest for Upload {
    type Error = ApiError;
    type Future = LocalBoxFuture<'static, Result<Self, ApiError>>;
    fn from_request(req: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let announced = req.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
        let limits = part::<Limits>(req);
        let payload = web::Payload::from_request(req, payload);
        Box::pin(
            async move { Ok(Self { payload: payload.await.map_err(ApiError::internal_text)?, announced, limits }) },
        )
    }
}

impl Upload {
    /// Reads an account's file of at most `limit` bytes, and parses it on the blocking thread pool.
    pub async fn file<T: Send + 'static>(
        self,
        account: UserId,
        limit: usize,
        parse: impl FnOnce(Vec<u8>) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<Parsed<T>, ApiError> {
        let sender = Sender::Account(account);
        let limits = self.limits.clone();
        let (bytes, memory) = self.read(&sender, limit).await?;
        let turn = limits.turn(&sender).await?;
        let value = web::block(move || parse(bytes)).await.map_err(ApiError::internal)??;
        Ok(Parsed { value, _memory: memory, _turn: Some(turn) })
    }

    /// Reads an edge's JSON. It takes no turn, because one slow report must not delay the renewal of leases. The server's workers parse it,
    /// one body each.
    pub async fn report<T: DeserializeOwned>(self, from: &Edge, limit: usize) -> Result<Parsed<T>, ApiError> {
        let (bytes, memory) = self.read(&Sender::Report(from.edge.clone()), limit).await?;
        Ok(Parsed { value: body::parse(&bytes)?, _memory: memory, _turn: None })
    }

    async fn read(self, sender: &Sender, limit: usize) -> Result<(Vec<u8>, Permit), ApiError> {
        let size = self.announced.unwrap_or(limit);
        if size > limit {
            return Err(ApiError::BodyTooLarge { limit });
        }
        let memory = self.limits.reserve(sender, size).await?;
        let bytes = body::read_into(Vec::with_capacity(size), self.payload, size).await?;
        Ok((bytes, memory))
    }
}

/// Sends large JSON in pieces, because the server would copy a whole body into a buffer that lasts as long as the connection.
///
/// `memory` is held until the last piece is sent. A reader that takes longer than [`BODY_SECONDS_MAX`] is cut off.
pub fn respond(json: Vec<u8>, memory: Permit) -> HttpResponse {
    let size = json.len() as u64;
    let (pieces, mut receiver) = mpsc::channel(1);
    let feed = async move {
        for piece in json.chunks(CHUNK_BYTES) {
            if pieces.send(Bytes::copy_from_slice(piece)).await.is_err() {
                break;
            }
        }
        drop(memory);
    };
    actix_web::rt::spawn(timeout(Duration::from_secs(BODY_SECONDS_MAX), feed));
    let pieces = stream::poll_fn(move |context| receiver.poll_recv(context)).map(Ok::<_, Infallible>);
    HttpResponse::Ok().insert_header(ContentType::json()).body(SizedStream::new(size, pieces))
}
