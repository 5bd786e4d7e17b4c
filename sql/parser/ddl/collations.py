"""CREATE and ALTER COLLATION.

Source: PostgreSQL docs, the statements of that name.
"""

from typing import Final

from sql.ast.collations import CreateCollation, RefreshCollation
from sql.ast.drops import DropDetail
from sql.ast.routines import DefinitionItem
from sql.ast.utility import Statement
from sql.parser.cursor import Productions
from sql.parser.ddl.definitions import DefinitionParser
from sql.span import Span


class CollationParser(DefinitionParser):
    """Collations."""

    __slots__ = ()

    def parse_create_collation(self, start: int) -> CreateCollation:
        """CREATE COLLATION."""
        if_not_exists = self.accept_if_not_exists()
        name, at = self.parse_dotted_name(), self.pos
        placed: tuple[tuple[DefinitionItem, Span], ...]
        if self.accept("from"):
            placed = ((DefinitionItem("from", self.parse_dotted_name()), self.span(at)),)
        else:
            self.expect("(")
            placed = self.parse_list(self._placed_item)
            self.expect(")")
        items, places = zip(*placed, strict=True)
        return CreateCollation(name, items, places, if_not_exists, self.span(start))

    def _placed_item(self) -> tuple[DefinitionItem, Span]:
        at = self.pos
        return self._definition_item(), self.span(at)

    def parse_alter_collation(self, start: int) -> Statement:
        """ALTER COLLATION."""
        name = self.parse_dotted_name()
        if self.accept("refresh"):
            self.expect("version")
            return RefreshCollation(name, span=self.span(start))
        return self.parse_common_change(start, "collation", name, DropDetail())


PRODUCTIONS: Final[Productions] = {
    "create collation": CollationParser.parse_create_collation,
    "alter collation": CollationParser.parse_alter_collation,
}
