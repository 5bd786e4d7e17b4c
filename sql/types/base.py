"""SQL types: their identity, their catalog facts, and how a value of each looks in memory.

A value (*datum*) is a plain Python object, so that rows are plain tuples; SQL NULL is ``None``:

=================  =================================================================================
type               datum
=================  =================================================================================
bool               ``bool``
int2, int4, int8   ``int``; also oid, regclass and the other reg types
float4, float8     ``float`` (float4 already rounded to single precision)
money              ``int`` cents
numeric            ``decimal.Decimal``; NaN and the infinities included; the scale is the exponent's
text, varchar,     ``str`` (char(n) is blank-padded to n, as PostgreSQL stores it)
bpchar, name
"char"             ``str`` of at most one character
bytea              ``bytes``
date               ``int`` days since 2000-01-01; ``DATE_INFINITY`` / ``DATE_MINUS_INFINITY``
time               ``int`` microseconds since midnight, 0 to 86,400,000,000 inclusive
timetz             ``tuple[int, int]``: microseconds since midnight, zone in seconds west of
                   Greenwich
timestamp          ``int`` microseconds since 2000-01-01 00:00:00; ``TIMESTAMP_INFINITY`` /
                   ``..._MINUS_...``
timestamptz        the same, in UTC
interval           ``tuple[int, int, int]``: months, days, microseconds
uuid               ``bytes`` of 16
inet, cidr         ``bytes`` in the order of the addresses (sql.types.scalars.network)
macaddr, macaddr8  ``bytes`` of 6 or 8
geometric types    ``tuple`` of their numbers (sql.types.scalars.plane)
json               ``str``, as written
jsonb              ``str`` in PostgreSQL's canonical output form (keys by length then bytes,
                   ``", "``, ``": "``)
enums              ``int``, the label's position (sql.types.enums)
jsonpath           ``str``: the canonical text (sql.types.jsonpath)
tsvector           ``bytes`` (sql.types.text_search.tsvector)
tsquery            ``str`` (sql.types.text_search.tsquery)
arrays             ``ArrayValue`` (sql.types.array)
ranges             ``tuple``: lower bound, upper bound, flags (sql.types.ranges.range)
multiranges        ``tuple`` of ranges (sql.types.ranges.multirange)
record             ``RecordValue`` (sql.types.record), a ``tuple`` of datums that knows their types
composites         the same, of the fields that are not dropped
domains            their base type's
xid, cid, xid8,    ``int``; tid is ``tuple[int, int]``: block, offset
pg_lsn
void               ``None``-like: the empty ``str``
=================  =================================================================================

Source: PostgreSQL docs, "Data Types"; ``pg_type.dat`` for OIDs, lengths and categories.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final

from sql.types.reference import ByReference

Datum = Any
Row = tuple[Datum, ...]

DATE_INFINITY: Final = 0x7FFFFFFF
DATE_MINUS_INFINITY: Final = -0x80000000
TIMESTAMP_INFINITY: Final = 0x7FFFFFFFFFFFFFFF
TIMESTAMP_MINUS_INFINITY: Final = -0x8000000000000000
NO_TYPMOD: Final = -1


class SqlType(ByReference):
    """One SQL type; compared by identity. ``sql.types.catalog`` has the built-in ones.

    ``length`` is pg_type.typlen (-1: varying). ``category`` is pg_type.typcategory, one letter;
    ``preferred`` marks the type that implicit casts within a category prefer.
    ``element`` is set for array types, ``array`` for types that have one.
    ``subtype`` is set for range types.
    ``member`` is the range type of a multirange type, whose ``multirange`` that is.
    ``kind`` is pg_type.typtype: ``b`` base, ``p`` pseudo, ``c`` composite, ``r`` range,
    ``m`` multirange, ``e`` enum, ``d`` domain.
    ``base`` is the type itself, but for a domain the one below it that is no domain; a domain has
    that one's ``category``, ``element``, ``subtype`` and ``member``.
    ``descriptor_id`` is the id of the type or relation that defines it, 0 if it is built in.
    """

    __slots__ = (
        "array",
        "base",
        "category",
        "delimiter",
        "descriptor_id",
        "display_name",
        "element",
        "kind",
        "label_number",
        "length",
        "made_key",
        "member",
        "multirange",
        "name",
        "oid",
        "preferred",
        "subtype",
    )

    def __init__(
        self,
        oid: int,
        name: str,
        length: int,
        category: str,
        *,
        display_name: str = "",
        preferred: bool = False,
        kind: str = "b",
        element: "SqlType | None" = None,
        subtype: "SqlType | None" = None,
        member: "SqlType | None" = None,
    ) -> None:
        self.oid = oid
        self.name = name
        self.length = length
        self.category = category
        self.display_name = display_name or name
        self.preferred = preferred
        self.kind = kind
        self.element = element
        self.array: SqlType | None = None
        self.subtype = subtype
        self.member = member
        self.multirange: SqlType | None = None
        self.delimiter = ","
        self.base: SqlType = self
        self.descriptor_id = 0
        self.label_number = 0
        """Not 0 if it stands for a locale's order (``sql.types.collated``)."""
        self.made_key: Callable[[Datum], Any] | None = None
        """What ``sql.types.compare.sort_key`` has made for it."""

    def __repr__(self) -> str:
        """Show the display name."""
        return f"<{self.display_name}>"

    def made_of(self) -> tuple[object, ...]:
        """Return what a type is built on; no DDL changes it."""
        return self.element, self.subtype, self.member

    @property
    def is_array(self) -> bool:
        """True for ``int4[]`` and its like; int2vector and oidvector are arrays too."""
        return self.element is not None


def index_by_oid(types: Iterable[SqlType]) -> dict[int, SqlType]:
    """Map OID to type; asserts that no OID stands twice."""
    result: dict[int, SqlType] = {}
    for sql_type in types:
        assert sql_type.oid not in result, sql_type
        result[sql_type.oid] = sql_type
    return result
