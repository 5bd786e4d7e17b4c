"""CREATE COLLATION, and REFRESH of a collation's version."""

from sql.ast.node import ObjectDdl
from sql.ast.query import QualifiedName
from sql.ast.routines import DefinitionItem
from sql.span import NO_SPAN, Span


class CreateCollation(ObjectDdl, frozen=True):
    """``CREATE COLLATION name (item, ...)``; ``FROM other`` is the item ``from``."""

    name: QualifiedName
    items: tuple[DefinitionItem, ...]
    places: tuple[Span, ...]
    """Of the items."""
    if_not_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE COLLATION"


class RefreshCollation(ObjectDdl, frozen=True):
    """``ALTER COLLATION name REFRESH VERSION``, or the like of ALTER DATABASE."""

    name: QualifiedName
    is_database: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER DATABASE" if self.is_database else "ALTER COLLATION"
