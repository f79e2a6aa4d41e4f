-- Whether an account exists only because registration was open. Earlier accounts keep the access that they have.
ALTER TABLE users ADD COLUMN self_registered boolean NOT NULL DEFAULT false;
