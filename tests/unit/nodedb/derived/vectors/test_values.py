"""What holds for any vector: its forms give it back, and its key sorts as its elements do."""

from __future__ import annotations

import struct

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from sql.errors import SqlError
from sql.extensions.vector import MODULE, sparse
from sql.extensions.vector.dense import HALFVEC, VECTOR
from sql.types.scalar_text import float4_out

TYPES = {"vector": (VECTOR, 32), "halfvec": (HALFVEC, 16), "sparsevec": (sparse, 32)}


def elements(width: int) -> st.SearchStrategy[list[float]]:
    any_one = st.floats(width=width, allow_nan=False, allow_infinity=False)
    return st.lists(st.sampled_from([0.0, -0.0, 1.0, -1.0]) | any_one, min_size=1, max_size=4)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("name", TYPES)
@given(data=st.data())
def test_forms_and_order(name: str, data: st.DataObject) -> None:
    (kind, width), methods = TYPES[name], MODULE.types[name]
    one, other = data.draw(elements(width)), data.draw(elements(width))
    left, right = (kind.of_floats(np.array(each, np.float32)) for each in (one, other))
    assert methods.read(methods.write(left)) == left == methods.receive(methods.send(left))
    if kind is not sparse:
        assert methods.write(left) == f"[{','.join(map(float4_out, one))}]"
    for key in (methods.order.sort_key, methods.order.key_bytes):
        assert (key(left) < key(right), key(left) == key(right)) == (one < other, one == other)
    assert one == other or not methods.order.key_bytes(left).startswith(
        methods.order.key_bytes(right)
    )


@pytest.mark.parametrize(
    ("name", "form", "fields", "message"),
    [
        ("vector", ">h", (1,), "insufficient data left in message"),
        ("vector", ">hhf", (2, 0, 1), "insufficient data left in message"),
        ("vector", ">hhff", (1, 0, 1, 1), "incorrect binary data format"),
        ("vector", ">hh", (-1, 0), "vector must have at least 1 dimension"),
        ("vector", ">hh", (16001, 0), "vector cannot have more than 16000 dimensions"),
        ("vector", ">hhf", (1, 7, 1), "expected unused to be 0, not 7"),
        ("vector", ">hhf", (1, 0, float("nan")), "NaN not allowed in vector"),
        ("halfvec", ">hhe", (1, 0, float("inf")), "infinite value not allowed in halfvec"),
        ("sparsevec", ">iii", (1, -1, 0), "sparsevec cannot have negative number of elements"),
        ("sparsevec", ">iii", (1, 2, 0), "sparsevec cannot have more elements than dimensions"),
        ("sparsevec", ">iiiif", (2, 1, 0, 2, 1), "sparsevec index out of bounds"),
        ("sparsevec", ">5i2f", (2, 2, 0, 1, 0, 1, 1), "indices must be in ascending order"),
        ("sparsevec", ">iiiif", (2, 1, 0, 1, 0), "cannot contain zero values"),
    ],
)
def test_a_bad_binary_form_is_refused(name: str, form: str, fields: tuple, message: str) -> None:
    with pytest.raises(SqlError, match=message):
        MODULE.types[name].receive(struct.pack(form, *fields))
