//! An RTSP camera and an HTTP origin with switchable quirks, for tests.
