//! The parsers, against captured messages and the fuzzing corpus.

mod fuzz_corpus;
mod sdp;
mod srs_fixtures;
mod srt;
mod stun;
