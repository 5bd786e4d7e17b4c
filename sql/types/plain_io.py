"""Input and output of the types whose forms depend on no setting, for ``sql.types.io``."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from sql.errors import FeatureNotSupported, SqlError
from sql.types import binary as _binary
from sql.types import scalar_text as _scalar
from sql.types.array import array_out
from sql.types.base import Datum, SqlType
from sql.types.catalog import (
    ACLITEM,
    ANYARRAY,
    ANYENUM,
    ANYMULTIRANGE,
    ANYRANGE,
    BIT,
    BOOL,
    BPCHAR,
    BYTEA,
    CHAR,
    CID,
    CIDR,
    CSTRING,
    DATE,
    FLOAT4,
    FLOAT8,
    INET,
    INT2,
    INT2VECTOR,
    INT4,
    INT8,
    INTERVAL,
    JSON,
    JSONB,
    JSONPATH,
    MACADDR,
    MACADDR8,
    MONEY,
    NAME,
    NUMERIC,
    OID,
    OIDVECTOR,
    PG_LSN,
    PG_NODE_TREE,
    PG_SNAPSHOT,
    RECORD,
    REFCURSOR,
    REGCLASS,
    REGCOLLATION,
    REGCONFIG,
    REGDICTIONARY,
    REGNAMESPACE,
    REGOPER,
    REGOPERATOR,
    REGPROC,
    REGPROCEDURE,
    REGROLE,
    REGTYPE,
    SUMMARY_TYPES,
    TEXT,
    TID,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    TSQUERY,
    TSVECTOR,
    TXID_SNAPSHOT,
    UNKNOWN,
    UUID,
    VARBIT,
    VARCHAR,
    VOID,
    XID,
    XID8,
    XML,
)
from sql.types.json.text import jsonb_in, validate_json
from sql.types.jsonpath import jsonpath_in, jsonpath_recv, jsonpath_send
from sql.types.numbers.numeric import numeric_bytes, numeric_in, numeric_out
from sql.types.scalars import network as _network
from sql.types.scalars.bits import bits_in, bits_recv, bits_send
from sql.types.scalars.geometry import GEOMETRIC_FORMS
from sql.types.scalars.money import money_in, money_out
from sql.types.scalars.snapshots import snapshot_in, snapshot_recv, snapshot_send
from sql.types.scalars.xml import xml_out
from sql.types.text_search.tsquery import tsquery_in, tsquery_out, tsquery_recv, tsquery_send
from sql.types.text_search.tsvector import tsvector_in, tsvector_out, tsvector_recv, tsvector_send
from sql.types.times.datetime_output import (
    clock_text,
    timetz_text,
)
from sql.types.typmod import apply_typmod


def ignoring_typmod(read: Callable[[str], Datum]) -> Callable[[str, int], Datum]:
    """Return a reader that is given a modifier too."""
    return lambda text, _typmod: read(text)


def _identity_input(text: str, _typmod: int) -> str:
    return text


def with_typmod(sql_type: SqlType, read: Callable[[str], Datum]) -> Callable[[str, int], Datum]:
    """Return a reader that fits values to the modifier."""

    def read_and_fit(text: str, typmod: int) -> Datum:
        value = read(text)
        return value if typmod < 0 else apply_typmod(sql_type, value, typmod, explicit=False)

    return read_and_fit


def _json_input(text: str, _typmod: int) -> str:
    validate_json(text)
    return text


def identity(value: Datum) -> Any:
    """Return the value."""
    return value


def refusing(message: str, kind: type[SqlError] = FeatureNotSupported) -> Callable[..., Any]:
    """Return a function that raises."""

    def refuse(*_: object, **__: object) -> Any:
        raise kind(message)

    return refuse


PLAIN_INPUT: Final[dict[SqlType, Callable[[str, int], Datum]]] = {
    TEXT: _identity_input,
    UNKNOWN: _identity_input,
    CSTRING: _identity_input,
    REFCURSOR: _identity_input,
    ACLITEM: _identity_input,
    VARCHAR: with_typmod(VARCHAR, identity),
    BPCHAR: with_typmod(BPCHAR, identity),
    NAME: ignoring_typmod(_scalar.name_in),
    CHAR: ignoring_typmod(_scalar.char_in),
    BOOL: ignoring_typmod(_scalar.bool_in),
    INT2: _scalar.int2_in,
    INT4: _scalar.int4_in,
    INT8: _scalar.int8_in,
    FLOAT4: ignoring_typmod(_scalar.float4_in),
    FLOAT8: ignoring_typmod(_scalar.float_in),
    NUMERIC: with_typmod(NUMERIC, numeric_in),
    BYTEA: ignoring_typmod(_scalar.bytea_in),
    UUID: ignoring_typmod(_scalar.uuid_in),
    MONEY: ignoring_typmod(money_in),
    INET: ignoring_typmod(_network.inet_in),
    CIDR: ignoring_typmod(_network.cidr_in),
    MACADDR: ignoring_typmod(_network.macaddr_in),
    MACADDR8: ignoring_typmod(_network.macaddr8_in),
    JSON: _json_input,
    JSONB: ignoring_typmod(jsonb_in),
    JSONPATH: ignoring_typmod(jsonpath_in),
    TSVECTOR: ignoring_typmod(tsvector_in),
    TSQUERY: ignoring_typmod(tsquery_in),
    OID: ignoring_typmod(_scalar.oid_in),
    TID: ignoring_typmod(_scalar.tid_in),
    PG_LSN: ignoring_typmod(_scalar.pg_lsn_in),
    BIT: with_typmod(BIT, bits_in),
    VARBIT: with_typmod(VARBIT, bits_in),
    INT2VECTOR: ignoring_typmod(_scalar.int2vector_in),
    OIDVECTOR: ignoring_typmod(_scalar.oidvector_in),
    VOID: lambda _text, _typmod: "",
    RECORD: refusing("input of anonymous composite types is not implemented"),
    PG_NODE_TREE: refusing("cannot accept a value of type pg_node_tree"),
}

PLAIN_OUTPUT: Final[dict[SqlType, Callable[[Datum], str]]] = {
    TEXT: identity,
    UNKNOWN: identity,
    CSTRING: identity,
    REFCURSOR: identity,
    ACLITEM: identity,
    VARCHAR: identity,
    BPCHAR: identity,
    BIT: identity,
    VARBIT: identity,
    NAME: identity,
    CHAR: _scalar.char_out,
    PG_NODE_TREE: identity,
    JSON: identity,
    JSONB: identity,
    JSONPATH: identity,
    TSVECTOR: tsvector_out,
    TSQUERY: tsquery_out,
    VOID: lambda _value: "",
    BOOL: _scalar.bool_out,
    INT2: str,
    INT4: str,
    INT8: str,
    OID: str,
    XID: str,
    CID: str,
    XID8: str,
    NUMERIC: numeric_out,
    UUID: _scalar.uuid_out,
    MONEY: money_out,
    INET: _network.inet_out,
    CIDR: _network.cidr_out,
    MACADDR: _network.macaddr_out,
    MACADDR8: _network.macaddr_out,
    TID: _scalar.tid_out,
    XML: xml_out,
    **dict.fromkeys((TXID_SNAPSHOT, PG_SNAPSHOT, *SUMMARY_TYPES), identity),
    PG_LSN: _scalar.pg_lsn_out,
    TIME: clock_text,
    TIMETZ: timetz_text,
    INT2VECTOR: partial(_scalar.vector_out, "int2vector"),
    OIDVECTOR: partial(_scalar.vector_out, "oidvector"),
    **dict.fromkeys((ANYENUM, ANYRANGE, ANYMULTIRANGE), identity),  # From enum_in and its kin.
    ANYARRAY: lambda value: array_out(value, identity),
}

_encode: Final = str.encode
PLAIN_WIRE: Final[dict[SqlType, Callable[[Datum], bytes]]] = {
    **{sql_type: _encode for sql_type, write in PLAIN_OUTPUT.items() if write is identity},
    **{
        sql_type: lambda value: b"%d" % value
        for sql_type in (INT2, INT4, INT8, OID, XID, CID, XID8)
    },
    NUMERIC: numeric_bytes,
    BOOL: lambda value: b"t" if value else b"f",
    VOID: lambda _value: b"",
}

text_recv: Final = _scalar.decode_utf8
_oid_recv: Final = _binary.fixed_reader("I")
_oid_send: Final = _binary.fixed_writer("I")
BINARY_INPUT: Final[dict[SqlType, Callable[[bytes], Datum]]] = {
    BOOL: _binary.bool_recv,
    INT2: _binary.fixed_reader("h"),
    INT4: _binary.fixed_reader("i"),
    INT8: _binary.fixed_reader("q"),
    FLOAT4: _binary.float4_recv,
    FLOAT8: _binary.fixed_reader("d"),
    NUMERIC: _binary.numeric_recv,
    TEXT: text_recv,
    VARCHAR: text_recv,
    BPCHAR: text_recv,
    UNKNOWN: text_recv,
    CSTRING: text_recv,
    REFCURSOR: text_recv,
    NAME: _binary.name_recv,
    CHAR: _binary.char_recv,
    BYTEA: bytes,
    UUID: _binary.uuid_recv,
    MONEY: _binary.fixed_reader("q"),
    INET: _network.inet_recv,
    CIDR: _network.cidr_recv,
    MACADDR: _network.macaddr_recv,
    MACADDR8: _network.macaddr8_recv,
    JSON: _binary.json_recv,
    JSONB: _binary.jsonb_recv,
    JSONPATH: jsonpath_recv,
    TSVECTOR: tsvector_recv,
    TSQUERY: tsquery_recv,
    DATE: _binary.date_recv,
    TIME: _binary.time_recv,
    TIMETZ: _binary.timetz_recv,
    TIMESTAMP: _binary.timestamp_recv,
    TIMESTAMPTZ: _binary.timestamp_recv,
    INTERVAL: _binary.interval_recv,
    TID: _binary.tid_recv,
    PG_LSN: _binary.fixed_reader("Q"),
    BIT: bits_recv,
    VARBIT: bits_recv,
    XID8: _binary.fixed_reader("Q"),
    VOID: lambda _data: "",
    RECORD: refusing("input of anonymous composite types is not implemented"),
    PG_NODE_TREE: refusing("cannot accept a value of type pg_node_tree"),
}
BINARY_OUTPUT: Final[dict[SqlType, Callable[[Datum], bytes]]] = {
    BOOL: _binary.bool_send,
    INT2: _binary.fixed_writer("h"),
    INT4: _binary.fixed_writer("i"),
    INT8: _binary.fixed_writer("q"),
    FLOAT4: _binary.float4_send,
    FLOAT8: _binary.fixed_writer("d"),
    NUMERIC: _binary.numeric_send,
    TEXT: _encode,
    VARCHAR: _encode,
    BPCHAR: _encode,
    UNKNOWN: _encode,
    CSTRING: _encode,
    REFCURSOR: _encode,
    NAME: _encode,
    PG_NODE_TREE: _encode,
    JSON: _encode,
    CHAR: _binary.char_send,
    BYTEA: bytes,
    UUID: bytes,
    MONEY: _binary.fixed_writer("q"),
    INET: _network.inet_send,
    CIDR: _network.cidr_send,
    MACADDR: bytes,
    MACADDR8: bytes,
    JSONB: _binary.jsonb_send,
    JSONPATH: jsonpath_send,
    TSVECTOR: tsvector_send,
    TSQUERY: tsquery_send,
    DATE: _binary.fixed_writer("i"),
    TIME: _binary.fixed_writer("q"),
    TIMETZ: _binary.timetz_send,
    TIMESTAMP: _binary.fixed_writer("q"),
    TIMESTAMPTZ: _binary.fixed_writer("q"),
    INTERVAL: _binary.interval_send,
    TID: _binary.tid_send,
    XML: lambda value: xml_out(value).encode(),
    **dict.fromkeys(SUMMARY_TYPES, _encode),
    PG_LSN: _binary.fixed_writer("Q"),
    BIT: bits_send,
    VARBIT: bits_send,
    XID8: _binary.fixed_writer("Q"),
    VOID: lambda _value: b"",
}
for _oid_like in (
    OID,
    XID,
    CID,
    REGPROC,
    REGPROCEDURE,
    REGOPER,
    REGOPERATOR,
    REGCLASS,
    REGTYPE,
    REGROLE,
    REGNAMESPACE,
    REGCOLLATION,
    REGCONFIG,
    REGDICTIONARY,
):
    BINARY_INPUT[_oid_like] = _oid_recv
    BINARY_OUTPUT[_oid_like] = _oid_send
for _snapshot in (TXID_SNAPSHOT, PG_SNAPSHOT):
    PLAIN_INPUT[_snapshot] = ignoring_typmod(snapshot_in)
    BINARY_INPUT[_snapshot], BINARY_OUTPUT[_snapshot] = snapshot_recv, snapshot_send
for _shape, _forms in GEOMETRIC_FORMS.items():
    PLAIN_INPUT[_shape] = ignoring_typmod(_forms.read)
    BINARY_INPUT[_shape], BINARY_OUTPUT[_shape] = _forms.receive, _forms.send
