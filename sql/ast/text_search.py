"""CREATE and ALTER of text search configurations, dictionaries, templates and parsers."""

from typing import Literal

from sql.ast.node import Node, ObjectDdl
from sql.ast.query import QualifiedName
from sql.ast.routines import DefinitionItem
from sql.span import NO_SPAN, Span


class TextSearchItem(Node, frozen=True):
    """``name [= value]``, and whether the value is a number."""

    item: DefinitionItem
    is_number: bool = False


class CreateTextSearchObject(ObjectDdl, frozen=True):
    """``CREATE TEXT SEARCH ... name (item, ...)``; ``kind`` has all three words."""

    kind: str
    name: QualifiedName
    items: tuple[TextSearchItem, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return f"CREATE {self.kind.upper()}"


class AlterTextSearchDictionary(ObjectDdl, frozen=True):
    """``ALTER TEXT SEARCH DICTIONARY name (item, ...)``; an item without value is removed."""

    name: QualifiedName
    items: tuple[TextSearchItem, ...]
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER TEXT SEARCH DICTIONARY"


class AlterTextSearchMapping(ObjectDdl, frozen=True):
    """``ALTER TEXT SEARCH CONFIGURATION name ... MAPPING``.

    To "replace" there are two dictionaries, the old and the new one, and no token types mean all.
    """

    name: QualifiedName
    action: Literal["add", "alter", "replace", "drop"]
    token_types: tuple[str, ...]
    dictionaries: tuple[QualifiedName, ...] = ()
    if_exists: bool = False
    span: Span = NO_SPAN

    @property
    def command(self) -> str:
        """The command tag."""
        return "ALTER TEXT SEARCH CONFIGURATION"
