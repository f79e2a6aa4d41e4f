//! The ring and placement decisions, through the public interface.

mod decide;
mod proof;
mod ring;
mod ring_golden;
