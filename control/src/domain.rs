//! Pure business rules for accounts, streams and tokens, without SQL, HTTP or a clock.

pub mod account;
pub mod api_key;
pub mod calendar;
pub mod captions;
pub mod clip;
pub mod event;
pub mod expiry;
pub mod listing;
pub mod metadata;
pub mod notice;
pub mod output;
pub mod people;
pub mod picture;
pub mod platform_rules;
pub mod preview;
pub mod problems;
pub mod quota;
pub mod recordings;
pub mod settings;
pub mod source;
pub mod sso;
pub mod stream;
pub mod text;
pub mod token;
pub mod totp;
pub mod user_agent;
