//! Pagination: `?limit=` and an opaque `?cursor=`.

use crate::error::ApiError;
use cluster::Invalid;
use data_encoding::BASE64URL_NOPAD;
use proto::{
    StreamId,
    api::{LIMIT_DEFAULT, LIMIT_MAX, Page},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use time::OffsetDateTime;

const CURSOR_LEN_MAX: usize = 256;

/// `?cursor=&limit=`. A list with more parameters repeats these fields, because serde cannot reject unknown fields with `flatten`.
#[derive(Debug, Clone, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PageQuery {
    /// The `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    pub limit: Option<u32>,
}

impl PageQuery {
    pub fn limit(&self) -> Result<i64, Invalid> {
        match self.limit.unwrap_or(LIMIT_DEFAULT) {
            limit @ 1..=LIMIT_MAX => Ok(i64::from(limit)),
            _ => Err(Invalid { field: "limit", rule: "must be 1 to 200" }),
        }
    }

    pub fn after<T: DeserializeOwned>(&self) -> Result<Option<T>, ApiError> {
        self.cursor.as_deref().map(open).transpose()
    }
}

/// A position in a list ordered by time, newest first, then by id. Cursors are untrusted, so both are parsed before they reach a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ByTime<Id> {
    #[serde(rename = "t", with = "unix_micros")]
    pub at: OffsetDateTime,
    #[serde(rename = "i")]
    pub id: Id,
}

/// A position in the directory, in either sort order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ByViewers {
    #[serde(rename = "v")]
    pub viewers: u64,
    #[serde(rename = "t", with = "unix_micros")]
    pub at: OffsetDateTime,
    #[serde(rename = "i")]
    pub id: StreamId,
}

/// A timestamp as Unix microseconds, which is PostgreSQL's precision.
mod unix_micros {
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _, ser::Error as _};
    use time::OffsetDateTime;

    pub(super) fn serialize<S: Serializer>(at: &OffsetDateTime, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(u64::try_from(at.unix_timestamp_nanos() / 1_000).map_err(S::Error::custom)?)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<OffsetDateTime, D::Error> {
        let nanos = i128::from(u64::deserialize(from)?) * 1_000;
        OffsetDateTime::from_unix_timestamp_nanos(nanos).map_err(D::Error::custom)
    }
}

/// Builds a page of `limit` items from up to `limit + 1` rows. The extra row shows that there is a next page.
pub fn page<T, C: Serialize>(mut items: Vec<T>, limit: i64, place: impl FnOnce(&T) -> C) -> Page<T> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let more = items.len() > limit;
    items.truncate(limit);
    let last = if more { items.last() } else { None };
    let next_cursor = last.map(|item| seal(&place(item)));
    Page { items, next_cursor }
}

fn seal(place: &impl Serialize) -> String {
    BASE64URL_NOPAD.encode(&serde_json::to_vec(place).unwrap_or_default())
}

fn open<T: DeserializeOwned>(cursor: &str) -> Result<T, ApiError> {
    let wrong =
        || ApiError::BadRequest { field: Some("cursor".to_owned()), detail: "invalid cursor for this list".to_owned() };
    if cursor.len() > CURSOR_LEN_MAX {
        return Err(wrong());
    }
    let bytes = BASE64URL_NOPAD.decode(cursor.as_bytes()).map_err(|_| wrong())?;
    serde_json::from_slice(&bytes).map_err(|_| wrong())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_a_cursor_only_when_there_is_more() {
        let at = OffsetDateTime::UNIX_EPOCH + time::Duration::microseconds(1_234_567);
        let full = page(vec![1, 2, 3], 2, |id| ByTime { at, id: *id });
        assert_eq!(full.items, [1, 2]);
        let query = PageQuery { cursor: full.next_cursor, limit: None };
        assert_eq!(query.after().unwrap(), Some(ByTime { at, id: 2 }));
        assert!(page(vec![1, 2], 2, |id| ByTime { at, id: *id }).next_cursor.is_none());
    }

    #[test]
    fn malformed_cursors_are_rejected() {
        for junk in ["x", "e30", "????", &"A".repeat(300)] {
            let query = PageQuery { cursor: Some(junk.to_owned()), limit: None };
            assert!(query.after::<ByTime<StreamId>>().is_err(), "{junk}");
        }
    }
}
