"""A long container that is asked again and again is read once, and never mistaken for another."""

import json
import random

import pytest

from sql.extensions.hstore.value import EMPTY, fetch, from_mapping, merged
from sql.functions.json import functions as json_functions
from sql.functions.json import members as json_members
from sql.functions.json import objects as json_objects
from sql.functions.json.functions import element, member
from sql.functions.subscripts import set_jsonb
from sql.types.array import ArrayValue
from sql.types.json.text import jsonb_in


def test_a_loop_over_the_elements_reads_the_text_a_few_times(monkeypatch) -> None:
    decode, read = json_members._decode, []
    monkeypatch.setattr(json_members, "_decode", lambda text: read.append(1) or decode(text))
    text = json.dumps([{"n": number} for number in range(300)])
    assert [element(text, at) for at in range(301)] == [f'{{"n": {n}}}' for n in range(300)] + [
        None
    ]
    assert (element(text, -300), element(text, -301)) == ('{"n": 0}', None)
    assert len(read) < 10


def test_texts_of_one_length_keep_their_own_members() -> None:
    for number in range(100, 200):
        text = json.dumps({"padding": "x" * 600, "n": number})
        assert [member(text, "n") for _ in range(6)] == [str(number)] * 6
    assert 0 < len(json_members._kept) <= json_members.TEXTS_MAX


def random_keys() -> tuple[random.Random, list[str]]:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    letters = ["", "a", "Z", "é", "€", "😀", '"', "\\", "\n", "\x7f", '": ']
    return random.Random(seed), [a + b for a in letters for b in letters]


@pytest.mark.thorough
def test_an_object_that_is_changed_again_and_again_stays_canonical(monkeypatch) -> None:
    (chance, keys), text, model = random_keys(), "{}", {}
    level, whole_reads = json_objects.jsonb_level, []
    monkeypatch.setattr(json_objects, "jsonb_level", lambda t: whole_reads.append(1) or level(t))
    for number in range(600):
        key, value = chance.choice(keys), {"n": number}
        match chance.randrange(5):
            case 0:
                text = json_functions._without(text, frozenset([key, None]))
                model.pop(key, None)
            case 1:
                text = json_functions._concat(text, jsonb_in(json.dumps({key: value})))
                model[key] = value
            case 2:
                text, model[key] = set_jsonb(text, json.dumps(value), key), value
            case 3:
                text = json_functions.jsonb_set(text, ArrayValue((key,), (1,), (1,)), '{"n": 0}')
                model[key] = {"n": 0}
            case _:
                text = json_functions.jsonb_set(text, ArrayValue((key, "m"), (2,), (1,)), "1")
                model.get(key, {})["m"] = 1
        assert text == jsonb_in(json.dumps(model))
    assert len(whole_reads) < 200


def test_pairs_are_merged_into_a_long_hstore_in_their_order() -> None:
    (chance, keys), store, model = random_keys(), EMPTY, {}
    for number in range(200):
        added = dict.fromkeys(chance.sample(keys, 2), str(number) if number % 5 else None)
        store, model = merged(store, from_mapping(added)), model | added
        assert store == from_mapping(model)
        assert fetch(store, key := chance.choice(keys)) == model.get(key)


def test_a_missing_container_below_the_top_is_an_array_if_its_step_reads_as_an_index() -> None:
    assert set_jsonb("{}", "7", "a", "1") == '{"a": [null, 7]}'
    assert set_jsonb("{}", "7", "a", -2, "b") == '{"a": [{"b": 7}]}'
    assert set_jsonb("{}", "7", "a", "1 ") == '{"a": {"1 ": 7}}'
    assert set_jsonb(None, "7", "1", "0") == '{"1": [7]}'
