"""Keeps the values of a prepared statement's enum literals when their labels are renamed.

PostgreSQL reads a literal once, so ``mood = 'sad'`` finds the same rows after RENAME VALUE, even if
another value is then called 'sad'. Here a statement is bound again after such a change. It
therefore remembers the positions that its labels stood for, and is bound with their present names.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple, TypeVar, cast
from zlib import crc32

from sql.ast import walk as syntax
from sql.ast.node import Node
from sql.ast.query import StringLiteral
from sql.binder.bound import CastExpr, Const
from sql.binder.tree import walk
from sql.catalog.lookup.row_types import types_within
from sql.catalog.lookup.type_names import visible_type
from sql.errors import SqlError
from sql.functions.naming.reg import RegResolver
from sql.types.base import NO_TYPMOD
from sql.types.io import FormatContext, text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.span import Span
    from sql.types.base import SqlType

NodeT = TypeVar("NodeT", bound=Node)


class EnumLiterals(NamedTuple):
    """What one statement's literals meant, in a form that any node can read."""

    values: tuple[tuple[int, int, str], ...]
    """(number among the string literals, type's OID, text with positions in place of labels)."""
    relations: tuple[int, ...]
    checksum: int
    """A checksum of the search path and of the columns of ``relations``."""

    def hold_in(self, catalog: Catalog, search_path: Sequence[int]) -> bool:
        """Tell whether the literals still have these values."""
        return self.checksum == _checksum(catalog, self.relations, search_path)

    def written_into(self, statement: NodeT, catalog: Catalog) -> NodeT:
        """Return the statement with today's labels; the same object if none was renamed."""
        literals, renamed = _string_literals(statement), {}
        for number, oid, positions in self.values:
            literal, sql_type = literals[number], visible_type(catalog, oid)
            if sql_type is not None and _positions(literal.value, sql_type, catalog) != positions:
                text = _converted(positions, sql_type, _Positions(catalog), RegResolver(catalog))
                if text is not None:
                    renamed[id(literal)] = StringLiteral(text, literal.span)
        return cast("NodeT", syntax.transform(statement, lambda n: renamed.get(id(n), n)))


def enum_places(bound: BoundStatement, catalog: Catalog) -> dict[Span, SqlType]:
    """Return the places and types of the constants that are enums, or hold some."""
    return {
        node.span: node.type
        for node in walk(bound.plan)
        if (type(node) is Const or _is_unread_array(node))
        and node.type.descriptor_id
        and any(part.kind == "e" for part in types_within(catalog, node.type))
    }


def read_enum_literals(
    statement: Node,
    places: Mapping[Span, SqlType],
    relations: tuple[int, ...],
    catalog: Catalog,
    search_path: Sequence[int],
) -> EnumLiterals:
    """Return what the literals at ``enum_places`` mean now."""
    values = tuple(
        (number, sql_type.oid, positions)
        for number, literal in enumerate(_string_literals(statement))
        if (sql_type := places.get(literal.span)) is not None
        and (positions := _positions(literal.value, sql_type, catalog)) is not None
    )
    return EnumLiterals(values, relations, _checksum(catalog, relations, search_path))


def _is_unread_array(node: object) -> bool:
    """Tell whether a node is a literal such as '{sad,NULL}', which each execution reads."""
    return (
        type(node) is CastExpr
        and type(node.operand) is Const
        and node.operand.span == node.span
        and node.type.element is not None
        and node.type.element.kind == "e"
    )


class _Positions(RegResolver):
    """Reads and writes each enum value as its position."""

    def output(self, _sql_type: SqlType, oid: int, /) -> str:
        return str(oid)

    def input(self, sql_type: SqlType, text: str, /) -> int:
        return int(text) if text.lstrip("-").isdecimal() else super().input(sql_type, text)


def _positions(text: str, sql_type: SqlType, catalog: Catalog) -> str | None:
    return _converted(text, sql_type, RegResolver(catalog), _Positions(catalog))


def _converted(text: str, sql_type: SqlType, read: RegResolver, write: RegResolver) -> str | None:
    with suppress(SqlError):
        value = text_input(sql_type, FormatContext(reg_resolver=read))(text, NO_TYPMOD)
        return text_output(sql_type, FormatContext(reg_resolver=write))(value)
    return None


def _string_literals(statement: Node) -> list[StringLiteral]:
    return [node for node in syntax.walk(statement) if type(node) is StringLiteral]


def _checksum(catalog: Catalog, relations: Sequence[int], search_path: Sequence[int]) -> int:
    tables = filter(None, map(catalog.snapshot.table, relations))
    columns = [(column.name, column.type.oid) for table in tables for column in table.columns]
    return crc32(repr((*search_path, columns)).encode())
