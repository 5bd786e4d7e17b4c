"""XML Schema for what ``sql.functions.xml.mapping`` makes of tables, schemas and databases.

Source: PostgreSQL docs, "Mapping Tables to XML"; SQL/XML, 9.3 to 9.15.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PG_CATALOG_ID
from sql.types.catalog import XML
from sql.types.domains import DomainType
from sql.types.scalars.xml import xml_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.types.base import SqlType

_CLOCK: Final = r"\p{Nd}{2}:\p{Nd}{2}:\p{Nd}{2}(.\p{Nd}+)?"
_DAY: Final = r"\p{Nd}{4}-\p{Nd}{2}-\p{Nd}{2}"
_ZONE: Final = r"(\+|-)\p{Nd}{2}:\p{Nd}{2}"
_LENGTH_BYTES: Final = 4
"""A modifier of a length or a precision is so much more."""


def _restriction(base: str, **facets: object) -> str:
    lines = "".join(f'    <xsd:{name} value="{value}"/>\n' for name, value in facets.items())
    return f'  <xsd:restriction base="xsd:{base}">\n{lines}  </xsd:restriction>\n'


def _integer(base: str, bits: int) -> str:
    return _restriction(base, maxInclusive=2 ** (bits - 1) - 1, minInclusive=-(2 ** (bits - 1)))


def _plain(base: str) -> str:
    return f'  <xsd:restriction base="xsd:{base}"></xsd:restriction>\n'


_TYPES: Final = {
    "bpchar": ("CHAR", _restriction("string")),
    "varchar": ("VARCHAR", _restriction("string")),
    "text": ("", _restriction("string")),
    "numeric": ("NUMERIC", ""),
    "int2": ("SMALLINT", _integer("short", 16)),
    "int4": ("INTEGER", _integer("int", 32)),
    "int8": ("BIGINT", _integer("long", 64)),
    "float4": ("REAL", _plain("float")),
    "float8": ("DOUBLE", _plain("double")),
    "bool": ("BOOLEAN", _plain("boolean")),
    "time": ("TIME", _restriction("time", pattern=_CLOCK)),
    "timetz": ("TIME_WTZ", _restriction("time", pattern=_CLOCK + _ZONE)),
    "timestamp": ("TIMESTAMP", _restriction("dateTime", pattern=f"{_DAY}T{_CLOCK}")),
    "timestamptz": ("TIMESTAMP_WTZ", _restriction("dateTime", pattern=f"{_DAY}T{_CLOCK}{_ZONE}")),
    "date": ("DATE", _restriction("date", pattern=_DAY)),
    "xml": ("XML", ""),
}
_ANY_CONTENT: Final = (
    '<xsd:complexType mixed="true">\n  <xsd:sequence>\n'
    '    <xsd:any name="element" minOccurs="0" maxOccurs="unbounded" processContents="skip"/>\n'
    "  </xsd:sequence>\n</xsd:complexType>\n"
)


def dotted(*parts: str) -> str:
    """Return the name of a type in a schema, such as ``RowType.database.schema.table``."""
    return ".".join(xml_name(part, is_full=True, escapes_period=True) for part in parts)


def _type_name(context: ExecutionContext, sql_type: SqlType, typmod: int = -1) -> str:
    name, _ = _TYPES.get(sql_type.name, ("", ""))
    if name and typmod >= 0:
        size = typmod - _LENGTH_BYTES
        if name == "NUMERIC":
            return f"{name}_{size >> 16}_{size & 0xFFFF}"
        return f"{name}_{size if sql_type.category == 'S' else typmod}"
    if name:
        return name
    catalog = context.catalog
    descriptor = catalog.snapshot.get(sql_type.descriptor_id) if sql_type.descriptor_id else None
    schema = catalog.schema_name(getattr(descriptor, "schema_id", PG_CATALOG_ID))
    kind = "Domain" if sql_type.kind == "d" else "UDT"
    return dotted(kind, catalog.database_name, schema, sql_type.name.strip('"'))


def simple_types(context: ExecutionContext, tables: Iterable[RowFields]) -> str:
    """Define the types of all columns, and those below domains."""
    found = list(dict.fromkeys(field[1] for fields in tables for field in fields))
    found += dict.fromkeys(each.base for each in found if each.base not in found)
    return "".join(_simple_type(context, each) + "\n" for each in found)


def _simple_type(context: ExecutionContext, sql_type: SqlType) -> str:
    if sql_type is XML:
        return _ANY_CONTENT
    body = _TYPES.get(sql_type.name, ("", ""))[1]
    if isinstance(sql_type, DomainType):
        base = _type_name(context, sql_type.base, sql_type.typmod)
        body = f'  <xsd:restriction base="{base}"/>\n'
    elif sql_type.name == "bytea":
        is_hex = context.session.get_setting("xmlbinary") == "hex"
        body = _restriction("hexBinary" if is_hex else "base64Binary")
    return f'<xsd:simpleType name="{_type_name(context, sql_type)}">\n{body}</xsd:simpleType>\n'


def schema_of(body: str, namespace: str) -> str:
    """Return a whole schema."""
    target = f'\n    targetNamespace="{namespace}"\n    elementFormDefault="qualified"'
    head = '<xsd:schema\n    xmlns:xsd="http://www.w3.org/2001/XMLSchema"'
    return f"{head}{target if namespace else ''}>\n\n{body}</xsd:schema>"


def complex_type(name: str, elements: Iterable[str], group: str = "sequence") -> str:
    """Define a type of some elements, each given by what follows ``<xsd:element``."""
    lines = "".join(f"    <xsd:element {each}\n" for each in elements)
    return (
        f'<xsd:complexType name="{name}">\n  <xsd:{group}>\n{lines}'
        f"  </xsd:{group}>\n</xsd:complexType>\n\n"
    )


def member(name: str, type_name: str, *, is_repeated: bool = False) -> str:
    """Return an element for ``complex_type``."""
    occurs = ' minOccurs="0" maxOccurs="unbounded"' if is_repeated else ""
    return f'name="{name}" type="{type_name}"{occurs}/>'


def top_element(name: str, type_name: str) -> str:
    """Declare a document's element."""
    return f"<xsd:element {member(name, type_name)}\n\n"


def table_types(
    context: ExecutionContext, fields: RowFields, path: Sequence[str], *, nulls: bool, forest: bool
) -> str:
    """Define a table by database, schema and name; a query has no such ``path``."""
    name = xml_name(path[-1], is_full=True) if path else "row" if forest else "table"
    row, table = dotted("RowType", *path), dotted("TableType", *path)
    absent = 'nillable="true"' if nulls else 'minOccurs="0"'
    columns = (
        f'name="{xml_name(column, is_full=True)}" type="{_type_name(context, sql_type)}" '
        f"{absent}></xsd:element>"
        for column, sql_type, _ in fields
    )
    text = simple_types(context, [fields]) + complex_type(row, columns)
    if forest:
        return text + top_element(name, row)
    rows = complex_type(table, [member("row", row, is_repeated=True)])
    return text + rows + top_element(name, table)
