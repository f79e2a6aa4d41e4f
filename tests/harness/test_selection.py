import pytest

from harness.selection import draw, shard

FAULTS = {f"fault-{number}": ("faults", 3) for number in range(20)}
PLAYERS = {f"player-{number}": ("players", 1) for number in range(5)}


def test_each_group_keeps_its_count():
    kept = draw(FAULTS | PLAYERS, 7)
    assert len(kept & FAULTS.keys()) == 3
    assert len(kept & PLAYERS.keys()) == 1


def test_a_small_group_is_kept_whole():
    assert draw({"only": ("faults", 3)}, 7) == {"only"}


def test_a_draw_depends_neither_on_order_nor_on_other_groups():
    assert draw(dict(reversed(FAULTS.items())), 7) == draw(PLAYERS | FAULTS, 7) - PLAYERS.keys()


def test_different_seeds_reach_every_test():
    assert set().union(*(draw(FAULTS, seed) for seed in range(100))) == FAULTS.keys()


def test_a_group_has_one_count():
    with pytest.raises(ValueError, match="different counts"):
        draw({"a": ("faults", 1), "b": ("faults", 2)}, 7)


def test_shards_have_every_test_once():
    assert ["abcdefg"[shard(f"{k}/3")] for k in (1, 2, 3)] == ["adg", "be", "cf"]


@pytest.mark.parametrize("text", ["0/3", "4/3", "1/0", "1", "a/b", "-1/3"])
def test_an_invalid_shard_is_refused(text):
    with pytest.raises(ValueError, match="KEYSTONE_SHARD"):
        shard(text)
