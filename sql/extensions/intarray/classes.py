"""The operator classes of intarray.

The tokens of an array are its numbers, in four bytes with the highest first. An array without
numbers has the empty token.
"""

from typing import Final

from sql.catalog.operator_classes import ClassKey, OperatorClass, Option
from sql.catalog.tokens import EVERYTHING, Exact, TokenQuery, all_of, any_of
from sql.errors import ProgramLimitExceeded
from sql.extensions.boolean_query import token_query
from sql.extensions.intarray.numbers import numbers_of
from sql.extensions.intarray.query_int import postfix_of
from sql.types.array import ArrayValue

_EMPTY: Final = b""


def _of_number(number: int) -> bytes:
    return number.to_bytes(4, "big", signed=True)


def _gin_tokens(array: ArrayValue, _key: ClassKey) -> list[bytes]:
    """GIN takes arrays with NULLs, though the operators refuse them."""
    return [_of_number(number) for number in array.elements if number is not None] or [_EMPTY]


def _gist_tokens(array: ArrayValue, _key: ClassKey) -> list[bytes]:
    return list(map(_of_number, numbers_of(array))) or [_EMPTY]


def _few_tokens(array: ArrayValue, key: ClassKey) -> list[bytes]:
    """Keep PostgreSQL's limit, so that what is stored here can be loaded there."""
    count, most = len(set(numbers_of(array))), 2 * key.options["numranges"] - 1
    if count > most:
        raise ProgramLimitExceeded(
            f"input array is too big ({most} maximum allowed, {count} current),"
            " use gist__intbig_ops opclass instead"
        )
    return _gist_tokens(array, key)


def _exactly(query: TokenQuery) -> TokenQuery | Exact:
    return query if query == EVERYTHING else Exact(query)


_GIN: Final = OperatorClass(
    "gin__int_ops",
    "gin",
    "_int4",
    tokens=_gin_tokens,
    searches={
        "&& _int4": lambda array, _key: _exactly(any_of(map(_of_number, numbers_of(array)))),
        "@> _int4": lambda array, _key: _exactly(all_of(map(_of_number, numbers_of(array)))),
        "<@ _int4": lambda array, key: any_of([_EMPTY, *_gist_tokens(array, key)]),
        "= anyarray": lambda array, key: all_of(_gin_tokens(array, key)),
        "@@ query_int": lambda query, _key: _exactly(
            token_query(postfix_of(query), _of_number, is_exact=True)
        ),
    },
)
_GIST: Final = _GIN._replace(method="gist", tokens=_gist_tokens)
CLASSES: Final = (
    _GIN,
    _GIST._replace(
        name="gist__int_ops",
        tokens=_few_tokens,
        is_default=True,
        options={"numranges": Option(100, 1, 252)},
    ),
    _GIST._replace(name="gist__intbig_ops", options={"siglen": Option(252, 1, 2024)}),
)
