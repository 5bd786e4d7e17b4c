"""GIN's classes for jsonb: a token for each scalar, with the way to it.

    scalar   ( key ff )* fe kind value fd shape
    key      fb key      jsonb_ops only: what ``?`` finds at the top

The shape has ``o`` or ``a`` for each container around the scalar. Containment needs it, paths look
through arrays and do not. A long way, or a long way with its value, is replaced by fc and a hash
of 16 bytes. The bytes from fb on do not occur in UTF-8.

Source: PostgreSQL docs, "jsonb Containment and Existence", "jsonb Indexing".
"""

from __future__ import annotations

from decimal import Decimal
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import EVERYTHING, Exact, all_of, any_of, starting_with
from sql.types.json.text import jsonb_tree
from sql.types.jsonpath import node as path
from sql.types.jsonpath.parser import parse_jsonpath

if TYPE_CHECKING:
    from sql.catalog.operator_classes import ClassKey
    from sql.catalog.tokens import TokenQuery
    from sql.types.array import ArrayValue
    from sql.types.json.text import JsonTree

_PLAIN_BYTES_MAX: Final = 48


def _short(data: bytes) -> bytes:
    if len(data) <= _PLAIN_BYTES_MAX:
        return data
    return b"\xfc" + blake2b(data, digest_size=16).digest()


def _step(way: bytes, key: str) -> bytes:
    return _short(way + key.encode() + b"\xff")


def _scalar(way: bytes, value: JsonTree) -> bytes:
    if isinstance(value, str):
        text = "s" + value
    elif isinstance(value, Decimal):
        digits = format(value, "f") if value else "0"
        text = "n" + (digits.rstrip("0").rstrip(".") if "." in digits else digits)
    elif value is None or isinstance(value, bool):
        text = {None: "z", True: "t", False: "f"}[value]
    else:
        text = f"n{value}"
    return _short(way + b"\xfe" + text.encode() + b"\xfd")


def _scalars(document: JsonTree) -> tuple[list[bytes], bool]:
    """Return the tokens of the scalars, and whether whatever has them all contains the document.

    Not so with an empty container, or one whose members must all be in the same element.
    """
    tokens: list[bytes] = []
    is_enough = True
    todo = [(document, b"", b"")]
    while todo:
        value, way, shape = todo.pop()
        if isinstance(value, dict):
            todo += [(member, _step(way, key), shape + b"o") for key, member in value.items()]
        elif isinstance(value, list):
            todo += [(element, way, shape + b"a") for element in value]
        else:
            tokens.append(_scalar(way, value) + shape)
            continue
        if not value or (len(value) > 1 and b"a" in shape):
            is_enough = False
    return tokens, is_enough


def _key(text: str) -> bytes:
    return b"\xfb" + _short(text.encode())


def _top_keys(document: JsonTree) -> list[bytes]:
    members = document if isinstance(document, dict | list) else (document,)
    return [_key(member) for member in members if isinstance(member, str)]


def _path_tokens(value: str, _facts: ClassKey) -> list[bytes]:
    return _scalars(jsonb_tree(value))[0]


def _all_tokens(value: str, _facts: ClassKey) -> list[bytes]:
    document = jsonb_tree(value)
    return _scalars(document)[0] + _top_keys(document)


def _contains(operand: str, _facts: ClassKey) -> TokenQuery | Exact:
    document = jsonb_tree(operand)
    tokens, is_enough = _scalars(document)
    if not isinstance(document, dict | list):
        return Exact(any_of((tokens[0], tokens[0] + b"a")))
    return Exact(all_of(tokens)) if is_enough else all_of(tokens)


def _contains_with_keys(operand: str, facts: ClassKey) -> TokenQuery | Exact:
    query = _contains(operand, facts)
    return all_of(_top_keys(jsonb_tree(operand))) if query == EVERYTHING else query


def _has_key(operand: str, _facts: ClassKey) -> Exact:
    return Exact(_key(operand))


def _has_any(operand: ArrayValue, _facts: ClassKey) -> Exact:
    return Exact(any_of(_key(each) for each in operand.elements if each is not None))


def _has_all(operand: ArrayValue, _facts: ClassKey) -> Exact:
    return Exact(all_of(_key(each) for each in operand.elements if each is not None))


def _follow(expression: object, current: bytes | None) -> tuple[bytes | None, TokenQuery]:
    """Return the way to an expression's items if it is known, and what its filters ask for."""
    chain = expression if isinstance(expression, path.Chain) else None
    start = expression if chain is None else chain.start
    if not isinstance(start, path.Root | path.Current):
        return None, EVERYTHING
    way = b"" if isinstance(start, path.Root) else current
    filters = []
    for step in () if chain is None else chain.steps:
        if isinstance(step, path.Filter):
            filters.append(_when_true(step.condition, way))
        elif isinstance(step, path.MemberAccessor) and way is not None:
            way = _step(way, step.key)
        elif not isinstance(step, path.AnyElement | path.Subscripts):
            way = None
    return way, all_of(filters)


def _when_true(predicate: object, current: bytes | None) -> TokenQuery:
    """Return what a document has if a predicate is true of it."""
    match predicate:
        case path.Both(left, right):
            return all_of((_when_true(left, current), _when_true(right, current)))
        case path.Either(left, right):
            return any_of((_when_true(left, current), _when_true(right, current)))
        case path.ExistsPredicate(operand):
            return _follow(operand, current)[1]
        case path.Comparison("==", other, path.Literal(value)) | path.Comparison(
            "==", path.Literal(value), other
        ):
            way, filters = _follow(other, current)
            return filters if way is None else all_of((filters, starting_with(_scalar(way, value))))
        case _:
            return EVERYTHING


def _path_exists(operand: str, _facts: ClassKey) -> TokenQuery:
    return _follow(parse_jsonpath(operand).root, None)[1]


def _path_matches(operand: str, _facts: ClassKey) -> TokenQuery:
    return _when_true(parse_jsonpath(operand).root, None)


_BY_PATH: Final = {"@? jsonpath": _path_exists, "@@ jsonpath": _path_matches}
CLASSES: Final = (
    OperatorClass(
        "jsonb_ops",
        "gin",
        "jsonb",
        _all_tokens,
        {
            "@> jsonb": _contains_with_keys,
            "? text": _has_key,
            "?| _text": _has_any,
            "?& _text": _has_all,
            **_BY_PATH,
        },
        is_default=True,
    ),
    OperatorClass(
        "jsonb_path_ops", "gin", "jsonb", _path_tokens, {"@> jsonb": _contains, **_BY_PATH}
    ),
)
