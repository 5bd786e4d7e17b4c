"""The types that a body names, and whether they are still what they were when it was parsed."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from sql.catalog.lookup.collation_names import collation_named
from sql.catalog.lookup.row_types import RowRelation, attributes_of, row_type
from sql.catalog.lookup.type_names import resolve_type
from sql.catalog.lookup.types import find_user_type
from sql.errors import (
    InvalidSchemaName,
    SqlError,
    UndefinedColumn,
    UndefinedObject,
    UndefinedTable,
    WrongObjectType,
)
from sql.parser.cursor import qualified
from sql.span import NO_SPAN
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import RECORD, TEXT, known_type
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import TypeName
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext


class DeclaredType(NamedTuple):
    """A variable's type."""

    type: SqlType
    typmod: int = NO_TYPMOD
    collation: str = ""


def is_pseudo_type(sql_type: SqlType) -> bool:
    """Tell whether no variable can have a type."""
    return sql_type is not RECORD and (sql_type.kind == "p" or sql_type.element is RECORD)


class DeclaredTypes:
    """Looks types up in a context's catalog, and remembers the questions."""

    def __init__(self, context: ExecutionContext, *, has_polymorphic_result: bool = False) -> None:
        self._context = context
        self._answers: list[tuple[Callable[[], DeclaredType | None], DeclaredType]] = []
        self.has_polymorphic_result = has_polymorphic_result

    def named(self, name: TypeName) -> DeclaredType:
        """Return the type of a name; 42704."""
        return self._ask(lambda: DeclaredType(*resolve_type(self._context.catalog, name)))

    def of_relation(self, parts: list[str]) -> DeclaredType:
        """Return ``relation%ROWTYPE``; 42P01."""
        return self._ask(lambda: DeclaredType(self._row_type(parts)))

    def of_column(self, parts: list[str]) -> DeclaredType | None:
        """Return ``relation.column%TYPE``; None where 15 takes a wrong name for bad syntax."""
        try:
            found = self._column(parts)
        except SqlError:
            if Change.REWORDED_ERRORS in self._context.catalog.postgres.changes:
                raise
            return None
        self._answers.append((lambda: self._column(parts), found))
        return found

    def collation(self, parts: list[str]) -> str:
        """Return a collation's reference; 42704."""
        return self._ask(lambda: _collated(self._context.catalog, parts)).collation

    def have_changed(self) -> bool:
        """Tell whether a name means another type now, or its type is gone.

        One that is only renamed, or off the search path, stays.
        """
        catalog = self._context.catalog
        for question, answer in self._answers:
            now = None
            with suppress(SqlError):
                now = question()
            owner = answer.type.descriptor_id
            is_gone = bool(owner) and catalog.snapshot.defining(owner) is None
            if is_gone if now is None else now != answer:
                return True
        return False

    def _ask(self, question: Callable[[], DeclaredType]) -> DeclaredType:
        answer = question()
        if answer.type.descriptor_id:
            self._answers.append((question, answer))
        return answer

    def _row_type(self, parts: list[str]) -> SqlType:
        catalog, name = self._context.catalog, qualified(parts, NO_SPAN)
        if name.schema and catalog.schema_id(name.schema) is None:
            raise InvalidSchemaName(f'schema "{name.schema}" does not exist')
        relation = catalog.find_relation(name)
        if isinstance(relation, RowRelation):
            return row_type(relation)
        if relation is not None:
            raise WrongObjectType(f'relation "{name.name}" does not have a composite type')
        composite = find_user_type(catalog, name.name, name.schema)
        if composite is None or composite.kind != "c":
            raise UndefinedTable(f'relation "{".".join(parts)}" does not exist')
        return composite

    def _column(self, parts: list[str]) -> DeclaredType:
        *relation, name = parts
        if not relation:
            raise UndefinedObject(f'variable "{name}" does not exist')
        for each in attributes_of(self._context.catalog, self._row_type(relation)) or ():
            if each.name == name and not each.dropped:
                return DeclaredType(known_type(each.type_oid), each.typmod, each.collation)
        raise UndefinedColumn(f'column "{name}" of relation "{relation[-1]}" does not exist')


def _collated(catalog: Catalog, parts: list[str]) -> DeclaredType:
    return DeclaredType(TEXT, NO_TYPMOD, collation_named(catalog, parts).reference)
