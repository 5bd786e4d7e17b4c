"""The stretches that a directory names are an object that has a key as the whole one has it."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sql.functions.json.functions import member
from sql.types.json.directory import STRETCH_BYTES, object_directory, stretches_with
from sql.types.json.text import jsonb_in

KEYS = st.text('aB"\\\n\x7fé€😀', max_size=3)
VALUES = st.builds(
    lambda letter, length: [letter * length, {"a": 1.5}],
    st.sampled_from('x€"'),
    st.sampled_from([0, STRETCH_BYTES // 5, 2 * STRETCH_BYTES]),
)


@pytest.mark.thorough
@given(st.dictionaries(KEYS, VALUES, min_size=1, max_size=12), st.lists(KEYS, max_size=2))
def test_members_are_found(members: dict[str, object], others: list[str]) -> None:
    text = jsonb_in(json.dumps(members, ensure_ascii=False))
    data, directory = text.encode(), object_directory(text)
    for keys in [*([key] for key in members), [*others, *list(members)[:2]], others]:
        parts = [data[start:end] for start, end in stretches_with(keys, directory, len(data))]
        some = (b"{" + b", ".join(parts) + b"}").decode()
        assert some == jsonb_in(some)
        assert [member(some, key) for key in keys] == [member(text, key) for key in keys]


def test_only_a_canonical_object_with_members_has_one() -> None:
    assert not any(map(object_directory, ["{}", "[1]", '"a"', "1", '{"a":1}']))
