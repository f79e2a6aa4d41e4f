//! Identifiers. They are validated on construction, so every value is well formed.
//!
//! Stream and node ids travel in URLs, SRS queries and Redis keys, so their alphabet is the one that none of those
//! escapes, splits or aliases: SRS cuts a stream name at its last dot and splits queries on `=`, `,`, `&` and `;`
//! (proto/src/srs/README.md).

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{fmt, str::FromStr};

/// Why an id is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum IdError {
    /// The string is empty.
    #[error("{what} is empty")]
    Empty { what: &'static str },
    /// More characters than the kind allows.
    #[error("{what} has {got} characters, at most {limit} are allowed")]
    TooLong { what: &'static str, got: usize, limit: usize },
    /// A character outside the kind's alphabet.
    #[error("{what} may only have letters, digits, `-` and `_`")]
    Alphabet { what: &'static str },
}

fn check(what: &'static str, limit: usize, text: &str) -> Result<(), IdError> {
    if text.is_empty() {
        return Err(IdError::Empty { what });
    }
    if text.len() > limit {
        return Err(IdError::TooLong { what, got: text.len(), limit });
    }
    if text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_') {
        Ok(())
    } else {
        Err(IdError::Alphabet { what })
    }
}

/// Implements `FromStr` and serde in the format of `Display`, for both kinds of id.
macro_rules! text_form {
    ($name:ident) => {
        impl FromStr for $name {
            type Err = IdError;
            fn from_str(text: &str) -> Result<Self, IdError> {
                Self::parse(text)
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = std::borrow::Cow::<'de, str>::deserialize(from)?;
                Self::parse(&text).map_err(serde::de::Error::custom)
            }
        }
    };
}

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident, $what:literal, $limit:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, utoipa::ToSchema)]
        #[schema(value_type = String)]
        pub struct $name(Box<str>);

        impl $name {
            /// Longest id of this kind, in bytes (all of them ASCII).
            pub const LEN_MAX: usize = $limit;

            /// Reads an id.
            pub fn parse(text: &str) -> Result<Self, IdError> {
                check($what, $limit, text)?;
                Ok(Self(text.into()))
            }

            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        text_form!($name);
    };
}

text_id!(
    /// A stream: made by control-api, URL-safe, and the SRS stream name under app `live`.
    StreamId,
    "stream id",
    64
);
text_id!(
    /// One SRS process, by the `server_id` it was enrolled with.
    NodeId,
    "node id",
    32
);
text_id!(
    /// An instance of an SRS process. SRS generates a new `service_id` at each start, so a change means a restart.
    ServiceId,
    "service id",
    32
);
text_id!(EdgeId, "edge id", 24);
text_id!(ControlId, "control id", 24);
text_id!(
    /// SRS's id for a connection. It is unique only together with node and service.
    ClientId,
    "client id",
    32
);

/// Length in bytes of ids that are random numbers.
pub(crate) const RANDOM_ID_BYTES: usize = 16;

macro_rules! random_id {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, utoipa::ToSchema)]
        #[schema(value_type = String)]
        pub struct $name(uuid::Uuid);

        impl $name {
            /// Wraps 128 random bits from the caller.
            pub const fn from_bytes(bytes: [u8; RANDOM_ID_BYTES]) -> Self {
                Self(uuid::Uuid::from_bytes(bytes))
            }

            /// Wraps an existing UUID.
            pub const fn from_uuid(id: uuid::Uuid) -> Self {
                Self(id)
            }

            /// The id as it is stored in the database.
            pub const fn uuid(&self) -> uuid::Uuid {
                self.0
            }

            pub const fn as_bytes(&self) -> &[u8; RANDOM_ID_BYTES] {
                self.0.as_bytes()
            }

            /// Reads 32 hexadecimal digits, with or without hyphens.
            #[doc = concat!("[`IdError::Alphabet`] for anything else; the ", $what, " is then unknown.")]
            pub fn parse(text: &str) -> Result<Self, IdError> {
                uuid::Uuid::try_parse(text).map(Self).map_err(|_| IdError::Alphabet { what: $what })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}", self.0.simple())
            }
        }

        text_form!($name);
    };
}

random_id!(
    /// One publisher or one viewer, on any protocol, from its first hook or POST to its end.
    SessionId,
    "session id"
);
random_id!(UserId, "user id");
random_id!(
    /// A token's `jti`.
    TokenId,
    "token id"
);
/// The prefix of third-party tokens' ids. Our own ids are random, or have one of the prefixes below.
const FOREIGN: [u8; 8] = [0; 8];
/// The prefix of preview tokens' ids. The id is the only part of a token that every session record and HLS URL carries.
const PREVIEW: [u8; 7] = *b"preview";
/// The prefix of the ids of invitations and of an audience's tokens.
const GUEST: [u8; 5] = *b"guest";
/// The prefix of the ids of clip links.
const CLIP: [u8; 7] = *b"excerpt";

impl TokenId {
    /// Derives a third-party token's id from its SHA-256. Such tokens are not listed and cannot be revoked.
    pub const fn foreign([a, b, c, d, e, f, g, h, ..]: [u8; 32]) -> Self {
        let [i, j, k, l, m, n, o, p] = FOREIGN;
        Self::from_bytes([i, j, k, l, m, n, o, p, a, b, c, d, e, f, g, h])
    }

    pub fn is_foreign(&self) -> bool {
        self.as_bytes().starts_with(&FOREIGN)
    }

    pub(crate) fn prefixed(prefix: &[u8], mut random: [u8; RANDOM_ID_BYTES]) -> Self {
        random.iter_mut().zip(prefix).for_each(|(byte, prefix)| *byte = *prefix);
        Self::from_bytes(random)
    }

    /// The id of a token whose sessions do not count as viewers.
    pub fn preview(random: [u8; RANDOM_ID_BYTES]) -> Self {
        Self::prefixed(&PREVIEW, random)
    }

    /// The id of an invitation. An edge refuses live media to a guest's token while it cannot find out whether the
    /// stream is in rehearsal.
    pub fn guest(random: [u8; RANDOM_ID_BYTES]) -> Self {
        Self::prefixed(&GUEST, random)
    }

    pub fn clip(random: [u8; RANDOM_ID_BYTES]) -> Self {
        Self::prefixed(&CLIP, random)
    }

    pub fn is_clip(&self) -> bool {
        self.as_bytes().starts_with(&CLIP)
    }

    pub fn is_guest(&self) -> bool {
        self.as_bytes().starts_with(&GUEST)
    }

    pub fn is_preview(&self) -> bool {
        self.as_bytes().starts_with(&PREVIEW)
    }
}

random_id!(
    /// One broadcast from start to end, including its reconnects, kept as history.
    BroadcastId,
    "broadcast id"
);
random_id!(RecordingId, "recording id");

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn stream_ids_have_no_dots_separators_or_escapes() {
        for bad in ["", "a.b", "a/b", "a b", "a%20", "a=b", "a;b", "a,b", "a&b", "ä", "..", "a\0"] {
            assert!(StreamId::parse(bad).is_err(), "{bad:?}");
        }
        assert_eq!(StreamId::parse("Cam_1-x").unwrap().as_str(), "Cam_1-x");
        assert!(StreamId::parse(&"x".repeat(64)).is_ok());
        assert_eq!(
            StreamId::parse(&"x".repeat(65)).unwrap_err(),
            IdError::TooLong { what: "stream id", got: 65, limit: 64 }
        );
    }

    proptest! {
        #[test]
        fn session_ids_round_trip(bytes: [u8; 16]) {
            let id = SessionId::from_bytes(bytes);
            prop_assert_eq!(SessionId::parse(&id.to_string()).unwrap(), id);
        }

        #[test]
        fn parsing_never_panics(text: String) {
            let ok = StreamId::parse(&text).is_ok();
            prop_assert_eq!(ok, !text.is_empty() && text.len() <= 64 && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_'));
        }
    }
}
