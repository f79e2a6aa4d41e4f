//! Fields of a `PATCH` body, where null and absence mean different things.

use serde::Deserialize;

/// Distinguishes null, `Some(None)`, from an absent field.
pub(super) fn nullable<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(from).map(Some)
}

/// A timestamp that a request can set, clear with null, or omit to leave unchanged.
pub(super) mod settable_time {
    use crate::api::timestamp::option;
    use serde::{Deserializer, Serializer};
    use time::OffsetDateTime;

    pub(crate) fn serialize<S: Serializer>(at: &Option<Option<OffsetDateTime>>, to: S) -> Result<S::Ok, S::Error> {
        option::serialize(&at.flatten(), to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<OffsetDateTime>>, D::Error> {
        option::deserialize(from).map(Some)
    }
}
