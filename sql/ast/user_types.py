"""DDL of domains, composite types and ranges. Syntax only."""

from typing import Literal

from sql.ast.ddl import ColumnConstraint, TableConstraint
from sql.ast.node import Node, ObjectDdl
from sql.ast.query import Expression, QualifiedName, TypeName
from sql.span import NO_SPAN, Span


class CreateDomain(ObjectDdl, frozen=True):
    """``CREATE DOMAIN name [AS] type [COLLATE c] [DEFAULT e] [constraint ...]``."""

    name: QualifiedName
    type_name: TypeName
    collation: tuple[str, ...]
    constraints: tuple[ColumnConstraint, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE DOMAIN"


class AlterDomain(ObjectDdl, frozen=True):
    """``ALTER DOMAIN name action``; the last three actions are about ``constraint_name``."""

    name: QualifiedName
    action: Literal["default", "set not null", "drop not null", "add", "drop", "rename", "validate"]
    default: Expression | None = None
    constraint: TableConstraint | None = None
    constraint_name: str = ""
    new_name: str = ""
    if_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER DOMAIN"


class AttributeChange(Node, frozen=True):
    """``ADD | DROP | ALTER | RENAME ATTRIBUTE name ...``; ``cascade`` includes typed tables."""

    action: Literal["add", "drop", "alter", "rename"]
    name: str
    type_name: TypeName | None = None
    collation: tuple[str, ...] = ()
    new_name: str = ""
    if_exists: bool = False
    cascade: bool = False


class CreateComposite(ObjectDdl, frozen=True):
    """``CREATE TYPE name AS (attribute type [COLLATE c], ...)``."""

    name: QualifiedName
    attributes: tuple[AttributeChange, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE TYPE"


class AlterComposite(ObjectDdl, frozen=True):
    """``ALTER TYPE name change [, ...]``."""

    name: QualifiedName
    changes: tuple[AttributeChange, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER TYPE"


class RangeOption(Node, frozen=True):
    """``name [= value]``; names of functions and collations have the form of a type's."""

    name: str
    value: TypeName | None
    span: Span = NO_SPAN


class CreateRange(ObjectDdl, frozen=True):
    """``CREATE TYPE name AS RANGE (option, ...)``."""

    name: QualifiedName
    options: tuple[RangeOption, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE TYPE"


class SetTableType(ObjectDdl, frozen=True):
    """``ALTER TABLE name OF type``, and without a type ``NOT OF``."""

    table: QualifiedName
    type_name: TypeName | None
    if_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER TABLE"
