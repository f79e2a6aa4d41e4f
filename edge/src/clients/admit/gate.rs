//! Asks the access rule which media a viewer gets, once their token is known to be valid or absent. No I/O.

use crate::error::ApiError;
use proto::{
    TokenId,
    access::{Action, Deny, Periods, StreamAccess, What, Who, decide},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gate {
    Known(Periods),
    /// Neither Redis nor control-api could tell, and this edge is not serving the stream.
    Unknown,
}

/// What a viewer's request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Media {
    Live,
    /// Each recording is checked separately.
    Recordings,
}

impl Gate {
    pub(super) fn of(access: Option<&StreamAccess>) -> Self {
        access.map_or(Self::Unknown, |access| Self::Known(access.periods()))
    }

    /// See [`crate::clients::sessions::Bounds::not_before_ms`]. A request for recordings only has to see the stream; control-api decides on each of them.
    pub(crate) fn not_before_ms(self, token: Option<TokenId>, media: Media) -> Result<u64, ApiError> {
        let Self::Known(periods) = self else { return Err(super::UNDECIDED) };
        let action = match media {
            Media::Live => Action::Play,
            Media::Recordings => Action::See,
        };
        match decide(Who::holding(token), What::Stream(&periods), action, kit::clock::unix_ms()) {
            Ok(allow) => Ok(allow.interval.from_ms),
            Err(Deny::NotLive) => Err(ApiError::StreamNotLive),
            Err(Deny::Private | Deny::Hidden | Deny::Forbidden | Deny::Withdrawn | Deny::NeedsConsent) => {
                Err(ApiError::TokenMissing)
            }
        }
    }

    /// Like [`Self::not_before_ms`], for a viewer who was admitted at `admitted_ms`. While the rules are unknown, a token's holder
    /// continues, but gets no live media from before that time, which may be a rehearsal.
    pub(crate) fn continuing(self, token: Option<TokenId>, media: Media, admitted_ms: u64) -> Result<u64, ApiError> {
        match (self, token, media) {
            (Self::Unknown, Some(_), Media::Live) => Ok(admitted_ms),
            (Self::Unknown, Some(_), Media::Recordings) => Ok(0),
            (Self::Unknown | Self::Known(_), ..) => self.not_before_ms(token, media),
        }
    }
}

/// Whether the stream needs no token.
pub(super) fn is_public(access: &StreamAccess) -> bool {
    Gate::of(Some(access)).not_before_ms(None, Media::Recordings).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{
        access::{Rehearsal, Relation},
        stream::Visibility,
    };

    #[test]
    fn only_previews_get_a_rehearsal() {
        let tokens =
            [Some(TokenId::preview([1; 16])), Some(TokenId::from_bytes([1; 16])), Some(TokenId::guest([1; 16])), None];
        let known = |public_from_ms: Option<u64>, is_active| {
            Gate::Known(Periods {
                visibility: if public_from_ms.is_some() { Visibility::Public } else { Visibility::Private },
                private_media_ms: public_from_ms.and_then(|ms| ms.checked_sub(2_000)),
                rehearsal: Rehearsal { is_active, media_ms: Some(1_000) },
                ..Periods::default()
            })
        };
        for (gate, media, expected) in [
            (known(Some(0), true), Media::Live, [Some(0), None, None, None]),
            (known(None, true), Media::Recordings, [Some(0), Some(0), Some(0), None]),
            (known(Some(0), false), Media::Live, [Some(0), Some(3_000), Some(3_000), Some(3_000)]),
            (known(Some(9_000), false), Media::Live, [Some(0), Some(3_000), Some(3_000), Some(9_000)]),
            (Gate::Unknown, Media::Live, [None; 4]),
        ] {
            assert_eq!(tokens.map(|token| gate.not_before_ms(token, media).ok()), expected, "{gate:?}");
        }
        let continuing = tokens.map(|token| Gate::Unknown.continuing(token, Media::Live, 7_000).ok());
        assert_eq!(continuing, [Some(7_000), Some(7_000), Some(7_000), None]);
    }

    #[test]
    fn a_strangers_own_token_gives_no_more_than_none() {
        let own = Some(TokenId::own(Relation::Public, [1; 16]));
        let opened = Gate::Known(Periods { private_media_ms: Some(7_000), ..Periods::always(Visibility::Public) });
        assert_eq!(opened.not_before_ms(own, Media::Live).ok(), Some(9_000));
        assert!(Gate::Known(Periods::always(Visibility::Private)).not_before_ms(own, Media::Recordings).is_err());
    }
}
