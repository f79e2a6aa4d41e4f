//! `keystone-dev`: the demo, the built-in media node, and stores for tests. Nothing of it is in a production image.

pub mod cli;
pub mod demo;
pub mod demo_line;
pub mod dev_settings;
pub mod test_stores;
