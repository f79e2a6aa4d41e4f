//! Validation of emails, passwords and display names, and the rules for refresh tokens.

use super::text::{is_forbidden, name};
use cluster::Invalid;
use data_encoding::BASE64URL_NOPAD;
use proto::{
    UserId,
    secret::{mac, sha256_hex},
};
use time::{Duration, OffsetDateTime};

/// Shortest and longest password, in characters.
pub const PASSWORD_CHARS: std::ops::RangeInclusive<usize> = 10..=256;
/// Longest email, in bytes (RFC 5321, 4.5.3.1.3 less the angle brackets).
pub const EMAIL_BYTES_MAX: usize = 254;
pub const DISPLAY_NAME_CHARS_MAX: usize = 80;
pub const ACCESS_TTL: Duration = Duration::minutes(15);
/// The lifetime of an unused refresh token.
pub const REFRESH_TTL: Duration = Duration::days(30);
/// The lifetime of a password reset code.
pub const RESET_TTL: Duration = Duration::hours(24);
/// The lifetime of an invitation code.
pub const INVITATION_TTL: Duration = Duration::days(7);
/// The administrator that `keystone up` creates. Nobody receives mail at this address.
pub const LOCAL_ADMIN_EMAIL: &str = "admin@keystone.local";
/// Two tabs that refresh at once send the same token; within this time the second gets the first one's successor.
pub const REUSE_GRACE: Duration = Duration::seconds(10);

/// A login name of plausible form: one `@` with text on both sides, no space or control character.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Email(String);

impl Email {
    /// Parses an email. Case is preserved, but ignored in comparisons.
    pub fn parse(text: &str) -> Result<Self, Invalid> {
        let text = text.trim();
        let plausible = text.len() <= EMAIL_BYTES_MAX
            && !text.chars().any(|c| c.is_whitespace() || is_forbidden(c))
            && text.split_once('@').is_some_and(|(local, domain)| {
                !local.is_empty() && !domain.contains('@') && domain.len() >= 2 && !domain.starts_with('.')
            });
        if plausible {
            Ok(Self(text.to_owned()))
        } else {
            Err(Invalid { field: "email", rule: "must be an email address of at most 254 bytes" })
        }
    }

    /// As it was typed.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// For comparing and for rate limits.
    pub fn folded(&self) -> String {
        self.0.to_lowercase()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PasswordRefused {
    #[error("password: must have 10 to 256 characters")]
    Length,
    #[error(
        "this is one of the most common passwords, which attackers try first; use another, for example four random words"
    )]
    Common,
}

/// Common passwords of valid length, in lower case, one per line. Scanning these 20 kB takes microseconds, far less than a hash.
const COMMON_PASSWORDS: &str = include_str!("common_passwords.txt");

/// Validates a new password. Existing passwords are only compared, never validated.
pub fn check_password(text: &str) -> Result<(), PasswordRefused> {
    // Check the byte length first, to avoid counting the characters of a huge input.
    if text.len() > PASSWORD_CHARS.end() * 4 || !PASSWORD_CHARS.contains(&text.chars().count()) {
        return Err(PasswordRefused::Length);
    }
    let text = text.trim().to_lowercase();
    if COMMON_PASSWORDS.lines().any(|common| common == text) { Err(PasswordRefused::Common) } else { Ok(()) }
}

/// The display name given, or the part of the email before the `@`.
pub fn display_name(given: Option<&str>, email: &Email) -> Result<String, Invalid> {
    match given {
        Some(name) => check_display_name(name),
        None => {
            let local = email.as_str().split('@').next().unwrap_or_default();
            check_display_name(&local.chars().take(DISPLAY_NAME_CHARS_MAX).collect::<String>())
        }
    }
}

/// Checks and trims a display name.
pub fn check_display_name(text: &str) -> Result<String, Invalid> {
    let rule = "must have 1 to 80 visible characters, without control or text direction characters";
    name(text, DISPLAY_NAME_CHARS_MAX).ok_or(Invalid { field: "display_name", rule })
}

/// Whether deleting this account would leave no administrator. `admins` are those who can sign in.
pub fn is_last_admin(user: UserId, admins: &[UserId]) -> bool {
    admins == [user]
}

/// Bytes in the salt of a refresh token's successor.
pub const REFRESH_BYTES: usize = 32;

/// Declares a 256-bit random token, encoded as a prefix and base64url.
macro_rules! random_token {
    ($(#[$meta:meta])* $name:ident = $prefix:literal) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Eq)]
        pub struct $name([u8; 32]);

        proto::debug_fields!($name {});

        impl $name {
            /// Wraps random bytes supplied by the caller.
            pub const fn from_bytes(bytes: [u8; 32]) -> Self {
                Self(bytes)
            }

            /// `None` if the text is malformed.
            pub fn parse(text: &str) -> Option<Self> {
                let body = text.strip_prefix($prefix).filter(|body| body.len() == 43)?;
                BASE64URL_NOPAD.decode(body.as_bytes()).ok()?.try_into().ok().map(Self)
            }

            /// The encoded token, for the client.
            pub fn expose(&self) -> String {
                format!("{}{}", $prefix, BASE64URL_NOPAD.encode(&self.0))
            }

            /// The stored form: SHA-256 in hexadecimal. 256 random bits need no slow hash.
            pub fn hash(&self) -> String {
                sha256_hex(&self.0)
            }
        }
    };
}

random_token! { RefreshToken = "rt_" }
random_token! {
    /// Sets a new password.
    ResetCode = "pr_"
}

impl RefreshToken {
    /// Derives the replacement token. It is deterministic for a salt, so it can be returned twice without being stored.
    pub fn successor(&self, salt: &[u8]) -> Self {
        Self(mac(&self.0, &[b"keystone refresh successor v1", salt]))
    }
}

/// The stored state of a refresh token.
#[derive(Debug, Clone)]
pub struct RefreshRecord {
    /// Invalid from this time on.
    pub expires_at: OffsetDateTime,
    pub revoked: bool,
    /// When it was exchanged, by whom and with which salt.
    pub used: Option<RefreshUse>,
}

/// The exchange of a refresh token for its successor.
#[derive(Debug, Clone)]
pub struct RefreshUse {
    pub at: OffsetDateTime,
    /// A fingerprint of the client: address and user agent.
    pub client: String,
    pub salt: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefreshDecision {
    /// Mark it as used, and issue a new successor.
    Rotate,
    /// Reissue the successor derived from this salt.
    Repeat(Vec<u8>),
    Refuse(RefreshRefused),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RefreshRefused {
    /// It was never issued, or has been pruned.
    #[error("the refresh token is not known; sign in again")]
    Unknown,
    /// It was not used in time.
    #[error("the refresh token has expired; sign in again")]
    Expired,
    /// Its session was signed out.
    #[error("this session was signed out; sign in again")]
    Revoked,
    /// It was already used, so someone has a copy. The whole family is revoked.
    #[error("the refresh token was used before, so this session was ended; sign in again")]
    Reused,
}

pub fn decide_refresh(record: Option<&RefreshRecord>, client: &str, now: OffsetDateTime) -> RefreshDecision {
    let Some(record) = record else { return RefreshDecision::Refuse(RefreshRefused::Unknown) };
    if record.revoked {
        return RefreshDecision::Refuse(RefreshRefused::Revoked);
    }
    match &record.used {
        Some(used) if used.client == client && now < used.at + REUSE_GRACE => {
            RefreshDecision::Repeat(used.salt.clone())
        }
        Some(_) => RefreshDecision::Refuse(RefreshRefused::Reused),
        None if now >= record.expires_at => RefreshDecision::Refuse(RefreshRefused::Expired),
        None => RefreshDecision::Rotate,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emails_are_plausible_or_refused() {
        for good in ["a@b.c", "  A.b+c@Example.org ", "ü@example.org", "root@localhost"] {
            assert!(Email::parse(good).is_ok(), "{good}");
        }
        let long = format!("{}@example.org", "x".repeat(250));
        for bad in ["", "@", "a@", "@b.c", "a b@c.d", "a@b@c.d", "a@.c", "a\0@b.c", &long] {
            assert!(Email::parse(bad).is_err(), "{bad}");
        }
        assert_eq!(Email::parse("A@B.c").unwrap().folded(), "a@b.c");
    }

    #[test]
    fn passwords_and_names_have_their_lengths() {
        assert_eq!(check_password("ninechars"), Err(PasswordRefused::Length));
        assert_eq!(check_password(&"a".repeat(257)), Err(PasswordRefused::Length));
        assert!(check_password("ten chars!").is_ok() && check_password(&"ä".repeat(256)).is_ok());
        let email = Email::parse("ann@example.org").unwrap();
        assert_eq!(display_name(None, &email).unwrap(), "ann");
        assert_eq!(display_name(Some(" Ann "), &email).unwrap(), "Ann");
        assert!(display_name(Some("  "), &email).is_err() && display_name(Some(&"x".repeat(81)), &email).is_err());
    }

    #[test]
    fn common_passwords_are_refused_however_they_are_written() {
        for common in ["1234567890", "qwertyuiop", "Password123", " BASKETBALL "] {
            assert_eq!(check_password(common), Err(PasswordRefused::Common), "{common}");
        }
        assert!(check_password("password123 basketball").is_ok());
        for line in COMMON_PASSWORDS.lines() {
            assert_eq!(check_password(line), Err(PasswordRefused::Common), "{line} can never match");
        }
    }

    #[test]
    fn the_last_admin_is_detected() {
        let [ann, root] = [1, 2].map(|n| UserId::from_bytes([n; 16]));
        assert!(is_last_admin(root, &[root]));
        assert!(!is_last_admin(root, &[ann, root]) && !is_last_admin(ann, &[root]) && !is_last_admin(ann, &[]));
    }

    #[test]
    fn refresh_tokens_read_back_and_make_one_successor_per_salt() {
        let token = RefreshToken::from_bytes([7; 32]);
        assert_eq!(RefreshToken::parse(&token.expose()), Some(token.clone()));
        assert_eq!(token.successor(b"salt"), token.successor(b"salt"));
        assert_ne!(token.successor(b"salt"), token.successor(b"other"));
        assert_eq!(RefreshToken::parse("rt_short"), None);
        assert_eq!(format!("{token:?}"), "RefreshToken { .. }");
    }

    #[test]
    fn reuse_is_allowed_only_for_a_concurrent_tab() {
        let start = OffsetDateTime::UNIX_EPOCH;
        let fresh = RefreshRecord { expires_at: start + REFRESH_TTL, revoked: false, used: None };
        let used = RefreshRecord {
            used: Some(RefreshUse { at: start, client: "tab".into(), salt: vec![1] }),
            ..fresh.clone()
        };
        let refuse = |why| RefreshDecision::Refuse(why);
        let soon = start + Duration::seconds(9);
        let late = start + REUSE_GRACE;
        assert_eq!(decide_refresh(None, "tab", start), refuse(RefreshRefused::Unknown));
        assert_eq!(decide_refresh(Some(&fresh), "tab", soon), RefreshDecision::Rotate);
        assert_eq!(decide_refresh(Some(&fresh), "tab", start + REFRESH_TTL), refuse(RefreshRefused::Expired));
        assert_eq!(decide_refresh(Some(&used), "tab", soon), RefreshDecision::Repeat(vec![1]));
        assert_eq!(decide_refresh(Some(&used), "other", soon), refuse(RefreshRefused::Reused));
        assert_eq!(decide_refresh(Some(&used), "tab", late), refuse(RefreshRefused::Reused));
        let revoked = RefreshRecord { revoked: true, ..used };
        assert_eq!(decide_refresh(Some(&revoked), "tab", soon), refuse(RefreshRefused::Revoked));
    }
}
