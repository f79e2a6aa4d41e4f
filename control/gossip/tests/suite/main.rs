//! Gossip over faulty channels. `../memory.rs` measures its own process, so it is a separate program.

mod cluster;
mod hostile;
