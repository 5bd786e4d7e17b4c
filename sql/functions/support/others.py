"""Validators of languages, steps of aggregates, functions of aclitem, and those that only refuse.

Source: PostgreSQL docs, "CREATE LANGUAGE", "Access Privilege Inquiry Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.errors import (
    InsufficientPrivilege,
    InternalError,
    NullValueNotAllowed,
    TriggerProtocolViolated,
    UndefinedFunction,
)
from sql.functions.implementation import FUNCTIONS
from sql.functions.information.object_information import read_acl_item
from sql.functions.naming.listed import routine_by_oid
from sql.types.array import ArrayValue
from sql.types.catalog import BYTEA, INT4, TRIGGER
from sql.types.plain_io import refusing
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.tables import Signature
    from sql.types.base import Datum

_PRIVILEGE_BITS: Final = {letter: 1 << at for at, letter in enumerate("arwdDxtXUCTcsAm")}


def support_code(row: Signature) -> Callable[..., Datum] | None:
    """Return the code of such a function, None for any other."""
    name = row.name
    if name.startswith("tsvector_update_trigger"):
        return refusing("tsvector_update_trigger: not fired by trigger manager", InternalError)
    if row.result is TRIGGER:
        message = f'function "{name}" was not called by trigger manager'
        return refusing(message, TriggerProtocolViolated)
    if name.endswith("_intersect_agg_transfn"):
        return refusing(f"{name} called in non-aggregate context", InternalError)
    if name.endswith("_validator"):
        return partial(_validate, name.removeprefix("fmgr_").removesuffix("_validator"))
    return _BY_NAME.get(name)


def _validate(language: str, context: ExecutionContext, oid: int, **_: object) -> str:
    catalog = context.catalog
    routine = routine_by_oid(catalog.snapshot, oid)
    if routine is None:
        raise UndefinedFunction(f"function with OID {oid} does not exist")
    if routine.language != language:
        raise InsufficientPrivilege(
            f"validation function of language {language} called for language {routine.language}"
        )
    if language not in ("c", "internal"):  # CREATE FUNCTION has found the code of these.
        if "X" not in catalog.privileges_of(catalog.user_id, routine):
            raise InsufficientPrivilege(f"permission denied for function {routine.name}")
        context.session.programs.validate(oid)
    return ""


# aclitem


def _bits(context: ExecutionContext, text: str) -> tuple[int, int, int]:
    """Return an item's grantee, its grantor, and its privileges as PostgreSQL packs them."""
    item = read_acl_item(context, text)
    shift = 32 if Change.MAINTAIN in context.catalog.postgres.changes else 16
    held, grantable = (
        sum(map(_PRIVILEGE_BITS.__getitem__, set(s))) for s in (item.privileges, item.grantable)
    )
    return item.grantee, item.grantor, held | grantable << shift


def _contains(context: ExecutionContext, items: ArrayValue, wanted: str, **_: object) -> bool:
    *roles, bits = _bits(context, wanted)
    found = (_bits(context, each) for each in items.elements if each is not None)
    return any(own == roles and held & bits == bits for *own, held in found)


def _hash_item(context: ExecutionContext, text: str, seed: int = 0, **_: object) -> int:
    total = (sum(_bits(context, text)) + (1 << 31)) % (1 << 32) - (1 << 31)
    if not seed:
        return total
    return int(FUNCTIONS["hashint4extended(int4,int8)"].function(total, seed, types=(INT4,)))


# The state of avg(interval) in PostgreSQL 15: the sum, and the count as microseconds.


def _pair(state: ArrayValue) -> tuple[Datum, ...]:
    if None in state.elements:
        raise NullValueNotAllowed("null array element not allowed in this context")
    if len(state.elements) != 2:
        raise InternalError("expected 2-element interval array")
    return state.elements


def _combine(name: str, state: ArrayValue, other: ArrayValue) -> ArrayValue:
    change = FUNCTIONS[f"interval_{name}(interval,interval)"].function
    (total, count), (value, (_months, _days, more)) = _pair(state), _pair(other)
    return ArrayValue((change(total, value), change(count, (0, 0, more))))


def _accumulate(name: str, _context: object, state: ArrayValue, value: Datum, **_: object) -> Datum:
    return _combine(name, state, ArrayValue((value, (0, 0, 1))))


def _average(_context: object, state: ArrayValue, **_: object) -> Datum:
    total, (_months, _days, count) = _pair(state)
    divide = FUNCTIONS["interval_div(interval,float8)"].function
    return divide(total, float(count)) if count else None


def _hash_oids(_context: object, oids: ArrayValue, *seed: int, **_: object) -> int:
    data = b"".join(each.to_bytes(4, "little") for each in oids.elements)
    key = "hashbyteaextended(bytea,int8)" if seed else "hashbytea(bytea)"
    return int(FUNCTIONS[key].function(data, *seed, types=(BYTEA,)))


_BY_NAME: Final[dict[str, Callable[..., Datum]]] = {
    "aclcontains": _contains,
    "aclitemeq": lambda context, left, right, **_: _bits(context, left) == _bits(context, right),
    "aclinsert": refusing("aclinsert is no longer supported"),
    "aclremove": refusing("aclremove is no longer supported"),
    "hash_aclitem": _hash_item,
    "hash_aclitem_extended": _hash_item,
    "hashoidvector": _hash_oids,
    "hashoidvectorextended": _hash_oids,
    "interval_accum": partial(_accumulate, "pl"),
    "interval_accum_inv": partial(_accumulate, "mi"),
    "interval_combine": lambda _context, state, other, **_: _combine("pl", state, other),
    "interval_avg": _average,
    "plpgsql_call_handler": refusing("PL/pgSQL functions cannot return type language_handler"),
}
