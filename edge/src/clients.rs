//! These modules know who is connected, and who may connect. A protocol asks the [`broker`], which has [`admit`] check the client and adds it to the [`sessions`].

pub mod admit;
pub mod broker;
pub mod sessions;
