-- The HLS latency of a stream. NULL: the installation's default.
ALTER TABLE streams ADD COLUMN latency text;
-- The least SRT latency of an output. NULL: libsrt's default.
ALTER TABLE outputs ADD COLUMN latency_ms integer;
