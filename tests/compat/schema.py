"""Whether a release can still use its tables after later migrations, judged from PostgreSQL's catalog."""

from collections.abc import Callable

Sql = Callable[[str], str]

# What the release's statements can rely on.
PROVIDED = """
SELECT format('column %s.%s %s nullable=%s default=%s', table_name, column_name, concat(udt_name, character_maximum_length), is_nullable,
              coalesce(column_default, generation_expression, identity_generation))
FROM information_schema.columns WHERE table_schema = 'public';
SELECT format('function %s returns %s', oid::regprocedure, pg_get_function_result(oid)) FROM pg_proc WHERE pronamespace = 'public'::regnamespace;
SELECT format('trigger %s on %s', tgname, tgrelid::regclass) FROM pg_trigger WHERE NOT tgisinternal;
SELECT format('key %s', pg_get_indexdef(indexrelid)) FROM pg_index JOIN pg_class ON oid = indrelid
WHERE indisunique AND relnamespace = 'public'::regnamespace;
"""
COLUMNS = "SELECT format('%s.%s', table_name, column_name) FROM information_schema.columns WHERE table_schema = 'public'"
# What can make a write fail. Each line has the tables or columns that a writer must use to be affected, then the rule.
RESTRICTIONS = """
SELECT format('%s|required column %1$s.%s', table_name, column_name) FROM information_schema.columns
WHERE table_schema = 'public' AND is_nullable = 'NO' AND coalesce(column_default, generation_expression, identity_generation) IS NULL;
SELECT format('%s|constraint on %s: %s', string_agg(format('%s.%s', conrelid::regclass, attname), ' '), conrelid::regclass,
              pg_get_constraintdef(c.oid))
FROM pg_constraint c JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
WHERE connamespace = 'public'::regnamespace AND contype IN ('c', 'f', 'x') GROUP BY c.oid, conrelid;
SELECT format('%s|reference from %s that blocks deletes: %s', confrelid::regclass, conrelid::regclass, pg_get_constraintdef(oid))
FROM pg_constraint WHERE connamespace = 'public'::regnamespace AND contype = 'f' AND confdeltype IN ('a', 'r');
SELECT format('%s|key %s', concat_ws(' ', indrelid::regclass, (
           SELECT string_agg(format('%s.%s', indrelid::regclass, attname), ' ') FROM pg_attribute
           WHERE attrelid = indrelid AND attnum = ANY (indkey) AND NOT attnotnull)), pg_get_indexdef(indexrelid))
FROM pg_index JOIN pg_class ON oid = indrelid WHERE indisunique AND relnamespace = 'public'::regnamespace;
"""
# The check must refuse each of these migrations, and accept the last.
HARMFUL = [
    "ALTER TABLE streams RENAME COLUMN ladder TO renditions",
    "ALTER TABLE recordings ALTER COLUMN problem TYPE varchar(4) USING NULL",
    "ALTER TABLE recordings ALTER COLUMN private DROP NOT NULL",
    "ALTER TABLE recordings ALTER COLUMN revision DROP DEFAULT",
    "ALTER TABLE streams ADD COLUMN region text NOT NULL DEFAULT ''; ALTER TABLE streams ALTER COLUMN region DROP DEFAULT",
    "ALTER TABLE streams ADD CHECK (length(title) < 99)",
    "ALTER TABLE user_quotas DROP CONSTRAINT user_quotas_pkey",
    "CREATE UNIQUE INDEX ON streams (title)",
    "CREATE TABLE later (stream_id text REFERENCES streams (id))",
    "DROP FUNCTION has_ready_standby",
    "DROP TRIGGER recordings_private ON recordings",
]
HARMLESS = """ALTER TABLE streams ADD COLUMN region text UNIQUE CHECK (region <> ''), ADD COLUMN weight int NOT NULL DEFAULT 1;
              CREATE INDEX ON streams (title); CREATE TABLE later (stream_id text PRIMARY KEY REFERENCES streams (id) ON DELETE CASCADE)"""


class Schema:
    """The schema of a release, read before it is migrated."""

    def __init__(self, sql: Sql) -> None:
        self.sql = sql
        self.provided = set(sql(PROVIDED).splitlines())
        self.restrictions = {line.partition("|")[2] for line in sql(RESTRICTIONS).splitlines()}
        columns = sql(COLUMNS).split()
        self.names = {*columns, *(column.partition(".")[0] for column in columns)}

    def breaks(self, migration: str = "") -> list[str]:
        """What would fail the release on the current database, after a trial of `migration`."""
        provided, restrictions = (self.sql(f"BEGIN; {migration}; {query} ROLLBACK;").splitlines() for query in (PROVIDED, RESTRICTIONS))
        found = [f"removed or changed: {line}" for line in self.provided - set(provided)]
        for names, _, rule in (line.partition("|") for line in restrictions):
            if rule not in self.restrictions and self.names.issuperset(names.split()):
                found.append(f"new {rule}")
        return sorted(found)

    def check(self) -> None:
        assert not self.breaks(), "\n".join(["a rollback would break:", *self.breaks()])
        for migration in HARMFUL:
            assert self.breaks(migration), f"the check accepts: {migration}"
        assert not self.breaks(HARMLESS), self.breaks(HARMLESS)
