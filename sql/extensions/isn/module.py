"""The types of isn, the casts and comparisons between them, and its functions.

Source: PostgreSQL docs, "isn".
"""

import itertools
import operator
from functools import partial
from typing import Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.packaging.modules import COMPARISONS, Module
from sql.extensions.isn import numbers
from sql.functions.context import ExecutionContext
from sql.types.methods import Order, TypeMethods

MODULE: Final = Module("isn")
_KINDS: Final = {
    "ean13": "EAN13",
    "isbn13": "ISBN",
    "ismn13": "ISMN",
    "issn13": "ISSN",
    "isbn": "ISBN",
    "ismn": "ISMN",
    "issn": "ISSN",
    "upc": "UPC",
}
"""Each type, and what it holds."""
_BYTES: Final = 8
_TESTS: Final = ("eq", "ne", "lt", "le", "gt", "ge")


def _key_bytes(value: int) -> bytes:
    return value.to_bytes(_BYTES)


def _declare_type(name: str) -> None:
    MODULE.types[name] = TypeMethods(
        read=partial(numbers.read, _KINDS[name]),
        write=numbers.write_long if name.endswith("13") else numbers.write_short,
        order=Order(None, _key_bytes),
        length=_BYTES,
        read_weakly=partial(numbers.read, _KINDS[name], is_weak=True),
    )
    MODULE.comparisons(name, prefix="isn")
    MODULE.operator_classes += [
        OperatorClass(f"{name}_ops", method, name, is_default=True) for method in ("btree", "hash")
    ]
    MODULE.function(f"is_valid({name}) RETURNS boolean")(lambda value: not value & 1)
    MODULE.function(f"make_valid({name}) RETURNS {name}")(lambda value: value & ~1)


def _declare_pair(source: str, target: str) -> None:
    """Add the cast from one type to another, and the comparisons of the two."""
    narrows = source == "ean13"
    MODULE.function(f"{target}({source}) RETURNS {target}")(
        partial(numbers.narrowed, _KINDS[target]) if narrows else lambda value: value
    )
    MODULE.script.append(
        f"CREATE CAST ({source} AS {target}) WITH FUNCTION {target}({source})"
        + ("" if narrows else " AS ASSIGNMENT")
    )
    for test, name in zip(_TESTS, COMPARISONS, strict=True):
        MODULE.function(f"isn{test}({source}, {target}) RETURNS boolean")(getattr(operator, test))
        MODULE.operator(source, name, target, f"isn{test}")


@MODULE.function("isn_weak() RETURNS boolean", options="STABLE STRICT PARALLEL SAFE", context=True)
def _is_weak(context: ExecutionContext) -> bool:
    return context.session.get_setting("isn.weak") == "on"


@MODULE.function("isn_weak(boolean) RETURNS boolean", options="VOLATILE STRICT", context=True)
def _set_weak(context: ExecutionContext, is_wanted: bool) -> bool:  # noqa: FBT001  SQL's arguments
    context.session.set_setting("isn.weak", "on" if is_wanted else "off", local=False)
    return is_wanted


def _declare() -> None:
    for name in _KINDS:
        _declare_type(name)
    for source, target in itertools.permutations(_KINDS, 2):
        if "ean13" in (source, target) or _KINDS[source] == _KINDS[target]:
            _declare_pair(source, target)


_declare()
