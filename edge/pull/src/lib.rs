//! The protocols of cameras and other servers, without I/O or a clock.
