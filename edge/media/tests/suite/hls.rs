//! HLS packaging, from FLV tags to playlists and segments.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

mod captions;
mod codecs;
mod cues;
mod decoding;
mod ingest;
mod ladders;
mod layouts;
mod loss;
mod packager;
mod properties;
mod rules;
mod source;
mod timing;
mod tracks;
mod twins;
mod window;
