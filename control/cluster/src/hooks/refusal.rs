//! The reasons for rejecting a hook, and their response codes.

use crate::claims::{ports::StoreError, rules, service::PublishError};
use proto::ticket::{Misfit, TicketError};

proto::labels! {
    /// Why a hook is rejected. The name appears in logs and metrics.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum Refusal {
        /// The body is not a hook, or lacks a field that its action requires.
        Malformed = "malformed",
        /// The stream name is invalid.
        Name = "name",
        /// No ticket, key or token.
        NoCredential = "no_credential",
        /// A value that only a gateway may set, without a valid ticket.
        GatewayOnly = "gateway_only",
        /// A malformed ticket, or one for another cluster, node, instance or stream.
        Ticket = "ticket",
        /// The ticket's first hook came too late.
        TicketExpired = "ticket_expired",
        /// The ticket is for the other role.
        TicketRole = "ticket_role",
        /// The session of the ticket belongs to another client already.
        TicketReplayed = "ticket_replayed",
        /// The session at SRS was set up with another ICE ufrag than the admitted one.
        Ufrag = "ufrag",
        /// The stream is not reserved for the ticket's session (any more).
        NotReserved = "not_reserved",
        /// Not a key of this stream, or one that was rotated away.
        Key = "key",
        /// The token is expired, or not from this cluster.
        Token = "token",
        /// The token is for another stream, action or address.
        TokenScope = "token_scope",
        /// The token was revoked, or is single-use and already spent.
        TokenSpent = "token_spent",
        NoStream = "no_stream",
        Busy = "busy",
        NotLive = "not_live",
        /// It is published on another node.
        NotHome = "not_home",
        /// A private stream and no token.
        Private = "private",
        /// A required store is unavailable.
        Unavailable = "unavailable",
    }
}

impl Refusal {
    /// The `code` for SRS. Any non-zero value rejects; these follow HTTP to make SRS's log readable.
    pub const fn code(self) -> u16 {
        match self {
            Self::Malformed | Self::Name => 400,
            Self::NoCredential | Self::Private => 401,
            Self::GatewayOnly
            | Self::Ticket
            | Self::TicketExpired
            | Self::TicketRole
            | Self::TicketReplayed
            | Self::Ufrag
            | Self::Key
            | Self::Token
            | Self::TokenScope
            | Self::TokenSpent => 403,
            Self::NoStream | Self::NotLive => 404,
            Self::Busy | Self::NotReserved | Self::NotHome => 409,
            Self::Unavailable => 503,
        }
    }
}

impl From<TicketError> for Refusal {
    fn from(_: TicketError) -> Self {
        Self::Ticket
    }
}

impl From<Misfit> for Refusal {
    fn from(misfit: Misfit) -> Self {
        match misfit {
            Misfit::Role => Self::TicketRole,
            Misfit::Ufrag => Self::Ufrag,
        }
    }
}

impl From<rules::Refusal> for Refusal {
    fn from(refusal: rules::Refusal) -> Self {
        match refusal {
            rules::Refusal::NotReserved => Self::NotReserved,
            rules::Refusal::OtherClient => Self::TicketReplayed,
            rules::Refusal::Elsewhere => Self::NotHome,
        }
    }
}

impl From<PublishError> for Refusal {
    fn from(error: PublishError) -> Self {
        match error {
            PublishError::NoStream => Self::NoStream,
            PublishError::Busy => Self::Busy,
            PublishError::Expired => Self::TicketExpired,
            PublishError::Ticket(refusal) => refusal.into(),
            PublishError::Store(error) => error.into(),
            PublishError::Ring(_) => Self::Unavailable,
        }
    }
}

impl From<StoreError> for Refusal {
    fn from(error: StoreError) -> Self {
        tracing::warn!(%error, "a hook cannot be decided without the database");
        Self::Unavailable
    }
}
