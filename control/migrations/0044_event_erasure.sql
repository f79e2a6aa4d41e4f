-- Finds the events of a deleted stream that still contain its users' data.
CREATE INDEX events_personal ON events ((data ->> 'stream'))
    WHERE data ?| '{description,metadata,viewer_id}' OR data ->> 'title' <> 'Deleted stream';
