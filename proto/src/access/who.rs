//! The caller: a credential, and the relation that the account behind it has to the stream now.

use super::Interval;
use crate::{TokenId, ids::RANDOM_ID_BYTES};
use time::OffsetDateTime;

/// A caller's relation to a stream. Each has the rights of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    Public,
    Audience,
    /// The holder of a play token or share link that a manager issued.
    Token,
    Manager,
    Owner,
    Administrator,
}

/// The facts about an account and one stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Account {
    /// It is disabled or deleted.
    pub is_closed: bool,
    pub is_administrator: bool,
    pub is_owner: bool,
    pub is_manager: bool,
    /// It was added as a manager, and has not accepted yet.
    pub is_offered: bool,
    pub is_blocked: bool,
    /// The audience is every account.
    pub admits_all: bool,
    /// It was created under open registration, so its holder may be anyone.
    pub is_self_registered: bool,
    /// It signs in by SSO, and the audience has one of its groups.
    pub shares_group: bool,
    /// When its email was put on the audience's list.
    pub listed_at: Option<OffsetDateTime>,
    /// When its holder typed that email. `None` if an administrator or the identity provider gave it.
    /// Later than any listing if the provider does not vouch for it.
    pub email_claimed_at: Option<OffsetDateTime>,
}

impl Account {
    pub fn issuer(&self) -> Issuer {
        if self.is_closed {
            return Issuer::Closed;
        }
        let relation = if self.is_administrator {
            Relation::Administrator
        } else if self.is_owner {
            Relation::Owner
        } else if self.is_manager || self.is_offered {
            Relation::Manager
        } else if self.is_blocked {
            return Issuer::Blocked;
        } else if self.admits_all && !self.is_self_registered || self.shares_group || self.is_listed() {
            Relation::Audience
        } else {
            Relation::Public
        };
        Issuer::Account(relation)
    }

    /// Registration verifies no email, so typing a listed address afterwards does not make anyone a member.
    fn is_listed(&self) -> bool {
        self.listed_at.is_some() && self.listed_at > self.email_claimed_at
    }
}

/// The state of the account that made a credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Issuer {
    Account(Relation),
    /// A manager has revoked it as a viewer.
    Blocked,
    /// It is disabled or deleted.
    Closed,
}

/// What a clip link was made for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClipGrant {
    pub interval: Interval,
    pub expires_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CredentialKind {
    /// A sign-in or an API key, which acts as the account itself.
    SignIn,
    /// A play token that an account took for itself, when it had this relation.
    Own(Relation),
    /// A play or publish token that a manager issued.
    Token,
    /// A share link or an invitation.
    Link,
    Preview,
    Download,
    Clip(ClipGrant),
    StreamKey,
    Restream,
    /// A source that plays recordings.
    Programme,
    /// Permission for a programme to play recordings that are closed to its viewers.
    Consent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Who {
    pub credential: CredentialKind,
    pub issuer: Issuer,
}

impl Who {
    /// A caller without a credential.
    pub const PUBLIC: Self = Self::with(Relation::Public);

    /// A caller whose relation is already known.
    pub const fn with(relation: Relation) -> Self {
        Self { credential: CredentialKind::SignIn, issuer: Issuer::Account(relation) }
    }

    pub fn signed_in(account: &Account) -> Self {
        Self { credential: CredentialKind::SignIn, issuer: account.issuer() }
    }

    /// A credential that was not revoked, where its issuer is unknown. control-api revokes what an issuer may no longer give.
    pub const fn unrevoked(credential: CredentialKind) -> Self {
        Self { credential, issuer: Issuer::Account(Relation::Manager) }
    }

    /// The holder of a valid token or of none, as far as the token's id tells.
    pub fn holding(token: Option<TokenId>) -> Self {
        let Some(token) = token else { return Self::PUBLIC };
        let credential = if let Some(relation) = token.own_relation() {
            CredentialKind::Own(relation)
        } else if token.is_preview() {
            CredentialKind::Preview
        } else if token.is_clip() {
            // Only control-api knows the interval.
            CredentialKind::Clip(ClipGrant { interval: Interval::ALL, expires_ms: u64::MAX })
        } else {
            CredentialKind::Token
        };
        Self::unrevoked(credential)
    }

    /// What the credential gives now, which is never more than its issuer has. `None` if it is to be withdrawn.
    pub fn relation(self) -> Option<Relation> {
        use CredentialKind as Kind;
        let issuer = match (self.credential, self.issuer) {
            (_, Issuer::Account(relation)) => relation,
            // Guests keep their links, and a source stays on air, when the colleague who set them up leaves.
            (Kind::Link, Issuer::Closed) => return Some(Relation::Token),
            (Kind::Programme, Issuer::Closed | Issuer::Blocked) | (Kind::SignIn, Issuer::Blocked) => Relation::Public,
            (_, Issuer::Closed | Issuer::Blocked) => return None,
        };
        match self.credential {
            Kind::SignIn | Kind::Programme => Some(issuer),
            Kind::Own(taken_as) => Some(issuer.min(taken_as)),
            _ if issuer < Relation::Manager => None,
            Kind::Token | Kind::Link | Kind::Restream => Some(Relation::Token),
            Kind::Preview | Kind::Download | Kind::Clip(_) | Kind::StreamKey | Kind::Consent => Some(Relation::Manager),
        }
    }

    pub fn is_withdrawn(self) -> bool {
        self.relation().is_none()
    }
}

/// The prefixes of the tokens that accounts take for themselves, by their relation at that time. Each begins with that of [`TokenId::guest`].
const OWN: [(Relation, [u8; 8]); 3] =
    [(Relation::Public, *b"guestpub"), (Relation::Audience, *b"guestaud"), (Relation::Token, *b"guestman")];

impl TokenId {
    /// The id of a token that an account with this relation takes for itself. A manager's gives what a play token gives.
    pub fn own(relation: Relation, random: [u8; RANDOM_ID_BYTES]) -> Self {
        let [lowest, ..] = OWN;
        let (_, prefix) = OWN.into_iter().rfind(|(given, _)| *given <= relation).unwrap_or(lowest);
        Self::prefixed(&prefix, random)
    }

    /// The most that an account's own token gives. `None` for other tokens, and for those of version 0.4.
    pub fn own_relation(&self) -> Option<Relation> {
        OWN.into_iter().find(|(_, prefix)| self.as_bytes().starts_with(prefix)).map(|(relation, _)| relation)
    }
}
