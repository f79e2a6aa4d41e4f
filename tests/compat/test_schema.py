import difflib

from compat.schema import REGENERATE, SCHEMA_FILE, describe_migrated


def test_schema_file_matches_the_migrations(programs):
    committed = SCHEMA_FILE.read_text().splitlines()
    migrated = describe_migrated(programs).splitlines()
    changes = list(difflib.unified_diff(committed, migrated, "control/schema.sql", "the migrated database", lineterm=""))
    assert not changes, "\n".join([*changes, f"control/schema.sql is out of date: run `{REGENERATE}`"])
