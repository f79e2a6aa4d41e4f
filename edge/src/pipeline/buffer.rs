//! A stream's frames in memory. One task writes a [`SharedBuffer`] through an [`Intake`], and each consumer has a [`Reader`].

mod intake;
mod local;
mod reader;
mod shared;
mod slate;
mod tap;

pub(crate) use intake::Intake;
pub(crate) use local::LocalSource;
pub(crate) use reader::Reader;
pub(crate) use shared::{BUFFER_SIZE_MAX, EVICT_INTERVAL, SharedBuffer};
pub(crate) use slate::Slates;
pub(crate) use tap::{Frames, Publish};
