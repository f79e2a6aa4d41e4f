//! Which media a viewer gets, once their token is known to be valid or absent. No I/O.

use crate::error::ApiError;
use proto::{
    TokenId,
    access::{Rehearsal, StreamAccess},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gate {
    Known {
        /// See [`StreamAccess::public_from_ms`].
        public_from_ms: Option<u64>,
        rehearsal: Rehearsal,
    },
    /// Neither Redis nor control-api could tell, and this edge does not remember the stream.
    Unknown,
}

impl Gate {
    pub(super) fn of(access: Option<&StreamAccess>) -> Self {
        access.map_or(Self::Unknown, |it| Self::Known { public_from_ms: it.public_from_ms(), rehearsal: it.rehearsal })
    }

    /// See [`crate::sessions::Bounds::not_before_ms`]. A rehearsal does not affect recordings, which have rights of their own.
    pub(crate) fn not_before_ms(self, token: Option<TokenId>, is_live: bool) -> Result<u64, ApiError> {
        let Self::Known { public_from_ms, rehearsal } = self else {
            let passes = token.is_some_and(|token| !is_live || !token.is_guest());
            return if passes { Ok(0) } else { Err(ApiError::Unavailable { dependency: "control-api" }) };
        };
        let from_ms = if token.is_some() { 0 } else { public_from_ms.ok_or(ApiError::TokenMissing)? };
        let rehearsed_ms = if is_live { rehearsal.not_before_ms(token).ok_or(ApiError::StreamNotLive)? } else { 0 };
        Ok(from_ms.max(rehearsed_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_previews_get_a_rehearsal() {
        let tokens =
            [Some(TokenId::preview([1; 16])), Some(TokenId::from_bytes([1; 16])), Some(TokenId::guest([1; 16])), None];
        let known = |public_from_ms, is_active| Gate::Known {
            public_from_ms,
            rehearsal: Rehearsal { is_active, media_ms: Some(1_000) },
        };
        for (gate, is_live, expected) in [
            (known(Some(0), true), true, [Some(0), None, None, None]),
            (known(None, true), false, [Some(0), Some(0), Some(0), None]),
            (known(Some(0), false), true, [Some(0), Some(3_000), Some(3_000), Some(3_000)]),
            (known(Some(9_000), false), true, [Some(0), Some(3_000), Some(3_000), Some(9_000)]),
            (Gate::Unknown, true, [Some(0), Some(0), None, None]),
        ] {
            assert_eq!(tokens.map(|token| gate.not_before_ms(token, is_live).ok()), expected, "{gate:?}");
        }
    }
}
