"""CREATE and DROP COLLECTION."""

from sql.ast.ddl import ColumnDefinition, Drop, TableElement
from sql.ast.node import ObjectDdl
from sql.ast.query import QualifiedName
from sql.span import NO_SPAN, Span


class CreateCollection(ObjectDdl, frozen=True):
    """``CREATE COLLECTION [IF NOT EXISTS] name [FIELDS (fields) | [STRICT] (columns)]``."""

    name: QualifiedName
    if_not_exists: bool = False
    fields: tuple[ColumnDefinition, ...] = ()
    columns: tuple[TableElement, ...] = ()
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "CREATE COLLECTION"


class DropCollection(ObjectDdl, frozen=True):
    """``DROP COLLECTION``, with the DROP TABLE that it comes to."""

    tables: Drop
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "DROP COLLECTION"
