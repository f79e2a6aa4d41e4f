#!/usr/bin/env python3
"""Times view summaries and audit searches at 100,000 and 1,000,000 rows, and fails if one slows down more than threefold.

All views belong to one stream and have distinct addresses. Audit entries name 10,000 streams and 10,000 addresses at both sizes.

Run: keystone-dev test-stores -- python3 bench/growth.py
"""

import sys
import timeit
from datetime import UTC, datetime, timedelta
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/api"))
from control_api import ControlApi, running, sql

SMALL = 100_000
LARGE = 1_000_000
RATIO_MAX = 3
REPEATS = 9
STREAMS = """
ALTER TABLE views DISABLE TRIGGER views_ended;
INSERT INTO streams (id, owner_id, title, visibility)
SELECT 's' || n, id, 'Show' || n, 'public' FROM users, generate_series(0, 9999) n;
"""
ROWS = """
SET work_mem = '256MB';
INSERT INTO views
SELECT gen_random_uuid(), 's0', 'webrtc', 'edge', inet '10.0.0.0' + n, at, at + n % 3600 * interval '1 s', 'client_left',
       n, n % 2000, n % 300, n % 30, n % 40 / 10.0
FROM generate_series({first}, {last}) n, LATERAL (SELECT now() - interval '28 days' * ({last} - n) / ({last} - {first}) AS at) t;
INSERT INTO audit_log (actor, action, target, ip)
SELECT id, (ARRAY['stream.update', 'token.issue', 'token.revoke'])[n % 3 + 1], 'stream/s' || n % 10000, inet '10.0.0.0' + n / 7 % 10000
FROM users, generate_series({first}, {last}) n;
VACUUM ANALYZE;
"""
TODAY = datetime.now(UTC).date()
QUERIES = {
    "summary": "/v1/streams/s0/views/summary",
    "summary of 20 days": f"/v1/streams/s0/views/summary?from={TODAY - timedelta(25)}&to={TODAY - timedelta(5)}",
    "poor views, no match": "/v1/streams/s0/views?poor=true",
    "audit search, no match": "/v1/audit?q=absent",
    "audit search, oldest entry": "/v1/audit?q=make_admin",
    "audit search, title and action": "/v1/audit?q=show4711+revoke",
    "audit search, frequent word": "/v1/audit?q=token",
    "audit by target, no match": "/v1/audit?target=stream/absent",
}


def best_ms(api: ControlApi, path: str) -> float:
    return 1000 * min(timeit.repeat(lambda: api.call(path), number=1, repeat=REPEATS))


def grow_and_measure(api: ControlApi, first: int, last: int) -> list[float]:
    sql(api.database_url, ROWS.format(first=first, last=last))
    api.sign_in()
    summary = api.call(QUERIES["summary"])
    assert summary["views"] == last and abs(summary["addresses"] / last - 1) < 0.05, summary
    assert len(api.call(QUERIES["audit search, oldest entry"])["items"]) == 1
    return [best_ms(api, path) for path in QUERIES.values()]


def main() -> int:
    with running() as api:
        sql(api.database_url, STREAMS)
        small = grow_and_measure(api, 1, SMALL)
        large = grow_and_measure(api, SMALL + 1, LARGE)
    rows = list(zip(QUERIES, small, large, strict=True))
    print(f"| Request | {SMALL:,} rows | {LARGE:,} rows | Ratio |\n|---|---|---|---|")
    for name, before, after in rows:
        print(f"| {name} | {before:.0f} ms | {after:.0f} ms | {after / before:.1f} |")
    return int(any(after > RATIO_MAX * before for _, before, after in rows))


if __name__ == "__main__":
    sys.exit(main())
