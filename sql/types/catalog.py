"""The table of types. OIDs, lengths and categories are PostgreSQL 15's (pg_type).

``type_by_oid`` and ``type_by_name`` find them (names as in pg_type.typname); ``array_of`` gives the
array type of an element type.

Users' types are found for as long as something holds them. Their descriptors do, in every snapshot
of the catalog, so a type is forgotten after the last snapshot, plan or value that has it.
"""

from collections.abc import Callable, Collection
from typing import Final, TypeVar
from weakref import WeakValueDictionary

from sql.types.base import SqlType, index_by_oid

BOOL: Final = SqlType(16, "bool", 1, "B", display_name="boolean", preferred=True)
BYTEA: Final = SqlType(17, "bytea", -1, "U")
CHAR: Final = SqlType(18, "char", 1, "Z", display_name='"char"')
NAME: Final = SqlType(19, "name", 64, "S")
INT8: Final = SqlType(20, "int8", 8, "N", display_name="bigint")
INT2: Final = SqlType(21, "int2", 2, "N", display_name="smallint")
INT4: Final = SqlType(23, "int4", 4, "N", display_name="integer")
REGPROC: Final = SqlType(24, "regproc", 4, "N")
TEXT: Final = SqlType(25, "text", -1, "S", preferred=True)
OID: Final = SqlType(26, "oid", 4, "N", preferred=True)
TID: Final = SqlType(27, "tid", 6, "U")
XID: Final = SqlType(28, "xid", 4, "U")
CID: Final = SqlType(29, "cid", 4, "U")
JSON: Final = SqlType(114, "json", -1, "U")
PG_NODE_TREE: Final = SqlType(194, "pg_node_tree", -1, "Z")
FLOAT4: Final = SqlType(700, "float4", 4, "N", display_name="real")
FLOAT8: Final = SqlType(701, "float8", 8, "N", display_name="double precision", preferred=True)
MONEY: Final = SqlType(790, "money", 8, "N")
MACADDR8: Final = SqlType(774, "macaddr8", 8, "U")
MACADDR: Final = SqlType(829, "macaddr", 6, "U")
INET: Final = SqlType(869, "inet", -1, "I", preferred=True)
CIDR: Final = SqlType(650, "cidr", -1, "I")
REGPROCEDURE: Final = SqlType(2202, "regprocedure", 4, "N")
REGOPER: Final = SqlType(2203, "regoper", 4, "N")
REGOPERATOR: Final = SqlType(2204, "regoperator", 4, "N")
REGCLASS: Final = SqlType(2205, "regclass", 4, "N")
REGTYPE: Final = SqlType(2206, "regtype", 4, "N")
REGROLE: Final = SqlType(4096, "regrole", 4, "N")
REGNAMESPACE: Final = SqlType(4089, "regnamespace", 4, "N")
REGCOLLATION: Final = SqlType(4191, "regcollation", 4, "N")
REGCONFIG: Final = SqlType(3734, "regconfig", 4, "N")
REGDICTIONARY: Final = SqlType(3769, "regdictionary", 4, "N")
BPCHAR: Final = SqlType(1042, "bpchar", -1, "S", display_name="character")
VARCHAR: Final = SqlType(1043, "varchar", -1, "S", display_name="character varying")
DATE: Final = SqlType(1082, "date", 4, "D")
TIME: Final = SqlType(1083, "time", 8, "D", display_name="time without time zone")
TIMESTAMP: Final = SqlType(1114, "timestamp", 8, "D", display_name="timestamp without time zone")
TIMESTAMPTZ: Final = SqlType(
    1184, "timestamptz", 8, "D", display_name="timestamp with time zone", preferred=True
)
INTERVAL: Final = SqlType(1186, "interval", 16, "T", preferred=True)
TIMETZ: Final = SqlType(1266, "timetz", 12, "D", display_name="time with time zone")
NUMERIC: Final = SqlType(1700, "numeric", -1, "N")
UUID: Final = SqlType(2950, "uuid", 16, "U")
JSONB: Final = SqlType(3802, "jsonb", -1, "U")
JSONPATH: Final = SqlType(4072, "jsonpath", -1, "U")
POINT: Final = SqlType(600, "point", 16, "G")
LSEG: Final = SqlType(601, "lseg", 32, "G")
PATH: Final = SqlType(602, "path", -1, "G")
BOX: Final = SqlType(603, "box", 32, "G")
BOX.delimiter = ";"
POLYGON: Final = SqlType(604, "polygon", -1, "G")
LINE: Final = SqlType(628, "line", 24, "G")
CIRCLE: Final = SqlType(718, "circle", 24, "G")
GEOMETRIC_TYPES: Final = (POINT, LSEG, PATH, BOX, POLYGON, LINE, CIRCLE)
TSVECTOR: Final = SqlType(3614, "tsvector", -1, "U")
TSQUERY: Final = SqlType(3615, "tsquery", -1, "U")
LONG_TYPES: Final = (TEXT, VARCHAR, BPCHAR, JSON, JSONB, BYTEA, TSVECTOR)
"""Their datums are one ``str`` or ``bytes`` of any length, which storage may keep apart."""
RECORD: Final = SqlType(2249, "record", -1, "P", kind="p")
UNKNOWN: Final = SqlType(705, "unknown", -2, "X", kind="p")
VOID: Final = SqlType(2278, "void", 4, "P", kind="p")
ANY: Final = SqlType(2276, "any", 4, "P", display_name='"any"', kind="p")
ANYELEMENT: Final = SqlType(2283, "anyelement", 4, "P", kind="p")
ANYARRAY: Final = SqlType(2277, "anyarray", -1, "P", kind="p")
ANYENUM: Final = SqlType(3500, "anyenum", 4, "P", kind="p")
ANYNONARRAY: Final = SqlType(2776, "anynonarray", 4, "P", kind="p")
ANYCOMPATIBLE: Final = SqlType(5077, "anycompatible", 4, "P", kind="p")
ANYCOMPATIBLEARRAY: Final = SqlType(5078, "anycompatiblearray", -1, "P", kind="p")
ANYCOMPATIBLENONARRAY: Final = SqlType(5079, "anycompatiblenonarray", 4, "P", kind="p")
CSTRING: Final = SqlType(2275, "cstring", -2, "P", kind="p")
TRIGGER: Final = SqlType(2279, "trigger", 4, "P", kind="p")
EVENT_TRIGGER: Final = SqlType(3838, "event_trigger", 4, "P", kind="p")
REFCURSOR: Final = SqlType(1790, "refcursor", -1, "U")
LANGUAGE_HANDLER: Final = SqlType(2280, "language_handler", 4, "P", kind="p")
PG_DDL_COMMAND: Final = SqlType(32, "pg_ddl_command", 8, "P", kind="p")
INTERNAL: Final = SqlType(2281, "internal", 8, "P", kind="p")
ACLITEM: Final = SqlType(1033, "aclitem", 12, "U")
XID8: Final = SqlType(5069, "xid8", 8, "U")
PG_LSN: Final = SqlType(3220, "pg_lsn", 8, "U")
XML: Final = SqlType(142, "xml", -1, "U")
TXID_SNAPSHOT: Final = SqlType(2970, "txid_snapshot", -1, "U")
PG_SNAPSHOT: Final = SqlType(5038, "pg_snapshot", -1, "U")
GTSVECTOR: Final = SqlType(3642, "gtsvector", -1, "U")
SUMMARY_TYPES: Final = (
    GTSVECTOR,
    SqlType(3361, "pg_ndistinct", -1, "Z"),
    SqlType(3402, "pg_dependencies", -1, "Z"),
    SqlType(5017, "pg_mcv_list", -1, "Z"),
    SqlType(4600, "pg_brin_bloom_summary", -1, "Z"),
    SqlType(4601, "pg_brin_minmax_multi_summary", -1, "Z"),
)
"""Only the server makes their values, which are texts."""
_HANDLER_TYPES: Final = (
    SqlType(269, "table_am_handler", 4, "P", kind="p"),
    SqlType(325, "index_am_handler", 4, "P", kind="p"),
    SqlType(3115, "fdw_handler", 4, "P", kind="p"),
    SqlType(3310, "tsm_handler", 4, "P", kind="p"),
)
BIT: Final = SqlType(1560, "bit", -1, "V")
VARBIT: Final = SqlType(1562, "varbit", -1, "V", display_name="bit varying", preferred=True)
INT2VECTOR: Final = SqlType(22, "int2vector", -1, "A", element=INT2)
OIDVECTOR: Final = SqlType(30, "oidvector", -1, "A", element=OID)

ANYRANGE: Final = SqlType(3831, "anyrange", -1, "P", kind="p")
ANYCOMPATIBLERANGE: Final = SqlType(5080, "anycompatiblerange", -1, "P", kind="p")


def _make_range(oid: int, name: str, subtype: SqlType) -> SqlType:
    return SqlType(oid, name, -1, "R", kind="r", subtype=subtype)


INT4RANGE: Final = _make_range(3904, "int4range", INT4)
NUMRANGE: Final = _make_range(3906, "numrange", NUMERIC)
TSRANGE: Final = _make_range(3908, "tsrange", TIMESTAMP)
TSTZRANGE: Final = _make_range(3910, "tstzrange", TIMESTAMPTZ)
DATERANGE: Final = _make_range(3912, "daterange", DATE)
INT8RANGE: Final = _make_range(3926, "int8range", INT8)
RANGE_TYPES: Final = (INT4RANGE, NUMRANGE, TSRANGE, TSTZRANGE, DATERANGE, INT8RANGE)
ANYMULTIRANGE: Final = SqlType(4537, "anymultirange", -1, "P", kind="p")
ANYCOMPATIBLEMULTIRANGE: Final = SqlType(4538, "anycompatiblemultirange", -1, "P", kind="p")


def _make_multirange(oid: int, name: str, member: SqlType) -> SqlType:
    made = SqlType(oid, name, -1, "R", kind="m", member=member)
    member.multirange = made
    return made


INT4MULTIRANGE: Final = _make_multirange(4451, "int4multirange", INT4RANGE)
NUMMULTIRANGE: Final = _make_multirange(4532, "nummultirange", NUMRANGE)
TSMULTIRANGE: Final = _make_multirange(4533, "tsmultirange", TSRANGE)
TSTZMULTIRANGE: Final = _make_multirange(4534, "tstzmultirange", TSTZRANGE)
DATEMULTIRANGE: Final = _make_multirange(4535, "datemultirange", DATERANGE)
INT8MULTIRANGE: Final = _make_multirange(4536, "int8multirange", INT8RANGE)
MULTIRANGE_TYPES: Final = (
    INT4MULTIRANGE,
    NUMMULTIRANGE,
    TSMULTIRANGE,
    TSTZMULTIRANGE,
    DATEMULTIRANGE,
    INT8MULTIRANGE,
)

_ARRAY_OIDS: Final = (
    (BOOL, 1000),
    (BYTEA, 1001),
    (CHAR, 1002),
    (NAME, 1003),
    (INT8, 1016),
    (INT2, 1005),
    (INT2VECTOR, 1006),
    (INT4, 1007),
    (REGPROC, 1008),
    (TEXT, 1009),
    (OID, 1028),
    (OIDVECTOR, 1013),
    (TID, 1010),
    (XID, 1011),
    (CID, 1012),
    (JSON, 199),
    (FLOAT4, 1021),
    (FLOAT8, 1022),
    (POINT, 1017),
    (LSEG, 1018),
    (PATH, 1019),
    (BOX, 1020),
    (POLYGON, 1027),
    (LINE, 629),
    (CIRCLE, 719),
    (MONEY, 791),
    (MACADDR8, 775),
    (MACADDR, 1040),
    (INET, 1041),
    (CIDR, 651),
    (REGPROCEDURE, 2207),
    (REGOPER, 2208),
    (REGOPERATOR, 2209),
    (REGCLASS, 2210),
    (REGTYPE, 2211),
    (REGROLE, 4097),
    (REGNAMESPACE, 4090),
    (REGCOLLATION, 4192),
    (REGCONFIG, 3735),
    (REGDICTIONARY, 3770),
    (TSVECTOR, 3643),
    (TSQUERY, 3645),
    (BPCHAR, 1014),
    (VARCHAR, 1015),
    (DATE, 1182),
    (TIME, 1183),
    (TIMESTAMP, 1115),
    (TIMESTAMPTZ, 1185),
    (INTERVAL, 1187),
    (TIMETZ, 1270),
    (NUMERIC, 1231),
    (UUID, 2951),
    (JSONB, 3807),
    (JSONPATH, 4073),
    (ACLITEM, 1034),
    (XID8, 271),
    (PG_LSN, 3221),
    (XML, 143),
    (TXID_SNAPSHOT, 2949),
    (PG_SNAPSHOT, 5039),
    (GTSVECTOR, 3644),
    (CSTRING, 1263),
    (BIT, 1561),
    (VARBIT, 1563),
    (RECORD, 2287),
    (REFCURSOR, 2201),
    (INT4RANGE, 3905),
    (NUMRANGE, 3907),
    (TSRANGE, 3909),
    (TSTZRANGE, 3911),
    (DATERANGE, 3913),
    (INT8RANGE, 3927),
    (INT4MULTIRANGE, 6150),
    (NUMMULTIRANGE, 6151),
    (TSMULTIRANGE, 6152),
    (TSTZMULTIRANGE, 6153),
    (DATEMULTIRANGE, 6155),
    (INT8MULTIRANGE, 6157),
)


def _make_array(element: SqlType, oid: int) -> SqlType:
    array = SqlType(
        oid, "_" + element.name, -1, "A", display_name=element.display_name + "[]", element=element
    )
    element.array = array
    return array


ARRAY_TYPES: Final = tuple(_make_array(element, oid) for element, oid in _ARRAY_OIDS)
BASE_TYPES: Final = (
    BOOL,
    BYTEA,
    CHAR,
    NAME,
    INT8,
    INT2,
    INT2VECTOR,
    INT4,
    REGPROC,
    TEXT,
    OID,
    TID,
    XID,
    CID,
    OIDVECTOR,
    JSON,
    PG_NODE_TREE,
    FLOAT4,
    FLOAT8,
    *GEOMETRIC_TYPES,
    MONEY,
    MACADDR8,
    MACADDR,
    INET,
    CIDR,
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
    BPCHAR,
    VARCHAR,
    DATE,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    INTERVAL,
    TIMETZ,
    NUMERIC,
    UUID,
    JSONB,
    JSONPATH,
    TSVECTOR,
    TSQUERY,
    RECORD,
    UNKNOWN,
    VOID,
    ANY,
    ANYELEMENT,
    ANYARRAY,
    ANYENUM,
    ANYNONARRAY,
    ANYCOMPATIBLE,
    ANYCOMPATIBLEARRAY,
    ANYCOMPATIBLENONARRAY,
    CSTRING,
    TRIGGER,
    EVENT_TRIGGER,
    PG_DDL_COMMAND,
    LANGUAGE_HANDLER,
    REFCURSOR,
    INTERNAL,
    ACLITEM,
    XID8,
    PG_LSN,
    XML,
    TXID_SNAPSHOT,
    PG_SNAPSHOT,
    *SUMMARY_TYPES,
    *_HANDLER_TYPES,
    BIT,
    VARBIT,
    ANYRANGE,
    ANYCOMPATIBLERANGE,
    *RANGE_TYPES,
    ANYMULTIRANGE,
    ANYCOMPATIBLEMULTIRANGE,
    *MULTIRANGE_TYPES,
)
_BY_OID: Final = index_by_oid(BASE_TYPES + ARRAY_TYPES)
_BY_NAME: Final = {sql_type.name: sql_type for sql_type in _BY_OID.values()}
ROW_ARRAY_OFFSET: Final = 1 << 30
"""A row type has the OID of its relation, the type of its arrays this much more."""


class RowName:
    """What a relation's row type is called. Few row types are ever used: they are made late."""

    __slots__ = ("__weakref__", "display_name", "name", "type")

    def __init__(self, name: str, display_name: str) -> None:
        self.name = name
        self.display_name = display_name
        self.type: SqlType | None = None
        """Keeps the type, once it is made."""


_Held = TypeVar("_Held")


class _WeakByOid(WeakValueDictionary[int, _Held]):
    """DDL mostly looks up what is not there, for which ``get`` raises and catches an exception."""

    data: dict[int, Callable[[], _Held | None]]

    def find(self, oid: int) -> _Held | None:
        """Return what has this OID, or None."""
        reference = self.data.get(oid)
        return None if reference is None else reference()


_MADE: Final = _WeakByOid[SqlType]()
_ROW_NAMES: Final = _WeakByOid[RowName]()


def type_by_oid(oid: int) -> SqlType | None:
    """Return the type with this OID, or None."""
    found = _BY_OID.get(oid) or _MADE.find(oid)
    if found is None and (row := _ROW_NAMES.find(oid % ROW_ARRAY_OFFSET)):
        composite_type(oid % ROW_ARRAY_OFFSET, row.name, row.display_name)
        return _MADE.find(oid)
    return found


def known_type(oid: int) -> SqlType:
    """Return the type of an OID that a descriptor holds."""
    found = type_by_oid(oid)
    assert found is not None, oid
    return found


def remember_type(made: SqlType, array_oid: int, descriptor_id: int) -> SqlType:
    """Have ``type_by_oid`` find a type that a user has made, and the type of its arrays.

    Returns the one object of that type, which the caller must hold. An OID means one thing in a
    cluster, for ever, once it is committed; a process that held two clusters would mix them.
    """
    known = _MADE.find(made.oid)
    if known and known.array and known.array.oid == array_oid and _is_alike(known, made):
        return known
    array = _make_array(made, array_oid)
    made.descriptor_id = array.descriptor_id = descriptor_id
    name_type(made, made.name, made.display_name)
    _MADE[made.oid], _MADE[array_oid] = made, array
    return made


def _is_alike(one: SqlType, other: SqlType) -> bool:
    """Tell a type from one whose transaction was rolled back, and whose OID is used again."""
    return one.kind == other.kind and one.made_of() == other.made_of()


def name_type(sql_type: SqlType, name: str, display_name: str) -> None:
    """Give a user's type, and the one of its arrays, the name that messages show."""
    # Built-in types are told apart by their names in many places, and a table may be called date.
    sql_type.name = f'"{name}"' if name in _BY_NAME else name
    sql_type.display_name = display_name
    assert sql_type.array is not None
    sql_type.array.name, sql_type.array.display_name = f"_{sql_type.name}", f"{display_name}[]"


def composite_type(oid: int, name: str, display_name: str) -> SqlType:
    """Return the composite or row type of this OID; only a catalog knows its fields."""
    known = _MADE.find(oid)
    if known is not None and known.kind == "c":
        return known
    made = SqlType(oid, name, -1, "C", display_name=display_name, kind="c")
    if (row := _ROW_NAMES.find(oid)) is not None:
        row.type = made
    return remember_type(made, oid + ROW_ARRAY_OFFSET, oid)


def remember_relation(oid: int, name: str, display_name: str) -> RowName:
    """Have ``type_by_oid`` find the row type of a relation while the result is held.

    A relation that is known keeps its name.
    """
    if (row := _ROW_NAMES.find(oid)) is None:
        row = _ROW_NAMES[oid] = RowName(name, display_name)
    return row


def name_relation(oid: int, name: str, display_name: str) -> RowName:
    """Do the same, and give the row type this name."""
    row = remember_relation(oid, name, display_name)
    row.name, row.display_name = name, display_name
    if _MADE.find(oid) is not None:
        row.type = composite_type(oid, name, display_name)
        name_type(row.type, name, display_name)
    return row


def type_keepers(oids: Collection[int]) -> list[SqlType | RowName]:
    """Return what must be held so that ``type_by_oid`` goes on finding these; it makes no type."""
    rows = [_ROW_NAMES.find(oid % ROW_ARRAY_OFFSET) for oid in oids]
    return [each for each in (*rows, *map(_MADE.find, oids)) if each is not None]


def is_row(sql_type: SqlType) -> bool:
    """Tell whether values of a type are rows: record, a composite type, or a domain over one."""
    return sql_type is RECORD or sql_type.category == "C"


def type_by_name(name: str) -> SqlType | None:
    """Return the type with this pg_type.typname (``int4``, ``_text``), or None."""
    return _BY_NAME.get(name)


def array_of(element: SqlType) -> SqlType | None:
    """Return the array type over ``element``, or None where it has none."""
    return element.array


def all_types() -> tuple[SqlType, ...]:
    """Return every type, base types first."""
    return BASE_TYPES + ARRAY_TYPES
