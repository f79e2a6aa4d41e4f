//! edge-gateway is the service that publishers and viewers connect to.
//!
//! The [`protocols`] get their sessions from [`clients`], and exchange frames with each stream's `pipeline`. `recordings` store its segments.
//! [`cluster`] is what this edge knows of the other members, and [`coordination`] what it does for control-api.
//! Only [`app`] knows how the parts are wired together, and only [`config`] reads the environment.

pub mod app;
pub mod clients;
pub mod cluster;
pub mod config;
pub mod coordination;
pub mod error;
mod http;
pub mod metrics;
mod net;
mod pipeline;
pub mod protocols;
mod recordings;

pub use crate::{app::App, config::Config, error::ApiError, recordings::check_recordings};
