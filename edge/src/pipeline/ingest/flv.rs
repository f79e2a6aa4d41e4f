//! Passes the FLV messages of an RTMP publisher, or of an RTMP or HTTP-FLV source, to ingest.

use super::{Ingest, cues};
use crate::metrics::DropReason;
use media::{
    Demuxed, MediaTime,
    format::flv::{Parser, Tag},
};
use proto::wire::rtmp::{
    chunk::ChunkError,
    message::{self, DATA_LEN_MAX, kind},
};

#[derive(Debug, Default)]
pub(crate) struct FlvInput {
    parser: Parser,
    /// What one tag yields. It is empty between calls.
    items: Vec<Demuxed>,
}

impl FlvInput {
    /// `languages` are those of the audio tracks in order, separated by commas.
    pub(crate) fn new(languages: Option<&str>) -> Self {
        Self { parser: Parser::with_languages(languages.map(Into::into)), items: Vec::new() }
    }

    pub(crate) fn push(&mut self, whole: Tag, ingest: &mut Ingest) -> Result<(), ChunkError> {
        ingest.session.traffic.received(whole.body.len() as u64);
        if whole.tag_type != kind::AGGREGATE {
            return self.push_part(whole, ingest);
        }
        // The first part has the timestamp of the aggregate message (RTMP specification, 7.1.6).
        let mut rest = &*whole.body;
        let mut offset = None;
        while !rest.is_empty() {
            let part = Tag::take(&mut rest).ok_or(ChunkError::Aggregate)?;
            let offset = *offset.get_or_insert(whole.timestamp.wrapping_sub(part.timestamp));
            // Copying keeps a small buffered frame from holding the whole message in memory.
            self.push_part(Tag::new(part.tag_type, part.timestamp.wrapping_add(offset), part.body.to_vec()), ingest)?;
        }
        Ok(())
    }

    fn push_part(&mut self, tag: Tag, ingest: &mut Ingest) -> Result<(), ChunkError> {
        let got = u32::try_from(tag.body.len()).unwrap_or(u32::MAX);
        let tag = match tag.tag_type {
            kind::AUDIO | kind::VIDEO => Some(tag),
            kind::DATA | kind::DATA_AMF3 if got > DATA_LEN_MAX => {
                return Err(ChunkError::MessageLen { got, limit: DATA_LEN_MAX });
            }
            kind::DATA | kind::DATA_AMF3 => {
                if let Some(cue) = cues::from_script(&tag.body) {
                    ingest.push(Demuxed::Cue(cue, Some(MediaTime::from_millis(tag.timestamp.into()))));
                    return Ok(());
                }
                message::metadata(tag.tag_type, &tag.body).map(|body| Tag::new(kind::DATA, 0, body))
            }
            _ => None,
        };
        match tag.map(|tag| self.parser.push(tag, &mut self.items)) {
            Some(true) => {}
            Some(false) => ingest.metrics.dropped(DropReason::Malformed, 1),
            None => ingest.metrics.dropped(DropReason::UnsupportedMessage, 1),
        }
        self.items.drain(..).for_each(|item| ingest.push(item));
        Ok(())
    }
}
