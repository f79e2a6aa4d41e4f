//! Marks the playlists in the store and the spool with a version, so that an edge leaves alone what it would misread.
//!
//! Increase it only for a change that this code would misread. Unknown lines and further fields are skipped anyway.

/// Data without a mark, from releases 0.1 and 0.2, has this version too.
const VERSION: u32 = 1;
const COMMENT: &str = "#KEYSTONE-VERSION:";

#[derive(Debug, thiserror::Error)]
#[error(
    "a newer release wrote it (format version {0:.16}, but this edge reads {VERSION}), so it is left unchanged; upgrade this edge"
)]
pub(crate) struct NewerVersion(String);

/// The line that marks data.
pub(super) fn mark() -> String {
    format!("{COMMENT}{VERSION}\n")
}

pub(super) fn check(text: &str) -> Result<(), NewerVersion> {
    match text.lines().find_map(|line| line.strip_prefix(COMMENT)) {
        Some(found) if !found.parse().is_ok_and(|version: u32| version <= VERSION) => Err(NewerVersion(found.into())),
        Some(_) | None => Ok(()),
    }
}
