"""Statements about publications. Syntax only: nothing here is resolved or checked."""

from typing import Literal

from sql.ast.node import Node, ObjectDdl
from sql.ast.query import Expression, QualifiedName
from sql.ast.routines import DefinitionItem
from sql.span import NO_SPAN, Span


class TableToPublish(Node, frozen=True):
    """``TABLE [ONLY] name [(columns)] [WHERE (condition)]``."""

    name: QualifiedName
    only: bool = False
    columns: tuple[str, ...] = ()
    condition: Expression | None = None


class CreatePublication(ObjectDdl, frozen=True):
    """``CREATE PUBLICATION``; "" among the ``schemas`` is CURRENT_SCHEMA."""

    name: str
    all_tables: bool = False
    tables: tuple[TableToPublish, ...] = ()
    schemas: tuple[str, ...] = ()
    options: tuple[DefinitionItem, ...] = ()
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE PUBLICATION"


class AlterPublication(ObjectDdl, frozen=True):
    """``ALTER PUBLICATION``, other than RENAME and OWNER: of its members, or of its options."""

    name: str
    action: Literal["add", "set", "drop"]
    tables: tuple[TableToPublish, ...] = ()
    schemas: tuple[str, ...] = ()
    options: tuple[DefinitionItem, ...] = ()
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER PUBLICATION"
