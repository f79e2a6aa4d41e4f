-- The origins whose pages may play a stream. NULL: any.
ALTER TABLE streams ADD COLUMN allowed_sites text[];
