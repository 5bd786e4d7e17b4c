"""Functions that belong to single types: binary forms, log positions, comparison of xid8.

Source: PostgreSQL docs, "pg_lsn Type", "System Information Functions and Operators".
"""

from decimal import Decimal
from functools import partial
from typing import Final

from sql.errors import FeatureNotSupported, InvalidParameterValue
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements, register
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.types.base import Datum, SqlType
from sql.types.catalog import BYTEA
from sql.types.encodings.encoding import encoding_named
from sql.types.io import DEFAULT_CONTEXT, binary_output, client_binary_output
from sql.types.numbers import numeric
from sql.types.numbers.long_integers import integer_of

_LSN_MAX: Final = (1 << 64) - 1
_SENT_TYPES: Final = (
    "bool", "bytea", "char", "date", "float4", "float8", "int2", "int4", "int8", "interval",
    "numeric", "oid", "text", "time", "timestamp", "timestamptz", "timetz", "uuid", "varchar",
    "bpchar", "name", "pg_lsn", "xid", "xid8", "jsonb", "json", "bit", "varbit",
    "point", "lseg", "path", "box", "poly", "line", "circle", "xml", "tid", "cid",
    "txid_snapshot", "pg_snapshot",
)  # fmt: skip
_SENT_TEXTS: Final = ("text", "varchar", "bpchar", "name", "xml")
"""Those whose functions are stable, for they answer in the client's encoding."""


def _register_senders() -> None:
    """``int8send``, ``uuid_send``...: what the type looks like in a binary result."""
    for name in _SENT_TYPES:
        taken = "polygon" if name == "poly" else name
        for middle in ("", "_"):
            signature = SIGNATURE_BY_KEY.get(f"{name}{middle}send({taken})")
            if signature is None:
                continue
            assert signature.result is BYTEA
            sql_type = signature.arguments[0]
            if name in _SENT_TEXTS:
                register(signature.key, partial(_send_text, sql_type), context=True)
            else:
                register(signature.key, binary_output(sql_type))


def _send_text(sql_type: SqlType, context: ExecutionContext, value: Datum) -> bytes:
    encoding = encoding_named(context.session.get_setting("client_encoding") or "UTF8")
    return client_binary_output(sql_type, DEFAULT_CONTEXT, encoding)(value)


def _position(value: Decimal) -> int:
    whole = integer_of(numeric.round_numeric(value))
    if not 0 <= whole <= _LSN_MAX:
        raise InvalidParameterValue("pg_lsn out of range")
    return whole


@implements("pg_lsn(numeric)")
def _from_number(value: Decimal) -> int:
    if value.is_nan():
        raise FeatureNotSupported("cannot convert NaN to pg_lsn")
    if not value.is_finite():
        raise FeatureNotSupported("cannot convert infinity to pg_lsn")
    return _position(value)


@implements("pg_lsn_mi(pg_lsn,pg_lsn)", "pg_wal_lsn_diff(pg_lsn,pg_lsn)")
def _distance(left: int, right: int) -> Decimal:
    return Decimal(left - right)


@implements("pg_lsn_pli(pg_lsn,numeric)")
def _add(position: int, distance: Decimal) -> int:
    if distance.is_nan():
        raise FeatureNotSupported("cannot add NaN to pg_lsn")
    return _from_number(numeric.add(Decimal(position), distance))


@implements("numeric_pl_pg_lsn(numeric,pg_lsn)")
def _add_to_distance(distance: Decimal, position: int) -> int:
    return _add(position, distance)


@implements("pg_lsn_mii(pg_lsn,numeric)")
def _subtract(position: int, distance: Decimal) -> int:
    if distance.is_nan():
        raise FeatureNotSupported("cannot subtract NaN from pg_lsn")
    return _add(position, -distance)


@implements("xid8cmp(xid8,xid8)", "pg_lsn_cmp(pg_lsn,pg_lsn)")
def _compare(left: int, right: int) -> int:
    return (left > right) - (left < right)


_register_senders()
