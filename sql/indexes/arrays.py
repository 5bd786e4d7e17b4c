"""GIN's class for arrays: a token is an element as it stands in a key, behind 01.

An array without elements, or with none but NULLs, has the token 00.

Source: PostgreSQL docs, "GIN Indexes", "Array Functions and Operators".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import NOTHING, Exact, all_of, any_of

if TYPE_CHECKING:
    from sql.catalog.operator_classes import ClassKey
    from sql.catalog.tokens import TokenQuery
    from sql.types.array import ArrayValue

_NO_ELEMENTS: Final = b"\x00"


def _elements(value: ArrayValue, key: ClassKey) -> list[bytes]:
    assert key.type.element is not None
    encode = key.encoder(key.type.element)
    return [b"\x01" + encode(element) for element in value.elements if element is not None]


def _tokens(value: ArrayValue, key: ClassKey) -> list[bytes]:
    return _elements(value, key) or [_NO_ELEMENTS]


def _contains(operand: ArrayValue, key: ClassKey) -> Exact:
    elements = _elements(operand, key)
    return Exact(all_of(elements) if len(elements) == len(operand) else NOTHING)


def _overlaps(operand: ArrayValue, key: ClassKey) -> Exact:
    return Exact(any_of(_elements(operand, key)))


def _is_contained(operand: ArrayValue, key: ClassKey) -> TokenQuery:
    return any_of([_NO_ELEMENTS, *_elements(operand, key)])


def _equals(operand: ArrayValue, key: ClassKey) -> TokenQuery:
    return all_of(_tokens(operand, key))


CLASSES: Final = (
    OperatorClass(
        "array_ops",
        "gin",
        "anyarray",
        _tokens,
        {
            "@> anyarray": _contains,
            "&& anyarray": _overlaps,
            "<@ anyarray": _is_contained,
            "= anyarray": _equals,
        },
        is_default=True,
    ),
)
