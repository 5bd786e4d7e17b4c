"""A ranged dictionary answers as a plain one does, and its tables stay small and in order."""

from __future__ import annotations

import random

import pytest

from nodedb.kv import ranged_dict
from nodedb.kv.ranged_dict import RangedDict

KEYS = [b"%04d" % number for number in range(2000)]
TABLE_KEYS = 12


@pytest.mark.parametrize("seed", range(10))
def test_ranged_dict_behaves_like_a_dict(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranged_dict, "TABLE_KEYS_MAX", TABLE_KEYS)
    chance = random.Random(seed)
    plain = dict.fromkeys(chance.sample(KEYS, chance.randrange(60)), 0)
    ranged = RangedDict(plain)
    for step in range(1, 200):
        start, count = chance.randrange(len(KEYS)), chance.randrange(30)
        keys = chance.choice((KEYS[start : start + count], chance.choices(KEYS, k=count)))
        assert ranged.get_all(keys, -1) == [plain.get(key, -1) for key in keys], seed
        assert ranged.has_any(keys) == any(key in plain for key in keys), seed
        match chance.randrange(4):
            case 0:
                assert [ranged.pop(key, -1) for key in keys] == [plain.pop(key, -1) for key in keys]
            case 1:
                for key in keys:
                    ranged[key] = plain[key] = step
            case _:
                ranged.set_all(keys, range(count))
                plain.update(zip(keys, range(count), strict=False))
        assert (len(ranged), dict(ranged.items())) == (len(plain), plain), seed
        assert [key for table in ranged.tables for key in sorted(table)] == sorted(plain), seed
        assert max(map(len, ranged.tables)) <= TABLE_KEYS, seed
    assert list(map(ranged.get, KEYS)) == list(map(plain.get, KEYS))
