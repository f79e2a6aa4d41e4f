import pytest

from compat.surface import announced, breaks, surface
from harness.environment import ROOT

RELEASE = "0.5.0"
CHANGELOG = """# Changelog

## 0.6.0 (unreleased)

### Upgrade steps

- Remove `OLD=true`, `edge_old_total{reason}` and `GET /v1/old/{id}`.

### Changed

- `CHANGED`

## 0.5.0

### Upgrade steps

- `EARLIER`
"""


def test_released_names_still_exist(programs):
    released = set((ROOT / f"tests/compat/releases/{RELEASE}/surface.txt").read_text().splitlines())
    found = breaks(released, surface(ROOT, programs), announced((ROOT / "CHANGELOG.md").read_text(), RELEASE))
    assert not found, "\n".join([f"clients of {RELEASE} would break. Keep each name, or quote it in the changelog's upgrade steps:", *found])


def test_only_later_upgrade_steps_announce_a_name():
    assert announced(CHANGELOG, RELEASE) == {"OLD", "edge_old_total", "GET /v1/old/{id}"}


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("setting OLD", "OLD"),
        ("field Node.old: integer", "old"),
        ("field Page_Node.items[].old[]: string", "old"),
        ("field State = old", "old"),
        ("request POST /v1/old.title: string", "POST /v1/old"),
        ("metric keystone_edge_old_total counter", "edge_old_total"),
        ("command keystone old --json", "keystone old"),
        ("error control-api too-old 410", "too-old"),
    ],
)
def test_a_name_may_go_only_if_it_is_announced(line, name):
    assert breaks({line}, set(), {name}) == []
    assert breaks({line}, set(), {name[1:], "other"}) == [f"removed: {line}"]


def test_naming_a_command_that_stays_does_not_announce_its_flags():
    current = {"command keystone up"}
    assert breaks(current | {"command keystone up --old"}, current, {"keystone up"}) == ["removed: command keystone up --old"]


def test_a_released_route_may_not_require_more():
    released = {"route POST /v1/streams"}
    assert breaks(released, released | {"required POST /v1/streams title"}, set()) == ["newly required POST /v1/streams title"]
