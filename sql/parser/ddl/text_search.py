"""CREATE and ALTER TEXT SEARCH.

Source: PostgreSQL docs, the statements of that name.
"""

from typing import Final

from sql.ast.drops import TEXT_SEARCH_KINDS, DropDetail
from sql.ast.query import QualifiedName
from sql.ast.text_search import (
    AlterTextSearchDictionary,
    AlterTextSearchMapping,
    CreateTextSearchObject,
    TextSearchItem,
)
from sql.ast.utility import Statement
from sql.parser.cursor import Productions
from sql.parser.ddl.definitions import DefinitionParser


class TextSearchDdlParser(DefinitionParser):
    """Configurations, dictionaries, templates and parsers."""

    __slots__ = ()

    def parse_create_text_search(self, start: int) -> CreateTextSearchObject:
        """CREATE TEXT SEARCH."""
        kind = TEXT_SEARCH_KINDS[self.expect_any(TEXT_SEARCH_KINDS)]
        name = self.parse_dotted_name()
        return CreateTextSearchObject(kind, name, self._text_search_items(), self.span(start))

    def parse_alter_text_search(self, start: int) -> Statement:
        """ALTER TEXT SEARCH."""
        word = self.expect_any(TEXT_SEARCH_KINDS)
        name, following = self.parse_dotted_name(), self.kinds[self.pos]
        if word == "dictionary" and following == "(":
            return AlterTextSearchDictionary(name, self._text_search_items(), self.span(start))
        if word == "configuration" and following in ("add", "alter", "drop"):
            return self._alter_mapping(start, name)
        if word in ("parser", "template") and following == "owner":
            raise self.unexpected()
        return self.parse_common_change(start, TEXT_SEARCH_KINDS[word], name, DropDetail())

    def _text_search_items(self) -> tuple[TextSearchItem, ...]:
        self.expect("(")
        items = self.parse_list(self._text_search_item)
        self.expect(")")
        return items

    def _text_search_item(self) -> TextSearchItem:
        item = self._definition_item()
        return TextSearchItem(item, self.kinds[self.pos - 1] in ("ICONST", "FCONST"))

    def _alter_mapping(self, start: int, name: QualifiedName) -> AlterTextSearchMapping:
        verb = self.expect_any(("add", "alter", "drop"))
        self.expect("mapping")
        if_exists = verb == "drop" and self.accept_if_exists()
        types: tuple[str, ...] = ()
        if verb != "alter" or self.kinds[self.pos] != "replace":
            self.expect("for")
            types = self.parse_list(self.parse_name)
        if verb == "drop":
            return AlterTextSearchMapping(name, "drop", types, (), if_exists, self.span(start))
        if verb == "alter" and self.accept("replace"):
            old = self.parse_dotted_name()
            self.expect("with")
            pair = old, self.parse_dotted_name()
            return AlterTextSearchMapping(name, "replace", types, pair, span=self.span(start))
        self.expect("with")
        names = self.parse_list(self.parse_dotted_name)
        return AlterTextSearchMapping(
            name, "add" if verb == "add" else "alter", types, names, span=self.span(start)
        )


PRODUCTIONS: Final[Productions] = {
    "create text search": TextSearchDdlParser.parse_create_text_search,
    "alter text search": TextSearchDdlParser.parse_alter_text_search,
}
