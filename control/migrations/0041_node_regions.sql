ALTER TABLE nodes ADD COLUMN region text CHECK (length(region) BETWEEN 1 AND 64);
