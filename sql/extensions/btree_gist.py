"""btree_gist: GiST classes for ordered types, which serve ``<>`` too, and their distances.

Source: PostgreSQL docs, "btree_gist".
"""

from collections.abc import Callable
from typing import Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.packaging.modules import Module
from sql.errors import NumericValueOutOfRange
from sql.functions.builtin import REGISTRY
from sql.functions.registry import Function
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.indexes.scalars import ordered_class, rings
from sql.types.base import TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY, Datum
from sql.types.times.interval import interval_span

MODULE: Final = Module("btree_gist")
_TYPES: Final = (
    *("int2", "int4", "int8", "float4", "float8", "money", "oid", "numeric", "bool", "uuid"),
    *("timestamp", "timestamptz", "time", "timetz", "date", "interval", "bit", "varbit"),
    *("macaddr", "macaddr8", "inet", "text", "bytea", "bpchar"),
)
_CLASS_NAMES: Final = {"money": "cash", "varbit": "vbit", "anyenum": "enum"}
_KEY_BYTES: Final = {
    2: "bool",
    4: "int2",
    8: "int4 float4 date oid enum",
    16: "int8 float8 cash time timetz timestamp timestamptz inet cidr macaddr macaddr8",
    32: "uuid interval",
    -1: "numeric bytea bpchar text bit vbit",
}
"""The classes by the size of their keys in PostgreSQL."""
_ENDLESS: Final = (TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY)
_LONGEST: Final = ((1 << 31) - 1, (1 << 31) - 1, (1 << 63) - 1)
"""The interval between a timestamp and an infinite one."""


def _built_in(signature: str) -> Callable[..., Datum]:
    function = REGISTRY.by_oid[SIGNATURE_BY_KEY[signature].oid]
    assert isinstance(function, Function)
    return function.implementation


def _whole(bits: int, name: str) -> Callable[[int, int], int]:
    def distance(left: int, right: int) -> int:
        if abs(left - right) >> bits:
            raise NumericValueOutOfRange(f"{name} out of range")
        return abs(left - right)

    return distance


def _number(signature: str) -> Callable[[Datum, Datum], Datum]:
    subtract = _built_in(signature)
    return lambda left, right: abs(subtract(left, right))


def _interval(signature: str) -> Callable[[Datum, Datum], Datum]:
    subtract, negate = _built_in(signature), _built_in("interval_um(interval)")

    def distance(left: Datum, right: Datum) -> Datum:
        if left in _ENDLESS or right in _ENDLESS:
            return _LONGEST
        difference = subtract(left, right)
        return negate(difference) if interval_span(difference) < 0 else difference

    return distance


_DISTANCES: Final = {
    "int2": ("int2", "int2", _whole(15, "smallint")),
    "int4": ("int4", "int4", _whole(31, "integer")),
    "int8": ("int8", "int8", _whole(63, "bigint")),
    "money": ("cash", "money", _whole(63, "money")),
    "oid": ("oid", "oid", _whole(32, "OID")),
    "float4": ("float4", "float4", _number("float4mi(float4,float4)")),
    "float8": ("float8", "float8", _number("float8mi(float8,float8)")),
    "date": ("date", "int4", _number("date_mi(date,date)")),
    "time": ("time", "interval", _interval("time_mi_time(time,time)")),
    "timestamp": ("ts", "interval", _interval("timestamp_mi(timestamp,timestamp)")),
    "timestamptz": ("tstz", "interval", _interval("timestamp_mi(timestamp,timestamp)")),
    "interval": ("interval", "interval", _interval("interval_mi(interval,interval)")),
}
"""By type: how its function's name begins, its result, and its code."""

for _name, (_stem, _result, _code) in _DISTANCES.items():
    MODULE.function(f"{_stem}_dist({_name}, {_name}) RETURNS {_result}")(_code)
    MODULE.operator(_name, "<->", _name, f"{_stem}_dist", "COMMUTATOR = <->")


def _class(name: str) -> OperatorClass:
    plain = ordered_class(f"gist_{_CLASS_NAMES.get(name, name)}_ops", "gist", name, unequal=True)
    return plain._replace(distances={f"<-> {name}": rings} if name in _DISTANCES else {})


MODULE.operator_classes += map(_class, (*_TYPES, "anyenum"))
MODULE.operator_classes.append(_class("inet")._replace(name="gist_cidr_ops", type="cidr"))
for _length, _stems in _KEY_BYTES.items():
    MODULE.key_type(
        f"gbtreekey{_length}" if _length > 0 else "gbtreekey_var",
        *(f"gist_{stem}_ops" for stem in _stems.split()),
        length=_length,
    )
