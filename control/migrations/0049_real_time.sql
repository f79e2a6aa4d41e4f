-- The player uses WebRTC even if that needs a transcoder for a small audience.
ALTER TABLE streams ADD COLUMN real_time boolean NOT NULL DEFAULT false;
