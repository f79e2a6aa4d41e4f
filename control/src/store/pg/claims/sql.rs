//! These statements take, confirm and free claims, and replay decisions made while PostgreSQL was unavailable. They use PostgreSQL's
//! clock, so the clocks of control-apis need not agree.

/// The columns returned for freed claims.
macro_rules! ended {
    () => {
        concat!(
            "SELECT old.stream_id AS stream, old.epoch, old.state = 'live' AS live, old.session_id AS session, old.node, old.service,
                    old.client_id AS client, s.owner_id AS owner,",
            reconnect_ms!(),
            " FROM old JOIN streams s ON s.id = old.stream_id LEFT JOIN ended ON ended.id = old.broadcast_id"
        )
    };
}

/// Stores a publish that was admitted while PostgreSQL was unavailable.
///
/// $1 stream, $2 session, $3 node, $4 service, $5 client, $6 edge, $7 protocol, $8 address, $9 credential kind, $10
/// credential, $11 broadcast, $12 minimum epoch, $13 unix milliseconds of the hook, $14 epoch of a live holder to
/// evict, $15 the ticket had expired, $16 the reconnect window in milliseconds.
///
/// The hook was already stored if broadcast $11 exists, or if one of the same session ran at the time. The latter does
/// not apply if the session is live under a lower epoch, because its publisher has then moved.
pub(super) const REPLAY: &str = concat!(
    wanted!(),
    ", before AS (
    SELECT * FROM claims WHERE stream_id = $1
), seen AS (
    SELECT id FROM broadcasts WHERE id = $11 UNION ALL
    SELECT id FROM reconnects WHERE id = $11 OR (stream_id = $1 AND lost_session = $2 AND lost_at > to_timestamp($13 / 1000.0)) UNION ALL
    SELECT id FROM broadcasts
    WHERE session_id = $2 AND stream_id = $1 AND started_at <= to_timestamp($13 / 1000.0) + interval '5 s'
      AND (ended_at IS NULL OR ended_at > to_timestamp($13 / 1000.0))
      AND NOT EXISTS (SELECT 1 FROM before WHERE state = 'live' AND session_id = $2 AND epoch < $12)
), taken AS (
    INSERT INTO claims AS c (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip,
                             credential_kind, credential, broadcast_id, since)
    SELECT id, greatest(1, $12), 'live', $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, to_timestamp($13 / 1000.0)
    FROM wanted
    WHERE NOT EXISTS (SELECT 1 FROM seen)
      AND (NOT $15 OR EXISTS (SELECT 1 FROM before WHERE session_id = $2 AND client_id = $5))
    ON CONFLICT (stream_id) DO UPDATE SET
        epoch = greatest(c.epoch + 1, excluded.epoch),
        state = 'live', session_id = excluded.session_id, node = excluded.node, service = excluded.service,
        client_id = excluded.client_id, edge = excluded.edge, protocol = excluded.protocol, client_ip = excluded.client_ip,
        credential_kind = CASE WHEN c.session_id = $2 THEN c.credential_kind ELSE excluded.credential_kind END,
        credential = CASE WHEN c.session_id = $2 THEN c.credential ELSE excluded.credential END,
        broadcast_id = CASE WHEN c.state = 'live' AND c.session_id = $2 THEN c.broadcast_id ELSE excluded.broadcast_id END,
        reserved_until = NULL, since = excluded.since
    WHERE c.state <> 'live' OR c.epoch = $14 OR (c.session_id = $2 AND c.epoch < $12)
    RETURNING *
), put_out AS (
    SELECT b.* FROM before b, taken WHERE b.state = 'live' AND b.epoch = $14
), owed AS (
    -- Due after the kick that follows at once.
    INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
    SELECT node, service, client_id, 'taken_over', now() + interval '5 s' FROM put_out
    ON CONFLICT (node, service, client_id) DO NOTHING RETURNING id
), ended AS (
    UPDATE broadcasts SET ended_at = now(), reason = 'taken_over', ended_epoch = put_out.epoch,
        reconnect_until = now() + $16 * interval '1 millisecond'
    FROM put_out WHERE broadcasts.id = put_out.broadcast_id AND broadcasts.ended_at IS NULL
    RETURNING reconnect_until
), left_behind AS (
    INSERT INTO owed_kicks (node, service, client_id, reason)
    SELECT b.node, b.service, b.client_id, 'stream_moved' FROM before b, taken WHERE b.state = 'live' AND b.session_id = $2
    ON CONFLICT (node, service, client_id) DO NOTHING
), begun AS (
    INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, stream_key, rehearsal)
    SELECT broadcast_id, stream_id, node, epoch, protocol, session_id, since,
           CASE WHEN credential_kind = 'stream_key' THEN credential END, (SELECT rehearsal FROM streams WHERE id = taken.stream_id) FROM taken
    WHERE broadcast_id = $11 AND (SELECT count(*) FROM ended) >= 0
)
SELECT w.owner_id AS owner, t.epoch AS taken_epoch, t.node AS taken_node, t.service AS taken_service,
       t.broadcast_id AS taken_broadcast, EXISTS (SELECT 1 FROM seen) AS seen, (extract(epoch FROM now()) * 1000)::int8 AS now_ms,
",
    eviction!("$16"),
    before!()
);

/// $1 stream or NULL, $2 node, $3 service, $4 client, $5 unix milliseconds of the hook, which does not end later claims. $6 is the
/// reconnect window in milliseconds.
pub(super) const REPLAY_END: &str = concat!(
    "
WITH old AS (
    SELECT * FROM claims
    WHERE state = 'live' AND node = $2 AND service = $3 AND client_id = $4 AND ($1::text IS NULL OR stream_id = $1)
      AND since <= to_timestamp($5 / 1000.0)
    ORDER BY stream_id
    FOR UPDATE
), freed AS (
    UPDATE claims c SET state = 'free', broadcast_id = NULL, since = now(),
        session_id = CASE WHEN $1::text IS NULL THEN NULL ELSE c.session_id END
    FROM old WHERE c.stream_id = old.stream_id
), ended AS (
    UPDATE broadcasts SET ended_at = to_timestamp($5 / 1000.0), reason = coalesce(reason, CASE WHEN old.edge IS NULL THEN 'client_left' ELSE 'reconciled' END),
        ended_epoch = old.epoch, reconnect_until = to_timestamp(($5 + $6) / 1000.0)
    FROM old WHERE broadcasts.id = old.broadcast_id AND broadcasts.ended_at IS NULL
    RETURNING broadcasts.id, reconnect_until
)
",
    ended!()
);

/// Frees the matching claims, and ends their broadcasts.
///
/// $1 reason, $2 its session may not publish again, $3 stream, $4 session, $5 node, $6 service, $7 client, $8
/// credential kind, $9 credential, $10 the instance to exclude, $11 queue kicks, $12 the reconnect window in
/// milliseconds. NULL matches anything; with a client only live claims end. The callers give at least one condition.
pub(super) const END: &str = concat!(
    "
WITH old AS (
    SELECT * FROM claims
    WHERE state <> 'free' AND ($7::text IS NULL OR state = 'live')
      AND ($3::text IS NULL OR stream_id = $3) AND ($4::uuid IS NULL OR session_id = $4)
      AND ($5::text IS NULL OR node = $5) AND ($6::text IS NULL OR service = $6) AND ($7::text IS NULL OR client_id = $7)
      AND ($8::text IS NULL OR credential_kind = $8) AND ($9::text IS NULL OR credential = $9)
      AND ($10::text IS NULL OR service <> $10)
      AND coalesce($3, $4::text, $5, $9) IS NOT NULL
    ORDER BY stream_id
    FOR UPDATE
), freed AS (
    UPDATE claims c SET state = 'free', broadcast_id = NULL, reserved_until = NULL, since = now(),
        session_id = CASE WHEN $2 THEN NULL ELSE c.session_id END
    FROM old WHERE c.stream_id = old.stream_id
), owed AS (
    INSERT INTO owed_kicks (node, service, client_id, reason)
    SELECT node, service, client_id, $1 FROM old WHERE $11 AND state = 'live'
    ON CONFLICT (node, service, client_id) DO NOTHING
), ended AS (
    -- Its edge notes why it ends. Where that was lost, or could not reach anybody, nobody knows.
    UPDATE broadcasts SET ended_at = now(), reason = CASE
        WHEN $1 NOT IN ('client_left', 'reconciled') THEN $1
        ELSE coalesce(reason, CASE WHEN old.edge IS NULL THEN $1 ELSE 'reconciled' END) END,
        ended_epoch = old.epoch, reconnect_until = now() + $12 * interval '1 millisecond'
    FROM old WHERE broadcasts.id = old.broadcast_id AND broadcasts.ended_at IS NULL
    RETURNING broadcasts.id, reconnect_until
)
",
    ended!()
);

/// $1 stream, $2 session, $3 node, $4 service, $5 client (NULL: reserve), $6 edge, $7 protocol, $8 address, $9 credential kind, $10
/// credential, $11 broadcast (with $5), $12 seconds reserved, $13 and $14 epoch and state of a holder to evict; $15 to $19 the nodes in the
/// mean (NULL: no bound), the bound in percent, the node's weight, the total weight, the node's stream limit; $20 why the holder's
/// broadcast ends, unless its edge has given a reason; $21 the reconnect window in milliseconds; $22 it is a backup encoder.
///
/// `claims_room` is called with the node of the row just taken, so it runs after the claim is locked. Its error aborts the whole statement.
pub(super) const TAKE: &str = concat!(
    wanted!(),
    ", before AS (
    SELECT * FROM claims WHERE stream_id = $1
), taken AS (
    INSERT INTO claims AS c (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip,
                             credential_kind, credential, broadcast_id, reserved_until, since, backup_session)
    SELECT id, 1, CASE WHEN $5 IS NULL THEN 'reserved' ELSE 'live' END, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11,
           CASE WHEN $5 IS NULL THEN now() + make_interval(secs => $12) END, now(), CASE WHEN $22 THEN $2 END
    FROM wanted
    ON CONFLICT (stream_id) DO UPDATE SET
        epoch = CASE WHEN c.state = 'reserved' AND c.session_id = excluded.session_id THEN c.epoch ELSE c.epoch + 1 END,
        state = excluded.state, session_id = excluded.session_id, node = excluded.node, service = excluded.service,
        client_id = excluded.client_id, edge = excluded.edge, protocol = excluded.protocol, client_ip = excluded.client_ip,
        credential_kind = excluded.credential_kind, credential = excluded.credential, broadcast_id = excluded.broadcast_id,
        reserved_until = excluded.reserved_until, since = excluded.since, backup_session = excluded.backup_session
    WHERE c.state = 'free'
       OR (c.state = 'reserved' AND (c.reserved_until <= now() OR c.session_id = excluded.session_id))
       OR (c.epoch = $13 AND c.state = $14)
    RETURNING *
), put_out AS (
    SELECT b.* FROM before b, taken WHERE b.state = 'live' AND b.epoch = $13
), owed AS (
    -- Due after the kick that follows at once.
    INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
    SELECT node, service, client_id, 'taken_over', now() + interval '5 s' FROM put_out
    ON CONFLICT (node, service, client_id) DO NOTHING RETURNING id
), ended AS (
    UPDATE broadcasts SET ended_at = now(), reason = coalesce(reason, $20), ended_epoch = put_out.epoch,
        reconnect_until = now() + $21 * interval '1 millisecond'
    FROM put_out WHERE broadcasts.id = put_out.broadcast_id AND broadcasts.ended_at IS NULL
    RETURNING reconnect_until
), begun AS (
    INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, stream_key, rehearsal)
    SELECT broadcast_id, stream_id, node, epoch, protocol, session_id,
           CASE WHEN credential_kind = 'stream_key' THEN credential END, (SELECT rehearsal FROM streams WHERE id = taken.stream_id) FROM taken
    -- Reading it has the former broadcast end first, so that the events of both are in order.
    WHERE state = 'live' AND (SELECT count(*) FROM ended) >= 0
)
SELECT w.owner_id AS owner, t.epoch AS taken_epoch, t.node AS taken_node, t.service AS taken_service,
       CASE WHEN t.node IS NOT NULL AND $15 IS NOT NULL THEN
           claims_room(t.node, CASE WHEN b.state <> 'free' THEN b.node END, $15, $16, $17, $18, $19)
       END AS has_room,
       t.broadcast_id AS taken_broadcast, false AS seen, (extract(epoch FROM now()) * 1000)::int8 AS now_ms,
",
    eviction!("$21"),
    before!()
);

/// $1 stream, $2 session, $3 node, $4 service, $5 client, $6 epoch of the ticket, $7 broadcast, $8 the ticket has expired.
///
/// A live publisher whose ticket has a higher epoch has moved: its broadcast continues, and a kick is queued for its old connection.
pub(super) const CONFIRM: &str = concat!(
    wanted!(),
    ", before AS (
    SELECT * FROM claims WHERE stream_id = $1
), taken AS (
    UPDATE claims c SET
        epoch = CASE c.state WHEN 'free' THEN c.epoch + 1 WHEN 'live' THEN $6 ELSE c.epoch END,
        state = 'live', node = $3, service = $4, client_id = $5, reserved_until = NULL, since = now(),
        broadcast_id = CASE c.state WHEN 'live' THEN c.broadcast_id ELSE $7 END
    FROM wanted
    WHERE c.stream_id = wanted.id AND c.session_id = $2
      AND ((c.state = 'live' AND c.epoch < $6 AND c.client_id <> $5 AND NOT $8)
        OR (c.node = $3 AND c.service = $4
            AND ((c.state = 'reserved' AND c.epoch = $6 AND NOT $8) OR (c.state = 'free' AND c.client_id = $5))))
    RETURNING c.*
), begun AS (
    INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, stream_key, rehearsal)
    SELECT broadcast_id, stream_id, node, epoch, protocol, session_id,
           CASE WHEN credential_kind = 'stream_key' THEN credential END, (SELECT rehearsal FROM streams WHERE id = taken.stream_id) FROM taken WHERE broadcast_id = $7
), owed AS (
    INSERT INTO owed_kicks (node, service, client_id, reason)
    SELECT b.node, b.service, b.client_id, 'stream_moved' FROM before b, taken WHERE b.state = 'live'
    ON CONFLICT (node, service, client_id) DO NOTHING
)
SELECT w.owner_id AS owner, t.epoch AS taken_epoch, t.broadcast_id AS taken_broadcast,
       (extract(epoch FROM now()) * 1000)::int8 AS now_ms,
",
    before!()
);
