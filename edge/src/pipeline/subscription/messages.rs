//! Sends and receives catalogs and frames as the bytes of a subscription.

use super::{Feed, Subscription};
use bytes::BytesMut;
use futures_util::{Stream, StreamExt as _, stream};
use media::format::wire::{Message, WireReader, WireWriter};

/// Messages that are ready together share a chunk, up to this many.
const CHUNK_MESSAGES_MAX: usize = 4;

impl Feed {
    pub(crate) fn of_messages(batches: impl Stream<Item = Vec<Message>> + Send + 'static) -> Self {
        let mut writer = WireWriter::default();
        let chunks = batches.flat_map(stream::iter).ready_chunks(CHUNK_MESSAGES_MAX).map(move |messages| {
            let mut chunk = Vec::new();
            messages.iter().for_each(|message| writer.write(message, &mut chunk));
            chunk.into()
        });
        Self::new(Vec::new(), chunks)
    }
}

pub(crate) struct Messages {
    subscription: Subscription,
    reader: WireReader,
    input: BytesMut,
}

impl Messages {
    pub(crate) fn new(subscription: impl Into<Subscription>) -> Self {
        Self { subscription: subscription.into(), reader: WireReader::default(), input: BytesMut::new() }
    }

    /// `None` when the subscription has ended or failed. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Message> {
        loop {
            let read = self.reader.split_from(&mut self.input);
            match read.inspect_err(|error| tracing::warn!(%error, "another edge sent invalid frames")).ok()? {
                Some(message) => return Some(message),
                None => self.input.extend_from_slice(&self.subscription.next().await.ok()??),
            }
        }
    }
}
